//! Devices and addresses: their validation, as far as that is possible without asking a provider, their stored rows, and
//! the entity that knows the account of a device.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base::accounts::api::{LABEL_CHARS_MAX, TokenDigest, TokenSecret, UserId};
use base::jobs::api::QueueId;
use base::text::{read_hex, text, write_hex};
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::id::ID_TEXT_CHARS;
use entity::sealing::{CredentialVisitor, is_sealed};

use crate::notifications::old_layouts::TargetV2;
use crate::notifications::types::{DispatcherId, digest};

/// Most devices and addresses of a user.
pub const TARGETS_MAX: usize = 20;

/// How long the code that confirms an address is good for.
pub const CODE_TTL: Duration = Duration::from_hours(1);

/// Most codes that are sent for a user within a day: strangers must not get mails without end.
const CODES_MAX: u32 = 10;

/// Codes have 6 digits.
const CODES: u64 = 1_000_000;

const DAY: Duration = Duration::from_hours(24);

/// Longest address of a push service, in bytes.
pub const ENDPOINT_BYTES_MAX: usize = 2_048;

/// Longest token of a device, in bytes. Those of FCM have some 160, and may grow.
pub const TOKEN_BYTES_MAX: usize = 4_096;

/// Longest mail address, in bytes. Source: RFC 5321, 4.5.3.1.3, without the angle brackets.
const MAIL_BYTES_MAX: usize = 254;

/// Longest local part of a mail address, in bytes. Source: RFC 5321, 4.5.3.1.1.
const LOCAL_BYTES_MAX: usize = 64;

/// Longest label of a domain, in bytes. Source: RFC 1035, 2.3.4.
const LABEL_BYTES_MAX: usize = 63;

/// Where a user is reached.
#[data(json)]
pub enum Address {
    /// A browser, with the fields of its `PushSubscription`.
    WebPush {
        /// The address that its push service has given, with `https`: at most 2,048 bytes.
        endpoint: String,
        /// Its public key: 65 bytes in base64url.
        p256dh: String,
        /// Its secret: 16 bytes in base64url.
        auth: String,
    },
    /// An app on a device of Apple.
    Apns {
        /// The device token: at most 200 hexadecimal digits.
        token: String,
        /// The bundle id of the app: at most 155 bytes.
        topic: String,
    },
    /// An app that is registered with Firebase Cloud Messaging.
    Fcm {
        /// The registration token: at most 4,096 bytes.
        token: String,
    },
    /// A mailbox.
    Mail {
        /// Its address: at most 254 bytes.
        address: String,
    },
    /// A phone that gets text messages.
    Phone {
        /// Its number as E.164 has it: `+` and at least 7 and at most 15 digits.
        number: String,
    },
}

/// Names a device or an address of a user: a digest of the address.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct TargetId(pub Id);

entity::key! { TargetId(Id) }

impl TargetId {
    /// Sorts after every target.
    pub const MAX: Self = Self(Id::MAX);
}

/// How a device or an address is reached.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum Channel {
    /// Web Push.
    WebPush,
    /// Apple's push service.
    Apns,
    /// Firebase Cloud Messaging.
    Fcm,
    /// Mail.
    Mail,
    /// Text messages.
    Sms,
}

impl Channel {
    /// The queue of its deliveries.
    pub fn queue(self) -> QueueId {
        QueueId::system(match self {
            Self::WebPush => "notifications.web_push",
            Self::Apns => "notifications.apns",
            Self::Fcm => "notifications.fcm",
            Self::Mail => "notifications.mail",
            Self::Sms => "notifications.sms",
        })
    }
}

impl Address {
    pub fn channel(&self) -> Channel {
        match self {
            Self::WebPush { .. } => Channel::WebPush,
            Self::Apns { .. } => Channel::Apns,
            Self::Fcm { .. } => Channel::Fcm,
            Self::Mail { .. } => Channel::Mail,
            Self::Phone { .. } => Channel::Sms,
        }
    }

    /// The mail address or phone number.
    pub fn of_person(&self) -> Option<&str> {
        match self {
            Self::Mail { address } => Some(address),
            Self::Phone { number } => Some(number),
            Self::WebPush { .. } | Self::Apns { .. } | Self::Fcm { .. } => None,
        }
    }

    /// Its id. A browser that makes new keys for an endpoint keeps it.
    pub fn target(&self) -> TargetId {
        TargetId(match self {
            Self::WebPush { endpoint, .. } => digest(&["web_push", endpoint]),
            Self::Apns { token, topic } => digest(&["apns", token, topic]),
            Self::Fcm { token } => digest(&["fcm", token]),
            Self::Mail { address } => digest(&["mail", address]),
            Self::Phone { number } => digest(&["phone", number]),
        })
    }

    /// The address in the form in which it is kept: domains and tokens have small letters.
    pub fn normalized(self) -> Result<Self, TargetError> {
        match &self {
            Self::WebPush { endpoint, p256dh, auth } => check_web_push(endpoint, p256dh, auth)?,
            Self::Apns { token, topic } => return apns(token, topic),
            Self::Fcm { token } => check_fcm(token)?,
            Self::Mail { address } => return mail(address),
            Self::Phone { number } => check_phone(number)?,
        }
        Ok(self)
    }
}

fn check_web_push(endpoint: &str, p256dh: &str, auth: &str) -> Result<(), TargetError> {
    let rest = endpoint.strip_prefix("https://").unwrap_or_default();
    let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let is_visible = endpoint.bytes().all(|it| it.is_ascii_graphic());
    if host.is_empty() || host.contains('@') || !is_visible || endpoint.len() > ENDPOINT_BYTES_MAX {
        return Err(TargetError::Endpoint);
    }
    // An uncompressed point of the curve P-256. Source: RFC 8291, 3.1.
    if !base64url(p256dh).is_some_and(|it| it.len() == 65 && it[0] == 4) {
        return Err(TargetError::WebPushKey);
    }
    let is_secret = base64url(auth).is_some_and(|it| it.len() == 16);
    is_secret.then_some(()).ok_or(TargetError::WebPushAuth)
}

fn apns(token: &str, topic: &str) -> Result<Address, TargetError> {
    let is_token = (64..=200).contains(&token.len()) && token.len().is_multiple_of(2);
    if !is_token || !token.bytes().all(|it| it.is_ascii_hexdigit()) {
        return Err(TargetError::ApnsToken);
    }
    let is_character = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'.' | b'-');
    if !(1..=155).contains(&topic.len()) || !topic.bytes().all(is_character) {
        return Err(TargetError::ApnsTopic);
    }
    Ok(Address::Apns { token: token.to_ascii_lowercase(), topic: topic.to_owned() })
}

fn check_fcm(token: &str) -> Result<(), TargetError> {
    let is_token = (1..=TOKEN_BYTES_MAX).contains(&token.len());
    let is_visible = token.bytes().all(|it| it.is_ascii_graphic());
    (is_token && is_visible).then_some(()).ok_or(TargetError::FcmToken)
}

/// Mailboxes of the internet only: names without a full stop and address literals lead into the operator's network.
fn mail(address: &str) -> Result<Address, TargetError> {
    let (local, domain) = address.rsplit_once('@').ok_or(TargetError::Mail)?;
    let is_atom = |it: &str| {
        let is_text = |it: u8| it.is_ascii_alphanumeric() || b"!#$%&'*+-/=?^_`{|}~".contains(&it);
        !it.is_empty() && it.bytes().all(is_text)
    };
    let is_local = local.len() <= LOCAL_BYTES_MAX && local.split('.').all(is_atom);
    let is_label = |it: &str| {
        let is_inner = |it: u8| it.is_ascii_alphanumeric() || it == b'-';
        (1..=LABEL_BYTES_MAX).contains(&it.len())
            && it.bytes().all(is_inner)
            && !it.starts_with('-')
            && !it.ends_with('-')
    };
    let top = domain.rsplit_once('.').map_or("", |it| it.1);
    let is_domain =
        domain.split('.').all(is_label) && top.starts_with(|it: char| it.is_alphabetic());
    if !is_local || !is_domain || address.len() > MAIL_BYTES_MAX {
        return Err(TargetError::Mail);
    }
    Ok(Address::Mail { address: format!("{local}@{}", domain.to_ascii_lowercase()) })
}

fn check_phone(number: &str) -> Result<(), TargetError> {
    let digits = number.strip_prefix('+').unwrap_or_default();
    let is_number = (7..=15).contains(&digits.len()) && !digits.starts_with('0');
    let is_plain = digits.bytes().all(|it| it.is_ascii_digit());
    (is_number && is_plain).then_some(()).ok_or(TargetError::Phone)
}

/// Reads base64url. Padding may be missing, as browsers leave it out.
fn base64url(text: &str) -> Option<Vec<u8>> {
    data_encoding::BASE64URL_NOPAD.decode(text.trim_end_matches('=').as_bytes()).ok()
}
refusals! {
    /// Why a device or an address is not added.
    pub TargetError {
        Endpoint => 422 "notification_endpoint" "The endpoint is no address of a push service; send that of the browser's subscription, which begins with https:// and has at most {ENDPOINT_BYTES_MAX} bytes.",
        WebPushKey => 422 "notification_p256dh" "The key p256dh is not an uncompressed point of P-256; send the 65 bytes of the browser's subscription in base64url.",
        WebPushAuth => 422 "notification_auth" "The secret auth does not have 16 bytes; send that of the browser's subscription in base64url.",
        ApnsToken => 422 "notification_apns_token" "The device token is none; send the one that the device has given in hexadecimal, 64 to 200 digits.",
        ApnsTopic => 422 "notification_apns_topic" "The topic is no bundle id; send one such as org.example.app.",
        FcmToken => 422 "notification_fcm_token" "The registration token is none; send the one that Firebase has given, at most {TOKEN_BYTES_MAX} visible ASCII characters.",
        Mail => 422 "notification_mail" "The mail address cannot be used; send one such as ann@example.org, without spaces, quotes and address literals.",
        Phone => 422 "notification_phone" "The phone number is not in E.164; write it with country code and without spaces, such as +4930123456.",
        Label { chars: u64 } => 422 "notification_label_size" "The label has {chars} characters; use at most {LABEL_CHARS_MAX}.",
        Full => 409 "notification_targets_full" "You have {TARGETS_MAX} devices and addresses; remove one first.",
        Codes => 429 "notification_codes" "{CODES_MAX} codes were sent within a day; use the last one, or try again tomorrow.",
    }
}

/// Devices and addresses of the user.
pub enum Targets {}

impl Table for Targets {
    const NAME: &'static str = "targets";
    const TAG: u8 = 3;
    type Key = TargetId;
    type Row = DeliveryTarget;
    const CREDENTIALS: CredentialVisitor<DeliveryTarget> =
        Some(|row, visit| match &mut row.address {
            Address::WebPush { auth, .. } => visit("Web Push subscription", auth),
            Address::Mail { .. } | Address::Phone { .. } => {
                visit("address secret", &mut row.secret);
            }
            // A device token is of no use without the operator's key for that service.
            Address::Apns { .. } | Address::Fcm { .. } => {}
        });
}

/// A device or an address.
#[data(json, secret, version = 3, release = 5, previous = TargetV2)]
pub struct DeliveryTarget {
    pub(super) address: Address,
    pub(super) label: String,
    /// The seed of the confirmation code and of the unsubscribe token.
    pub(super) secret: Vec<u8>,
    pub(super) is_confirmed: bool,
    pub(super) code: Option<SentCode>,
    pub(super) added_at: Time,
    /// Distinguishes the registrations of a device: the latest wins.
    pub(super) registration: Id,
    /// The `created_at` of the session that has registered a device last. A JWT or a key has no session.
    pub(super) session_created_at: Option<Time>,
}

/// A code that was sent.
#[data(json)]
#[derive(Copy)]
pub struct SentCode {
    pub(super) until: Time,
    pub(super) tries: u32,
}

/// Codes that were sent within a day.
#[data]
#[derive(Copy, Default)]
pub struct SentCodes {
    since: Time,
    count: u32,
}

impl DeliveryTarget {
    pub(super) fn view(self, target: TargetId) -> TargetView {
        let Self { address, label, is_confirmed, added_at, .. } = self;
        let (channel, address) = (address.channel(), address.of_person().map(str::to_owned));
        TargetView { target, channel, label, address, is_confirmed, created_at: added_at }
    }

    /// Whether notifications are sent to it.
    pub(super) fn is_usable(&self) -> bool {
        let is_locked = matches!(&self.address, Address::WebPush { auth, .. } if is_sealed(auth));
        self.is_confirmed && !is_locked
    }

    /// The secret of an address, unless it is locked. That of a device is not sealed, so it must open nothing.
    pub(super) fn secret(&self) -> Option<TokenSecret> {
        self.address.of_person().and(self.secret[..].try_into().ok()).map(TokenSecret)
    }

    pub(super) fn code(&self) -> String {
        let digest = sha256(&[b"code", &self.secret[..]].concat());
        let number = u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
        format!("{:06}", number % CODES)
    }

    /// The path that ends the mails to it, for those who read them.
    pub(super) fn unsubscribe(&self, user: UserId) -> Option<String> {
        let is_mail = self.is_confirmed && self.address.channel() == Channel::Mail;
        let (target, secret) = (self.address.target(), self.secret()?);
        let token = UnsubscribeToken { user, target, secret };
        is_mail.then(|| UNSUBSCRIBE_PATH.replace("{token}", &token.to_string()))
    }
}

impl SentCodes {
    /// Counts another code, unless there were too many.
    pub(super) fn next(&mut self, now: Time) -> Result<SentCode, TargetError> {
        if now >= self.since + DAY {
            *self = Self { since: now, count: 0 };
        }
        if self.count == CODES_MAX {
            return Err(TargetError::Codes);
        }
        self.count += 1;
        Ok(SentCode { until: now + CODE_TTL, tries: 0 })
    }
}

/// A device or an address as its owner sees it.
#[data(json)]
pub struct TargetView {
    /// Which one.
    pub target: TargetId,
    /// How it is reached.
    pub channel: Channel,
    /// What the user knows it by: at most 100 characters.
    pub label: String,
    /// The mail address or phone number, at most 254 bytes. Devices have none.
    pub address: Option<String>,
    /// Whether anything is sent there: mail addresses and phone numbers have to be confirmed by a code first.
    pub is_confirmed: bool,
    /// When it was added.
    pub created_at: Time,
}

tables! {
    /// The mail address of the account: one row at most.
    16: pub MailAddresses "mail_addresses": () => MailAddress;
}

/// The mail address of an account, with the links that were sent there.
#[data]
pub struct MailAddress {
    pub(super) address: String,
    pub(super) links: Vec<ResetLink>,
}

/// A reset link that was sent.
#[data]
pub struct ResetLink {
    pub(super) digest: TokenDigest,
    pub(super) expires_at: Time,
}

/// The route of unsubscribe links.
pub const UNSUBSCRIBE_PATH: &str = "/v2/notifications/unsubscribe/{token}";

/// Proves that its holder has got a mail: user, address, and a secret, as one text.
#[json]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[0-9a-z]{52}[0-9a-f]{64}$"))]
pub struct UnsubscribeToken {
    /// Who gets the mails.
    pub user: UserId,
    /// At which address.
    pub target: TargetId,
    /// A secret that appears only in the mails.
    pub secret: TokenSecret,
}

/// The text is no token.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoUnsubscribeToken;

impl fmt::Display for NoUnsubscribeToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the link of a mail, whole")
    }
}

impl std::error::Error for NoUnsubscribeToken {}

impl FromStr for UnsubscribeToken {
    type Err = NoUnsubscribeToken;

    fn from_str(text: &str) -> Result<Self, NoUnsubscribeToken> {
        let parts = text.split_at_checked(ID_TEXT_CHARS).and_then(|(user, rest)| {
            let (target, secret) = rest.split_at_checked(ID_TEXT_CHARS)?;
            Some((user.parse().ok()?, target.parse().ok()?, TokenSecret(read_hex(secret)?)))
        });
        let (user, target, secret) = parts.ok_or(NoUnsubscribeToken)?;
        Ok(Self { user, target, secret })
    }
}

impl fmt::Display for UnsubscribeToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.user, self.target)?;
        write_hex(&self.secret.0, f)
    }
}

text!(UnsubscribeToken);

/// The account of a device. It has none until one registers it.
#[data(json)]
#[derive(Default)]
pub struct DeviceOwner {
    user: Option<UserId>,
    /// The latest registration, whose account has the device. Its id says when it was.
    registration: Id,
}

/// Removes a device that another account has registered. Changes nothing if this account has registered it again since.
#[data]
pub struct TargetMoved {
    pub target: TargetId,
    /// The registration by which this account had the device.
    pub registration: Id,
}

#[actor("notifications.device", key = TargetId)]
impl DeviceOwner {
    /// Assigns the device to the account that has registered it. The previous account loses it.
    #[command(1)]
    fn claim(
        &mut self,
        cx: &mut Context,
        user: UserId,
        /// Orders the claims: the latest wins.
        registration: Id,
    ) {
        let latest = Self { user: Some(user), registration };
        // Claims of two accounts may overtake each other.
        let (latest, other) = if registration > self.registration {
            (latest, self.clone())
        } else {
            (self.clone(), latest)
        };
        if let Some(user) = other.user
            && latest.user != Some(user)
        {
            let (target, registration) = (cx.key(), other.registration);
            cx.send(&DispatcherId(user), &TargetMoved { target, registration });
        }
        *self = latest;
    }

    /// Releases a device that an account has removed. Changes nothing if another account has claimed it since.
    #[command(2, frees_space)]
    fn give_up(
        &mut self,
        _: &mut Context,
        /// The registration by which the account had the device.
        registration: Id,
    ) {
        if self.registration == registration {
            self.user = None;
        }
    }
}

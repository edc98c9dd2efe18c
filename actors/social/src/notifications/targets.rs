//! Devices and addresses of a user: validation, registration, and confirmation by a code.

use std::time::Duration;

use base::accounts::api::{
    LABEL_CHARS_MAX, ListSessions, Secret, SessionId, SessionList, SessionsEnded, UserId,
    VerifySessionError,
};
use base::jobs::api::QueueId;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::sealing::{Credentials, is_sealed};

use crate::notifications::dispatcher::{
    Cx, Delivery, DeliveryBatch, DeliveryLane, Dispatcher, preferences,
};
use crate::notifications::inbox::Item;
use crate::notifications::notice::Notice;
use crate::notifications::old_layouts::TargetV2;
use crate::notifications::template::CODE;
use crate::notifications::types::{
    CODE_TTL, Claim, CodeError, CodeOutcome, DispatcherId, MailTarget, StopMail, TARGETS_MAX,
    TargetError, TargetList, TargetMoved, TargetView, TryCode, UnknownTargetError,
    UnsubscribeError, digest,
};
use crate::notifications::unsubscribe::{PATH, UnsubscribeToken};

/// Most codes that are sent for a user within a day: strangers must not get mails without end.
pub(super) const CODES_MAX: u32 = 10;

/// Most codes that may be tried until another one has to be sent.
const TRIES_MAX: u32 = 5;

/// Codes have 6 digits.
const CODES: u64 = 1_000_000;

const DAY: Duration = Duration::from_hours(24);

/// Devices and addresses of the user.
pub enum Targets {}

impl Table for Targets {
    const NAME: &'static str = "targets";
    const TAG: u8 = 3;
    type Key = TargetId;
    type Row = Target;
    const CREDENTIALS: Credentials<Target> = Some(|row, visit| match &mut row.address {
        Address::WebPush { auth, .. } => visit("Web Push subscription", auth),
        Address::Mail { .. } | Address::Phone { .. } => visit("address secret", &mut row.secret),
        // A device token is of no use without the operator's key for that service.
        Address::Apns { .. } | Address::Fcm { .. } => {}
    });
}

/// A device or an address.
#[data(json, secret, version = 3, release = 5, previous = TargetV2)]
pub struct Target {
    pub(super) address: Address,
    pub(super) label: String,
    /// What the code and the token for unsubscribing are made of.
    pub(super) secret: Vec<u8>,
    pub(super) is_confirmed: bool,
    pub(super) code: Option<SentCode>,
    pub(super) added_at: Time,
    /// Tells the registrations of a device apart: the latest counts.
    pub(super) registration: Id,
    /// The `created_at` of the session that has registered a device last. A JWT or a key has no session.
    pub(super) session_created_at: Option<Time>,
}

/// A code that was sent.
#[data(json)]
#[derive(Copy)]
pub struct SentCode {
    until: Time,
    tries: u32,
}

/// Codes that were sent within a day.
#[data]
#[derive(Copy, Default)]
pub struct SentCodes {
    since: Time,
    count: u32,
}

impl Target {
    fn view(self, target: TargetId) -> TargetView {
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
    fn secret(&self) -> Option<Secret> {
        self.address.of_person().and(self.secret[..].try_into().ok()).map(Secret)
    }

    fn code(&self) -> String {
        let digest = sha256(&[b"code", &self.secret[..]].concat());
        let number = u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
        format!("{:06}", number % CODES)
    }

    /// The path that ends the mails to it, for those who read them.
    pub(super) fn unsubscribe(&self, user: UserId) -> Option<String> {
        let is_mail = self.is_confirmed && self.address.channel() == Channel::Mail;
        let (target, secret) = (self.address.target(), self.secret()?);
        let token = UnsubscribeToken { user, target, secret };
        is_mail.then(|| PATH.replace("{token}", &token.to_string()))
    }
}

#[handlers(targets)]
impl Dispatcher {
    /// Registers a device or an address. A repeat replaces its label.
    #[command(6)]
    fn add_target(
        &mut self,
        cx: &mut Context,
        /// Where it is reached.
        address: Address,
        /// What the user knows it by: at most 100 characters.
        label: String,
        /// What the code and the token for unsubscribing are made of.
        secret: Secret,
    ) -> Result<TargetView, TargetError> {
        let address = address.normalized()?;
        let chars = label.chars().count();
        if chars > LABEL_CHARS_MAX {
            return Err(TargetError::Label { chars: chars as u64 });
        }
        let (id, registration) = (address.target(), cx.id());
        let before = cx.get::<Targets>(&id);
        if before.is_none() && targets(cx).len() == TARGETS_MAX {
            return Err(TargetError::Full);
        }
        let is_device = address.of_person().is_none();
        let is_confirmed = is_device || before.as_ref().is_some_and(|it| it.is_confirmed);
        let code = if is_confirmed { None } else { Some(self.codes.next(cx.now())?) };

        // Mails that were sent have the old secret in them.
        let kept = before.as_ref().filter(|it| it.is_confirmed).and_then(Target::secret);
        let secret = kept.unwrap_or(secret).0.to_vec();
        let added_at = before.map_or(cx.now(), |it| it.added_at);
        let target = Target {
            address,
            label,
            secret,
            is_confirmed,
            code,
            added_at,
            registration,
            session_created_at: None,
        };
        cx.put::<Targets>(&id, &target);

        if is_device {
            cx.send(&id, &Claim { user: cx.key().0, registration });
        }
        if target.code.is_some() {
            self.send_code(&target, cx);
        }
        Ok(target.view(id))
    }

    /// Registers a device that ends with a session.
    #[command(30)]
    #[data(release = 5)]
    fn add_session_device(
        &mut self,
        cx: &mut Context,
        /// The device.
        add: AddTarget,
        /// Names the session: a refresh changes its id.
        session_created_at: Time,
    ) -> Result<TargetView, TargetError> {
        let view = self.handle(add, cx)?;
        let target = cx.get::<Targets>(&view.target).expect("it was added");
        let session_created_at = Some(session_created_at);
        cx.put::<Targets>(&view.target, &Target { session_created_at, ..target });
        Ok(view)
    }

    /// Removes the devices of a session that was ended, or all devices if all sessions were.
    #[command(31, frees_space)]
    #[data(release = 5)]
    fn end_devices(
        &mut self,
        cx: &mut Context,
        /// What has ended.
        ended: SessionsEnded,
    ) {
        let SessionsEnded { session_created_at, ended_at, .. } = ended;
        for (id, target) in targets(cx) {
            let has_ended = match session_created_at {
                Some(_) => target.session_created_at == session_created_at,
                // A new session may have registered a device before this message came.
                None => target.session_created_at.unwrap_or(target.registration.time()) < ended_at,
            };
            if has_ended && target.address.of_person().is_none() {
                remove_target(id, cx);
            }
        }
    }

    #[command(7)]
    fn try_code(&mut self, tried: TryCode, cx: &mut Context) -> CodeOutcome {
        let Some(target) = cx.get::<Targets>(&tried.target) else {
            return CodeOutcome::Unknown;
        };
        if target.is_confirmed {
            return CodeOutcome::Confirmed;
        }
        let code = target.code.filter(|it| cx.now() < it.until && it.tries < TRIES_MAX);
        let Some(code) = code.filter(|_| !is_sealed(&target.secret)) else {
            return CodeOutcome::Over;
        };

        let is_confirmed = tried.code == target.code();
        let code = SentCode { tries: code.tries + 1, ..code };
        let code = (!is_confirmed).then_some(code);
        cx.put::<Targets>(&tried.target, &Target { is_confirmed, code, ..target });
        if is_confirmed { CodeOutcome::Confirmed } else { CodeOutcome::Wrong }
    }

    /// Removes a device or an address: nothing is sent there any more.
    #[command(8, frees_space, json)]
    fn remove_target(
        &mut self,
        cx: &mut Context,
        /// Which one.
        target: TargetId,
    ) -> Result<(), UnknownTargetError> {
        cx.get::<Targets>(&target).ok_or(UnknownTargetError::Unknown)?;
        remove_target(target, cx);
        Ok(())
    }

    #[command(9, frees_space)]
    fn target_moved(&mut self, moved: TargetMoved, cx: &mut Context) {
        let target = cx.get::<Targets>(&moved.target);
        if target.is_some_and(|it| it.registration == moved.registration) {
            cx.remove::<Targets>(&moved.target);
        }
    }

    #[command(10, frees_space)]
    fn stop_mail(&mut self, stop: StopMail, cx: &mut Context) -> Result<(), UnsubscribeError> {
        let target = mail_target(stop.target, &stop.secret, cx)?;
        // It stays, so that a repeat finds it. To get mails again, the user adds it again.
        cx.put::<Targets>(&stop.target, &Target { is_confirmed: false, code: None, ..target });
        Ok(())
    }

    /// Asks for the devices and addresses of the user.
    #[query(2, json)]
    fn list_targets(&self, cx: &Context) -> TargetList {
        TargetList { items: targets(cx).into_iter().map(|(id, it)| it.view(id)).collect() }
    }

    /// Asks which mail address a token is for.
    #[query(4)]
    fn read_mail_target(
        &self,
        cx: &Context,
        /// Which address.
        target: TargetId,
        /// What the mail has told.
        secret: Secret,
    ) -> Result<MailTarget, UnsubscribeError> {
        let target = mail_target(target, &secret, cx)?;
        let address = target.address.of_person().unwrap_or_default().to_owned();
        Ok(MailTarget { address })
    }
}

impl Dispatcher {
    fn send_code(&mut self, target: &Target, cx: &mut Cx<'_>) {
        let notice = Notice { excerpt: target.code(), ..Notice::new(CODE, CODE) };
        let line = Item::new(notice, 0, cx.now()).line();
        let delivery =
            DeliveryBatch::urgent(DeliveryLane::Mail, line).delivery(target, &preferences(cx), cx);
        let delivery = Delivery { expires_at: cx.now() + CODE_TTL, ..delivery };
        self.enqueue(&delivery, DeliveryLane::Mail, cx);
    }
}

impl SentCodes {
    /// Counts another code, unless there were too many.
    fn next(&mut self, now: Time) -> Result<SentCode, TargetError> {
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

/// All devices and addresses.
pub(super) fn targets(cx: &Cx<'_>) -> Vec<(TargetId, Target)> {
    cx.scan_all::<Targets>(TARGETS_MAX)
}

/// The address that a mail was sent to, for a reader who knows its secret.
fn mail_target(id: TargetId, secret: &Secret, cx: &Cx<'_>) -> Result<Target, UnsubscribeError> {
    let is_known = |it: Secret| it.digest().is(&secret.digest());
    let target = cx.get::<Targets>(&id).filter(|it| it.secret().is_some_and(is_known));
    target.ok_or(UnsubscribeError::Unknown)
}

/// Removes a device or an address, and tells the device that it has no account.
pub(super) fn remove_target(id: TargetId, cx: &mut Cx<'_>) {
    let Some(target) = cx.get::<Targets>(&id) else { return };
    cx.remove::<Targets>(&id);
    if target.address.of_person().is_none() {
        cx.send(&id, &GiveUp { registration: target.registration });
    }
}

// Device entity: the account that has registered a device last.

/// The account of a device. It has none until one registers it.
#[data(json)]
#[derive(Default)]
pub struct Device {
    user: Option<UserId>,
    /// The latest registration, whose account has the device. Its id says when it was.
    registration: Id,
}

#[actor("notifications.device", key = TargetId)]
impl Device {
    #[command(1)]
    fn claim(&mut self, claim: Claim, cx: &mut Context) {
        let latest = Self { user: Some(claim.user), registration: claim.registration };
        // Claims of two accounts may overtake each other.
        let (latest, other) = if claim.registration > self.registration {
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

    /// Tells that an account has removed a device. Changes nothing if another one has it since.
    #[command(2, frees_space)]
    fn give_up(
        &mut self,
        _: &mut Context,
        /// By which registration it had it.
        registration: Id,
    ) {
        if self.registration == registration {
            self.user = None;
        }
    }
}

// Operations that register a device or an address, and confirm it.

/// Registers a device or an address for notifications. Mail addresses and phone numbers get a code, and nothing else
/// until it is confirmed. A device is removed when the session that has registered it last is ended.
#[json]
pub struct AddAddress {
    /// Where the user is reached.
    pub address: Address,
    /// What the user knows it by, at most 100 characters. Empty when not given.
    #[serde(default)]
    #[schemars(length(max = LABEL_CHARS_MAX))]
    pub label: String,
    /// The session of the request, which the gateway fills in.
    #[schemars(skip)]
    pub session: Option<SessionId>,
}

#[operation(errors(TargetError))]
async fn add_address(request: &AddAddress, cx: &RequestContext) -> Result<TargetView, Problem> {
    let user = UserId(cx.account()?);
    let AddAddress { address, label, session } = request.clone();
    let address = address.normalized()?;
    let session = session.filter(|_| address.of_person().is_none());
    let add = AddTarget { address, label, secret: Secret(cx.secret().await?) };
    if let Some(session) = session
        && let Some(view) = cx.if_supported(add_device(user, session, add.clone(), cx)).await?
    {
        return Ok(view);
    }
    cx.call(&DispatcherId(user), &add).await
}

async fn add_device(
    user: UserId,
    session: SessionId,
    add: AddTarget,
    cx: &RequestContext,
) -> Result<TargetView, Problem> {
    cx.require::<AddSessionDevice>()?;
    let SessionList { sessions } = cx.ask(&user, &ListSessions {}).await?;
    let own = sessions.iter().find(|it| it.session == session);
    let session_created_at = own.ok_or(VerifySessionError::Invalid)?.created_at;
    let view = cx.call(&DispatcherId(user), &AddSessionDevice { add, session_created_at }).await?;

    // A log-out between the two steps has found no device.
    let SessionList { sessions } = cx.ask(&user, &ListSessions {}).await?;
    if sessions.iter().all(|it| it.created_at != session_created_at) {
        // A refusal says that it is removed already.
        cx.try_call(&DispatcherId(user), &RemoveTarget { target: view.target }).await?.ok();
    }
    Ok(view)
}

/// Confirms an address with the code that was sent there.
#[operation(errors(CodeError))]
async fn confirm_address(
    cx: &RequestContext,
    /// Which one.
    target: TargetId,
    /// The code: 6 digits.
    code: String,
) -> Result<(), Problem> {
    let dispatcher = DispatcherId(UserId(cx.account()?));
    let code = code.trim().to_owned();
    let outcome = cx.call(&dispatcher, &TryCode { target, code }).await?;
    match outcome {
        CodeOutcome::Confirmed => Ok(()),
        CodeOutcome::Wrong => Err(CodeError::Wrong.into()),
        CodeOutcome::Over => Err(CodeError::Over.into()),
        CodeOutcome::Unknown => Err(CodeError::Unknown.into()),
    }
}

// Addresses of devices and people, checked as far as that is possible without asking a provider.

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
        /// The device token: up to 200 hexadecimal digits.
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
        /// Its number as E.164 has it: `+` and 7 to 15 digits.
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
    /// Behind every target.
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
    /// How it is reached.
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

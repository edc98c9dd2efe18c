//! Addresses of devices and people, checked as far as that is possible without asking a provider.

use base::jobs::api::QueueId;
use entity::data;

use crate::notifications::api::TargetError;
use crate::notifications::names::digest;

/// Longest address of a push service, in bytes.
pub const ENDPOINT_BYTES_MAX: usize = 2_048;

/// Longest token of a device, in bytes. Those of FCM have some 160, and may grow.
pub const TOKEN_BYTES_MAX: usize = 4_096;

/// Longest mail address, in bytes. Source: RFC 5321, 4.5.3.1.3, without the angle brackets.
pub(super) const MAIL_BYTES_MAX: usize = 254;

/// Longest local part of a mail address, in bytes. Source: RFC 5321, 4.5.3.1.1.
const LOCAL_BYTES_MAX: usize = 64;

/// Longest label of a domain, in bytes. Source: RFC 1035, 2.3.4.
const LABEL_BYTES_MAX: usize = 63;

/// Where a user is reached.
#[data]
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
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct TargetId(pub entity::Id);

entity::key! { TargetId(entity::Id) }

impl TargetId {
    /// Behind every target.
    pub const MAX: Self = Self(entity::Id::MAX);
}

/// How a device or an address is reached.
#[data]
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

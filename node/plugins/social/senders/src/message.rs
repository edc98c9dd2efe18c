//! A message to a user, and the outcome of sending it.

use std::fmt;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use entity::Time;
use entity::digest::sha256;
use social::notifications::api::{Delivery, Message as Texts, Urgency};

/// Categories that wake a sleeping device: a person has written to the user, and may wait for an answer. Unlike urgent
/// notifications they keep to quiet hours.
const WAKING: [&str; 3] = ["chat_mention", "chat_message", "mention"];

/// A message to a user. Each channel takes what it can show.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UserMessage {
    /// A short line.
    pub title: String,
    /// Plain text.
    pub body: String,
    /// The body as HTML, for mails.
    pub html: String,
    /// A path of the site for apps, a URL for mails and phones.
    pub link: String,
    /// The id of the notification, for apps; none if the message covers several.
    pub notification: Option<String>,
    /// A later message with the same name replaces this one: 1 to 32 characters of base64url.
    pub collapse: String,
    /// Whether devices may wait until they are in use.
    pub urgency: Urgency,
    /// When it is of no use any more.
    pub expires_at: Time,
    /// The URL at which a mail program unsubscribes with one click (RFC 8058), if there is one.
    pub unsubscribe: Option<String>,
}

impl UserMessage {
    /// The message of a delivery, with the texts that were made for it.
    pub fn of(delivery: &Delivery, texts: Texts) -> Self {
        let Texts { title, body, html, link, unsubscribe } = texts;
        let wakes = delivery.lines.iter().any(|it| WAKING.contains(&it.category.as_str()));
        Self {
            title,
            body,
            html,
            link,
            unsubscribe,
            notification: delivery.notification().map(|it| it.0.to_string()),
            collapse: delivery.collapse.clone(),
            urgency: if wakes { Urgency::Urgent } else { delivery.urgency },
            expires_at: delivery.expires_at,
        }
    }
}

/// Length of what [`short_name`] returns: enough that no two are the same.
const SHORT_NAME_BYTES: usize = 32;

/// A name in URL-safe characters that follows from any text: the same in each attempt.
pub fn short_name(text: &str) -> String {
    let mut name = BASE64_URL_SAFE_NO_PAD.encode(sha256(text.as_bytes()));
    name.truncate(SHORT_NAME_BYTES);
    name
}

/// Makes a payload of at most `bytes_max` bytes, if cutting the text can do that.
pub(crate) fn fit(text: &str, bytes_max: usize, make: impl Fn(&str) -> String) -> String {
    let (mut payload, mut kept) = (make(text), text);
    while payload.len() > bytes_max && !kept.is_empty() {
        kept = &kept[..kept.floor_char_boundary(kept.len() / 2)];
        payload = make(&format!("{kept}…"));
    }
    payload
}

/// A service has taken the message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SendReceipt;

/// Why a message was not sent, classified by how to react. Each variant has the reason, for the log.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum SendFailure {
    /// The target does not exist any more: delete it.
    #[error("the target is gone: {0}")]
    Gone(String),
    /// Another attempt may succeed, with the same key.
    #[error(
        "try again {}: {why}",
        .after.map_or("later".to_owned(), |it| format!("in {} s", it.as_secs()))
    )]
    Later {
        /// Why this attempt has failed.
        why: String,
        /// The delay, if the service has named one; an exponential back-off otherwise.
        after: Option<Duration>,
    },
    /// Not attempted: the service is in back-off for this long.
    #[error("the service is on hold for {} s", .0.as_secs())]
    Held(Duration),
    /// The service refuses this message: drop it, and keep the target.
    #[error("message refused: {0}")]
    Refused(String),
    /// The service refuses our settings, or there are none: no message can be sent until an operator mends them. The
    /// channel pauses, and targets stay.
    #[error("channel misconfigured: {0}")]
    Misconfigured(String),
    /// The message may have been sent, so a retry might duplicate it.
    #[error("it may have been sent: {0}")]
    Unknown(String),
}

impl SendFailure {
    /// The name in metrics and logs.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Gone(_) => "gone",
            Self::Later { .. } => "later",
            Self::Held(_) => "held",
            Self::Refused(_) => "refused",
            Self::Misconfigured(_) => "misconfigured",
            Self::Unknown(_) => "unknown",
        }
    }

    /// Another attempt may succeed, after the usual time.
    pub(crate) fn later(why: impl fmt::Display) -> Self {
        Self::Later { why: why.to_string(), after: None }
    }
}

#[cfg(test)]
mod tests {
    use social::notifications::api::{Category, Language, NotificationId, NotificationSummary};

    use super::*;

    #[test]
    fn chat_and_mentions_wake_a_device() {
        for (category, expected) in [("chat_message", Urgency::Urgent), ("like", Urgency::Normal)] {
            let told = NotificationSummary {
                notification: NotificationId::MIN,
                category: Category::new(category),
                actors: Vec::new(),
                others: 0,
                subject: None,
                excerpt: String::new(),
                link: None,
                at: Time(0),
            };
            let (title, body, html, link, unsubscribe) = Default::default();
            let texts = Texts { title, body, html, link, unsubscribe };
            let message = UserMessage::of(&Delivery::example(told, Language::default()), texts);
            assert_eq!(message.urgency, expected, "{category}");
        }
    }

    #[test]
    fn long_texts_are_cut_until_the_payload_fits() {
        let make = |text: &str| format!("<{text}>");
        let cases = [("short", 9, "<short>"), ("löööng", 9, "<lö…>"), ("text", 4, "<…>")];
        for (text, bytes_max, expected) in cases {
            assert_eq!(fit(text, bytes_max, make), expected);
        }
    }
}

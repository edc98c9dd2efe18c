//! Shared types of notifications: ids, limits, replies and refusals.
//!
//! Any service tells a user of something with [`Notify`], mostly by a subscription to an event in its own folder. The
//! inbox groups it, and decides which channels get it and when. Workers send what it enqueues: a [`Delivery`] per job.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base::accounts::api::{LABEL_CHARS_MAX, Secret, UserId};
use base::text::text;
use base::zone::{DAY_MINUTES, Zone};
use entity::Key;
use entity::builtin::prelude::*;
use entity::digest::sha256;

use crate::notifications::notice::{EXCERPT_CHARS_MAX, KEY_BYTES_MAX, LINK_BYTES_MAX};
use crate::notifications::targets::{CODES_MAX, ENDPOINT_BYTES_MAX, TOKEN_BYTES_MAX};
use crate::notifications::template::{PLACEHOLDERS_NAMED, TEXT_CHARS_MAX};

/// Names a user as the owner of notifications. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct InboxId(pub UserId);

/// Names a user as one who is sent something. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct DispatcherId(pub UserId);

/// Names a user as one who hears of authors and topics. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct SubscriberId(pub UserId);

/// Names a topic: the id of an author, or a digest of a [`TopicName`].
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct TopicId(pub Id);

/// Names an entity of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct TemplateBookId(pub u8);

entity::key! { InboxId(UserId) DispatcherId(UserId) SubscriberId(UserId) TopicId(Id) TemplateBookId(u8) }

impl TemplateBookId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// Most notifications in an inbox. The oldest fall out, first those of strangers above their share.
pub const ITEMS_MAX: usize = 500;

/// Most actors of a notification that are told apart. One who comes back after so many others counts again.
pub const ACTORS_MAX: usize = 64;

/// Most deduplication keys that an inbox remembers. The oldest are forgotten.
pub const KEYS_MAX: u64 = 2_000;

/// Most changes of an inbox that are kept for clients that come back. Clients that missed more read the list.
pub const CHANGES_MAX: u64 = 256;

/// Most devices and addresses of a user.
pub const TARGETS_MAX: usize = 20;

/// Most deliveries that a user can look up. The oldest are forgotten.
pub const DELIVERIES_MAX: usize = 100;

/// Most authors that a user hears of at once.
pub const AUTHORS_MAX: usize = 500;

/// Most topics of a user.
pub const TOPICS_MAX: usize = 100;

/// Most announcements that a topic has before it.
pub const ANNOUNCEMENTS_MAX: u64 = 1_000;

/// Latest announcements of a topic that operators can look up.
pub const ANNOUNCEMENTS_KEPT: u64 = 20;

/// Most templates of operators.
pub const TEMPLATES_MAX: usize = 500;

/// How long the code that confirms an address is good for.
pub const CODE_TTL: Duration = Duration::from_hours(1);

/// Takes back what was told: its actor leaves the notification, which goes when nothing is left of it.
#[data(json)]
pub struct Withdraw {
    /// The category of the notice.
    pub category: Category,
    /// Its key: at most [`KEY_BYTES_MAX`].
    pub key: String,
    /// Its group: at most [`KEY_BYTES_MAX`].
    pub group: String,
    /// Its actor.
    pub actor: Option<UserId>,
}

/// Changes a notification that waits to be sent.
#[data]
pub struct Amend {
    pub notification: NotificationId,
    /// What it says from now on. It is not sent any more when there is nothing: the user knows it, or it was taken back.
    pub line: Option<Line>,
}

/// Tries the code that confirms an address.
#[data]
pub struct TryCode {
    /// Which address.
    pub target: TargetId,
    /// The code: at most 6 digits.
    pub code: String,
}

/// Whether a code was right. A wrong one is counted, so it is no refusal.
#[data]
#[derive(Copy)]
pub enum CodeOutcome {
    /// The address is confirmed.
    Confirmed,
    /// It was another one.
    Wrong,
    /// There is no code to try, or too many were wrong, or it is too old.
    Over,
    /// There is no such address.
    Unknown,
}

/// Tells that another account has registered a device. Changes nothing if this one has done so again since.
#[data]
pub struct TargetMoved {
    /// Which device.
    pub target: TargetId,
    /// By which registration this account had it.
    pub registration: Id,
}

/// Ends all notifications to a mail address, for the reader of such a mail.
#[data]
pub struct StopMail {
    /// Which address.
    pub target: TargetId,
    /// What the mail has told.
    pub secret: Secret,
}

/// Asks to hear of each post of an author at once. A repeat changes nothing.
#[data]
pub struct HearAuthor {
    /// Which author.
    pub user: UserId,
}

/// Ends a [`HearAuthor`]. A repeat changes nothing.
#[data(json)]
pub struct IgnoreAuthor {
    /// Which author.
    pub user: UserId,
}

/// Tells that an account has registered a device. The one that had it before loses it.
#[data]
pub struct Claim {
    /// Which account.
    pub user: UserId,
    /// By which registration.
    pub registration: Id,
}

refusals! {
    /// Why a notice is not told.
    pub NoticeError {
        Key { bytes: u64 } => 422 "notification_key" "A key or group has {bytes} bytes; use 1 to {KEY_BYTES_MAX}.",
        Link => 422 "notification_link" "The link is no path in the app; begin it with one slash, and use at most {LINK_BYTES_MAX} visible ASCII characters.",
    }

    /// Why there is nothing to do with a notification.
    pub NotificationError {
        Unknown => 404 "notification_unknown" "You have no such notification; it may have been archived.",
    }

    /// Why preferences are not changed.
    pub PreferencesError {
        Minute { minute: u16 } => 422 "notification_minute" "A day has no minute {minute}; count from 0 at midnight to 1439.",
        QuietEmpty => 422 "notification_quiet_empty" "Quiet hours end when they begin; send null for none.",
        CategoryTwice => 422 "notification_category_twice" "A category is there twice; send each once.",
        CategoryCount { count: u64 } => 422 "notification_category_count" "{count} categories were sent; send at most {CATEGORIES_MAX}.",
    }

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

    /// Why there is nothing to do with a device or an address.
    pub UnknownTargetError {
        Unknown => 404 "notification_target_unknown" "You have no such device or address.",
    }

    /// Why a code confirms nothing.
    pub CodeError {
        Unknown => 404 "notification_target_unknown" "You have no such device or address.",
        Wrong => 422 "notification_code_wrong" "The code is another one; look at the latest message.",
        Over => 410 "notification_code_over" "The code has expired, or too many were wrong; add the address again to get another one.",
    }

    /// Why a mail is not unsubscribed from.
    pub UnsubscribeError {
        Unknown => 404 "notification_mail_unknown" "The address gets no notifications from this link any more.",
    }

    /// Why a user does not hear of an author's posts.
    pub AuthorError {
        Oneself => 422 "notification_author_self" "These are your own posts; choose another user.",
        Full => 409 "notification_authors_full" "You hear of {AUTHORS_MAX} authors; leave one first.",
    }

    /// Why a user does not join a topic.
    pub TopicError {
        Full => 409 "notification_topics_full" "You are in {TOPICS_MAX} topics; leave one first.",
    }

    /// Why a topic is not told anything.
    pub AnnounceError {
        Full => 503 "notification_announcements_full" "{ANNOUNCEMENTS_MAX} announcements wait in the topic; try again later.",
        Link => 422 "notification_link" "The link is no path in the app; begin it with one slash, and use at most {LINK_BYTES_MAX} visible ASCII characters.",
        Text { chars: u64 } => 422 "notification_text_size" "The text has {chars} characters; use 1 to {EXCERPT_CHARS_MAX}.",
    }

    /// Why a template is not changed.
    pub TemplateError {
        Blank => 422 "notification_template_blank" "A title is empty; write one for one actor, for two, and for more.",
        Lines => 422 "notification_template_lines" "A title has line breaks or other control characters; write it on one line.",
        Size { chars: u64 } => 422 "notification_template_size" "A text has {chars} characters; use at most {TEXT_CHARS_MAX}.",
        Placeholder => 422 "notification_template_placeholder" "A brace begins no placeholder; there are {PLACEHOLDERS_NAMED}.",
        Full => 409 "notification_templates_full" "There are {TEMPLATES_MAX} templates; delete one first.",
        Unknown => 404 "notification_template_unknown" "There is no such template.",
    }
}

// Names of categories, languages and topics.

/// The text is no name of this type.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoName {
    /// The pattern that it does not match.
    pub pattern: &'static str,
}

impl fmt::Display for NoName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a name that matches {}", self.pattern)
    }
}

impl std::error::Error for NoName {}

/// Declares texts of small letters and some other characters.
macro_rules! names {
    ($(
        $(#[$meta:meta])*
        $name:ident $chars:pat => $length:pat => $pattern:literal $example:literal
    )+) => { $(
        $(#[$meta])*
        #[data]
        #[derive(Ord, PartialOrd)]
        #[serde(try_from = "String", into = "String")]
        #[schemars(inline, extend("pattern" = $pattern, "examples" = [$example]))]
        pub struct $name(String);

        impl FromStr for $name {
            type Err = NoName;

            fn from_str(text: &str) -> Result<Self, NoName> {
                let is_name = matches!(text.len(), $length) && text.bytes().all(|it| matches!(it, $chars));
                is_name.then(|| Self(text.to_owned())).ok_or(NoName { pattern: $pattern })
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl Key for $name {
            fn encode(&self, to: &mut Vec<u8>) {
                self.0.encode(to);
            }

            fn decode(from: &mut &[u8]) -> Option<Self> {
                String::decode(from)?.parse().ok()
            }
        }

        text!($name);
    )+ };
}

names! {
    /// What a notification is about, such as `follow`. Any service may use new ones.
    Category b'a'..=b'z' | b'0'..=b'9' | b'_' => 1..=32 => "^[a-z0-9_]{1,32}$" "follow"

    /// A language by its code in ISO 639, such as `en` or `ko`.
    Language b'a'..=b'z' => 2..=3 => "^[a-z]{2,3}$" "en"

    /// Names a topic, such as `all`.
    TopicName b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-' => 1..=64 => "^[a-z0-9_-]{1,64}$" "all"
}

impl Category {
    /// A category of a service.
    ///
    /// # Panics
    ///
    /// When `name` is none: an error of the programmer, found by the first test of the service.
    pub fn new(name: &'static str) -> Self {
        name.parse().expect("1 to 32 characters of a-z, 0-9 and _")
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Language {
    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Default for Language {
    fn default() -> Self {
        Self("en".to_owned())
    }
}

impl TopicName {
    /// The entity that has the topic.
    pub fn topic(&self) -> TopicId {
        TopicId(digest(&["topic", &self.0]))
    }
}

/// An id for what has these names: the same every time.
pub fn digest(names: &[&str]) -> Id {
    let mut bytes = Vec::new();
    for name in names {
        (*name).to_owned().encode(&mut bytes);
    }
    Id(u128::from_be_bytes(*sha256(&bytes).first_chunk().expect("a digest has 32 bytes")))
}

// Answers of an inbox: lists of notifications, targets, deliveries, authors and topics.

/// Some notifications.
#[data]
pub struct NotificationList {
    /// The latest first, at most as many as were wanted.
    pub items: Vec<ListedLine>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Id>,
    /// How many there are in all.
    pub counts: InboxCounts,
}

/// A notification in the list.
#[data]
pub struct ListedLine {
    /// What it says.
    pub line: Line,
    /// Whether the user has seen it in the list.
    pub is_seen: bool,
    /// Whether the user has read it.
    pub is_read: bool,
}

/// How many notifications wait for the user.
#[data(json)]
#[derive(Copy, Default)]
pub struct InboxCounts {
    /// Those that are not read: at most [`ITEMS_MAX`].
    pub unread: u32,
    /// Those that are neither seen nor read.
    pub unseen: u32,
}

/// Devices and addresses of a user.
#[data(json)]
pub struct TargetList {
    /// In the order of their ids, at most 20.
    pub items: Vec<TargetView>,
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

/// Deliveries of a user.
#[data(json)]
pub struct DeliveryList {
    /// The latest first, at most 100.
    pub items: Vec<DeliveryView>,
}

/// How a delivery stands.
#[data(json)]
pub struct DeliveryView {
    /// Which one.
    pub delivery: DeliveryId,
    /// To which device or address.
    pub target: TargetId,
    /// How it is reached.
    pub channel: Channel,
    /// The notifications in it, at most [`LINES_MAX`](crate::notifications::dispatcher::LINES_MAX).
    pub notifications: Vec<NotificationId>,
    /// How it stands.
    pub state: DeliveryState,
    /// When it was enqueued.
    pub created_at: Time,
}

/// How far a delivery is.
#[data(json)]
pub enum DeliveryState {
    /// It waits for a worker, or is tried again.
    Queued,
    /// The provider has taken it.
    Sent,
    /// It has failed for good, for this reason: at most 200 characters.
    Failed(String),
    /// The user has opened it.
    Opened,
}

/// Authors whose posts a user hears of at once.
#[data(json)]
pub struct AuthorList {
    /// In the order of their ids, at most 500.
    pub items: Vec<UserId>,
}

/// Topics of a user.
#[data(json)]
pub struct TopicList {
    /// In the order of their names, at most 100.
    pub items: Vec<TopicName>,
}

/// A mail address that gets notifications.
#[data]
pub struct MailTarget {
    /// The address: at most 254 bytes.
    pub address: String,
}

/// A topic.
#[data(json)]
pub struct TopicView {
    /// How many users it has.
    pub users: u64,
    /// The latest first, at most [`ANNOUNCEMENTS_KEPT`]. What waits is among them.
    pub items: Vec<AnnouncementView>,
}

/// How far an announcement is.
#[data(json)]
pub struct AnnouncementView {
    /// Which one.
    pub announcement: Id,
    /// How many users have been told.
    pub told: u64,
    /// Whether all have.
    pub is_done: bool,
}

// Preferences: channels for each category, quiet hours, time of the digest, and language.

/// Most categories that a user has preferences for.
pub const CATEGORIES_MAX: usize = 64;

/// Categories that every user has preferences for. Others are there once the user was told something of them.
pub(super) const CATEGORIES: [&str; 8] =
    ["announcement", "comment", "follow", "follow_request", "like", "mention", "post", "share"];

/// When the digest goes out unless the user says otherwise, in minutes of the day: at 8 in the morning.
const DIGEST_AT: u16 = 8 * 60;

/// Replaces the preferences. Categories that are not there have the usual ones.
#[data(json)]
pub struct SetPreferences {
    /// For each category: at most 64.
    #[serde(default)]
    pub categories: Vec<CategoryPreference>,
    /// The time zone of the quiet hours and of the digest, UTC when not given.
    #[serde(default)]
    pub zone: Zone,
    /// When nothing is sent. It goes out as one afterwards.
    pub quiet: Option<Quiet>,
    /// When the daily digest is mailed, in minutes of the day from midnight: at 8 in the morning when not given.
    #[serde(default = "digest_at")]
    #[schemars(range(max = 1439))]
    pub digest_at: u16,
    /// The language of messages: English when not given, and where a text has no other.
    #[serde(default)]
    pub language: Language,
}

/// Which channels may tell of a category.
#[data(json)]
pub struct CategoryPreference {
    /// The category.
    pub category: Category,
    /// Whether it comes into the list.
    pub in_app: bool,
    /// Whether devices get it.
    pub push: bool,
    /// Whether it is mailed, to confirmed addresses.
    pub mail: MailChoice,
    /// Whether a text message may tell it, to confirmed numbers.
    pub sms: bool,
}

/// Whether a category is mailed.
#[data(json)]
#[derive(Copy, Default)]
pub enum MailChoice {
    /// It is not.
    Off,
    /// As soon as no device has told it.
    Now,
    /// Once a day, together with others.
    #[default]
    Digest,
}

/// A time of the day in which nothing is sent. It may go over midnight.
#[data(json)]
#[derive(Copy)]
pub struct Quiet {
    /// The first quiet minute of the day, from midnight.
    #[schemars(range(max = 1439))]
    pub from: u16,
    /// The first minute that is not quiet.
    #[schemars(range(max = 1439))]
    pub until: u16,
}

fn digest_at() -> u16 {
    DIGEST_AT
}

impl Default for SetPreferences {
    fn default() -> Self {
        let (categories, zone, quiet, language) = Default::default();
        Self { categories, zone, quiet, digest_at: DIGEST_AT, language }
    }
}

impl CategoryPreference {
    /// The default: list, devices, and the digest.
    pub fn usual(category: Category) -> Self {
        Self { category, in_app: true, push: true, mail: MailChoice::Digest, sms: false }
    }
}

impl SetPreferences {
    /// Checks times and categories.
    pub fn check(&self) -> Result<(), PreferencesError> {
        let quiet = self.quiet.into_iter().flat_map(|it| [it.from, it.until]);
        if let Some(minute) = quiet.chain([self.digest_at]).find(|it| *it >= DAY_MINUTES) {
            return Err(PreferencesError::Minute { minute });
        }
        if self.quiet.is_some_and(|it| it.from == it.until) {
            return Err(PreferencesError::QuietEmpty);
        }
        let count = self.categories.len();
        if count > CATEGORIES_MAX {
            return Err(PreferencesError::CategoryCount { count: count as u64 });
        }
        let names: BTreeSet<_> = self.categories.iter().map(|it| &it.category).collect();
        (names.len() == count).then_some(()).ok_or(PreferencesError::CategoryTwice)
    }

    /// The effective preference for a category.
    pub(super) fn of(&self, category: &Category) -> CategoryPreference {
        let own = self.categories.iter().find(|it| it.category == *category);
        own.cloned().unwrap_or_else(|| CategoryPreference::usual(category.clone()))
    }

    /// When the quiet hours end that it is in; `None` if nothing is quiet.
    pub fn quiet_until(&self, now: Time) -> Option<Time> {
        let Quiet { from, until } = self.quiet?;
        let local = self.zone.local(now);
        let minute = u16::try_from(i32::from(local.hour()) * 60 + i32::from(local.minute()));
        let minute = minute.expect("a time of the day is not negative");
        let is_quiet = if from < until {
            (from..until).contains(&minute)
        } else {
            minute >= from || minute < until
        };
        is_quiet.then(|| self.zone.next(until, now))
    }

    /// When the next digest goes out.
    pub fn next_digest(&self, now: Time) -> Time {
        self.zone.next(self.digest_at, now)
    }
}

//! Notices, names and preferences: the types that all entities of notifications share.
//!
//! Any service notifies a user with `Notify`, mostly by a subscription to an event in its own folder. The inbox groups
//! it, and the dispatcher decides which channels get it and when. Workers send what that enqueues: a `Delivery` per job.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use base::accounts::api::UserId;
use base::text::text;
use base::zone::{DAY_MINUTES, Zone};
use entity::Key;
use entity::builtin::prelude::*;
use entity::digest::sha256;

use crate::posts::api::{PostId, PostRef};

/// Names a user as the owner of notifications. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct InboxId(pub UserId);

/// Key of a user's dispatcher. Colocated with the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct DispatcherId(pub UserId);

/// Names a user as a subscriber to authors and topics. Colocated with the user's account.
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

/// Longest key and group of a notice, in bytes. Only a digest is kept.
pub const KEY_BYTES_MAX: usize = 200;

/// Longest excerpt, in characters: about what a phone shows of a notification.
pub const EXCERPT_CHARS_MAX: usize = 200;

/// Longest link, in bytes.
pub const LINK_BYTES_MAX: usize = 300;

/// Category of comments. The subject of such a notice is the answered post, and its key is the id of the comment.
pub const COMMENT: &str = "comment";

/// Category of posts that mention the user.
pub const MENTION: &str = "mention";

/// Category of posts by authors to whom the user subscribes.
pub(super) const POST: &str = "post";

/// The category of mails with a reset link.
pub(super) const PASSWORD_RESET: &str = "password_reset";

/// The category of several notifications in one message.
pub const SUMMARY: &str = "summary";

/// The category of codes that confirm an address.
pub const CODE: &str = "code";

/// A service's request to notify a user.
///
/// ```
/// # use social::notifications::api::Notice;
/// # use base::accounts::api::UserId;
/// # use entity::Id;
/// let (post, fan) = (Id(1), UserId(Id(2)));
/// let group = post.to_string();
/// let notice = Notice { group, actor: Some(fan), ..Notice::new("like", format!("{post} {fan}")) };
/// assert_eq!(notice.check(), Ok(()));
/// ```
#[data]
pub struct Notice {
    /// Users have preferences for each category, which need not be declared anywhere.
    pub category: Category,
    /// Deduplication key within the category, such as post and fan: 1 to [`KEY_BYTES_MAX`] bytes.
    pub key: String,
    /// Notices of one group and category are shown as one line, such as the likes of a post: 1 to [`KEY_BYTES_MAX`] bytes.
    pub group: String,
    /// The user who has done it.
    pub actor: Option<UserId>,
    /// The post that it concerns.
    pub subject: Option<Subject>,
    /// The beginning of a text, such as a comment. The inbox keeps at most [`EXCERPT_CHARS_MAX`] characters of it.
    pub excerpt: String,
    /// A path in the app, at most [`LINK_BYTES_MAX`] bytes. Defaults to that of the subject or the actor.
    pub link: Option<String>,
    /// Whether it may wait.
    pub urgency: Urgency,
}

/// The post that a notification concerns.
#[data(json)]
#[derive(Copy)]
pub struct Subject {
    /// Who published it.
    pub author: UserId,
    /// Which post.
    pub post: PostId,
}

/// Whether a notification may wait.
#[data(json)]
#[derive(Copy, Default)]
pub enum Urgency {
    /// It respects quiet hours, limits and digests.
    #[default]
    Normal,
    /// It goes out at once, on every channel that the user allows.
    Urgent,
}

impl Notice {
    /// A notice that is a line of its own, without actor, subject and text.
    pub fn new(category: &'static str, key: impl Into<String>) -> Self {
        let (category, key) = (Category::new(category), key.into());
        let (actor, subject, excerpt, link, urgency) = Default::default();
        Self { category, group: key.clone(), key, actor, subject, excerpt, link, urgency }
    }

    /// The notice of a comment for the answered author, without its text. All comments on a post are one line.
    pub fn of_comment(comment: PostRef, answered: PostRef) -> Self {
        Self {
            group: answered.post.to_string(),
            actor: Some(comment.author),
            subject: Some(Subject { author: answered.author, post: answered.post }),
            ..Self::new(COMMENT, comment.post.to_string())
        }
    }

    /// The command that withdraws it.
    pub fn withdrawn(self) -> Withdraw {
        let Self { category, key, group, actor, .. } = self;
        Withdraw { category, key, group, actor }
    }

    /// The command that replaces the excerpt of an earlier notice with the same key.
    pub fn reworded(self) -> Reword {
        let Self { category, key, group, excerpt, .. } = self;
        Reword { category, key, group, excerpt }
    }

    pub fn check(&self) -> Result<(), NoticeError> {
        let bytes = [self.key.len(), self.group.len()];
        if let Some(bytes) = bytes.into_iter().find(|it| !(1..=KEY_BYTES_MAX).contains(it)) {
            return Err(NoticeError::Key { bytes: bytes as u64 });
        }
        let is_path = |it: &String| it.starts_with('/') && !it.starts_with("//");
        let is_visible = |it: &String| it.bytes().all(|it| it.is_ascii_graphic());
        let is_link = |it: &String| it.len() <= LINK_BYTES_MAX && is_path(it) && is_visible(it);
        if self.link.as_ref().is_some_and(|it| !is_link(it)) {
            return Err(NoticeError::Link);
        }
        Ok(())
    }
}

/// The notice of a new follower. All new followers are one line.
pub(crate) fn follow_notice(follower: UserId) -> Notice {
    let group = "followers".to_owned();
    Notice { group, actor: Some(follower), ..Notice::new("follow", follower.to_string()) }
}

/// The beginning of a text on one line, at most [`EXCERPT_CHARS_MAX`] characters.
pub fn excerpt(text: &str) -> String {
    let is_gap = |it: char| it.is_whitespace() || it.is_control();
    let words = text.split(is_gap).filter(|it| !it.is_empty());
    let words: Vec<&str> = words.take(EXCERPT_CHARS_MAX).collect();
    let line = words.join(" ");
    if line.chars().count() <= EXCERPT_CHARS_MAX {
        return line;
    }
    line.chars().take(EXCERPT_CHARS_MAX - 1).chain(['…']).collect()
}

/// Withdraws a notice: its actor leaves the notification, which is removed once it is empty.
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

/// Replaces the excerpt of a notice whose text was edited, if a notification shows it. Nothing is sent again.
#[data]
pub struct Reword {
    pub category: Category,
    /// Its key: at most 200 bytes.
    pub key: String,
    /// Its group: at most 200 bytes.
    pub group: String,
    /// The beginning of the new text. The inbox keeps at most [`EXCERPT_CHARS_MAX`] characters of it.
    pub excerpt: String,
}

/// Most actors that are named in a line.
pub const NAMED_MAX: usize = 3;

/// Names a notification within its inbox: a digest of its category and its group.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct NotificationId(pub Id);

/// Names a delivery. Its job has the same id.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct DeliveryId(pub Id);

entity::key! { NotificationId(Id) DeliveryId(Id) }

impl NotificationId {
    /// Sorts before every notification.
    pub const MIN: Self = Self(Id::MIN);

    /// The notification that a group is shown as.
    pub fn of(category: &Category, group: &str) -> Self {
        Self(digest(&[category.as_str(), group]))
    }
}

/// A notification as a list or a message shows it.
#[data(json)]
pub struct NotificationSummary {
    pub notification: NotificationId,
    /// What it is about.
    pub category: Category,
    /// Who has done it, the latest first: at most [`NAMED_MAX`].
    pub actors: Vec<UserId>,
    /// How many others have.
    pub others: u32,
    /// The post that it concerns.
    pub subject: Option<Subject>,
    /// The beginning of a text: at most 200 characters.
    pub excerpt: String,
    /// Where it leads in the app: at most 300 bytes. To the subject or the actor when not given.
    pub link: Option<String>,
    /// When the latest of it happened.
    pub at: Time,
}

impl NotificationSummary {
    /// The accounts whose handles are needed to show it.
    pub fn people(&self) -> impl Iterator<Item = UserId> {
        self.actors.iter().copied().chain(self.subject.map(|it| it.author))
    }
}

refusals! {
    /// Why a notice is not told.
    pub NoticeError {
        Key { bytes: u64 } => 422 "notification_key" "A key or group has {bytes} bytes; use 1 to {KEY_BYTES_MAX}.",
        Link => 422 "notification_link" "The link is no path in the app; begin it with one slash, and use at most {LINK_BYTES_MAX} visible ASCII characters.",
    }

    /// Why preferences are not changed.
    pub PreferencesError {
        Minute { minute: u16 } => 422 "notification_minute" "A day has no minute {minute}; count from 0 at midnight to 1439.",
        QuietEmpty => 422 "notification_quiet_empty" "Quiet hours end when they begin; send null for none.",
        CategoryTwice => 422 "notification_category_twice" "A category is there twice; send each once.",
        CategoryCount { count: u64 } => 422 "notification_category_count" "{count} categories were sent; send at most {CATEGORIES_MAX}.",
    }
}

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
        #[data(json)]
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

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Language {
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
    /// The topic that every account is in until it leaves it.
    pub fn all() -> Self {
        "all".parse().expect("it is a name")
    }

    /// The entity that has the topic.
    pub fn topic(&self) -> TopicId {
        TopicId(digest(&["topic", &self.0]))
    }
}

/// A deterministic id for these names.
pub fn digest(names: &[&str]) -> Id {
    let mut bytes = Vec::new();
    for name in names {
        (*name).to_owned().encode(&mut bytes);
    }
    Id(u128::from_be_bytes(*sha256(&bytes).first_chunk().expect("a digest has 32 bytes")))
}

/// Most categories that a user has preferences for.
pub const CATEGORIES_MAX: usize = 64;

/// Categories that every user has preferences for. Others appear with their first notification.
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

    /// The end of the current quiet hours; `None` outside of them.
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

//! Notices: requests of services to notify a user.

use base::accounts::api::UserId;
use entity::data;

use crate::notifications::inbox::{COMMENT, Reword};
use crate::notifications::types::{Category, NoticeError, Withdraw};
use crate::posts::api::{PostId, PostRef};

/// Longest key and group of a notice, in bytes. Only a digest is kept.
pub const KEY_BYTES_MAX: usize = 200;

/// Longest excerpt, in characters: about what a phone shows of a notification.
pub const EXCERPT_CHARS_MAX: usize = 200;

/// Longest link, in bytes.
pub const LINK_BYTES_MAX: usize = 300;

/// What a service tells a user of.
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
    /// What it is about. Users have preferences for each category, which need not be declared anywhere.
    pub category: Category,
    /// Names the fact within its category, such as post and fan: what has the same key is told once. 1 to 200 bytes.
    pub key: String,
    /// What is shown as one line within its category, such as a post that is liked: 1 to 200 bytes.
    pub group: String,
    /// The user who has done it.
    pub actor: Option<UserId>,
    /// The post that it concerns.
    pub subject: Option<Subject>,
    /// The beginning of a text, such as a comment: the first 200 characters are kept.
    pub excerpt: String,
    /// Where it leads in the app, at most 300 bytes. To the subject or the actor when not given.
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

    /// Checks the limits.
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

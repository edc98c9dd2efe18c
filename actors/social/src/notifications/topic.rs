//! Topic entity: sends one notice to many subscribers, a page at a time.

use base::accounts::api::UserId;
use base::text::is_blank;
use entity::builtin::prelude::*;

use crate::notifications::inbox::Notify;
use crate::notifications::types::{
    EXCERPT_CHARS_MAX, InboxId, LINK_BYTES_MAX, Notice, POST, Subject, TopicId, TopicName, Urgency,
    Withdraw, excerpt,
};
use crate::posts::api::{PostId, PostPublished, Visibility};

/// Most announcements that a topic has before it.
pub const ANNOUNCEMENTS_MAX: u64 = 1_000;

/// Latest announcements of a topic that operators can look up.
pub const ANNOUNCEMENTS_KEPT: u64 = 20;

/// Users notified by one command. Half of what one command may send.
const PAGE: usize = 500;

/// The users of a topic, and its queue of announcements.
///
/// The cursor is a user's id, not an index, so concurrent joins and leaves cause no duplicate or missed notice.
#[data]
#[derive(Default)]
pub struct NotificationTopic {
    users: u64,
    /// How many announcements there ever were. They are numbered from 1.
    added: u64,
    /// The number of finished announcements. The next one, if any, is the current one.
    done: u64,
    /// The last user whom the current announcement has reached.
    position: Option<UserId>,
}

tables! {
    1: pub Members "members": UserId => ();
    /// The pending announcements and the latest finished ones, by number.
    2: pub Announcements "announcements": u64 => Announcement;
}

/// A message for all users of a topic, with its progress.
#[data]
pub struct Announcement {
    id: Id,
    told: AnnouncementContent,
    /// The number of users reached so far.
    count: u64,
}

/// The content of an announcement.
#[data]
pub enum AnnouncementContent {
    Notice(Notice),
    /// The withdrawal of an earlier notice.
    Withdrawn(Withdraw),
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

refusals! {
    /// Why a topic is not told anything.
    pub AnnounceError {
        Full => 503 "notification_announcements_full" "{ANNOUNCEMENTS_MAX} announcements wait in the topic; try again later.",
        Link => 422 "notification_link" "The link is no path in the app; begin it with one slash, and use at most {LINK_BYTES_MAX} visible ASCII characters.",
        Text { chars: u64 } => 422 "notification_text_size" "The text has {chars} characters; use 1 to {EXCERPT_CHARS_MAX}.",
    }
}

impl TopicId {
    /// The topic of an author's posts. Lives where the author's account lives.
    pub fn of_author(author: UserId) -> Self {
        Self(author.0)
    }
}

#[actor("notifications.topic", key = TopicId, tables(Members, Announcements), handlers(closing))]
impl NotificationTopic {
    /// Adds a user to a topic. A repeat changes nothing.
    #[command(1)]
    fn join(&mut self, cx: &mut Context, user: UserId) {
        if cx.get::<Members>(&user).is_none() {
            self.users += 1;
            cx.put::<Members>(&user, &());
        }
    }

    /// Removes a user from a topic. A repeat changes nothing.
    #[command(2, frees_space)]
    pub(super) fn leave(&mut self, cx: &mut Context, user: UserId) {
        if cx.get::<Members>(&user).is_some() {
            self.users -= 1;
            cx.remove::<Members>(&user);
        }
    }

    /// Queues an announcement to all users of the topic.
    #[command(3)]
    fn announce(
        &mut self,
        cx: &mut Context,
        /// Names it within the topic. Later ones are larger.
        announcement: Id,
        told: AnnouncementContent,
    ) -> Result<(), AnnounceError> {
        // Most authors have no subscribers.
        if self.users == 0 {
            return Ok(());
        }
        if self.added - self.done == ANNOUNCEMENTS_MAX {
            return Err(AnnounceError::Full);
        }

        let was_idle = self.added == self.done;
        self.added += 1;
        cx.put::<Announcements>(&self.added, &Announcement { id: announcement, told, count: 0 });
        if was_idle {
            cx.wake_at(cx.now(), &GoOn {});
        }
        Ok(())
    }

    /// Sends the current announcement to the next page of users. A topic sends this to itself.
    #[command(4, frees_space)]
    fn go_on(&mut self, cx: &mut Context) {
        let number = self.done + 1;
        let Some(mut announcement) = cx.get::<Announcements>(&number) else { return };
        let from = self.position.map_or(UserId::MIN, UserId::next);
        let page = cx.scan::<Members>(&from, PAGE);

        announcement.count += page.len() as u64;
        cx.put::<Announcements>(&number, &announcement);
        self.position = page.last().map(|(user, ())| *user).filter(|_| page.len() == PAGE);
        if self.position.is_none() {
            self.done = number;
            if let Some(old) = number.checked_sub(ANNOUNCEMENTS_KEPT) {
                cx.remove::<Announcements>(&old);
            }
        }

        let inboxes = page.into_iter().map(|(user, ())| InboxId(user));
        match announcement.told {
            AnnouncementContent::Notice(notice) => cx.send_many(inboxes, &Notify { notice }),
            AnnouncementContent::Withdrawn(withdraw) => cx.send_many(inboxes, &withdraw),
        }
        if self.done < self.added {
            cx.wake_at(cx.now(), &GoOn {});
        }
    }

    /// Returns how many users a topic has, and how far its latest broadcasts are.
    #[query(1)]
    fn read_topic(&self, cx: &Context) -> TopicView {
        let kept = usize::try_from(ANNOUNCEMENTS_KEPT).unwrap_or(usize::MAX);
        let rows = cx.scan_back::<Announcements>(&u64::MAX, kept).into_iter();
        let view = |(number, Announcement { id, count, .. })| AnnouncementView {
            announcement: id,
            told: count,
            is_done: number <= self.done,
        };
        TopicView { users: self.users, items: rows.map(view).collect() }
    }
}

/// A broadcast that has begun.
#[json]
pub struct StartedBroadcast {
    /// Which one. The topic says how far it is.
    pub announcement: Id,
    /// When it was created.
    pub created_at: Time,
}

/// Tells all users who have joined a topic something.
#[operation(errors(AnnounceError))]
async fn broadcast(
    cx: &RequestContext,
    /// Which topic.
    topic: TopicName,
    /// What they are told: 1 to 200 characters, on one line.
    #[schemars(length(min = 1, max = EXCERPT_CHARS_MAX))]
    text: String,
    /// Where it leads: a path in the app, at most 300 bytes.
    #[serde(default)]
    link: Option<String>,
    /// Whether it goes out at once, whatever the hour.
    #[serde(default)]
    urgency: Urgency,
) -> Result<StartedBroadcast, Problem> {
    let announcement = cx.request().await?;
    let chars = text.chars().count();
    if chars > EXCERPT_CHARS_MAX || is_blank(&text) {
        return Err(AnnounceError::Text { chars: chars as u64 }.into());
    }
    let notice = Notice {
        excerpt: excerpt(&text),
        link,
        urgency,
        ..Notice::new("announcement", announcement.to_string())
    };
    notice.check().map_err(|_other_text_is_ours| AnnounceError::Link)?;
    let told = AnnouncementContent::Notice(notice);
    cx.call(&topic.topic(), &Announce { announcement, told }).await?;
    Ok(StartedBroadcast { announcement, created_at: announcement.time() })
}

/// Asks how many users a topic has, and how far its latest broadcasts are.
#[operation]
async fn read_broadcasts(
    cx: &RequestContext,
    /// Which topic.
    topic: TopicName,
) -> Result<TopicView, Problem> {
    cx.ask(&topic.topic(), &ReadTopic {}).await
}

/// Announces a public post to the subscribers of its author.
pub(crate) fn announce_post(it: &PostPublished) -> Vec<(TopicId, Announce)> {
    let (author, announcement) = (it.author, it.post.0);
    let is_comment = it.reply_to.is_some_and(|it| it.author != author);
    if is_comment || it.visibility != Visibility::Public {
        return Vec::new();
    }
    let shown = it.warning.as_ref().unwrap_or(&it.body);
    let notice = Notice { excerpt: excerpt(shown), ..post(author, it.post) };
    vec![(
        TopicId::of_author(author),
        Announce { announcement, told: AnnouncementContent::Notice(notice) },
    )]
}

/// Withdraws a post from the subscribers of its author.
pub(super) fn withdraw_post(author: UserId, id: PostId) -> Vec<(TopicId, Announce)> {
    let told = AnnouncementContent::Withdrawn(post(author, id).withdrawn());
    vec![(TopicId::of_author(author), Announce { announcement: id.0, told })]
}

fn post(author: UserId, post: PostId) -> Notice {
    let (actor, subject) = (Some(author), Some(Subject { author, post }));
    Notice { actor, subject, ..Notice::new(POST, post.to_string()) }
}

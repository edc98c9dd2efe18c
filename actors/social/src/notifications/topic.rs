//! Topic entity: sends one notice to many subscribers, a page at a time.

use base::accounts::api::UserId;
use base::text::is_blank;
use entity::builtin::prelude::*;

use crate::notifications::inbox::Notify;
use crate::notifications::notice::{EXCERPT_CHARS_MAX, Notice, Urgency, excerpt};
use crate::notifications::types::{
    ANNOUNCEMENTS_KEPT, ANNOUNCEMENTS_MAX, AnnounceError, AnnouncementView, InboxId, TopicId,
    TopicName, TopicView, Withdraw,
};

/// Users who are told in one record. Half of what one command may send.
const PAGE: usize = 500;

type Cx<'a> = Context<'a, Topic>;

/// The users of a topic, and what they are still to be told.
///
/// The position is the last user who was told, not a number: users who join or leave meanwhile do not make others be
/// told twice or not at all.
#[data]
#[derive(Default)]
pub struct Topic {
    users: u64,
    /// How many announcements there ever were. They are numbered from 1.
    added: u64,
    /// How many of them are done. The next one, if there is one, is in hand.
    done: u64,
    /// The user who was told last of what is in hand.
    position: Option<UserId>,
}

tables! {
    /// The users.
    1: pub Members "members": UserId => ();
    /// What is to be told, and the latest of what was, by number.
    2: pub Announcements "announcements": u64 => Announcement;
}

/// What all users of a topic are told.
#[data]
pub struct Announcement {
    id: Id,
    told: Told,
    /// How many users have been told.
    count: u64,
}

/// Tells all users of a topic something, page by page, after what came before it.
#[data]
pub struct Announce {
    /// Names it within the topic. Later ones are larger.
    pub announcement: Id,
    /// What they are told.
    pub told: Told,
}

/// What the users of a topic are told.
#[data]
pub enum Told {
    /// Something new.
    Notice(Notice),
    /// That something is taken back.
    Withdrawn(Withdraw),
}

impl TopicId {
    /// The topic of an author's posts. Lives where the author's account lives.
    pub fn of_author(author: UserId) -> Self {
        Self(author.0)
    }
}

#[actor("notifications.topic", key = TopicId, tables(Members, Announcements), handlers(closing))]
impl Topic {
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
    fn leave(&mut self, cx: &mut Context, user: UserId) {
        if cx.get::<Members>(&user).is_some() {
            self.users -= 1;
            cx.remove::<Members>(&user);
        }
    }

    #[command(3)]
    fn announce(&mut self, announce: Announce, cx: &mut Context) -> Result<(), AnnounceError> {
        // Most authors have no one who wants to hear of them at once.
        if self.users == 0 {
            return Ok(());
        }
        if self.added - self.done == ANNOUNCEMENTS_MAX {
            return Err(AnnounceError::Full);
        }

        let was_idle = self.added == self.done;
        self.added += 1;
        let Announce { announcement, told } = announce;
        cx.put::<Announcements>(&self.added, &Announcement { id: announcement, told, count: 0 });
        if was_idle {
            cx.wake_at(cx.now(), &GoOn {});
        }
        Ok(())
    }

    /// Tells the next users. A topic sends this to itself.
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
            Told::Notice(notice) => cx.send_many(inboxes, &Notify { notice }),
            Told::Withdrawn(withdraw) => cx.send_many(inboxes, &withdraw),
        }
        if self.done < self.added {
            cx.wake_at(cx.now(), &GoOn {});
        }
    }

    /// Asks how many users a topic has, and how far its latest broadcasts are.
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

// Broadcasts: operators notify the subscribers of a topic, and read the progress.

/// A broadcast that has begun.
#[json]
pub struct Broadcasted {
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
) -> Result<Broadcasted, Problem> {
    let announcement = cx.request().await?;
    let chars = text.chars().count();
    if chars > EXCERPT_CHARS_MAX || is_blank(&text) {
        return Err(AnnounceError::Text { chars: chars as u64 }.into());
    }
    let notice = Notice {
        excerpt: excerpt(&text),
        link: link.clone(),
        urgency,
        ..Notice::new("announcement", announcement.to_string())
    };
    notice.check().map_err(|_other_text_is_ours| AnnounceError::Link)?;
    let told = Told::Notice(notice);
    cx.call(&topic.topic(), &Announce { announcement, told }).await?;
    Ok(Broadcasted { announcement, created_at: announcement.time() })
}

/// Asks how many users a topic has, and how far its latest broadcasts are.
#[operation]
async fn read_broadcasts(
    cx: &RequestContext,
    /// Which topic.
    topic: TopicName,
) -> Result<TopicView, Problem> {
    let topic = cx.ask(&topic.topic(), &ReadTopic {}).await?;
    Ok(topic)
}

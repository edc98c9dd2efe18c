//! Topic entity: sends one notice to many subscribers, a page at a time.

use base::accounts::api::UserId;
use base::text::is_blank;
use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Id, Never, Operating, Operation, ProblemClass, Refusal, Stop,
    Table, Time, data,
};

use crate::notifications::api::{
    ANNOUNCEMENTS_KEPT, ANNOUNCEMENTS_MAX, AnnounceError, AnnouncementView, InboxId, Notice,
    Notify, ReadTopic, TopicId, TopicName, TopicView, Topics, Urgency, Withdraw,
};
use crate::notifications::notice::{EXCERPT_CHARS_MAX, excerpt};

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

impl Entity for Topic {
    type Kind = Topics;
    type Tables = (Rows<Members>, Rows<Announcements>);
}

/// The users.
pub enum Members {}

impl Table for Members {
    const NAME: &'static str = "members";
    const TAG: u8 = 1;
    type Key = UserId;
    type Row = ();
}

/// What is to be told, and the latest of what was, by number.
pub enum Announcements {}

impl Table for Announcements {
    const NAME: &'static str = "announcements";
    const TAG: u8 = 2;
    type Key = u64;
    type Row = Announcement;
}

/// What all users of a topic are told.
#[data]
pub struct Announcement {
    id: Id,
    told: Told,
    /// How many users have been told.
    count: u64,
}

/// Adds a user to a topic. A repeat changes nothing.
#[data]
pub struct Join {
    /// Who.
    pub user: UserId,
}

/// Removes a user from a topic. A repeat changes nothing.
#[data]
pub struct Leave {
    /// Who.
    pub user: UserId,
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

/// Tells the next users. A topic sends this to itself.
#[data]
pub struct GoOn {}

impl TopicId {
    /// The topic of an author's posts. Lives where the author's account lives.
    pub fn of_author(author: UserId) -> Self {
        Self(author.0)
    }
}

impl Handle<Join> for Topic {
    fn handle(&mut self, join: Join, cx: &mut Cx<'_>) -> Result<(), Never> {
        if cx.get::<Members>(&join.user).is_none() {
            self.users += 1;
            cx.put::<Members>(&join.user, &());
        }
        Ok(())
    }
}

impl Handle<Leave> for Topic {
    fn handle(&mut self, leave: Leave, cx: &mut Cx<'_>) -> Result<(), Never> {
        if cx.get::<Members>(&leave.user).is_some() {
            self.users -= 1;
            cx.remove::<Members>(&leave.user);
        }
        Ok(())
    }
}

impl Handle<Announce> for Topic {
    fn handle(&mut self, announce: Announce, cx: &mut Cx<'_>) -> Result<(), AnnounceError> {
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
}

impl Handle<GoOn> for Topic {
    fn handle(&mut self, _: GoOn, cx: &mut Cx<'_>) -> Result<(), Never> {
        let number = self.done + 1;
        let Some(mut announcement) = cx.get::<Announcements>(&number) else { return Ok(()) };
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
        Ok(())
    }
}

impl Answer<ReadTopic> for Topic {
    fn answer(&self, _: ReadTopic, cx: &Cx<'_>) -> Result<TopicView, Never> {
        let kept = usize::try_from(ANNOUNCEMENTS_KEPT).unwrap_or(usize::MAX);
        let rows = cx.scan_back::<Announcements>(&u64::MAX, kept).into_iter();
        let view = |(number, Announcement { id, count, .. })| AnnouncementView {
            announcement: id,
            told: count,
            is_done: number <= self.done,
        };
        Ok(TopicView { users: self.users, items: rows.map(view).collect() })
    }
}

// Broadcasts: operators notify the subscribers of a topic, and read the progress.

/// Tells all users who have joined a topic something.
#[data]
pub struct Broadcast {
    /// Which topic.
    pub topic: TopicName,
    /// What they are told: 1 to 200 characters, on one line.
    #[schemars(length(min = 1, max = EXCERPT_CHARS_MAX))]
    pub text: String,
    /// Where it leads: a path in the app, at most 300 bytes.
    #[serde(default)]
    pub link: Option<String>,
    /// Whether it goes out at once, whatever the hour.
    #[serde(default)]
    pub urgency: Urgency,
}

/// A broadcast that has begun.
#[data]
pub struct Broadcasted {
    /// Which one. The topic says how far it is.
    pub announcement: Id,
    /// When it was created.
    pub created_at: Time,
}

/// Asks how many users a topic has, and how far its latest broadcasts are.
#[data]
pub struct ReadBroadcasts {
    /// Which topic.
    pub topic: TopicName,
}

impl Operation for Broadcast {
    type Reply = Broadcasted;

    fn problems() -> Vec<ProblemClass> {
        AnnounceError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Broadcasted, Stop> {
        let announcement = cx.request()?;
        let chars = self.text.chars().count();
        if chars > EXCERPT_CHARS_MAX || is_blank(&self.text) {
            return Err(AnnounceError::Text { chars: chars as u64 }.into());
        }
        let notice = Notice {
            excerpt: excerpt(&self.text),
            link: self.link.clone(),
            urgency: self.urgency,
            ..Notice::new("announcement", announcement.to_string())
        };
        notice.check().map_err(|_other_text_is_ours| AnnounceError::Link)?;
        let told = Told::Notice(notice);
        cx.call(&self.topic.topic(), &Announce { announcement, told })??;
        Ok(Broadcasted { announcement, created_at: announcement.time() })
    }
}

impl Operation for ReadBroadcasts {
    type Reply = TopicView;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TopicView, Stop> {
        let Ok(topic) = cx.ask(&self.topic.topic(), &ReadTopic {})?;
        Ok(topic)
    }
}

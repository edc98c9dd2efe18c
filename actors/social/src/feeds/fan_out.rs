//! Fan-out entity: pushes an author's posts to the feeds of many followers.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::feeds::feed::{AuthorPulled, Deliver, DeliverEdit, DeliverShare, FeedId, Withdraw};
use crate::posts::api::{AuthorId, ListFollowers, PostId};

/// Names an author as the source of pushes. Lives where the author's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct FanOutId(pub UserId);

entity::key! { FanOutId(UserId) }

/// Most pushes that one author's fan-out has before it. Even for ten million followers, a day's work.
pub const TASKS_MAX: u64 = 10_000;

/// The delay before a fan-out retries a refused listing of followers.
pub const LISTING_RETRY: Duration = Duration::from_secs(1);

#[data]
pub struct BacklogSize {
    /// At most [`TASKS_MAX`].
    pub tasks: u64,
}

refusals! {
    /// Why nothing is spread.
    pub SpreadError {
        Full => 429 "fan_out_full" "{TASKS_MAX} pushes are waiting; redrive this one once they are done.",
    }

    /// Why a page of followers is of no use.
    pub FollowersPageError {
        NotAsked => 409 "fan_out_page_not_asked" "The fan-out expects another page of followers, or none.",
    }
}

/// A queue of pushes, processed one page of followers at a time.
///
/// The cursor is a follower's id, not an index, so concurrent follows and unfollows cause no duplicate or missed delivery.
#[data]
#[derive(Default)]
pub struct FanOut {
    /// How many tasks were ever added. They are numbered from 1.
    added: u64,
    /// The number of finished tasks. The next one, if any, is the current task.
    done: u64,
    /// The last follower that the current task has reached; none before the first page.
    told: Option<UserId>,
}

tables! {
    /// The tasks that are not done, by number.
    1: pub Tasks "tasks": u64 => FanOutTask;
    /// The authors of shared posts, by the number of the task that delivers the share.
    2: pub SharedFrom "shared_from": u64 => UserId;
}

/// A message for the feeds of all followers.
#[data]
#[derive(Copy)]
pub enum FanOutTask {
    /// Delivers a new post or share.
    Deliver { post: PostId },
    /// Announces that the author has posts to pull.
    AnnouncePulled,
    /// Withdraws a deleted post.
    Withdraw { post: PostId },
    /// Delivers an edit. Since release 5.
    Edit { post: PostId },
}

#[actor("feeds.fan_out", key = FanOutId, id = 31, tables(Tasks, SharedFrom))]
impl FanOut {
    /// Pushes a post into the feeds of all followers, page by page, after what came before it.
    #[command(1)]
    fn spread(&mut self, cx: &mut Context, post: PostId) -> Result<(), SpreadError> {
        self.add(FanOutTask::Deliver { post }, cx)
    }

    /// Pushes a share into the feeds of all followers, as [`Spread`] does it with a post.
    #[command(7)]
    fn spread_share(
        &mut self,
        cx: &mut Context,
        post: PostId,
        of: UserId,
    ) -> Result<(), SpreadError> {
        self.add(FanOutTask::Deliver { post }, cx)?;
        cx.put::<SharedFrom>(&self.added, &of);
        Ok(())
    }

    /// Queues the withdrawal of a deleted post from the feeds of all followers.
    #[command(6)]
    fn spread_withdrawn(&mut self, cx: &mut Context, post: PostId) -> Result<(), SpreadError> {
        self.add(FanOutTask::Withdraw { post }, cx)
    }

    /// Queues the delivery of an edit to the feeds of all followers.
    #[command(8)]
    #[data(release = 5)]
    fn spread_edit(&mut self, cx: &mut Context, post: PostId) -> Result<(), SpreadError> {
        self.add(FanOutTask::Edit { post }, cx)
    }

    /// Queues a notice to the feeds of all followers that the author has posts to pull.
    #[command(2)]
    fn announce_pulled(&mut self, cx: &mut Context) -> Result<(), SpreadError> {
        self.add(FanOutTask::AnnouncePulled, cx)
    }

    /// Delivers the followers that a [`ListFollowers`](crate::posts::api::ListFollowers) has requested.
    #[command(3)]
    fn followers_page(
        &mut self,
        cx: &mut Context,
        /// The cursor with which this page was requested.
        after: Option<UserId>,
        /// In the order of their ids, at most
        /// [`FOLLOWERS_PAGE_MAX`](crate::posts::api::FOLLOWERS_PAGE_MAX).
        followers: Vec<UserId>,
        /// The cursor of the next page.
        next: Option<UserId>,
    ) -> Result<(), FollowersPageError> {
        if self.is_idle() || after != self.told {
            return Err(FollowersPageError::NotAsked);
        }
        let task = cx.get::<Tasks>(&self.current()).expect("kept until it is done");
        let shared_from = cx.get::<SharedFrom>(&self.current());

        self.told = next;
        if self.told.is_none() {
            cx.remove::<Tasks>(&self.current());
            if shared_from.is_some() {
                cx.remove::<SharedFrom>(&self.current());
            }
            self.done += 1;
        }

        notify(followers, task, shared_from, cx);
        self.list(cx);
        Ok(())
    }

    /// Handles a refused listing of followers: the fan-out retries after [`LISTING_RETRY`].
    #[command(4)]
    fn listing_refused(&mut self, cx: &mut Context) {
        cx.wake_at(cx.now() + LISTING_RETRY, &ListAgain {});
    }

    /// Requests the followers again. The fan-out sends this to itself after a [`ListingRefused`].
    #[command(5)]
    fn list_again(&mut self, cx: &mut Context) {
        self.list(cx);
    }

    /// Asks how many pushes wait, the one in hand included.
    #[query(1, json)]
    fn backlog(&self) -> BacklogSize {
        BacklogSize { tasks: self.waiting() }
    }
}

impl FanOut {
    fn add(&mut self, task: FanOutTask, cx: &mut Context<'_, Self>) -> Result<(), SpreadError> {
        if self.waiting() == TASKS_MAX {
            return Err(SpreadError::Full);
        }

        let was_idle = self.is_idle();
        self.added += 1;
        cx.put::<Tasks>(&self.added, &task);

        if was_idle {
            self.list(cx);
        }
        Ok(())
    }

    /// Requests the next followers, unless everything is done.
    fn list(&self, cx: &mut Context<'_, Self>) {
        if !self.is_idle() {
            let list = ListFollowers { after: self.told };
            cx.send_or(&AuthorId(cx.key().0), &list, &ListingRefused {});
        }
    }

    fn waiting(&self) -> u64 {
        self.added - self.done
    }

    fn is_idle(&self) -> bool {
        self.waiting() == 0
    }

    /// The number of the current task.
    fn current(&self) -> u64 {
        self.done + 1
    }
}

/// Notifies one page of followers.
fn notify(
    followers: Vec<UserId>,
    task: FanOutTask,
    shared_from: Option<UserId>,
    cx: &mut Context<'_, FanOut>,
) {
    let author = cx.key().0;
    let feeds = followers.into_iter().map(FeedId);
    match task {
        FanOutTask::Deliver { post } => match shared_from {
            None => cx.send_many(feeds, &Deliver { author, post, body: None }),
            Some(of) => cx.send_many(feeds, &DeliverShare { author, post, of }),
        },
        FanOutTask::Withdraw { post } => cx.send_many(feeds, &Withdraw { author, post }),
        FanOutTask::Edit { post } => cx.send_many(feeds, &DeliverEdit { author, post }),
        FanOutTask::AnnouncePulled => cx.send_many(feeds, &AuthorPulled { author }),
    }
}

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

/// How long a fan-out waits before it asks again for followers that it was refused.
pub const LISTING_RETRY: Duration = Duration::from_secs(1);

/// How many pushes wait.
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

/// A queue of pushes, worked off one page of followers at a time.
///
/// The position in the followers is their order of ids, not their number: users who follow or unfollow
/// meanwhile do not make others be told twice or not at all.
#[data]
#[derive(Default)]
pub struct FanOut {
    /// How many tasks were ever added. They are numbered from 1.
    added: u64,
    /// How many of them are done. The next one, if there is one, is in hand.
    done: u64,
    /// The follower that was told last for the task in hand; none before the first one.
    told: Option<UserId>,
}

tables! {
    /// The tasks that are not done, by number.
    1: pub Tasks "tasks": u64 => Task;
    /// The authors of shared posts, by the number of the task that delivers the share.
    2: pub SharedFrom "shared_from": u64 => UserId;
}

/// A message for the feeds of all followers.
#[data]
#[derive(Copy)]
pub enum Task {
    /// That there is a post.
    Deliver { post: PostId },
    /// That there are posts to pull.
    AnnouncePulled,
    /// That a post is deleted.
    Withdraw { post: PostId },
    /// That a post was edited. Since release 5.
    Edit { post: PostId },
}

#[actor("feeds.fan_out", key = FanOutId, id = 31, tables(Tasks, SharedFrom))]
impl FanOut {
    /// Pushes a post into the feeds of all followers, page by page, after what came before it.
    #[command(1)]
    fn spread(&mut self, cx: &mut Context, post: PostId) -> Result<(), SpreadError> {
        self.add(Task::Deliver { post }, cx)
    }

    /// Pushes a share into the feeds of all followers, as [`Spread`] does it with a post.
    #[command(7)]
    fn spread_share(
        &mut self,
        cx: &mut Context,
        /// The id of the share.
        post: PostId,
        of: UserId,
    ) -> Result<(), SpreadError> {
        self.add(Task::Deliver { post }, cx)?;
        cx.put::<SharedFrom>(&self.added, &of);
        Ok(())
    }

    /// Tells the feeds of all followers that a post is deleted, page by page, after what came before it.
    #[command(6)]
    fn spread_withdrawn(&mut self, cx: &mut Context, post: PostId) -> Result<(), SpreadError> {
        self.add(Task::Withdraw { post }, cx)
    }

    /// Tells the feeds of all followers that a post was edited, page by page, after what came before it.
    #[command(8)]
    #[data(release = 5)]
    fn spread_edit(&mut self, cx: &mut Context, post: PostId) -> Result<(), SpreadError> {
        self.add(Task::Edit { post }, cx)
    }

    /// Tells the feeds of all followers that the author has posts to pull, page by page, after what came
    /// before it.
    #[command(2)]
    fn announce_pulled(&mut self, cx: &mut Context) -> Result<(), SpreadError> {
        self.add(Task::AnnouncePulled, cx)
    }

    /// Brings the followers that were asked for, by a [`ListFollowers`](crate::posts::api::ListFollowers).
    #[command(3)]
    fn followers_page(
        &mut self,
        cx: &mut Context,
        /// Behind whom the page begins.
        after: Option<UserId>,
        /// In the order of their ids, at most
        /// [`FOLLOWERS_PAGE_MAX`](crate::posts::api::FOLLOWERS_PAGE_MAX).
        followers: Vec<UserId>,
        /// Behind whom the next page begins, when there is one.
        next: Option<UserId>,
    ) -> Result<(), FollowersPageError> {
        if self.is_idle() || after != self.told {
            return Err(FollowersPageError::NotAsked);
        }
        let task = cx.get::<Tasks>(&self.in_hand()).expect("kept until it is done");
        let shared_from = cx.get::<SharedFrom>(&self.in_hand());

        self.told = next;
        if self.told.is_none() {
            cx.remove::<Tasks>(&self.in_hand());
            if shared_from.is_some() {
                cx.remove::<SharedFrom>(&self.in_hand());
            }
            self.done += 1;
        }

        notify(followers, task, shared_from, cx);
        self.list(cx);
        Ok(())
    }

    /// Tells that the followers asked for could not be listed: the fan-out asks again after
    /// [`LISTING_RETRY`].
    #[command(4)]
    fn listing_refused(&mut self, cx: &mut Context) {
        cx.wake_at(cx.now() + LISTING_RETRY, &ListAgain {});
    }

    /// Asks again for the followers. The fan-out sends this to itself after a [`ListingRefused`].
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
    fn add(&mut self, task: Task, cx: &mut Context<'_, Self>) -> Result<(), SpreadError> {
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

    /// Asks for the next followers, unless everything is done.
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

    /// The number of the task in hand.
    fn in_hand(&self) -> u64 {
        self.done + 1
    }
}

/// Notifies one page of followers.
fn notify(
    followers: Vec<UserId>,
    task: Task,
    shared_from: Option<UserId>,
    cx: &mut Context<'_, FanOut>,
) {
    let author = cx.key().0;
    let feeds = followers.into_iter().map(FeedId);
    match task {
        Task::Deliver { post } => match shared_from {
            None => cx.send_many(feeds, &Deliver { author, post, body: None }),
            Some(of) => cx.send_many(feeds, &DeliverShare { author, post, of }),
        },
        Task::Withdraw { post } => cx.send_many(feeds, &Withdraw { author, post }),
        Task::Edit { post } => cx.send_many(feeds, &DeliverEdit { author, post }),
        Task::AnnouncePulled => cx.send_many(feeds, &AuthorPulled { author }),
    }
}

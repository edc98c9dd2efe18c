//! Counter entity: the votes for one hashtag or post.

use base::accounts::api::UserId;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::trends::api::{
    AddVote, Counters, REPORT_INTERVAL, Rank, ReadStanding, RemoveVote, Score, Standing,
    TREND_POINTS_MIN, TellStanding, Unrank, UseTag, Withdraw, day,
};

/// Old rows that are removed by one vote: more than it adds, so a hashtag keeps those of a few days at most.
const FORGOTTEN_MAX: usize = 2;

/// Counts who uses a hashtag, or reacts to a post.
#[data]
#[derive(Default)]
pub struct Counter {
    score: Score,
    /// Posts with the hashtag on `day`, counted from 1970-01-01.
    posts_today: u32,
    posts_yesterday: u32,
    day: u32,
    /// Whether it is on its board, as far as it knows.
    is_ranked: bool,
    /// When the board was told last.
    told_at: Time,
    /// Whether a wake-up will tell it.
    is_telling: bool,
}

impl Entity for Counter {
    type Kind = Counters;
    type Tables = (Rows<Voters>,);
}

/// Users of the hashtag, by day.
pub enum Voters {}

impl Table for Voters {
    const NAME: &'static str = "voters";
    const TAG: u8 = 1;
    type Key = (u32, UserId);
    type Row = ();
}

impl Handle<UseTag> for Counter {
    fn handle(&mut self, used: UseTag, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let today = day(cx.now());
        let yesterday = today.saturating_sub(1);
        self.count_post(today);

        let has_voted = |day| cx.get::<Voters>(&(day, used.user)).is_some();
        if !has_voted(today) && !has_voted(yesterday) {
            for (voter, ()) in cx.scan_all::<Voters>(FORGOTTEN_MAX) {
                if voter.0 < yesterday {
                    cx.remove::<Voters>(&voter);
                }
            }
            cx.put::<Voters>(&(today, used.user), &());
            self.score.add_vote(cx.now());
        }
        self.changed(cx);
        Ok(())
    }
}

impl Handle<AddVote> for Counter {
    fn handle(&mut self, _: AddVote, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.score.add_vote(cx.now());
        self.changed(cx);
        Ok(())
    }
}

impl Handle<RemoveVote> for Counter {
    fn handle(&mut self, _: RemoveVote, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.score.remove_vote(cx.now());
        self.changed(cx);
        Ok(())
    }
}

impl Handle<TellStanding> for Counter {
    fn handle(&mut self, _: TellStanding, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.is_telling = false;
        self.report(cx);
        Ok(())
    }
}

impl Handle<Withdraw> for Counter {
    fn handle(&mut self, _: Withdraw, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.score = Score::default();
        self.report(cx);
        Ok(())
    }
}

impl Answer<ReadStanding> for Counter {
    fn answer(&self, _: ReadStanding, _: &Context<'_, Self>) -> Result<Standing, Never> {
        Ok(self.standing())
    }
}

impl Counter {
    fn count_post(&mut self, today: u32) {
        if self.day != today {
            let is_next = self.day + 1 == today;
            self.posts_yesterday = if is_next { self.posts_today } else { 0 };
            self.posts_today = 0;
            self.day = today;
        }
        self.posts_today += 1;
    }

    fn standing(&self) -> Standing {
        Standing { score: self.score, posts: self.posts_today + self.posts_yesterday }
    }

    /// Has the board told how it stands: now, or once [`REPORT_INTERVAL`] has passed since the last time.
    fn changed(&mut self, cx: &mut Context<'_, Self>) {
        let is_news = self.is_ranked || self.is_trending(cx.now());
        if self.is_telling || !is_news {
            return;
        }
        let next = self.told_at + REPORT_INTERVAL;
        if next <= cx.now() {
            self.report(cx);
        } else {
            self.is_telling = true;
            cx.wake_at(next, &TellStanding {});
        }
    }

    fn report(&mut self, cx: &mut Context<'_, Self>) {
        let (subject, is_trending) = (cx.key(), self.is_trending(cx.now()));
        let board = subject.board();
        if is_trending {
            cx.send(&board, &Rank { subject, standing: self.standing() });
        } else if self.is_ranked {
            cx.send(&board, &Unrank { subject });
        }
        self.is_ranked = is_trending;
        self.told_at = cx.now();
    }

    fn is_trending(&self, now: Time) -> bool {
        self.score.points(now) >= TREND_POINTS_MIN
    }
}

//! Counter entity: the votes for one hashtag or post.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::trends::board::{
    REPORT_INTERVAL, Rank, TREND_POINTS_MIN, TrendRanking, TrendScore, TrendSubject, Unrank, day,
};

/// Old rows that are removed by one vote: more than it adds, so a hashtag keeps those of a few days at most.
const FORGOTTEN_MAX: usize = 2;

/// Counts who uses a hashtag, or reacts to a post.
#[data(json)]
#[derive(Default)]
pub struct TrendCounter {
    score: TrendScore,
    /// Posts with the hashtag on `day`, counted from 1970-01-01.
    posts_today: u32,
    posts_yesterday: u32,
    day: u32,
    /// Whether the subject is on its board, as far as the counter knows.
    is_ranked: bool,
    /// When the counter last reported to the board.
    told_at: Time,
    /// Whether a report to the board is scheduled.
    is_telling: bool,
}

tables! {
    /// Users of the hashtag, by day.
    1: pub Voters "voters": (u32, UserId) => ();
}

#[actor("trends.counter", key = TrendSubject, tables(Voters))]
impl TrendCounter {
    /// Counts a public post with the hashtag. Its author votes for the tag, unless they did so today or yesterday.
    #[command(1)]
    fn use_tag(&mut self, cx: &mut Context, user: UserId) {
        let today = day(cx.now());
        let yesterday = today.saturating_sub(1);
        self.count_post(today);

        let has_voted = |day| cx.get::<Voters>(&(day, user)).is_some();
        if !has_voted(today) && !has_voted(yesterday) {
            for (voter, ()) in cx.scan_all::<Voters>(FORGOTTEN_MAX) {
                if voter.0 < yesterday {
                    cx.remove::<Voters>(&voter);
                }
            }
            cx.put::<Voters>(&(today, user), &());
            self.score.add_vote(cx.now());
        }
        self.changed(cx);
    }

    /// Counts a like or a share of the post as one vote.
    #[command(2)]
    fn add_vote(&mut self, cx: &mut Context) {
        self.score.add_vote(cx.now());
        self.changed(cx);
    }

    /// Removes the vote of a like or share that was undone.
    #[command(3, frees_space)]
    fn remove_vote(&mut self, cx: &mut Context) {
        self.score.remove_vote(cx.now());
        self.changed(cx);
    }

    /// Reports the standing to the board. Counters send this to themselves, at most once per [`REPORT_INTERVAL`].
    #[command(5)]
    fn tell_standing(&mut self, cx: &mut Context) {
        self.is_telling = false;
        self.report(cx);
    }

    /// Takes the post out of the trends, because it is deleted.
    #[command(4, frees_space, json)]
    fn withdraw(&mut self, cx: &mut Context) {
        self.score = TrendScore::default();
        self.report(cx);
    }

    /// Reads the score and the number of posts.
    #[query(1)]
    fn read_standing(&self) -> TrendRanking {
        self.standing()
    }
}

impl TrendCounter {
    fn count_post(&mut self, today: u32) {
        if self.day != today {
            let is_next = self.day + 1 == today;
            self.posts_yesterday = if is_next { self.posts_today } else { 0 };
            self.posts_today = 0;
            self.day = today;
        }
        self.posts_today += 1;
    }

    fn standing(&self) -> TrendRanking {
        TrendRanking { score: self.score, posts: self.posts_today + self.posts_yesterday }
    }

    /// Reports the standing to the board: now, or once [`REPORT_INTERVAL`] has passed since the last report.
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

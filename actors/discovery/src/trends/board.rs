//! Board entity: the hashtags, or the posts, with the highest scores.

use std::cmp::Reverse;

use entity::builtin::prelude::*;

use crate::trends::types::{
    BoardId, LEADERS_MAX, Leader, LeaderList, Score, Standing, Subject, VOTE_POINTS,
};

/// A board.
#[data]
#[derive(Default)]
pub struct Board {
    count: u32,
    /// The score that a subject has to exceed to enter a full board: the lowest one at the last scan. All
    /// scores lose weight alike, so it holds until a place becomes free.
    bar: Score,
}

tables! {
    /// Subjects on the board, as last reported.
    1: pub Leaders "leaders": Subject => Standing;
}

#[actor("trends.board", key = BoardId, tables(Leaders))]
impl Board {
    /// Tells a board how a hashtag or post stands. A board that is full keeps those with the highest scores.
    #[command(1)]
    fn rank(&mut self, cx: &mut Context, subject: Subject, standing: Standing) {
        if cx.get::<Leaders>(&subject).is_none() {
            if self.count as usize == LEADERS_MAX && !self.make_room(standing.score, cx) {
                return;
            }
            self.count += 1;
        }
        cx.put::<Leaders>(&subject, &standing);
    }

    /// Removes a hashtag or post from a board. A repeat changes nothing.
    #[command(2, frees_space)]
    fn unrank(&mut self, cx: &mut Context, subject: Subject) {
        if cx.get::<Leaders>(&subject).is_some() {
            self.count -= 1;
            self.bar = Score::default();
            cx.remove::<Leaders>(&subject);
        }
    }

    /// Asks what trends.
    #[query(1)]
    fn list_leaders(&self, cx: &Context) -> LeaderList {
        let now = cx.now();
        let leader = |(subject, Standing { score, posts })| {
            let score = score.points(now);
            Leader { subject, score, posts }
        };
        let rows = cx.scan_all::<Leaders>(LEADERS_MAX).into_iter();
        // What no account has used for long is no trend, even where nothing else is.
        let mut leaders: Vec<_> = rows.map(leader).filter(|it| it.score >= VOTE_POINTS).collect();
        leaders.sort_by_key(|it| Reverse(it.score));
        LeaderList { leaders }
    }
}

impl Board {
    /// Removes what has the lowest score from a full board, if that is below this one.
    fn make_room(&mut self, score: Score, cx: &mut Context<'_, Self>) -> bool {
        let now = cx.now();
        if score.points(now) <= self.bar.points(now) {
            return false;
        }
        let rows = cx.scan_all::<Leaders>(LEADERS_MAX).into_iter();
        let lowest = rows.min_by_key(|(_, it)| it.score.points(now));
        let (subject, lowest) = lowest.expect("the board is full");
        self.bar = lowest.score;
        if score.points(now) <= lowest.score.points(now) {
            return false;
        }
        self.count -= 1;
        cx.remove::<Leaders>(&subject);
        true
    }
}

//! Board entity: the hashtags, or the posts, with the highest scores.

use std::cmp::Reverse;

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::trends::api::{
    Boards, LEADERS_MAX, Leader, LeaderList, ListLeaders, Rank, Score, Standing, Subject, Unrank,
    VOTE_POINTS,
};

/// A board.
#[data]
#[derive(Default)]
pub struct Board {
    count: u32,
    /// What is not above this has no place on a full board: it was the lowest score when that was looked up last. All
    /// scores lose weight alike, so it holds until a place becomes free.
    bar: Score,
}

impl Entity for Board {
    type Kind = Boards;
    type Tables = (Rows<Leaders>,);
}

/// Subjects on the board, as last reported.
pub enum Leaders {}

impl Table for Leaders {
    const NAME: &'static str = "leaders";
    const TAG: u8 = 1;
    type Key = Subject;
    type Row = Standing;
}

impl Handle<Rank> for Board {
    fn handle(&mut self, rank: Rank, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Rank { subject, standing } = rank;
        if cx.get::<Leaders>(&subject).is_none() {
            if self.count as usize == LEADERS_MAX && !self.make_room(standing.score, cx) {
                return Ok(());
            }
            self.count += 1;
        }
        cx.put::<Leaders>(&subject, &standing);
        Ok(())
    }
}

impl Handle<Unrank> for Board {
    fn handle(&mut self, unrank: Unrank, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if cx.get::<Leaders>(&unrank.subject).is_some() {
            self.count -= 1;
            self.bar = Score::default();
            cx.remove::<Leaders>(&unrank.subject);
        }
        Ok(())
    }
}

impl Answer<ListLeaders> for Board {
    fn answer(&self, _: ListLeaders, view: &Context<'_, Self>) -> Result<LeaderList, Never> {
        let now = view.now();
        let leader = |(subject, Standing { score, posts })| {
            let score = score.points(now);
            Leader { subject, score, posts }
        };
        let rows = view.scan_all::<Leaders>(LEADERS_MAX).into_iter();
        // What no account has used for long is no trend, even where nothing else is.
        let mut leaders: Vec<_> = rows.map(leader).filter(|it| it.score >= VOTE_POINTS).collect();
        leaders.sort_by_key(|it| Reverse(it.score));
        Ok(LeaderList { leaders })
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

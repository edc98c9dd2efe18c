//! Simulation workload: accounts that report the same posts again and again. Each counts once for a post, in its history
//! and on the chart.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::accounts::api::UserId;
use entity::Id;
use entity::setting::SettingValues;
use social::posts::api::PostId;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation, Workload,
    holds,
};

use crate::recommendations::chart::ListChart;
use crate::recommendations::types::{
    COUNTS_TTL, ChartId, CheckedView, DecayingViewScore, ReportedView, ViewerId,
};
use crate::recommendations::viewer::{NoteViews, ReadViewer};

/// The first user of this workload, and the first post.
const IDS_FROM: u128 = 63_000_000;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(ViewsWorkload {
        clients: chance.within(1..=6).try_into().expect("a few"),
        // Few enough that every viewer is reported to the chart.
        users: chance.within(1..=10),
        posts: chance.within(1..=40),
        pending: PendingOperations::default(),
        tried: BTreeSet::new(),
        done: BTreeSet::new(),
    })
}

#[derive(Debug)]
struct ViewsWorkload {
    clients: usize,
    users: u64,
    posts: u64,
    pending: PendingOperations<(UserId, PostId)>,
    tried: BTreeSet<(UserId, PostId)>,
    done: BTreeSet<(UserId, PostId)>,
}

fn id(number: u64) -> Id {
    Id(IDS_FROM + u128::from(number))
}

impl Workload for ViewsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn retention(&self) -> Duration {
        COUNTS_TTL
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let (user, post) =
            (UserId(id(chance.below(self.users))), PostId(id(chance.below(self.posts))));
        self.tried.insert((user, post));
        self.pending.begin(client, (user, post));
        // So many authors that the chart takes all their posts.
        let author = UserId(id(self.users + u64::from(post.0.0 % 2 == 0)));
        let view = ReportedView { author, post, video: None, watched_ms: None, age_seconds: None };
        let views = vec![CheckedView { view, is_counted: true }];
        Some(Call::command(&ViewerId(user), &NoteViews { views }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (view, fate) = (self.pending.end(client), OperationFate::of(done));
        self.done.extend((fate == OperationFate::Done).then_some(view));
        holds(fate != OperationFate::Refused, || format!("{view:?} is refused"))
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let (mut stored, mut heats) =
            (BTreeSet::new(), BTreeMap::<PostId, DecayingViewScore>::new());
        for user in (0..self.users).map(|it| UserId(id(it))) {
            for seen in view.ask(&ViewerId(user), &ReadViewer {})?.history.seen {
                holds(stored.insert((user, seen.post)), || format!("{user} has {seen:?} twice"))?;
                let heat = heats.entry(seen.post).or_default();
                *heat = heat.plus(DecayingViewScore(seen.at));
            }
        }
        holds(self.done.is_subset(&stored) && stored.is_subset(&self.tried), || {
            format!("histories have {stored:?}; acknowledged are {:?}", self.done)
        })?;
        let chart = view.ask(&ChartId::POSTS, &ListChart {})?.posts;
        for (post, heat) in heats {
            let share = chart.iter().find(|it| it.of.post == post).map(|it| it.heat.weight(heat.0));
            holds(share.is_some_and(|it| (it - 1.0).abs() < 1e-3), || {
                format!("the chart has {share:?} of the views of {post}")
            })?;
        }
        Ok(())
    }
}

//! The reader of recommendations, and the scores of candidates.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Profile, UserId};
use entity::{Id, Operating, Stop, Time};
use social::blocks::api::hidden;
use social::follows::api::{AllFollowed, FindRejecters, FollowerId};

use crate::recommendations::api::{
    GetDiscoverability, ReadViewer, ViewHistory, ViewerId, ViewerState,
};
use crate::recommendations::recommend::RecommendationReason;

/// Most candidates that are checked against the access rules for one answer.
pub(super) const CHECKED_MAX: usize = 250;

/// The caller, with follows and history as they are now.
pub(super) struct ReaderProfile {
    pub(super) user: UserId,
    /// In the order of their ids.
    pub(super) followed: Vec<UserId>,
    pub(super) history: ViewHistory,
    pub(super) now: Time,
}

impl ReaderProfile {
    pub(super) fn read(cx: &mut Operating<'_>) -> Result<Self, Stop> {
        let user = UserId(cx.account()?);
        let (mut viewer, mut followed) =
            cx.ask_both([(ViewerId(user), ReadViewer {})], [(FollowerId(user), AllFollowed {})])?;
        let ViewerState { history, now } = viewer.remove(0)?;
        Ok(Self { user, followed: followed.remove(0)?.users, history, now })
    }

    pub(super) fn follows(&self, user: UserId) -> bool {
        self.followed.binary_search(&user).is_ok()
    }

    /// Whether a post or a user may be recommended: it is neither dismissed nor the reader.
    pub(super) fn wants(&self, item: Id) -> bool {
        item != self.user.0 && self.history.dismissed.binary_search(&item).is_err()
    }

    /// Those of some users who are not recommended: they are hidden, have rejected the reader, or have opted out.
    pub(super) fn excluded(
        &self,
        users: &BTreeSet<UserId>,
        cx: &mut Operating<'_>,
    ) -> Result<BTreeSet<UserId>, Stop> {
        if users.is_empty() {
            return Ok(BTreeSet::new());
        }
        let mut excluded = hidden(users, cx)?;
        let find = FindRejecters { users: users.iter().copied().collect() };
        excluded.extend(cx.ask(&FollowerId(self.user), &find)??.users);
        let asked = users.iter().map(|it| (ViewerId(*it), GetDiscoverability {}));
        let choices = users.iter().zip(cx.ask_many_recent(asked)?.into_iter().flatten());
        excluded.extend(choices.filter(|it| !it.1.is_discoverable).map(|it| *it.0));
        Ok(excluded)
    }

    /// Some of the followed users, other ones each hour. A reason may name them: none is muted, suspended or deleted.
    pub(super) fn acquaintances(
        &self,
        most: usize,
        cx: &mut Operating<'_>,
    ) -> Result<Vec<UserId>, Stop> {
        let step = self.followed.len().div_ceil(most).max(1);
        let hour =
            usize::try_from(self.now.micros() / 3_600_000_000).expect("years have four digits");
        let sample = self.followed.iter().copied().skip(hour % step).step_by(step);
        let sample: BTreeSet<UserId> = sample.filter(|it| self.wants(it.0)).collect();
        let hidden = hidden(&sample, cx)?;
        let profiles =
            cx.ask_many_recent(sample.difference(&hidden).map(|it| (*it, Profile {})))?;
        Ok(profiles.into_iter().flatten().map(|it| it.user).collect())
    }
}

/// A post or a person with its score.
#[derive(Clone, Copy)]
pub(super) struct ScoredCandidate<T> {
    pub(super) item: T,
    pub(super) score: f64,
    pub(super) reason: RecommendationReason,
}

/// Sums the scores of each item, and keeps the reason of the largest. The highest sum comes first.
pub(super) fn summed<T: Copy + Ord>(
    candidates: impl IntoIterator<Item = ScoredCandidate<T>>,
) -> Vec<ScoredCandidate<T>> {
    let mut sums = BTreeMap::new();
    for candidate in candidates {
        let (sum, largest) = sums.entry(candidate.item).or_insert((0.0, candidate));
        *sum += candidate.score;
        if candidate.score > largest.score {
            *largest = candidate;
        }
    }
    let mut sums: Vec<_> =
        sums.into_values().map(|(score, it)| ScoredCandidate { score, ..it }).collect();
    sums.sort_by(|one, other| other.score.total_cmp(&one.score));
    sums
}

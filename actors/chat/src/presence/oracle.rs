//! Access oracle of the workload: computes from the calls whose presence each user may see, and checks the route and
//! the channel against that.

use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::{Caller, Channel};
use social::blocks::api::{Block, BlockerId};
use social::follows::api::{Follow, FollowerId};
use workload::{Call, OperationFate, Rng, SettledWorld, holds};

use crate::presence::user::{PresenceAudience, PresenceChannel, PresenceId, PresenceOfUsers};

/// A follow or block of the second user by the first. Each is called once at most, and never taken back.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum UserRelation {
    Follows(UserId, UserId),
    Blocks(UserId, UserId),
}

/// Audiences, follows and blocks.
#[derive(Debug)]
pub(super) struct PresenceOracle {
    pub(super) audiences: BTreeMap<UserId, PresenceAudience>,
    planned: Vec<UserRelation>,
    called: BTreeMap<UserRelation, OperationFate>,
}

impl UserRelation {
    pub(super) fn call(self) -> Call {
        match self {
            Self::Follows(by, user) => Call::command(&FollowerId(by), &Follow { user }),
            Self::Blocks(by, user) => Call::command(&BlockerId(by), &Block { user }),
        }
    }
}

impl PresenceOracle {
    pub(super) fn draw(users: &[UserId], chance: &mut Rng) -> Self {
        let all =
            [PresenceAudience::Everyone, PresenceAudience::Followed, PresenceAudience::OnlyMe];
        let audiences = users.iter().map(|it| (*it, *chance.pick(&all))).collect();
        let mut planned = Vec::new();
        for by in users {
            for user in users.iter().filter(|it| *it != by) {
                planned.extend(chance.flips().then_some(UserRelation::Follows(*by, *user)));
                planned.extend((chance.below(5) == 0).then_some(UserRelation::Blocks(*by, *user)));
            }
        }
        chance.shuffle(&mut planned);
        Self { audiences, planned, called: BTreeMap::new() }
    }

    /// The next planned relation, if one is left.
    pub(super) fn begin(&mut self) -> Option<UserRelation> {
        let relation = self.planned.pop()?;
        self.called.insert(relation, OperationFate::Unknown);
        Some(relation)
    }

    pub(super) fn end(&mut self, relation: UserRelation, fate: OperationFate) {
        self.called.insert(relation, fate);
    }

    /// Checks which readers get the presence of a user, from the route and from the channel.
    pub(super) fn check(&self, user: UserId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let asked = PresenceOfUsers { ids: user.to_string().parse().expect("one id") };
        for reader in self.audiences.keys() {
            let caller = Caller::Account(reader.0);
            let route = !view.perform(&caller, &asked)?.items.is_empty();
            let channel = view.run(&caller, async |cx| {
                PresenceChannel::authorizes(&PresenceId(user), &cx).await
            })?;
            holds(route == channel && self.allows(*reader, user, route), || {
                format!("{reader} gets it from the route: {route}, from the channel: {channel}")
            })?;
        }
        Ok(())
    }

    /// Whether the calls can have led to a reader seeing a user, or to not seeing them.
    fn allows(&self, reader: UserId, user: UserId, sees: bool) -> bool {
        let may_be = |relation, is_there| {
            self.called
                .get(&relation)
                .unwrap_or(&OperationFate::Refused)
                .allows(u64::from(is_there))
        };
        let by_audience = match self.audiences[&user] {
            PresenceAudience::Everyone => sees,
            PresenceAudience::Followed => may_be(UserRelation::Follows(user, reader), sees),
            PresenceAudience::OnlyMe => !sees,
        };
        let blocks = [UserRelation::Blocks(reader, user), UserRelation::Blocks(user, reader)];
        match (reader == user, sees) {
            (true, _) => sees,
            (false, true) => by_audience && blocks.iter().all(|it| may_be(*it, false)),
            (false, false) => by_audience || blocks.iter().any(|it| may_be(*it, true)),
        }
    }
}

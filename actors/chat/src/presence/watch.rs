//! Presence of other users, for those who may see it: a bulk query and a live channel.

use base::accounts::api::{Profile, UserId, UserIds};
use entity::channel::{Audience, View};
use entity::{Channel, Operating, Operation, ProblemClass, Stop, data};
use social::blocks::api::{BlockerId, FindHidden};
use social::follows::api::{FindRelation, FollowerId};

use crate::presence::Changes;
use crate::presence::api::{MyPresence, PresenceAudience, PresenceId, Presences, UserPresence};

/// Asks whether users are online.
#[data]
pub struct PresenceOfUsers {
    /// 1 to 100 ids with commas between them.
    pub ids: UserIds,
}

/// The presence of some users.
#[data]
pub struct UserPresences {
    /// In the order asked, each once. Those that the caller may not see are left out.
    pub items: Vec<UserPresence>,
}

/// The channel `presence:USER`.
#[derive(Debug)]
pub enum PresenceChannel {}

impl Operation for PresenceOfUsers {
    type Reply = UserPresences;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<UserPresences, Stop> {
        let visible = visible(&self.ids.distinct(), cx)?;
        // Not from the cache: a client that subscribes and then asks must miss no change.
        let found = cx.ask_many(visible.into_iter().map(|it| (PresenceId(it), MyPresence {})))?;
        Ok(UserPresences { items: found.into_iter().map(|Ok(it)| it.presence).collect() })
    }
}

impl Channel for PresenceChannel {
    const NAME: &'static str = "presence";
    const KEY: &'static str = "user";
    const ABOUT: &'static str =
        "Whether a user is online, away or offline, for those who may see it.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Presences;
    type Stream = Changes;
    type Shown = UserPresence;

    fn show(items: &[UserPresence], _: &mut Operating<'_>) -> Result<Vec<UserPresence>, Stop> {
        Ok(items.to_vec())
    }

    fn authorizes(user: &PresenceId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        Ok(!visible(&[user.0], cx)?.is_empty())
    }
}

/// Those of some users whose presence the caller may see, as of a second ago at most.
fn visible(users: &[UserId], cx: &mut Operating<'_>) -> Result<Vec<UserId>, Stop> {
    let caller = UserId(cx.account()?);
    let (presences, relations) = cx.ask_both_recent(
        users.iter().map(|it| (PresenceId(*it), MyPresence {})),
        users.iter().map(|it| (FollowerId(*it), FindRelation { user: caller })),
    )?;
    let blocks = users.iter().map(|it| (BlockerId(*it), FindHidden { users: vec![caller] }));
    let (blocks, profiles) =
        cx.ask_both_recent(blocks, users.iter().map(|it| (*it, Profile {})))?;
    let all = presences.into_iter().zip(relations).zip(blocks).zip(profiles);
    let visible = all.filter_map(|(((Ok(own), Ok(relation)), Ok(hidden)), profile)| {
        // A suspended account has no profile.
        profile.ok()?;
        let is_among = match own.audience {
            PresenceAudience::Everyone => true,
            PresenceAudience::Followed => relation.is_following,
            PresenceAudience::OnlyMe => false,
        };
        let is_blocked = hidden.users.iter().any(|it| it.is_blocked || it.is_blocking);
        let is_shown = is_among && !is_blocked || probe::mutant!(PresenceUnchecked);
        Some(own.presence.user).filter(|it| *it == caller || is_shown)
    });
    Ok(visible.collect())
}

//! Presence of other users, for those who may see it: a bulk query and a live channel.

use base::accounts::api::{Profile, UserId, UserIds};
use entity::builtin::prelude::*;
use social::blocks::api::{BlockerId, FindHidden};
use social::follows::api::{FindRelation, FollowerId};

use crate::presence::types::{PresenceAudience, PresenceId, UserPresence};
use crate::presence::user::{Changes, MyPresence, Presence};

/// The presence of some users.
#[json]
pub struct UserPresences {
    /// In the order asked, each once. Those that the caller may not see are left out.
    pub items: Vec<UserPresence>,
}

/// The channel `presence:USER`.
#[derive(Debug)]
pub enum PresenceChannel {}

/// Asks whether users are online.
#[operation]
async fn presence_of_users(
    cx: &RequestContext,
    /// 1 to 100 ids with commas between them.
    ids: UserIds,
) -> Result<UserPresences, Problem> {
    let visible = visible(&ids.distinct(), cx).await?;
    // Not from the cache: a client that subscribes and then asks must miss no change.
    let found = cx.ask_many(visible.into_iter().map(|it| (PresenceId(it), MyPresence {}))).await?;
    Ok(UserPresences { items: found.into_iter().map(|Ok(it)| it.presence).collect() })
}

impl Channel for PresenceChannel {
    const NAME: &'static str = "presence";
    const KEY: &'static str = "user";
    const ABOUT: &'static str =
        "Whether a user is online, away or offline, for those who may see it.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Presence;
    type Stream = Changes;
    type Shown = UserPresence;

    async fn show(
        items: &[UserPresence],
        _: &RequestContext,
    ) -> Result<Vec<UserPresence>, Problem> {
        Ok(items.to_vec())
    }

    async fn authorizes(user: &PresenceId, cx: &RequestContext) -> Result<bool, Problem> {
        Ok(!visible(&[user.0], cx).await?.is_empty())
    }
}

/// Those of some users whose presence the caller may see, as of a second ago at most.
async fn visible(users: &[UserId], cx: &RequestContext) -> Result<Vec<UserId>, Problem> {
    let caller = UserId(cx.account()?);
    let (presences, relations) = join(
        cx.ask_many_recent(users.iter().map(|it| (PresenceId(*it), MyPresence {}))),
        cx.ask_many_recent(users.iter().map(|it| (FollowerId(*it), FindRelation { user: caller }))),
    )
    .await?;
    let blocks = users.iter().map(|it| (BlockerId(*it), FindHidden { users: vec![caller] }));
    let (blocks, profiles) = join(
        cx.ask_many_recent(blocks),
        cx.ask_many_recent(users.iter().map(|it| (*it, Profile {}))),
    )
    .await?;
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

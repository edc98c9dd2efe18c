//! Member ids of replicas. A replica that lost data is discarded and rejoins its group under a new
//! member id, for its old votes and acknowledgements may be lost.

use bytes::Bytes;
use cluster::meta::api::{BeginLife, Describe, LifeError};
use cluster::meta::{Member, MetaKey};
use cluster::slots::{META, ShardId};
use engine::State;
use entity::Key;
use tokio::sync::oneshot;
use wal::Write;

use crate::calls::ask_directly;
use crate::host::Parts;
use crate::meta::{self, MetaError};
use crate::router::ATTEMPT_TIMEOUT;

/// Sees to it that what this node holds of a shard belongs to the member that it is to be. Returns which
/// member that is: a roster that is behind may not know the newest. None: it is not to be one, and
/// nothing is left of it.
///
/// # Errors
///
/// When the meta group does not decide about a replica that has lost data, or the log has failed.
pub(crate) async fn prepare(
    parts: &Parts,
    shard: ShardId,
    wanted: Member,
) -> Result<Option<Member>, String> {
    let owner = owner(parts, shard)?;
    if let Some(Owner::Former(before)) = owner
        && wanted.life <= before.life
        && !probe::mutant!(RosterBelieved)
    {
        return again(parts, shard).await;
    }
    let held = owner.and_then(Owner::present);
    let member = match (held, damage(parts, shard, owner)) {
        (Some(held), None) if held.life >= wanted.life => return Ok(Some(held)),
        (Some(_) | None, None) => wanted,
        (Some(held), Some(_)) if probe::mutant!(LifeKept) => held,
        (_, Some(what)) => {
            tracing::error!(
                shard = shard.0,
                what,
                "replica lost data; rejoining under a new member id"
            );
            match begin(parts, shard).await {
                Ok(member) => {
                    probe::sometimes!(LifeBegun);
                    member
                }
                Err(MetaError::Refused(LifeError::Unknown))
                    if !probe::mutant!(DamagedReplicaStays) =>
                {
                    return leave(parts, shard).await;
                }
                Err(error) => return Err(error.to_string()),
            }
        }
    };
    reset(parts, shard, member).await?;
    Ok(Some(member))
}

/// A member that has left never returns under the same id: its votes are forgotten. If the roster still names the old
/// id, it is behind, or was written before the member had left: then the node joins under a new one.
async fn again(parts: &Parts, shard: ShardId) -> Result<Option<Member>, String> {
    match begin(parts, shard).await {
        Ok(member) => reset(parts, shard, member).await.map(|()| Some(member)),
        Err(MetaError::Refused(LifeError::Unknown)) => Ok(None),
        Err(error) => Err(error.to_string()),
    }
}

/// Owner of a log, according to its label.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Owner {
    /// This member's.
    Present(Member),
    /// No member's: this one has left, and what it had is gone.
    Former(Member),
}

impl Owner {
    /// Stands behind the number of a member that has left.
    const LEFT: u8 = 1;

    /// The member whose it is.
    pub(crate) fn present(self) -> Option<Member> {
        match self {
            Self::Present(member) => Some(member),
            Self::Former(_) => None,
        }
    }

    fn label(self) -> Write {
        let (member, rest) = match self {
            Self::Present(member) => (member, &[][..]),
            Self::Former(member) => (member, &[Self::LEFT][..]),
        };
        Write::Label([&member.id().to_bytes()[..], rest].concat().into())
    }

    fn of(label: &[u8]) -> Option<Self> {
        match label.strip_suffix(&[Self::LEFT]).and_then(u64::from_bytes) {
            Some(id) => Some(Self::Former(Member::of(id))),
            None => u64::from_bytes(label).map(|id| Self::Present(Member::of(id))),
        }
    }
}

/// The member whose log of a shard this is; none for a log that has had no owner.
pub(crate) fn owner(parts: &Parts, shard: ShardId) -> Result<Option<Owner>, String> {
    let label = parts.appender.group(shard.0).label();
    let owner =
        |label: Bytes| Owner::of(&label).ok_or("the label of the log names no member".to_owned());
    label.map(owner).transpose()
}

/// Whether this node has remains of a shard's replica. A replica that has left leaves none.
pub(crate) fn is_left(parts: &Parts, shard: ShardId) -> bool {
    let is_damaged = parts.appender.group(shard.0).damage().is_some();
    is_damaged || !matches!(owner(parts, shard), Ok(None | Some(Owner::Former(_))))
}

/// Describes the data loss of a replica, if there is any.
fn damage(parts: &Parts, shard: ShardId, owner: Option<Owner>) -> Option<String> {
    let log = parts.appender.group(shard.0);
    if let Some(what) = log.damage() {
        return Some(what);
    }
    match owner {
        Some(Owner::Present(_)) => {}
        Some(Owner::Former(_)) => return None,
        // The rest of the log is broken: it does not show whether this replica is new.
        None => {
            let is_born_since = |count| shard != META && shard.0 as usize >= count;
            let is_new = parts.shards_at_start.with(|it| it.is_some_and(is_born_since));
            return (parts.is_log_broken && !is_new)
                .then(|| "the node's log is damaged and may have held this replica".to_owned());
        }
    }
    let applied = match parts.engine.state(shard.0) {
        Some(State::Damaged(what)) => return Some(what),
        Some(State::Sound(mark)) => Some(mark.applied),
        None => None,
    };
    let purged = log.purged().map(|(index, _)| index);
    let is_short = purged.is_some_and(|purged| applied.is_none_or(|applied| applied < purged));
    probe::sometimes!(RowsLost, is_short);
    is_short.then(|| {
        format!("rows missing: applied up to {applied:?}, but log purged up to {purged:?}")
    })
}

/// Finds out which shards a damaged log may have held. The founders of a later one must keep their member ids, or its group
/// could never form.
pub(crate) async fn count_shards(parts: &Parts) {
    loop {
        let described = ask_directly(&parts.router, &MetaKey, &Describe {}).await;
        // The meta group is among them, once the cluster is founded.
        if let Some(count) = described.and_then(|it| it.assignments.len().checked_sub(1)) {
            return parts.shards_at_start.with(|it| *it = Some(count));
        }
        parts.router.peers().context().sleep(ATTEMPT_TIMEOUT).await;
    }
}

/// Asks the meta group for a member id that was never used: the replica may have lost the one that it had.
async fn begin(parts: &Parts, shard: ShardId) -> Result<Member, MetaError<LifeError>> {
    let node = parts.router.peers().me();
    let begin = BeginLife { group: shard.0, node };
    if probe::mutant!(MemberIdRepeated) {
        return meta::command(&parts.router, format!("{begin:?}"), &begin).await;
    }
    meta::once(&parts.router, "life", &begin).await
}

/// Removes a damaged replica that is no longer assigned here, once its group has dropped it.
async fn leave(parts: &Parts, shard: ShardId) -> Result<Option<Member>, String> {
    let me = parts.router.peers().me();
    let members = parts.router.members(shard).await;
    if !members.is_some_and(|it| it.lack_all_of(me)) {
        return Err("the Raft group still lists this replica as a member".to_owned());
    }
    forget(parts, shard).await.map(|()| None)
}

/// Forgets what the node holds of a shard, and labels it as another member's.
async fn reset(parts: &Parts, shard: ShardId, member: Member) -> Result<(), String> {
    let label = Owner::Present(member).label();
    remove(parts, shard, vec![(shard.0, Write::Reset), (shard.0, label)]).await
}

async fn remove(parts: &Parts, shard: ShardId, writes: Vec<(u32, Write)>) -> Result<(), String> {
    let (engine, group) = (parts.engine.clone(), shard.0);
    let removed = parts.offload.run(move || engine.remove(group)).await;
    removed.map_err(|it| it.to_string())?.map_err(|it| it.to_string())?;
    let (sender, receiver) = oneshot::channel();
    let done = Box::new(move |done| {
        // The receiver is gone when the node goes down.
        sender.send(done).ok();
    });
    parts.appender.submit(writes, done).map_err(|error| error.to_string())?;
    let done = receiver.await.map_err(|_dropped| "the node is shutting down".to_owned())?;
    done.map_err(|error| error.to_string())
}

/// Forgets what the node holds of a shard that it has left, but not as which member it held it.
pub(crate) async fn forget(parts: &Parts, shard: ShardId) -> Result<(), String> {
    let member = owner(parts, shard)?.map(|(Owner::Present(it) | Owner::Former(it))| it);
    let label = member.map(|it| (shard.0, Owner::Former(it).label()));
    let writes = [(shard.0, Write::Reset)].into_iter().chain(label);
    remove(parts, shard, writes.collect()).await
}

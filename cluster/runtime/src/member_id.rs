//! Member ids of replicas. A replica that lost data is discarded and rejoins its group under a new
//! member id, for its old votes and acknowledgements may be lost.

use bytes::Bytes;
use cluster::meta::api::{BeginLife, CountLives, Describe, LifeError};
use cluster::meta::{MetaKey, RaftMember};
use cluster::sharing::{GroupId, SHARED_ABOVE};
use cluster::slots::META;
use engine::EngineGroupState;
use entity::Key;
use tokio::sync::oneshot;
use wal::WalWrite;

use crate::host::HostParts;
use crate::meta::{self, MetaError};
use crate::router::ATTEMPT_TIMEOUT;

/// Ensures that this node's data of a group belongs to its current member id, and returns that member: stale metadata
/// may not know it. Returns none if the node is no member and has no data left.
///
/// # Errors
///
/// When the meta group does not decide about a replica that has lost data, or the log has failed.
pub(crate) async fn prepare(
    parts: &HostParts,
    group: GroupId,
    wanted: RaftMember,
) -> Result<Option<RaftMember>, String> {
    let owner = owner(parts, group)?;
    if let Some(LogOwner::Former(before)) = owner
        && wanted.life <= before.life
        && !probe::mutant!(RosterBelieved)
    {
        return again(parts, group).await;
    }
    let held = owner.and_then(LogOwner::present);
    let member = match (held, damage(parts, group, owner)) {
        (Some(held), None) if held.life >= wanted.life => return Ok(Some(held)),
        (Some(_) | None, None) => wanted,
        (Some(held), Some(_)) if probe::mutant!(LifeKept) => held,
        (_, Some(what)) => {
            tracing::error!(group, what, "replica lost data; rejoining under a new member id");
            match begin(parts, group).await {
                Ok(member) => {
                    probe::sometimes!(LifeBegun);
                    member
                }
                Err(MetaError::Refused(LifeError::Unknown))
                    if !probe::mutant!(DamagedReplicaStays) =>
                {
                    return leave(parts, group).await;
                }
                Err(error) => return Err(error.to_string()),
            }
        }
    };
    reset(parts, group, member).await?;
    Ok(Some(member))
}

/// A member that has left never returns under the same id, since its votes are forgotten. If the metadata still has the
/// old id, it is stale or was written before the member left: then the node joins under a new one.
async fn again(parts: &HostParts, group: GroupId) -> Result<Option<RaftMember>, String> {
    match begin(parts, group).await {
        Ok(member) => reset(parts, group, member).await.map(|()| Some(member)),
        Err(MetaError::Refused(LifeError::Unknown)) => Ok(None),
        Err(error) => Err(error.to_string()),
    }
}

/// Owner of a log, according to its label.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum LogOwner {
    /// The log belongs to this member.
    Present(RaftMember),
    /// This member has left, and its data is deleted.
    Former(RaftMember),
}

impl LogOwner {
    /// Follows the member id in the label once the member has left.
    const LEFT: u8 = 1;

    pub(crate) fn present(self) -> Option<RaftMember> {
        match self {
            Self::Present(member) => Some(member),
            Self::Former(_) => None,
        }
    }

    fn label(self) -> WalWrite {
        let (member, rest) = match self {
            Self::Present(member) => (member, &[][..]),
            Self::Former(member) => (member, &[Self::LEFT][..]),
        };
        WalWrite::Label([&member.id().to_bytes()[..], rest].concat().into())
    }

    fn of(label: &[u8]) -> Option<Self> {
        match label.strip_suffix(&[Self::LEFT]).and_then(u64::from_bytes) {
            Some(id) => Some(Self::Former(RaftMember::of(id))),
            None => u64::from_bytes(label).map(|id| Self::Present(RaftMember::of(id))),
        }
    }
}

/// The owner of a group's log; none if it has never had one.
pub(crate) fn owner(parts: &HostParts, group: GroupId) -> Result<Option<LogOwner>, String> {
    let label = parts.appender.group(group).label();
    let owner = |label: Bytes| {
        LogOwner::of(&label).ok_or("the label of the log names no member".to_owned())
    };
    label.map(owner).transpose()
}

/// Whether this node has leftover data of a group's replica. A replica that has left leaves none.
pub(crate) fn is_left(parts: &HostParts, group: GroupId) -> bool {
    let is_damaged = parts.appender.group(group).damage().is_some();
    is_damaged || !matches!(owner(parts, group), Ok(None | Some(LogOwner::Former(_))))
}

/// Describes the data loss of a replica, if there is any.
fn damage(parts: &HostParts, group: GroupId, owner: Option<LogOwner>) -> Option<String> {
    let log = parts.appender.group(group);
    if let Some(what) = log.damage() {
        return Some(what);
    }
    match owner {
        Some(LogOwner::Present(_)) => {}
        Some(LogOwner::Former(_)) => return None,
        // If the log is damaged, a missing label does not prove that this replica is new.
        None => {
            let is_new = parts.new_groups.with(|it| it.iter().any(|it| it.contains(&group)));
            return (parts.is_log_broken && !is_new)
                .then(|| "the node's log is damaged and may have held this replica".to_owned());
        }
    }
    let applied = match parts.engine.state(group) {
        Some(EngineGroupState::Damaged(what)) => return Some(what),
        Some(EngineGroupState::Sound(mark)) => Some(mark.applied),
        None => None,
    };
    let purged = log.purged().map(|(index, _)| index);
    let is_short = purged.is_some_and(|purged| applied.is_none_or(|applied| applied < purged));
    probe::sometimes!(RowsLost, is_short);
    is_short.then(|| {
        format!("rows missing: applied up to {applied:?}, but log purged up to {purged:?}")
    })
}

/// Finds out which groups a damaged log cannot have held. Their founders must keep their member ids, or they could never form.
pub(crate) async fn find_new_groups(parts: &HostParts) {
    let pause = || parts.router.peers().context().sleep(ATTEMPT_TIMEOUT);
    loop {
        let described = parts.router.query(&MetaKey, &Describe {}).await;
        // The meta group comes last, once the cluster is founded.
        if let Some([.., (last, _), _]) = described.as_ref().map(|it| &it.assignments[..]) {
            break parts.new_groups.with(|it| it.push(last + 1..SHARED_ABOVE));
        }
        pause().await;
    }
    loop {
        if let Some(last) = parts.router.query(&MetaKey, &CountLives {}).await {
            break parts.new_groups.with(|it| it.push(SHARED_ABOVE + last + 1..META.0));
        }
        pause().await;
    }
}

/// Requests an unused member id from the meta group: the replica may have lost the one that it had.
async fn begin(parts: &HostParts, group: GroupId) -> Result<RaftMember, MetaError<LifeError>> {
    let node = parts.router.peers().me();
    let begin = BeginLife { group, node };
    if probe::mutant!(MemberIdRepeated) {
        return meta::command(&parts.router, format!("{begin:?}"), &begin).await;
    }
    meta::once(&parts.router, "life", &begin).await
}

/// Removes a damaged replica that is no longer assigned here, once its group has dropped it.
async fn leave(parts: &HostParts, group: GroupId) -> Result<Option<RaftMember>, String> {
    let me = parts.router.peers().me();
    let members = parts.router.members(group).await;
    if !members.is_some_and(|it| it.has_node_left(me)) {
        return Err("the Raft group still lists this replica as a member".to_owned());
    }
    forget(parts, group).await.map(|()| None)
}

/// Deletes the node's data of a group, and labels the log with another member id.
async fn reset(parts: &HostParts, group: GroupId, member: RaftMember) -> Result<(), String> {
    let label = LogOwner::Present(member).label();
    remove(parts, group, vec![(group, WalWrite::Reset), (group, label)]).await
}

async fn remove(
    parts: &HostParts,
    group: GroupId,
    writes: Vec<(u32, WalWrite)>,
) -> Result<(), String> {
    let engine = parts.engine.clone();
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

/// Deletes the data of a group that the node has left. The label keeps the former member id.
pub(crate) async fn forget(parts: &HostParts, group: GroupId) -> Result<(), String> {
    let member = owner(parts, group)?.map(|(LogOwner::Present(it) | LogOwner::Former(it))| it);
    let label = member.map(|it| (group, LogOwner::Former(it).label()));
    let writes = [(group, WalWrite::Reset)].into_iter().chain(label);
    remove(parts, group, writes.collect()).await
}

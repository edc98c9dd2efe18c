//! Messages of peer discovery, and the check at a restart that a data folder is the newest one of its node.

use std::collections::BTreeSet;
use std::future::pending;
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::api::ResumeError;
use cluster::meta::{NodeRecord, NodeStartHistory};
use entity::application::ApplicationCatalog;
use entity::{Refusal, Release};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use quic::endpoint::Quic;
use runtime::meta;
use runtime::router::Router;
use serde::{Deserialize, Serialize};

use crate::assembly::{DataDirIdentity, FoundingNode, FoundingParameters};

/// A request to the node at an address.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum DiscoveryRequest {
    /// Requests the node's [`PeerStatus`].
    Who,
    /// Requests to join the cluster.
    Join(FoundingNode),
    /// Checks a data folder with these starts against the peer's local metadata.
    Return(NodeStartHistory),
    /// Like `Return`, and also makes the cluster record the start.
    Resume(NodeStartHistory),
    /// Checks that a program with this catalog can serve the data of the cluster.
    Program(Option<ApplicationCatalog>),
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum DiscoveryResponse {
    Here(Box<PeerStatus>),
    /// The requesting node has joined under this number.
    Joined(u32),
    /// Joining was refused, for this reason.
    Refused(String),
    /// Whether the requesting node may resume with its folder.
    Resume(Result<(), RestartError>),
    /// Whether the program can serve the data of the cluster.
    Program(Result<(), String>),
}

/// Identity and bootstrap stage of a node.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct PeerStatus {
    pub name: String,
    /// The disk id in its data folder.
    pub disk: String,
    /// Its zone; empty if there are none.
    pub zone: String,
    /// Its share of the shards.
    pub weight: u32,
    /// Its configured peers, in order.
    pub peers: Vec<String>,
    /// Number of shards with which it would found a cluster.
    pub shards: u32,
    /// Replication factor with which it would found a cluster.
    pub copies: u8,
    /// The newest release whose layouts its program can read.
    pub release: u16,
    /// Set if its ledger is `FoundationDB`: the id of the cluster there, or empty if it belongs to none yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub foundationdb: Option<String>,
    /// Whether it belongs to a cluster that was founded with safe defaults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_founded_safe: bool,
    pub stage: BootstrapStage,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum BootstrapStage {
    /// It has no data, and belongs to no cluster yet.
    Empty,
    /// It is about to found the cluster, itself among the founders.
    Founding(FoundingParameters),
    /// It belongs to an existing cluster.
    Founded,
}

impl PeerStatus {
    /// This node's founder record, with the address where it was found.
    pub fn at(&self, address: &str) -> FoundingNode {
        let Self { name, disk, zone, weight, release, .. } = self.clone();
        FoundingNode { name, disk, zone, weight, address: address.to_owned(), release }
    }
}

pub(super) fn record(founder: &FoundingNode) -> NodeRecord {
    let FoundingNode { name, disk, zone, weight, address, release } = founder.clone();
    NodeRecord { name, disk: disk_id(&disk), zone, weight, address, release }
}

/// An id that does not parse was not written by a node, and names no disk.
pub(super) fn disk_id(text: &str) -> u128 {
    u128::from_str_radix(text, 16).unwrap_or(0)
}

pub(super) fn encode(said: &impl Serialize) -> Bytes {
    serde_json::to_vec(said).expect("texts and numbers").into()
}

pub(super) fn decode<'a, T: Deserialize<'a>>(said: &'a [u8]) -> Result<T, String> {
    serde_json::from_slice(said)
        .map_err(|error| format!("the peer speaks another protocol: {error}"))
}

/// Timeout for the answers of peers. Absent nodes are skipped: the meta group decides in the end.
const ANSWER_MAX: Duration = Duration::from_millis(500);

/// The longer timeout, used after no peer has answered. They may be busy, or wait for the last process of this node.
const SLOW_ANSWER_MAX: Duration = Duration::from_secs(2);

/// The timeout for a node that runs already, whose start it does not delay.
const LATE_ANSWER_MAX: Duration = Duration::from_secs(5);

/// Why a node cannot resume with its folder.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize, thiserror::Error)]
pub enum RestartError {
    /// The cluster refuses the folder.
    #[error("{}: {}", .0.problem().class.code, .0.problem().detail)]
    Refused(ResumeError),
    /// Another process that claims to be this node runs at this address.
    #[error(
        "node_doubled: another process that is this node runs at {0}. Stop it first, or \
         start this one with another name and an empty folder."
    )]
    Doubled(String),
    /// A node of an older program runs, in a cluster that is too old for a rolling upgrade.
    #[error(
        "upgrade_needs_stop: the node {name} runs release {release} of roost, and a rolling upgrade needs a cluster \
         that is finalized at release {}. Stop all nodes, then start all with this program. See docs/upgrade.md.",
        Release::OLDEST.0
    )]
    OldPeer { name: String, release: u16 },
}

/// Checks with all known nodes whether this folder is outdated, and then reports the start to the cluster. Without an
/// answer, the start is reported later.
pub(super) async fn check_restart(
    quic: &Quic,
    stamp: &DataDirIdentity,
    me: &PeerStatus,
) -> Result<(), RestartError> {
    let founders = stamp.founding.iter().flat_map(|it| &it.founders).map(|it| &it.address);
    let places: BTreeSet<_> = me.peers.iter().chain(founders).collect();
    let mut places = Vec::from_iter(places);
    if places.len() < 2 {
        // The cluster has no other node.
        return Ok(());
    }
    // With a full disk the last recorded start is another process's, which this one must not be mistaken for.
    let heard = NodeStartHistory { heard: stamp.starts.count, ..stamp.starts.clone() };
    for question in
        [DiscoveryRequest::Return(heard), DiscoveryRequest::Resume(stamp.starts.clone())]
    {
        // The second one may need this node for a quorum.
        let (is_check, question) =
            (matches!(question, DiscoveryRequest::Return(_)), encode(&question));
        let ask = |limit| join_all(places.iter().map(|it| quic.ask(it, question.clone(), limit)));
        let mut answers = ask(ANSWER_MAX).await;
        if is_check && answers.iter().flatten().all(|it| Some(it.0.0) == stamp.number) {
            answers = ask(SLOW_ANSWER_MAX).await;
        }
        let mut there = Vec::new();
        for (place, answer) in places.into_iter().zip(answers) {
            let Ok((_, answer)) = answer else { continue };
            there.push(place);
            if let Ok(DiscoveryResponse::Resume(answer)) = decode(&answer) {
                answer?;
            }
        }
        places = there;
        if is_check {
            // Before the log and the rows are opened.
            check_old_peers(&running_peers(quic, &places).await, Release::OLDEST)?;
        }
    }
    Ok(())
}

/// Checks with peers whether the folder of a running node is outdated or in use. If a copy of it is the node, the
/// replies of the meta group go to the copy's address; these answers come back on the connection of the request.
pub(super) async fn refusal_by_peers(
    quic: &Quic,
    stamp: &DataDirIdentity,
    addresses: &[String],
) -> Option<RestartError> {
    let question = encode(&DiscoveryRequest::Return(stamp.starts.clone()));
    let asked = addresses.iter().map(|it| quic.ask(it, question.clone(), LATE_ANSWER_MAX));
    let mut answers: FuturesUnordered<_> = asked.collect();
    while let Some(answer) = answers.next().await {
        if let Ok(Ok(DiscoveryResponse::Resume(Err(refusal)))) = answer.map(|it| decode(&it.1)) {
            return Some(refusal);
        }
    }
    None
}

/// Has a peer register the record of a running node. At a new address the node gets no replies, and so cannot find the
/// leader of the meta group. The caller repeats this until the cluster metadata has the record.
pub(super) async fn join_through(
    quic: &Quic,
    stamp: &DataDirIdentity,
    me: &FoundingNode,
    peer: &str,
) -> Option<DiscoveryResponse> {
    let ask = |question: DiscoveryRequest| async move {
        let (_, answer) = quic.ask(peer, encode(&question), LATE_ANSWER_MAX).await.ok()?;
        decode::<DiscoveryResponse>(&answer).ok()
    };
    // The start comes first, so that an outdated copy does not replace the real node's address.
    let resumed = ask(DiscoveryRequest::Resume(stamp.starts.clone())).await?;
    if resumed != DiscoveryResponse::Resume(Ok(())) {
        return Some(resumed);
    }
    ask(DiscoveryRequest::Join(me.clone())).await
}

// Check for running nodes of an older program, in a cluster that is too old for a rolling upgrade.
//
// The check only informs the operator. The data is safe because no shard runs before the release is raised, which takes
// a start of every node with this program.

/// Timeout for the answer of a peer, and the pause between two checks.
const OLD_PEERS_PERIOD: Duration = Duration::from_secs(1);

/// Refuses to start alongside a node whose program is older than `release`.
///
/// One that is still in peer discovery does not count: its cluster may be about to refuse it.
pub(super) fn check_old_peers<'a>(
    peers: impl IntoIterator<Item = &'a PeerStatus>,
    release: Release,
) -> Result<(), RestartError> {
    let old =
        peers.into_iter().find(|it| it.stage != BootstrapStage::Empty && it.release < release.0);
    old.map_or(Ok(()), |it| {
        Err(RestartError::OldPeer { name: it.name.clone(), release: it.release })
    })
}

/// The nodes that answer at some addresses.
pub(super) async fn running_peers(quic: &Quic, addresses: &[impl AsRef<str>]) -> Vec<PeerStatus> {
    let asked = addresses
        .iter()
        .map(|it| quic.ask(it.as_ref(), encode(&DiscoveryRequest::Who), OLD_PEERS_PERIOD));
    let answers = join_all(asked).await.into_iter().flatten();
    let presence =
        |answer| if let Ok(DiscoveryResponse::Here(it)) = answer { Some(*it) } else { None };
    answers.filter_map(|it| presence(decode(&it.1))).collect()
}

/// Ends when an older program runs at one of the addresses while the cluster is below the floor.
pub(super) async fn watch_old_peers(
    router: &Router,
    quic: &Quic,
    addresses: impl Fn() -> Vec<String>,
) -> RestartError {
    loop {
        if router.metadata_updates().wait_for(|it| it.is_below_floor()).await.is_err() {
            return pending().await;
        }
        let peers = running_peers(quic, &addresses()).await;
        if let Err(error) = check_old_peers(&peers, Release::OLDEST) {
            return error;
        }
        // The previous release may run if the cluster is finalized for it, which the local metadata may not show yet.
        if let Err(error) = check_old_peers(&peers, Release::NEWEST)
            && meta::cluster(router).await.is_some_and(|it| it.release < Release::OLDEST.0)
        {
            return error;
        }
        router.peers().context().sleep(OLD_PEERS_PERIOD).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arbitrary_input_is_a_question_or_an_answer_or_refused() {
        let presence = PeerStatus {
            name: "n1".to_owned(),
            disk: "0f".to_owned(),
            zone: String::new(),
            weight: 100,
            peers: vec!["a:7400".to_owned()],
            shards: 8,
            copies: 3,
            release: 1,
            foundationdb: None,
            is_founded_safe: false,
            stage: BootstrapStage::Empty,
        };
        let join = DiscoveryRequest::Join(presence.at("a:7400"));
        let seeds = [
            encode(&DiscoveryRequest::Who),
            encode(&join),
            encode(&DiscoveryResponse::Here(Box::new(presence))),
            encode(&DiscoveryRequest::Resume(NodeStartHistory {
                count: 1,
                heard: 0,
                marks: vec![7],
            })),
            encode(&DiscoveryResponse::Joined(7)),
            encode(&DiscoveryResponse::Resume(Err(RestartError::Doubled("a:7400".to_owned())))),
        ];
        fuzz::target("presence").seeds(seeds).run(|bytes| {
            if let Ok(question) = decode::<DiscoveryRequest>(bytes) {
                if let DiscoveryRequest::Join(founder) = &question {
                    record(founder);
                }
                assert_eq!(decode(&encode(&question)), Ok(question));
            }
            if let Ok(answer) = decode::<DiscoveryResponse>(bytes) {
                assert_eq!(decode(&encode(&answer)), Ok(answer));
            }
        });
    }

    #[test]
    fn only_a_member_with_an_older_program_is_refused() {
        // An answer in the format of the first release.
        let peer = |release: u16, stage: &str| -> PeerStatus {
            let json = format!(
                r#"{{"name":"n2","disk":"0f","zone":"","weight":100,"peers":[],"shards":8,"copies":3,
                "release":{release},"stage":"{stage}"}}"#
            );
            decode(json.as_bytes()).unwrap()
        };
        let cases = [
            (1, "Founded", Release::OLDEST, true),
            (3, "Founded", Release::OLDEST, true),
            (3, "Empty", Release::OLDEST, false),
            (Release::OLDEST.0, "Founded", Release::OLDEST, false),
            (Release::OLDEST.0, "Founded", Release::NEWEST, true),
            (Release::NEWEST.0, "Founded", Release::NEWEST, false),
        ];
        for (release, stage, needed, is_refused) in cases {
            let error =
                check_old_peers([&peer(release, stage)], needed).err().map(|it| it.to_string());
            let start = format!("upgrade_needs_stop: the node n2 runs release {release} ");
            assert_eq!(
                error.map(|it| it.starts_with(&start)),
                is_refused.then_some(true),
                "{release} {stage}"
            );
        }
    }
}

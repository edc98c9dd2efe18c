//! Check for running nodes of an older program, in a cluster that is too old for a rolling upgrade.
//!
//! The check only informs the operator. What keeps the data safe is that no shard runs before the release is raised,
//! which takes a start of every node with this program.

use std::future::pending;
use std::time::Duration;

use entity::Release;
use futures::future::join_all;
use quic::endpoint::Quic;
use runtime::meta;
use runtime::router::Router;

use super::presence::{
    BootstrapStage, DiscoveryRequest, DiscoveryResponse, PeerStatus, ReturnError, decode, encode,
};

/// Timeout for the answer of a peer, and the pause between two checks.
const PERIOD: Duration = Duration::from_secs(1);

/// Refuses to start alongside a node whose program is older than `release`.
///
/// One that is still in peer discovery does not count: its cluster may be about to refuse it.
pub(super) fn check<'a>(
    peers: impl IntoIterator<Item = &'a PeerStatus>,
    release: Release,
) -> Result<(), ReturnError> {
    let old =
        peers.into_iter().find(|it| it.stage != BootstrapStage::Empty && it.release < release.0);
    old.map_or(Ok(()), |it| {
        Err(ReturnError::OldPeer { name: it.name.clone(), release: it.release })
    })
}

/// The nodes that answer at some addresses.
pub(super) async fn running(quic: &Quic, addresses: &[impl AsRef<str>]) -> Vec<PeerStatus> {
    let asked =
        addresses.iter().map(|it| quic.ask(it.as_ref(), encode(&DiscoveryRequest::Who), PERIOD));
    let answers = join_all(asked).await.into_iter().flatten();
    let presence =
        |answer| if let Ok(DiscoveryResponse::Here(it)) = answer { Some(*it) } else { None };
    answers.filter_map(|it| presence(decode(&it.1))).collect()
}

/// Ends when an older program runs at one of the addresses while the cluster is below the floor.
pub(super) async fn watch(
    router: &Router,
    quic: &Quic,
    addresses: impl Fn() -> Vec<String>,
) -> ReturnError {
    loop {
        if router.rosters().wait_for(|it| it.is_below_floor()).await.is_err() {
            return pending().await;
        }
        let peers = running(quic, &addresses()).await;
        if let Err(error) = check(&peers, Release::OLDEST) {
            return error;
        }
        // The previous release may run if the cluster is finalized for it, which the local metadata may not show yet.
        if let Err(error) = check(&peers, Release::NEWEST)
            && meta::cluster(router).await.is_some_and(|it| it.release < Release::OLDEST.0)
        {
            return error;
        }
        router.peers().context().sleep(PERIOD).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            let error = check([&peer(release, stage)], needed).err().map(|it| it.to_string());
            let start = format!("upgrade_needs_stop: the node n2 runs release {release} ");
            assert_eq!(
                error.map(|it| it.starts_with(&start)),
                is_refused.then_some(true),
                "{release} {stage}"
            );
        }
    }
}

//! Bootstrap decision: found a cluster, join one, or wait, from the answers of the peers. A pure
//! function.

use cluster::meta::api::FOUNDERS_MAX;

use super::presence::{BootstrapStage, PeerStatus};
use crate::assembly::{Founder, FoundingParameters};

/// The next step of the bootstrap.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum BootstrapDecision {
    /// Take part in founding the cluster, as this number.
    Begin {
        /// The number.
        number: u32,
        /// How it is founded.
        founding: FoundingParameters,
    },
    /// Ask the node at this address to be let in.
    Join(String),
    /// Ask again. Why: what is missing, or wrong.
    Wait(String),
}

/// A peer's address, and its answer.
pub(super) type PeerResponse = (String, Result<PeerStatus, String>);

/// Decides the next step. Only the first peer founds a cluster, and only when all peers answer, are empty,
/// and have the same list of peers: otherwise two clusters could form, each of them sound.
pub fn decide(me: &PeerStatus, said: &[PeerResponse]) -> BootstrapDecision {
    let there = || said.iter().filter_map(|(address, it)| Some((address, it.as_ref().ok()?)));
    if let Some((address, _)) = there().find(|(_, it)| it.name == me.name && it.disk != me.disk) {
        return BootstrapDecision::Wait(format!(
            "the node at {address} is called {} too: give one of them another name with --name",
            me.name
        ));
    }
    if let Some((address, _)) =
        there().find(|(_, it)| it.foundationdb.is_some() != me.foundationdb.is_some())
    {
        return BootstrapDecision::Wait(format!(
            "the node at {address} has another `ledger`: all need the same"
        ));
    }
    if let Some((address, _)) = there().find(|(_, it)| it.stage == BootstrapStage::Founded) {
        return BootstrapDecision::Join(address.clone());
    }
    let founding = there().find_map(|(address, it)| match &it.stage {
        BootstrapStage::Founding(founding) => Some((address, founding)),
        BootstrapStage::Empty | BootstrapStage::Founded => None,
    });
    if let Some((address, founding)) = founding {
        return match place(&founding.founders, me) {
            Some(number) => begin(me, number, founding.clone()),
            None => BootstrapDecision::Wait(format!(
                "the node at {address} founds a cluster that does not include this node"
            )),
        };
    }
    found(me, said)
}

/// The number of a founder.
fn place(founders: &[Founder], me: &PeerStatus) -> Option<u32> {
    let at = founders.iter().position(|it| it.name == me.name && it.disk == me.disk)?;
    u32::try_from(at + 1).ok()
}

/// Founds a cluster, if this node is the first peer and all peers have answered.
fn found(me: &PeerStatus, said: &[PeerResponse]) -> BootstrapDecision {
    let absent =
        |(address, it): &PeerResponse| it.as_ref().err().map(|why| format!("{address}: {why}"));
    let absent: Vec<_> = said.iter().filter_map(absent).collect();
    if !absent.is_empty() {
        return BootstrapDecision::Wait(format!(
            "not all peers are reachable: {}",
            absent.join("; ")
        ));
    }
    let is_me = |(_, it): &PeerResponse| it.as_ref().is_ok_and(|it| it.disk == me.disk);
    let Some(own) = said.iter().position(is_me) else {
        return BootstrapDecision::Wait(
            "none of --peers is this node, and there is no cluster yet".to_owned(),
        );
    };
    let there = || said.iter().filter_map(|(address, it)| Some((address, it.as_ref().ok()?)));
    if let Some((address, other)) = there().find(|(_, it)| it.peers != me.peers) {
        return BootstrapDecision::Wait(format!(
            "the node at {address} was started with other peers, {}: all need the same, in the same \
             order",
            other.peers.join(",")
        ));
    }
    if own > 0 {
        return BootstrapDecision::Wait(format!(
            "waiting for the node at {} to found the cluster",
            said[0].0
        ));
    }
    let mut founders: Vec<Founder> = Vec::new();
    for (address, it) in there() {
        if let Some(same) = founders.iter().find(|known| known.disk == it.disk) {
            return BootstrapDecision::Wait(format!(
                "{} and {address} are the same node",
                same.address
            ));
        }
        if founders.iter().any(|known| known.name == it.name) {
            return BootstrapDecision::Wait(format!(
                "two nodes are called {}: see --name",
                it.name
            ));
        }
        founders.push(it.at(address));
    }
    // The others join.
    founders.truncate(FOUNDERS_MAX);
    let founding =
        FoundingParameters { shards: me.shards, copies: me.copies, founders, restore: None };
    begin(me, 1, founding)
}

/// Takes part in a founding, unless its founders have different releases: they would not agree on the defaults.
fn begin(me: &PeerStatus, number: u32, founding: FoundingParameters) -> BootstrapDecision {
    if let Some(other) = founding.founders.iter().find(|it| it.release != me.release) {
        return BootstrapDecision::Wait(format!(
            "the founder at {} has release {}, and this node {}: start all founders with the same \
             version and empty data folders",
            other.address, other.release, me.release
        ));
    }
    BootstrapDecision::Begin { number, founding }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> PeerStatus {
        PeerStatus {
            name: name.to_owned(),
            disk: format!("disk of {name}"),
            zone: String::new(),
            weight: 100,
            peers: ["a", "b", "c"].map(str::to_owned).to_vec(),
            shards: 8,
            release: 1,
            copies: 3,
            foundationdb: None,
            is_founded_safe: false,
            stage: BootstrapStage::Empty,
        }
    }

    fn said(nodes: [Option<PeerStatus>; 3]) -> Vec<PeerResponse> {
        let absent = || "no answer".to_owned();
        let names = ["a", "b", "c"].map(str::to_owned);
        names.into_iter().zip(nodes.map(|it| it.ok_or_else(absent))).collect()
    }

    fn all() -> [Option<PeerStatus>; 3] {
        ["a", "b", "c"].map(|it| Some(node(it)))
    }

    fn founding() -> FoundingParameters {
        let founders = ["a", "b", "c"].map(|it| node(it).at(it)).to_vec();
        FoundingParameters { shards: 8, copies: 3, founders, restore: None }
    }

    fn wait(decision: BootstrapDecision) -> String {
        match decision {
            BootstrapDecision::Wait(why) => why,
            other @ (BootstrapDecision::Begin { .. } | BootstrapDecision::Join(_)) => {
                panic!("it does not wait: {other:?}")
            }
        }
    }

    #[test]
    fn the_first_founds_when_all_are_there_and_empty() {
        let begin = BootstrapDecision::Begin { number: 1, founding: founding() };
        assert_eq!(decide(&node("a"), &said(all())), begin);
        let why = wait(decide(&node("b"), &said(all())));
        assert_eq!(why, "waiting for the node at a to found the cluster");
    }

    #[test]
    fn the_first_five_of_more_peers_are_the_founders() {
        let said = ["a", "b", "c", "d", "e", "f"].map(|it| (it.to_owned(), Ok(node(it))));
        let founders = ["a", "b", "c", "d", "e"].map(|it| node(it).at(it)).to_vec();
        let founding = FoundingParameters { founders, ..founding() };
        assert_eq!(decide(&node("a"), &said), BootstrapDecision::Begin { number: 1, founding });
    }

    #[test]
    fn no_cluster_is_founded_while_a_peer_is_missing() {
        let [a, b, _] = all();
        let why = wait(decide(&node("a"), &said([a, b, None])));
        assert_eq!(why, "not all peers are reachable: c: no answer");
        let why = wait(decide(&node("x"), &said(all())));
        assert!(why.contains("none of --peers is this node"), "{why}");
    }

    #[test]
    fn peers_join_the_founder_that_listed_them() {
        let first = PeerStatus { stage: BootstrapStage::Founding(founding()), ..node("a") };
        let [_, b, _] = all();
        let heard = said([Some(first), b, None]);
        assert_eq!(
            decide(&node("b"), &heard),
            BootstrapDecision::Begin { number: 2, founding: founding() }
        );
        let wiped = PeerStatus { disk: "another".to_owned(), ..node("c") };
        assert!(wait(decide(&wiped, &heard)).contains("does not include this node"));
    }

    #[test]
    fn founders_of_different_releases_wait() {
        let [a, b, _] = all();
        let newer = PeerStatus { release: 2, ..node("c") };
        let why = wait(decide(&node("a"), &said([a, b.clone(), Some(newer.clone())])));
        assert!(why.starts_with("the founder at c has release 2, and this node 1"), "{why}");

        let first = PeerStatus { stage: BootstrapStage::Founding(founding()), ..node("a") };
        let why = wait(decide(&newer, &said([Some(first), b, None])));
        assert!(why.starts_with("the founder at a has release 1, and this node 2"), "{why}");
    }

    #[test]
    fn a_cluster_that_there_is_is_joined() {
        let [a, b, _] = all();
        let founded = PeerStatus { stage: BootstrapStage::Founded, ..node("c") };
        let heard = said([a, b, Some(founded)]);
        assert_eq!(decide(&node("a"), &heard), BootstrapDecision::Join("c".to_owned()));
        let twin = PeerStatus { disk: "another".to_owned(), ..node("c") };
        assert!(wait(decide(&twin, &heard)).contains("give one of them another name"));
    }

    #[test]
    fn what_cannot_be_right_waits() {
        let twin = PeerStatus { disk: "another".to_owned(), ..node("a") };
        let [a, b, c] = all();
        let why = wait(decide(&node("a"), &said([a.clone(), Some(twin), c.clone()])));
        assert!(why.contains("give one of them another name"), "{why}");
        let other = PeerStatus { peers: vec!["b".to_owned()], ..node("c") };
        let why = wait(decide(&node("a"), &said([a.clone(), b.clone(), Some(other)])));
        assert!(why.contains("started with other peers"), "{why}");
        let other = PeerStatus {
            foundationdb: Some("id".to_owned()),
            stage: BootstrapStage::Founded,
            ..node("c")
        };
        assert!(
            wait(decide(&node("a"), &said([a.clone(), b, Some(other)])))
                .contains("another `ledger`")
        );
        let why = wait(decide(&node("a"), &said([a.clone(), a, c])));
        assert_eq!(why, "a and b are the same node");
    }
}

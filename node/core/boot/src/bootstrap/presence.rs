//! Messages of peer discovery, between nodes that have no ids yet.

use bytes::Bytes;
use cluster::meta::{NodeRecord, Starts};
use entity::application::Catalog;
use serde::{Deserialize, Serialize};

use super::returning::ReturnError;
use crate::assembly::{Founder, FoundingParameters};

/// A question to the node at an address.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum DiscoveryRequest {
    /// Asks for the node's presence.
    Who,
    /// May this node join?
    Join(Founder),
    /// May this node go on with the folder that has these starts, as far as is known there?
    Return(Starts),
    /// Asks as `Return` does, and has the cluster record the start.
    Resume(Starts),
    /// Can a program with this catalog serve the data of the cluster?
    Program(Option<Catalog>),
}

/// The answer to a [`DiscoveryRequest`].
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum DiscoveryResponse {
    /// The presence of the node that was asked.
    Here(Box<PeerStatus>),
    /// The asking node has joined under this number.
    Joined(u32),
    /// Joining was refused, for this reason.
    Refused(String),
    /// Whether the asking node may go on with its folder.
    Resume(Result<(), ReturnError>),
    /// Whether the program can serve the data of the cluster.
    Program(Result<(), String>),
}

/// Identity and bootstrap stage of a node.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct PeerStatus {
    /// Its name.
    pub name: String,
    /// Its disk, as its data folder says.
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
    /// Its bootstrap stage.
    pub stage: BootstrapStage,
}

/// Bootstrap stage of a node.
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
    /// This node's description, with the address where it was found.
    pub fn at(&self, address: &str) -> Founder {
        let Self { name, disk, zone, weight, release, .. } = self.clone();
        Founder { name, disk, zone, weight, address: address.to_owned(), release }
    }
}

/// A node as the cluster keeps it.
pub(super) fn record(founder: &Founder) -> NodeRecord {
    let Founder { name, disk, zone, weight, address, release } = founder.clone();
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
            encode(&DiscoveryRequest::Resume(Starts { count: 1, heard: 0, marks: vec![7] })),
            encode(&DiscoveryResponse::Joined(7)),
            encode(&DiscoveryResponse::Resume(Err(ReturnError::Doubled("a:7400".to_owned())))),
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
}

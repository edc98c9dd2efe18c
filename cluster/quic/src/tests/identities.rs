//! Identities of the nodes of a test.

use std::time::{Duration, SystemTime};

use cluster::transport::NodeId;
use entity::digest::sha256;

use crate::identity::{ClusterAuthority, NodeIdentity, key_of};
use crate::limits::CERTIFICATE_TTL;

pub(super) const SECRET: &[u8] = b"a secret that is long enough";

pub(super) fn authority() -> ClusterAuthority {
    ClusterAuthority::of("here", SECRET).expect("a long secret")
}

/// The clock of the machine, which certificates are judged by.
#[expect(clippy::disallowed_methods, reason = "as whoever starts a node does")]
pub(super) fn now() -> SystemTime {
    SystemTime::now()
}

pub(super) fn identity(node: u32) -> NodeIdentity {
    identity_at(node, now(), CERTIFICATE_TTL)
}

/// Like [`identity`], valid for `ttl` starting at `from`. The key is derived from the number: the
/// certificate of a node has the same length in every run.
pub(super) fn identity_at(node: u32, from: SystemTime, ttl: Duration) -> NodeIdentity {
    let key = key_of(sha256(&node.to_le_bytes())).expect("32 bytes");
    authority().issue_for_key(NodeId(node), &key, from, ttl).expect("a certificate")
}

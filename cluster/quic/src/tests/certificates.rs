//! Peers with invalid certificates: they send and receive nothing, and the log has their address and
//! the reason.

use std::time::Duration;

use cluster::transport::{MessageClass, NodeId};
use tokio::time::sleep;

use super::identities::{self, SECRET, identity_at, now};
use super::world::{Node, World, place, simulate};
use crate::identity::{ClusterAuthority, NodeIdentity};
use crate::limits::{CLOCK_SKEW_MAX, HELLO_MAX, PAUSE_MAX};

const DAY: Duration = Duration::from_hours(24);

/// Both nodes send to each other for a while, and neither receives anything.
async fn stay_apart(one: &Node, three: &Node) {
    for _ in 0..50 {
        one.say(3, MessageClass::Usual);
        three.say(1, MessageClass::Usual);
        sleep(Duration::from_millis(100)).await;
    }
    assert_eq!((one.heard.count(), three.heard.count()), (0, 0));
}

/// Checks the log lines about node 3's outgoing and incoming connections.
fn check_logged(world: &World, refused: &str, not_connected: &str) {
    let refused = ["connection refused", "address=10.0.0.3:4100", refused];
    assert!(world.trace.count(&refused) > 0, "{refused:?}");
    let not_connected = ["not connected peer=3 address=\"10.0.0.3:4100\"", not_connected];
    assert!(world.trace.count(&not_connected) > 0, "{not_connected:?}");
}

#[test]
fn certificates_begin_and_end() {
    let early = identity_at(3, now() + CLOCK_SKEW_MAX + DAY, DAY);
    let expired = identity_at(3, now() - 2 * DAY, DAY);
    for (seed, identity, why) in [(1, early, "not valid yet"), (2, expired, "expired")] {
        simulate(seed, async |world| {
            let (one, three) = (world.start(1), world.start_as(3, identity, place(3)));
            stay_apart(&one, &three).await;
            check_logged(
                world,
                why,
                "the peer's certificate is expired or not valid yet: compare the clocks",
            );
            three.quic.renew(&identities::identity(3)).expect("it is a good one");
            three.reaches(&one, HELLO_MAX + PAUSE_MAX).await;
            one.reaches(&three, HELLO_MAX + PAUSE_MAX).await;
        });
    }
}

fn vouched(cluster: &str, secret: &[u8]) -> NodeIdentity {
    let authority = ClusterAuthority::of(cluster, secret).expect("a long secret");
    authority.issue(NodeId(3), now()).expect("a certificate")
}

#[test]
fn other_clusters_are_refused() {
    let secret = vouched("here", b"another secret, long enough");
    let cluster = vouched("elsewhere", SECRET);
    for (seed, identity) in [(1, secret), (2, cluster)] {
        simulate(seed, async |world| {
            let (one, three) = (world.start(1), world.start_as(3, identity, place(3)));
            stay_apart(&one, &three).await;
            check_logged(
                world,
                "invalid peer certificate",
                "the peer has another secret, or belongs to another cluster",
            );
        });
    }
}

#[test]
fn a_peer_without_an_id_causes_a_warning_only_if_it_stays_so() {
    simulate(1, async |world| {
        let (one, three) = (world.start(1), world.start_as(3, identities::identity(0), place(3)));
        one.say(3, MessageClass::Usual);
        sleep(HELLO_MAX).await;
        assert_eq!(world.trace.count(&["waiting for peer to start"]), 1);
        assert_eq!(world.trace.count(&["WARN"]), 0);

        for _ in 0..20 {
            one.say(3, MessageClass::Usual);
            sleep(PAUSE_MAX).await;
        }
        assert!(world.trace.count(&["not connected peer=3", "has no id yet"]) > 0);
        assert_eq!(world.trace.count(&["invalid peer certificate"]), 0);
        assert_eq!(three.heard.count(), 0);
    });
}

#[test]
fn certificates_are_bound_to_their_node() {
    simulate(1, async |world| {
        // Node 4 listens at the address of node 3.
        let (one, three) = (world.start(1), world.start_as(3, identities::identity(4), place(3)));
        for _ in 0..50 {
            one.say(3, MessageClass::Usual);
            sleep(Duration::from_millis(100)).await;
        }
        assert_eq!(three.heard.count(), 0);
        let logged = [
            "not connected peer=3 address=\"10.0.0.3:4100\"",
            "another node answers at this address",
        ];
        assert!(world.trace.count(&logged) > 0);
    });
}

//! Nodes stop, restart, change their address, and run twice under one id.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::{MessageClass, NodeId};
use tokio::time::sleep;

use super::identities::identity;
use super::network::DatagramFaults;
use super::stranger::Stranger;
use super::world::{ROUND, place, simulate};
use crate::limits::{IDLE_MAX, KEEP_ALIVE, PAUSE_MAX, PAUSE_MIN};

const SEEDS: std::ops::Range<u64> = 0..8;

/// Longer than a handshake without faults, and shorter than any back-off or keep-alive wait.
const HANDSHAKE: Duration = Duration::from_millis(30);

#[test]
fn a_peer_restarted_at_its_address_reconnects_at_once() {
    for seed in SEEDS {
        simulate(seed, async |world| {
            let (one, two) = world.start_two().await;
            two.kill();
            let away = Duration::from_millis(world.draw(1..3_000));
            one.talk(2, away).await;
            let again = world.start(2);
            // The restarted peer resets the old connection. The pause between connection attempts
            // doubles.
            one.reaches(&again, away + PAUSE_MIN + ROUND).await;
            again.reaches(&one, 2 * ROUND).await;
            for node in [one, two, again] {
                node.heard.check();
            }
        });
    }
}

#[test]
fn a_returning_peer_is_answered_at_once() {
    for seed in SEEDS {
        simulate(seed, async |world| {
            let (one, two) = world.start_two().await;
            two.kill();
            // Messages fill the connection to its previous incarnation, which then closes.
            one.talk(2, Duration::from_millis(world.draw(1..20_000))).await;
            world.network.suffer(DatagramFaults::FAIR);
            let again = world.start(2);
            again.reaches(&one, ROUND).await;
            one.reaches(&again, HANDSHAKE).await;
            for node in [one, two, again] {
                node.heard.check();
            }
        });
    }
}

#[test]
fn nothing_of_a_former_life_comes_after_the_next_one() {
    for seed in SEEDS {
        simulate(seed, async |world| {
            let (one, mut two) = world.start_two().await;
            for _ in 0..10 {
                for class in MessageClass::ALL {
                    for _ in 0..20 {
                        two.say_long(1, class, 2_000);
                    }
                }
                sleep(Duration::from_millis(world.draw(1..100))).await;
                two.kill();
                two = world.start(2);
            }
            two.reaches(&one, 2 * ROUND).await;
            sleep(IDLE_MAX).await;
            one.heard.check();
        });
    }
}

#[test]
fn a_peer_with_a_new_address_reconnects() {
    for seed in SEEDS {
        simulate(seed, async |world| {
            let (one, two) = world.start_two().await;
            one.socket.move_to(([10, 0, 7, 1], 999).into());
            one.reaches(&two, 2 * IDLE_MAX).await;
            let logged = ["peer connected peer=1", "10.0.7.1:999"];
            assert_eq!(world.trace.count(&logged), 1, "it proves itself where it is");
            two.heard.check();
        });
    }
}

#[test]
fn a_peer_restarted_at_a_new_address_is_found() {
    for seed in SEEDS {
        simulate(seed, async |world| {
            let (one, two) = world.start_two().await;
            two.kill();
            let again = world.start_as(2, identity(2), ([10, 0, 7, 2], 999).into());
            one.reaches(&again, IDLE_MAX + KEEP_ALIVE + ROUND).await;
            again.heard.check();
        });
    }
}

#[test]
fn a_close_reason_reaches_the_peer() {
    for seed in SEEDS {
        simulate(seed, async |world| {
            let (one, two) = world.start_two().await;
            two.quic.close().await;
            let logged = ["not connected peer=2", "closed by peer: the node goes down"];
            let is_logged = || world.trace.count(&logged) > 0;
            assert!(is_logged(), "it was told before the way was closed");
            two.kill();
            let again = world.start(2);
            one.reaches(&again, 2 * ROUND).await;
        });
    }
}

#[test]
fn two_with_one_identity_take_turns() {
    for seed in SEEDS {
        simulate(seed, async |world| {
            let (one, two) = world.start_two().await;
            let other = world.start_as(2, identity(2), place(9));
            let duration = Duration::from_secs(20);
            tokio::join!(two.talk(1, duration), other.talk(1, duration));
            let logged =
                ["two processes claim to be the same node", "10.0.0.2:4100", "10.0.0.9:4100"];
            let turns = world.trace.count(&["peer connected peer=2"]);
            assert!(world.trace.count(&logged) > 0, "nobody is told");
            let cut = ["not connected peer=1", "the same node has connected again"];
            assert!(world.trace.count(&cut) > 0, "the earlier is cut");
            // Each turn takes one backoff pause, which grows to at least half of the maximum.
            let turns_max = 2 * duration.as_millis() / (PAUSE_MAX / 2).as_millis() + 12;
            assert!(turns > 4 && turns as u128 <= turns_max, "{turns} turns, {turns_max} at most");
            one.heard.check_each();
        });
    }
}

#[test]
fn nodes_of_another_founding_exchange_no_messages_if_either_side_notices() {
    simulate(1, async |world| {
        let knows_two = Arc::new(|node, disk| node != NodeId(2) || disk == Some(20));
        let one = world.start_on(1, identity(1), place(1), (10, knows_two));
        let foreign = world.start_on(2, identity(2), place(9), (99, Arc::new(|_, _| true)));
        tokio::join!(one.talk(2, 2 * ROUND), foreign.talk(1, 2 * ROUND));
        assert_eq!((one.heard.count(), foreign.heard.count()), (0, 0));
        for logged in ["connection refused", "not connected peer=2"] {
            assert!(world.trace.count(&[logged, "another cluster of this name"]) > 0, "{logged}");
        }
        let asked = foreign.quic.ask(&place(1).to_string(), Bytes::new(), ROUND).await;
        assert_eq!(asked, Ok((NodeId(1), Bytes::new())));

        let two = world.start_on(2, identity(2), place(2), (20, Arc::new(|_, _| true)));
        two.reaches(&one, ROUND).await;
        let without_disk = Stranger::simulated(world, place(8), Some(&identity(2)));
        let connection = without_disk.meet(1, place(1), (1, 1)).await;
        assert!(connection.close_reason().is_some());
        foreign.talk(1, 2 * PAUSE_MAX).await;
        assert_eq!(world.trace.count(&["peer connected peer=2"]), 1, "the member is not displaced");
    });
}

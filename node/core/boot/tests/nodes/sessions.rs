//! A session that leaders have answered returns to replicas, however quickly it reads.

use crate::rig::{NODES, Nodes};

#[test]
fn a_session_that_never_pauses_returns_to_replicas() {
    let mut nodes = Nodes::new("sessions");
    nodes.add(1);
    for node in 1..=NODES {
        nodes.read_until_replicas_answer(node, 1, 20);
    }
}

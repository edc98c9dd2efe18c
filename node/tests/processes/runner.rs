//! The runner of these tests shares no port, and leaves no process behind.
//!
//! Covers: `testkit`.

use std::fs;
use std::net::TcpListener;
use std::thread::Builder;

use testkit::local_cluster::{ReservedPorts, Signal};
use testkit::wait_until;

use crate::cluster::{Cluster, wait_until_ended};

#[test]
fn a_port_that_is_reserved_or_bound_is_not_given_out() {
    let (mut one, mut other) = (ReservedPorts::default(), ReservedPorts::default());
    let first = one.reserve().unwrap();
    assert_ne!(other.reserve().unwrap(), first);
    let _listener = TcpListener::bind(first).unwrap();
    drop(one);
    assert_ne!(other.reserve().unwrap(), first);
}

#[test]
fn a_paused_node_ends_with_its_test_although_no_destructor_runs() {
    let test = Builder::new().spawn(|| {
        let cluster = Cluster::new("orphaned", 1);
        cluster.signal("n1", Signal::STOP);
        // For the kernel a process is stopped when all of its threads are.
        let threads = format!("/proc/{}/task", cluster.dev.nodes["n1"].pid.as_raw_nonzero());
        wait_until("it is paused", || {
            fs::read_dir(&threads).unwrap().flatten().all(|it| {
                fs::read_to_string(it.path().join("status"))
                    .is_ok_and(|it| it.contains("State:\tT"))
            })
        });
        cluster
    });
    let cluster = test.unwrap().join().unwrap();
    wait_until_ended(cluster.dev.supervisor.pid());
    wait_until_ended(cluster.dev.nodes["n1"].pid);
}

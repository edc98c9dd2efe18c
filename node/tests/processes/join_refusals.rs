//! Nodes that are refused log the reason.

use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::path::PathBuf;

use testkit::local_cluster::{OwnedProcess, command};
use testkit::{folder, program, wait_until};

use crate::cluster::Cluster;
use crate::machines::Machines;

/// Starts a node beside a cluster, and waits until it logs the reason why it is refused.
fn check_refused(name: &str, arguments: &[&str], reason: &str) {
    let data = folder(&format!("refused-{name}")).join("data");
    let mut command = command(program("roost"));
    command.arg("node");
    for place in ["--bind", "--listen"].iter().filter(|it| !arguments.contains(it)) {
        command.args([place, "127.0.0.1:0"]);
    }
    if !arguments.contains(&"--data") {
        command.arg("--data").arg(&data).args(["--name", "x"]);
    }
    command.args(arguments).env("ROOST_DISK_FREE_MIN_MIB", "64");
    let path = data.with_extension("log");
    let log = || fs::read_to_string(&path).expect("it is UTF-8");
    let mut node = OwnedProcess::start(&mut command, &path).expect("it starts");
    wait_until(reason, || {
        log().contains(reason) || node.0.try_wait().expect("it is ours").is_some()
    });
    assert!(log().contains(reason), "{name}: {}", log());
}

#[test]
fn a_refused_connection_logs_the_reason() {
    let cluster = Cluster::new("refusing", 1);
    let (secret, peers) = (cluster.secret(), cluster.peers());
    let wrong = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("another-secret");
    fs::write(&wrong, "another secret, long enough").expect("the folder is ours");
    let (wrong, used) = (wrong.display().to_string(), cluster.data("n1"));
    let known = ["--cluster", "dev", "--peers", &peers, "--secret-file"];
    let udp = UdpSocket::bind("127.0.0.1:0").and_then(|it| Ok((it.local_addr()?, it)));
    let (udp, _held) = udp.expect("the system has ports");
    let tcp = TcpListener::bind("127.0.0.1:0").and_then(|it| Ok((it.local_addr()?, it)));
    let (tcp, _held_too) = tcp.expect("the system has ports");
    let (udp, tcp) = (udp.to_string(), tcp.to_string());
    let (bind, listen) = (format!("cannot bind {udp} (UDP)"), format!("cannot listen on {tcp}"));
    let cases: [(&str, Vec<&str>, &str); 6] = [
        ("bound", [&known[..], &[&secret, "--bind", &udp]].concat(), &bind),
        ("listened", [&known[..], &[&secret, "--listen", &tcp]].concat(), &listen),
        (
            "secret",
            [&known[..], &[&wrong]].concat(),
            "another secret, or belongs to another cluster",
        ),
        (
            "cluster",
            vec!["--peers", &peers, "--secret-file", &secret],
            "another secret, or belongs",
        ),
        ("place", [&known[..], &[&secret]].concat(), "say where it is with --advertise"),
        (
            "used",
            [&known[..], &[&secret, "--name", "n1", "--data", &used]].concat(),
            "data_folder_in_use",
        ),
    ];
    for (name, arguments, expected) in cases {
        check_refused(name, &arguments, expected);
    }
}

#[test]
fn a_node_of_an_earlier_cluster_of_the_same_name_is_refused() {
    let mut machines = Machines::new("earlier-cluster");
    for name in ['a', 'b'] {
        machines.kill(name);
        fs::remove_dir_all(machines.folder.join(name.to_string())).unwrap();
    }
    machines.peers = "abd";
    machines.start("abd");
    wait_until("the old node is refused", || {
        machines.log('a').contains("node 3: the peer belongs to another cluster of this name")
    });
    assert!(!machines.log('a').contains("two processes claim to be the same node"));
}

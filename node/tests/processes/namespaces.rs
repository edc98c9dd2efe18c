//! Third-party clients and a back end with `cent` use channels in namespaces through different nodes, one of which is
//! killed. The programs check what they get.

use std::fs;
use std::process::Command;

use crate::cluster::Cluster;
use crate::follower::{Follower, script};
use crate::live_feeds::IN_JAVASCRIPT;

/// Key of the server API, and secret of tokens.
const SECRET: &str = "a-secret-that-is-as-long-as-the-longest-digest-that-is-made-with-it";

const NAMESPACES: &str = "[{name = 'room', history_size = 10, history_ttl = '1h', force_recovery = true, \
    presence = true, join_leave = true, allowed_delta_types = ['fossil'], allow_publish_for_subscriber = true, \
    allow_history_for_subscriber = true, allow_presence_for_subscriber = true}]";

#[test]
fn clients_and_back_ends_of_centrifugo_work_across_nodes() {
    let file = concat!(env!("CARGO_TARGET_TMPDIR"), "/namespaces.secret");
    fs::write(file, SECRET).expect("it is ours");
    let realtime = format!(
        "{{token_hmac_secret_file = '{file}', presence_ttl = '6s', \
         expired_close_delay = '3s'}}"
    );
    let mut cluster =
        Cluster::with("namespaces", 3, &[("REALTIME", &realtime), ("NAMESPACES", NAMESPACES)]);
    let key = cluster.operate(&["keys", "create", "back-end", "--scope", "realtime"]);
    let urls = ["n1", "n2", "n3"].map(|it| cluster.url(it));
    let in_javascript = Follower::start("ROOST_TEST_CENTRIFUGE_JS", |modules| {
        let mut command = Command::new("node");
        command.args(["--experimental-eventsource", &script("namespaces.mjs"), modules, SECRET]);
        command.arg(key.trim()).args(&urls).args(IN_JAVASCRIPT.map(|it| it.join("-")));
        command
    });
    let in_python = Follower::start("ROOST_TEST_CENTRIFUGE_PYTHON", |python| {
        let mut command = Command::new(python);
        command.args([&script("namespaces.py"), SECRET, key.trim()]).args(&urls);
        command
    });
    if let Some(mut program) = in_javascript {
        program.wait_for(|it| it == "done");
    }
    if let Some(mut program) = in_python {
        program.wait_for(|it| it == "ready for the kill");
        cluster.strike("n2");
        program.send("killed");
        program.wait_for(|it| it == "done");
        cluster.revive(&["n2"]);
    }
}

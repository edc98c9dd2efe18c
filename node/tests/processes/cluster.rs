//! A cluster of processes that tests start, kill, pause and wipe.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread::panicking;

use serde_json::Value;
use testkit::local_cluster::{DevClusterProcess, Pid, SMALL, Signal};
use testkit::{folder, program, wait_until};

/// The node that leads all shards of a settled cluster of three. `status` checks that.
pub(crate) const LEADER: &str = "n1";

/// The setting with which each of three nodes leads some of the four shards.
pub(crate) const SEVERAL_LEADERS: (&str, &str) = ("SETTINGS", "shards.groups=4");

/// `roost dev` with several nodes. It ends with the test, in which no node may panic.
pub(crate) struct Cluster {
    pub(crate) dev: DevClusterProcess,
}

impl Cluster {
    /// Starts nodes in a new folder. Its name must be unique among all tests.
    pub(crate) fn new(name: &str, nodes: usize) -> Self {
        Self::with(name, nodes, &[])
    }

    /// Starts nodes with settings, named in capitals.
    pub(crate) fn with(name: &str, nodes: usize, settings: &[(&str, &str)]) -> Self {
        Self::start(name, nodes, |command| {
            command.envs(settings.iter().map(|(name, value)| (format!("ROOST_{name}"), *value)));
        })
    }

    /// Starts nodes after `configure` has changed the command.
    pub(crate) fn start(name: &str, nodes: usize, configure: impl FnOnce(&mut Command)) -> Self {
        Self::of(&program("roost"), name, nodes, configure)
    }

    /// Starts nodes of any application.
    pub(crate) fn of(
        program: &Path,
        name: &str,
        nodes: usize,
        configure: impl FnOnce(&mut Command),
    ) -> Self {
        let dev = DevClusterProcess::start(program, &folder(name), nodes, |command| {
            configure(command.args(["--shards", "4"]).envs(SMALL));
        });
        let mut cluster = Self { dev: dev.expect("it starts") };
        let settings = format!("secret_file = '{}'", cluster.secret());
        fs::write(cluster.config(), settings).expect("it is ours");
        cluster.wait_for(&[]);
        cluster
    }

    /// Stops all nodes, does something with the folder that holds their data, and starts them again.
    pub(crate) fn restart(&mut self, meanwhile: impl FnOnce(&Path)) {
        self.dev.stop().expect("it ends");
        meanwhile(&self.dev.folder);
        self.dev.start_again().expect("it starts");
        self.wait_for(&[]);
    }

    /// The last known client URLs of the nodes.
    pub(crate) fn urls(&self) -> Vec<String> {
        self.dev.nodes.values().map(|it| it.url.clone()).collect()
    }

    /// The client URL of a node.
    pub(crate) fn url(&self, node: &str) -> String {
        self.dev.nodes[node].url.clone()
    }

    /// The file with its secret.
    pub(crate) fn secret(&self) -> String {
        self.data("secret")
    }

    /// The file with settings that gives commands its secret.
    pub(crate) fn config(&self) -> String {
        self.data("operator.toml")
    }

    /// The path of a file in the cluster's folder.
    pub(crate) fn data(&self, name: &str) -> String {
        self.dev.folder.join(name).display().to_string()
    }

    /// The addresses of its peers, in the format of `roost node`.
    pub(crate) fn peers(&self) -> String {
        self.dev.peers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }

    /// The token of operators.
    pub(crate) fn operator(&self) -> &str {
        let token = self.dev.output.lines().find_map(|it| it.split_once("operator token:"));
        token.expect("it is printed").1.trim()
    }

    /// Runs an operator command against the first node, and returns its output.
    pub(crate) fn operate(&self, what: &[&str]) -> String {
        self.operate_at("n1", what)
    }

    fn operate_at(&self, node: &str, what: &[&str]) -> String {
        let mut command = Command::new(program("roost"));
        command.args(what).args(["--to", &self.url(node), "--config", &self.config()]);
        let output = command.output().expect("it starts");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{what:?}: {errors}");
        String::from_utf8(output.stdout).expect("it is UTF-8")
    }

    /// Waits until every shard is served by its preferred leader, and returns the shards.
    ///
    /// Leaders of a new cluster are handed over after its nodes are ready, and a new leader is listed before its
    /// executor serves: until then, two readings differ without a fault.
    pub(crate) fn settle(&self) -> Vec<Value> {
        let is_settled = |shard: &Value| {
            let copies = shard["copies"].as_array().expect("a list");
            let leaders = copies.iter().filter(|it| it["copy"]["led"].is_object());
            shard["is_serving"] == true
                && shard["leader"] == copies[0]["node"]
                && leaders.count() == 1
        };
        wait_until("every shard is served by its preferred leader", || {
            let status: Value = serde_json::from_str(&self.operate(&["shards", "list", "--json"]))
                .expect("it is JSON");
            let shards = status["items"].as_array().expect("a list").clone();
            if shards.iter().all(is_settled) { Ok(shards) } else { Err(status.to_string()) }
        })
    }

    /// Whether a node reaches all others.
    pub(crate) fn is_connected(&self, node: &str) -> bool {
        let status = self.operate_at(node, &["status", "--json"]);
        let status: Value = serde_json::from_str(&status).expect("it is JSON");
        status["nodes"].as_array().expect("a list").iter().all(|it| it["is_there"] == true)
    }

    pub(crate) fn log(&self, node: &str) -> String {
        fs::read_to_string(self.data(&format!("{node}.log"))).expect("it logs")
    }

    /// Kills a node at once, and waits until it is back.
    pub(crate) fn kill(&mut self, node: &str) {
        self.signal(node, Signal::KILL);
        self.wait_for(&[node]);
    }

    /// Kills a node, which is not restarted before [`Cluster::revive`].
    pub(crate) fn strike(&self, node: &str) {
        self.dev.supervisor.signal(Signal::STOP).expect("it runs");
        self.signal(node, Signal::KILL);
    }

    /// Stops a node gracefully, and waits until it has ended. It is not restarted before [`Cluster::revive`].
    pub(crate) fn retire(&self, node: &str) {
        self.dev.supervisor.signal(Signal::STOP).expect("it runs");
        self.signal(node, Signal::TERM);
        wait_until_ended(self.dev.nodes[node].pid);
    }

    /// Lets nodes be restarted, and waits until these are back.
    pub(crate) fn revive(&mut self, nodes: &[&str]) {
        self.dev.supervisor.signal(Signal::CONT).expect("it runs");
        self.wait_for(nodes);
    }

    /// Kills a node at once, takes its data away, and waits until it is back.
    pub(crate) fn wipe(&mut self, node: &str) {
        self.strike(node);
        wait_until_ended(self.dev.nodes[node].pid);
        fs::remove_dir_all(self.dev.folder.join(node)).expect("it has data");
        self.revive(&[node]);
    }

    /// Stops a node gracefully, and waits until it has restarted.
    pub(crate) fn stop_one(&mut self, node: &str) {
        self.signal(node, Signal::TERM);
        self.wait_for(&[node]);
    }

    pub(crate) fn signal(&self, node: &str, signal: Signal) {
        self.dev.signal(node, signal).expect("it runs");
    }

    /// Waits until all nodes serve, and these have been restarted.
    fn wait_for(&mut self, ended: &[&str]) {
        self.dev.nodes.retain(|name, _| !ended.contains(&name.as_str()));
        wait_until("all nodes serve", || self.dev.poll().expect("the cluster runs"));
    }

    /// Checks that no node has panicked.
    fn check_logs(&self) {
        for file in fs::read_dir(&self.dev.folder).expect("it is ours") {
            let path = file.expect("it is ours").path();
            if path.extension().is_some_and(|it| it == "log") {
                let log = fs::read(&path).expect("it is ours");
                let log = String::from_utf8_lossy(&log);
                let panicked = log.lines().find(|it| it.contains("panicked at"));
                assert_eq!(panicked, None, "{}", path.display());
            }
        }
    }
}

/// Waits until all threads of a process have ended. It stays as a zombie while its parent is paused.
pub(crate) fn wait_until_ended(pid: Pid) {
    wait_until("the process ends", || {
        let status = fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero()));
        status.ok().is_none_or(|it| it.contains("State:\tZ") && it.contains("Threads:\t1\n"))
    });
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.dev.stop().expect("it ends");
        if !panicking() {
            self.check_logs();
            fs::remove_dir_all(&self.dev.folder).expect("it is ours");
        }
    }
}

//! Nodes that share nothing, started as the manual says: each has an address and a folder of its own.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{self, Command, Output};

use boot::secret::{ClusterSecret, OperatorToken};
use chaos::wires;
use serde_json::{Value, json};
use testkit::local_cluster::{NodeFlags, OwnedProcess, SMALL, command};
use testkit::{TIMEOUT, folder, program, wait_until};

/// The file with settings that gives commands the secret.
pub(crate) const CONFIG: &str = "operator.toml";

/// Machines with names of one letter. The first three found the cluster. All end with the test.
pub(crate) struct Machines {
    pub(crate) folder: PathBuf,
    running: BTreeMap<char, OwnedProcess>,
    /// Settings of nodes that start from now on, as variables.
    pub(crate) settings: Vec<(&'static str, &'static str)>,
    /// The program of nodes that start from now on.
    pub(crate) program: String,
    /// The number of shards, if the cluster is not founded yet.
    pub(crate) shards: &'static str,
    /// More flags for nodes that start from now on.
    pub(crate) flags: Vec<String>,
    /// The peers of those nodes.
    pub(crate) peers: &'static str,
    /// The token of the account that stores objects.
    pub(crate) token: String,
}

impl Machines {
    /// Starts `a`, `b` and `c`, and gives an account a bucket.
    pub(crate) fn new(name: &str) -> Self {
        let mut machines = Self::without_nodes(name);
        machines.start("abc");
        machines.open_account();
        machines
    }

    /// Makes the folder, with a secret.
    pub(crate) fn without_nodes(name: &str) -> Self {
        let folder = folder(name);
        fs::write(folder.join("secret"), "a secret that is long enough").expect("it is ours");
        fs::write(folder.join(CONFIG), "secret_file = 'secret'").expect("it is ours");
        let (running, settings, flags, token) = Default::default();
        let program = program("roost").display().to_string();
        Self { folder, running, settings, program, shards: "2", flags, peers: "abc", token }
    }

    /// Creates the account that stores objects, and its bucket.
    pub(crate) fn open_account(&mut self) {
        let account = json!({ "handle": "ann", "password": "correct horse battery" }).to_string();
        wait_until("an account is created", || {
            let created = curl(&[
                "--json",
                &account,
                "-H",
                "Idempotency-Key: ann",
                &(url('a') + "/v2/accounts"),
            ]);
            let created: Value = serde_json::from_slice(&created.stdout).unwrap_or_default();
            created["token"].as_str().unwrap_or_default().clone_into(&mut self.token);
            !self.token.is_empty()
        });
        wait_until("a bucket is created", || self.s3('a', "", &["-X", "PUT"]).status.success());
    }

    /// Starts a node, and does not wait for it.
    pub(crate) fn spawn(&mut self, name: char) {
        let at = |name, port: u16| format!("{}:{port}", host(name)).parse().expect("an address");
        let peers: Vec<_> = self.peers.chars().map(|it| at(it, 17_400)).collect();
        let (text, bind, listen) = (name.to_string(), at(name, 17_400), at(name, 18_080));
        let mut roost = command(&self.program);
        // The program of the last release may take variables of today's tests for unknown settings.
        roost.env_clear();
        NodeFlags { name: &text, data: Path::new(&text), peers: &peers, bind, listen }
            .configure(&mut roost);
        roost.args(["--shards", self.shards, "--advertise", &bind.to_string()]).args(&self.flags);
        self.launch(name, roost);
    }

    /// Runs a command that becomes a node.
    pub(crate) fn launch(&mut self, name: char, mut command: Command) {
        command.envs(SMALL).envs(self.settings.clone()).current_dir(&self.folder);
        let process = OwnedProcess::start(&mut command, &self.folder.join(format!("{name}.log")));
        self.running.insert(name, process.expect("it starts"));
    }

    /// Starts nodes, and waits until they are ready.
    pub(crate) fn start(&mut self, names: &str) {
        for name in names.chars() {
            self.spawn(name);
        }
        for name in names.chars() {
            wait_until(&format!("{name} is ready"), || is_ready(name));
        }
    }

    pub(crate) fn kill(&mut self, name: char) {
        drop(self.running.remove(&name).expect("it runs"));
    }

    /// Stops a node gracefully.
    pub(crate) fn stop(&mut self, name: char) {
        // Waiting closes its standard input.
        assert!(self.running.remove(&name).expect("it runs").0.wait().expect("it ends").success());
    }

    /// Waits until a node that was spawned has ended with an error. Returns its last output.
    pub(crate) fn failure(&mut self, name: char) -> String {
        let status = self.running.remove(&name).expect("it runs").wait(TIMEOUT);
        assert!(!status.expect("it ends").success());
        self.log(name).lines().next_back().unwrap_or_default().to_owned()
    }

    pub(crate) fn log(&self, name: char) -> String {
        fs::read_to_string(self.folder.join(format!("{name}.log"))).expect("it logs")
    }

    /// Runs a command of operators at the first node that runs. Returns what it prints, or its error.
    pub(crate) fn roost(&self, line: &str) -> Result<String, String> {
        let to = url(*self.running.keys().next().expect("one runs"));
        let mut command = Command::new("timeout");
        command.arg("180").arg(program("roost")).args(line.split(' '));
        let output =
            command.args(["--to", &to, "--config", CONFIG]).current_dir(&self.folder).output();
        let Output { status, stdout, stderr } = output.expect("it starts");
        let text = |it| String::from_utf8(it).expect("it is UTF-8");
        if status.success() { Ok(text(stdout)) } else { Err(text(stderr)) }
    }

    /// The JSON output of a command. It is repeated while a node has not noticed that another one is back.
    pub(crate) fn json(&self, line: &str) -> Value {
        let line = format!("{line} --json");
        let answer = wait_until(&format!("`roost {line}` succeeds"), || self.roost(&line));
        serde_json::from_str(&answer).expect("it is JSON")
    }

    /// Reads a route of operators at the first node that runs.
    pub(crate) fn operator(&self, path: &str) -> Value {
        serde_json::from_str(&self.get(&format!("/v2/operator/{path}"))).expect("it is JSON")
    }

    /// Reads any path there, as an operator.
    pub(crate) fn get(&self, path: &str) -> String {
        let to = url(*self.running.keys().next().expect("one runs"));
        let answer = curl(&["--oauth2-bearer", &self.operator_token(), &(to + path)]);
        String::from_utf8(answer.stdout).expect("it is UTF-8")
    }

    pub(crate) fn operator_token(&self) -> String {
        let secret = ClusterSecret::read(&self.folder.join("secret")).expect("it is ours");
        OperatorToken::of(&secret).text().to_owned()
    }

    /// Waits until a command is refused with a code. It must not succeed.
    pub(crate) fn refuses(&self, line: &str, code: &str) {
        wait_until(&format!("`roost {line}` is refused with {code}"), || {
            let error = self.roost(line).expect_err(line);
            eprintln!("{error}");
            error.contains(code)
        });
    }

    /// Waits until the nodes that run have this many copies of blobs together, and this many blobs have too few.
    pub(crate) fn wait_for_copies(&self, count: u64, under_replicated: u64) {
        wait_until(&format!("{count} copies, {under_replicated} blobs with too few"), || {
            let blobs = self.json("blobs status");
            let nodes = blobs["nodes"].as_array().expect("a list").iter();
            let copies: Vec<_> =
                nodes.map(|it| &it["report"]["copies"]).filter(|it| it.is_object()).collect();
            let sum = |name: &str| copies.iter().filter_map(|it| it[name].as_u64()).sum::<u64>();
            copies.len() == self.running.len()
                && copies.iter().all(|it| it["is_checked"] == true)
                && (sum("count"), sum("under_replicated")) == (count, under_replicated)
        });
    }

    pub(crate) fn s3(&self, node: char, key: &str, more: &[&str]) -> Output {
        let (user, url) = (format!("{0}:{0}", self.token), format!("{}/bucket{key}", url(node)));
        let signed = [
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
            "-u",
            &user,
            "-H",
            "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        ];
        curl(&[&signed[..], more, &[&url]].concat())
    }

    /// Stores the object that has this many bytes.
    pub(crate) fn put(&self, node: char, bytes: usize) {
        let file = self.folder.join("object");
        fs::write(&file, content(bytes)).expect("it is ours");
        wait_until("an object is stored", || {
            let stored =
                self.s3(node, &format!("/{bytes}"), &["-T", file.to_str().expect("plain")]);
            eprint!("{}", String::from_utf8_lossy(&stored.stdout));
            stored.status.success()
        });
    }

    /// Reads objects through every node.
    pub(crate) fn check(&self, sizes: &[usize]) {
        for (node, bytes) in
            self.running.keys().flat_map(|node| sizes.iter().map(move |it| (*node, *it)))
        {
            wait_until(&format!("{node} has the object {bytes}"), || {
                let read = self.s3(node, &format!("/{bytes}"), &[]);
                assert!(!read.status.success() || read.stdout == content(bytes), "{node}: {bytes}");
                read.status.success()
            });
        }
    }
}

/// Counts machines from 1.
pub(crate) fn number(name: char) -> usize {
    name as usize - 'a' as usize + 1
}

/// The address of a machine's network namespace, or else one on the loopback interface that no other test process has.
pub(crate) fn host(name: char) -> String {
    if wires::is_here() {
        return wires::place(number(name), 0).ip().to_string();
    }
    let [low, middle, high, _] = process::id().to_le_bytes();
    format!(
        "127.{middle}.{low}.{}",
        u32::from(high % 32) * 7 + u32::from(name) - u32::from('a') + 2
    )
}

pub(crate) fn url(name: char) -> String {
    format!("http://{}:{}", host(name), if wires::is_here() { 8080 } else { 18080 })
}

pub(crate) fn is_ready(name: char) -> bool {
    curl(&[&(url(name) + "/readyz")]).status.success()
}

pub(crate) fn curl(arguments: &[&str]) -> Output {
    let mut curl = Command::new("curl");
    curl.args(["-s", "--noproxy", "*", "--fail-with-body", "--max-time", "50"]).args(arguments);
    curl.output().expect("curl is there")
}

/// Bytes that do not compress.
fn content(bytes: usize) -> Vec<u8> {
    let words = (bytes as u64..).map(|it| it.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes());
    words.take(bytes / 8).collect::<Vec<_>>().concat()
}

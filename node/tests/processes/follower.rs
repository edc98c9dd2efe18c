//! Third-party clients as processes, which print their events as lines of JSON.

use std::io::{BufRead, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};

use serde_json::Value;
use testkit::local_cluster::OwnedProcess;
use testkit::{ROOT, TIMEOUT, tool};

/// A third-party client, as a process.
pub(crate) struct Follower {
    process: OwnedProcess,
    said: Receiver<Value>,
    /// All events that it has printed.
    pub(crate) heard: Vec<Value>,
}

impl Follower {
    /// Starts it with the tool that `variable` names. Skips the test where that is missing.
    pub(crate) fn start(variable: &str, run: impl FnOnce(&str) -> Command) -> Option<Self> {
        let place = tool(variable)?;
        let mut child = run(&place);
        let child = child.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = child.expect("it starts");
        let lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
        let (sender, said) = channel();
        let listen = move || {
            for line in lines.map_while(Result::ok) {
                let said = serde_json::from_str(&line).expect("it says JSON");
                if sender.send(said).is_err() {
                    return;
                }
            }
        };
        std::thread::Builder::new().spawn(listen).expect("the system has threads");
        Some(Self { process: OwnedProcess(child), said, heard: Vec::new() })
    }

    /// Reads its events until one matches.
    pub(crate) fn wait_for(&mut self, is_it: impl Fn(&Value) -> bool) {
        loop {
            let said = self.said.recv_timeout(TIMEOUT);
            let said = said.unwrap_or_else(|error| panic!("{error}: {:?}", self.tail()));
            self.heard.push(said);
            if self.heard.last().is_some_and(&is_it) {
                return;
            }
        }
    }

    pub(crate) fn send(&mut self, line: &str) {
        let input = self.process.0.stdin.as_mut().expect("it is piped");
        writeln!(input, "{line}").expect("it listens");
    }

    fn tail(&self) -> &[Value] {
        &self.heard[self.heard.len().saturating_sub(20)..]
    }
}

/// The path of a script that drives the web app in a browser.
pub(crate) fn page(name: &str) -> String {
    format!("{ROOT}/node/web/test/{name}")
}

/// The path of one of our scripts for these clients.
pub(crate) fn script(name: &str) -> String {
    format!("{ROOT}/node/tests/processes/clients/{name}")
}

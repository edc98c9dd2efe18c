//! A `redis-server` that tests start, stop and kill.

use std::fs;
use std::path::PathBuf;

use rcgen::generate_simple_self_signed;
use redis::{Client, Cmd, FromRedisValue, RedisResult, cmd};
use testkit::local_cluster::{OwnedProcess, Signal, command};
use testkit::{folder, tool, wait_until};

use crate::machines::host;

pub(super) const PASSWORD: &str = "the-password-of-redis";

const PORT: &str = "16379";
const TLS_PORT: &str = "16380";

/// A server on an address of this test. It ends with the test.
pub(super) struct Redis {
    program: String,
    /// Has the files `password` and `cert.pem`.
    pub(super) folder: PathBuf,
    child: Option<OwnedProcess>,
}

impl Redis {
    /// A server that is not started yet. Skips the test where the program is missing.
    pub(super) fn new(name: &str) -> Option<Self> {
        let program = tool("ROOST_TEST_REDIS_SERVER")?;
        let folder = folder(&format!("{name}-redis"));
        let made = generate_simple_self_signed([host('a')]).expect("it is an address");
        let (cert, key) = (made.cert.pem(), made.signing_key.serialize_pem());
        for (name, text) in [("cert.pem", &*cert), ("key.pem", &key), ("password", PASSWORD)] {
            fs::write(folder.join(name), format!("{text}\n")).expect("it is ours");
        }
        Some(Self { program, folder, child: None })
    }

    /// A running server.
    pub(super) fn started(name: &str) -> Option<Self> {
        let mut redis = Self::new(name)?;
        redis.start();
        Some(redis)
    }

    /// Its URL, with the password.
    pub(super) fn url() -> String {
        format!("redis://:{PASSWORD}@{}:{PORT}", host('a'))
    }

    /// Its URL for TLS, without the password.
    pub(super) fn tls_url() -> String {
        format!("rediss://{}:{TLS_PORT}", host('a'))
    }

    /// Starts it with what `SAVE` has saved, and waits until it answers.
    pub(super) fn start(&mut self) {
        let mut command = command(&self.program);
        command.args(["--bind", &host('a'), "--port", PORT, "--requirepass", PASSWORD]);
        command.args(["--tls-port", TLS_PORT, "--tls-auth-clients", "no", "--save", ""]);
        command.args(["--tls-cert-file", "cert.pem", "--tls-key-file", "key.pem"]);
        let child =
            OwnedProcess::start(command.current_dir(&self.folder), &self.folder.join("log"));
        self.child = Some(child.expect("it starts"));
        wait_until("redis-server answers", || attempt::<u64>(&cmd("DBSIZE")).is_ok());
    }

    pub(super) fn kill(&mut self) {
        self.child = None;
    }

    pub(super) fn signal(&self, signal: Signal) {
        self.child.as_ref().expect("it runs").signal(signal).expect("it is ours");
    }

    pub(super) fn run<T: FromRedisValue>(&self, command: &Cmd) -> T {
        assert!(self.child.is_some(), "it does not run");
        attempt(command).expect("it answers")
    }

    pub(super) fn keys(&self) -> Vec<String> {
        self.run(&Cmd::keys("*"))
    }
}

fn attempt<T: FromRedisValue>(command: &Cmd) -> RedisResult<T> {
    command.query(&mut Client::open(Redis::url())?)
}

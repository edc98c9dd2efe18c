//! `roost setup`, and the safe defaults of a cluster that an operator starts.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::{Value, json};
use testkit::http::{TestRequest, TestResponse, ask};
use testkit::local_cluster::{OwnedProcess, ReservedPorts, SMALL, command};
use testkit::{folder, program, until};

use crate::machines::curl;

const PASSWORD: &str = "correct horse battery";

const SETUP: &str = "setup --config roost.toml --data data --name Magpies --address example.org \
                     --moderator ann --password-file password --registration invitation";

/// A folder, and the ports of its node.
struct Machine {
    folder: PathBuf,
    listen: SocketAddr,
    _ports: ReservedPorts,
}

impl Machine {
    fn new(name: &str, settings: &str) -> Self {
        let (folder, mut ports) = (folder(name), ReservedPorts::default());
        let listen = ports.reserve().expect("a port is free");
        let settings = format!("shards = 1\nbind = '{listen}'\nlisten = '{listen}'\n{settings}\n");
        fs::write(folder.join("roost.toml"), settings).expect("it is ours");
        fs::write(folder.join("password"), format!("{PASSWORD}\n")).expect("it is ours");
        Self { folder, listen, _ports: ports }
    }

    fn command(&self, line: &str) -> Command {
        let mut roost = command(program("roost"));
        roost.args(line.split_whitespace()).envs(SMALL).current_dir(&self.folder);
        roost
    }

    /// Returns what a command prints, or its error.
    fn run(&self, line: &str) -> Result<String, String> {
        let Output { status, stdout, stderr } = self.command(line).output().expect("it starts");
        let text = |it| String::from_utf8(it).expect("it is UTF-8");
        if status.success() { Ok(text(stdout)) } else { Err(text(stderr)) }
    }

    fn json(&self, line: &str) -> Value {
        let text = self.run(&format!("{line} --config roost.toml --json")).expect("it succeeds");
        serde_json::from_str(&text).expect("it is JSON")
    }

    async fn start(&self, flags: &str) -> OwnedProcess {
        let mut node = self.command(&format!("node --config roost.toml {flags}"));
        let node = OwnedProcess::start(&mut node, &self.folder.join("log")).expect("it starts");
        let url = format!("http://{}/readyz", self.listen);
        until("it is ready", async || curl(&[&url]).status.success()).await;
        node
    }

    /// Sends a request as the proxy does for a client on another machine.
    async fn forward(&self, scheme: &str, request: TestRequest) -> TestResponse {
        let forwarded = format!("Forwarded: for=192.0.2.1;proto={scheme}");
        request.header(forwarded).send(self.listen).await
    }

    fn risks(&self) -> Vec<Value> {
        let status = self.json("status");
        status["unsafe"].as_array().expect("a list").iter().map(|it| it["code"].clone()).collect()
    }
}

fn with_password(line: &str, handle: &str) -> TestRequest {
    ask(line).json(json!({ "handle": handle, "password": PASSWORD }).to_string())
}

#[tokio::test]
async fn one_command_makes_a_site_and_a_failed_one_leaves_nothing() {
    let machine = Machine::new("setup", "");
    let settings = || fs::read_to_string(machine.folder.join("roost.toml")).unwrap();
    let (before, proxy) = (settings(), "--certificate proxy --proxies 127.0.0.1");
    let foreign = machine.folder.display();
    for (flags, code) in [
        (proxy.to_owned(), "setup_answer_missing: give --backups"),
        ("--certificate chain.pem".to_owned(), "setup_answer_invalid: --certificate:"),
        (format!("{proxy} --backups local --s3-region a"), "setup_answer_invalid: --s3-region:"),
        (format!("{proxy} --backups {foreign}"), "backup_target_foreign"),
        // A node on loopback has no default authority.
        (
            format!("--certificate acme --backups local --listen {}", machine.listen),
            "setup_certificate_failed: example.org",
        ),
    ] {
        let error = machine.run(&format!("{SETUP} {flags}")).unwrap_err();
        assert!(error.contains(code), "{flags}: {error}");
        assert_eq!(fs::read_dir(&machine.folder).unwrap().count(), 2, "{flags}");
        assert_eq!(settings(), before);
    }

    let line = format!("{SETUP} {proxy} --backups local");
    let said = machine.run(&line).unwrap();
    assert!(said.contains("Log in at https://example.org/ as ann"), "{said}");
    let written = settings();
    assert!(machine.run(&line).unwrap_err().contains("already_set_up"));
    assert_eq!(settings(), written);

    let _node = machine.start("").await;
    let site = ask("GET /v2/site").send(machine.listen).await;
    assert_eq!([site.field("name"), site.field("registration")], ["Magpies", "invitation"]);
    let session = machine.forward("https", with_password("POST /v2/sessions", "ann")).await;
    let cases = ask("GET /v2/moderation/cases").token(&session.field("token"));
    assert_eq!(machine.forward("https", cases).await.status, 200);
    assert_eq!(machine.risks(), ["alert_receiver_missing", "backups_local"]);
}

#[tokio::test]
async fn a_cluster_that_was_told_nothing_is_safe() {
    let settings = "secret_file = 'password'\ndata = 'data'\ntrusted_proxies = '127.0.0.1'\n\
                    [backup]\nevery_seconds = 1\n[[limits]]\nname = 'member_posts'\nlimit = 1";
    let machine = Machine::new("safe-defaults", settings);
    let node = machine.start("").await;
    let stranger = machine.forward("https", with_password("POST /v2/accounts", "eve")).await;
    assert_eq!((stranger.status, &*stranger.code()), (403, "invitation_required"));

    let operator = machine.run("token --config roost.toml").unwrap();
    let create = with_password("POST /v2/operator/accounts", "ann").token(operator.trim());
    let token = create.send(machine.listen).await.field("token");
    for request in [
        with_password("POST /v2/sessions", "ann"),
        with_password("POST /v2/sessions", "ann"),
        ask("GET /").header("Accept: text/html"),
        ask("GET /v2/me").header("Authorization: Basic YTpi"),
    ] {
        assert_eq!(machine.forward("http", request).await.code(), "tls_required");
    }

    let post = |line: &str| ask(line).token(&token).json(r#"{"body": "Tea?"}"#);
    assert_eq!(post("POST /v2/posts").send(machine.listen).await.status, 201);
    assert_eq!(post("POST /v2/posts").send(machine.listen).await.status, 429);
    let id = "00000000000000000000000001";
    for (request, rule) in [
        (ask(&format!("PUT /v2/me/following/{id}")).token(&token), "member_follows"),
        (post(&format!("POST /v2/conversations/{id}/messages")), "member_messages"),
        (with_password("POST /v2/accounts", "eve"), "new_accounts"),
    ] {
        let answer = machine.forward("https", request).await;
        assert!(answer.header("ratelimit").is_some_and(|it| it.contains(rule)), "{answer:?}");
    }

    // The backup after the next one has begun after the account was created.
    for _ in 0..2 {
        let newest = || machine.json("backups status")["newest"].clone();
        let before = newest();
        until("a backup is made", async || newest() != before).await;
    }
    assert_eq!(machine.risks(), ["moderator_missing", "alert_receiver_missing", "backups_local"]);
    drop(node);

    let verify = "backups verify data/local-backups";
    assert!(machine.run(verify).unwrap().contains("To decrypt them all"));
    machine.run("backups keygen key --from-secret password").unwrap();
    assert!(machine.run(&format!("{verify} --identity key")).unwrap().contains("are sound"));
    let _node = machine.start("--restore data/local-backups --cluster new --data new").await;
    assert_eq!(ask("GET /v2/me").token(&token).send(machine.listen).await.status, 200);
}

#[tokio::test]
async fn status_names_what_a_cluster_without_safe_defaults_lacks() {
    let settings = "secret_file = 'password'\ndata = 'data'\ntrusted_proxies = '127.0.0.1'\n\
                    [safety]\ndefaults = false";
    let machine = Machine::new("unsafe-settings", settings);
    let _node = machine.start("").await;
    assert_eq!(
        machine.forward("http", with_password("POST /v2/accounts", "eve")).await.status,
        201
    );
    let expected = [
        "passwords_without_tls",
        "registration_open",
        "moderator_missing",
        "members_unlimited",
        "alert_receiver_missing",
    ];
    assert_eq!(machine.risks(), expected);
    let text = machine.run("status --config roost.toml").unwrap();
    assert!(expected.iter().all(|it| text.contains(it)), "{text}");
}

//! The commands from another machine: TLS, `roost login`, `roost keys` and `roost audit-log search`.
//!
//! Covers: `bench`, `client`, `drive-sync`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::http::StatusCode;
use axum::response::Redirect;
use config::Config;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rig::{Rig, quick, rig};
use serde_json::Value;
use testkit::{folder, matching, program, until};
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::task::JoinSet;

const LOGIN: &str = ".config/roost/logins/operator.json";

/// Types the file `key` into a terminal once that has stopped echoing, and prints all that the terminal shows.
const TYPIST: &str = "
import os, pty, signal, sys, termios, time
signal.alarm(60)
child, terminal = pty.fork()
if child == 0:
    os.execv(sys.argv[1], sys.argv[1:])
while termios.tcgetattr(terminal)[3] & termios.ECHO:
    time.sleep(0.01)
os.write(terminal, open('key', 'rb').read() + b'\\n')
shown = b''
while b'Stored in' not in shown:
    shown += os.read(terminal, 4096)
print(shown.decode())
";

/// A home folder of its own, in which commands run.
pub(crate) struct Laptop(pub(crate) PathBuf);

impl Laptop {
    fn write(&self, name: &str, text: &str) -> PathBuf {
        fs::write(self.0.join(name), text).expect("it is ours");
        self.0.join(name)
    }

    /// Runs a line in a shell. Returns its output, or its errors if it fails.
    pub(crate) async fn shell(&self, line: &str) -> Result<String, String> {
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("roost() {{ \"$0\" \"$@\"; }}; {line}")]).arg(program("roost"));
        shell.current_dir(&self.0).env("HOME", &self.0).env_remove("XDG_CONFIG_HOME");
        let output = shell.output().await.expect("it starts");
        let text = |bytes| String::from_utf8(bytes).expect("it is UTF-8");
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }

    pub(crate) async fn prints(&self, line: &str, expected: &str) -> String {
        let printed = self.shell(line).await.expect(line);
        assert!(printed.contains(expected), "{line}: {printed}");
        printed
    }

    pub(crate) async fn fails(&self, line: &str, expected: &str) {
        let error = self.shell(line).await.expect_err(line);
        assert!(error.contains(expected), "{line}: {error}");
    }

    /// Starts a node whose certificate for 127.0.0.1 is signed by `ca.pem`, and writes its operator token to `key`.
    async fn cluster(&self) -> Result<(Rig, String), rcgen::Error> {
        let (mut authority, signer) = (CertificateParams::default(), KeyPair::generate()?);
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.distinguished_name.push(DnType::CommonName, "Test authority");
        self.write("ca.pem", &authority.self_signed(&signer)?.pem());
        let (node, key) = (CertificateParams::new(["127.0.0.1".to_owned()])?, KeyPair::generate()?);
        let certificate = node.signed_by(&key, &Issuer::new(authority, signer))?;
        let tls_cert_file = self.write("node.pem", &certificate.pem());
        let tls_key_file = self.write("node-key.pem", &key.serialize_pem());
        let rig = Rig::start(&Config { tls_cert_file, tls_key_file, ..quick() }).await;
        self.write("key", &rig.operator);
        let url = format!("https://{}", rig.address);
        Ok((rig, url))
    }
}

async fn serve(servers: &mut JoinSet<()>, router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    servers.spawn(async { axum::serve(listener, router).await.expect("it serves") });
    url
}

#[tokio::test]
async fn one_login_serves_all_commands_over_tls() {
    let laptop = Laptop(folder("login-tls"));
    let (rig, url) = laptop.cluster().await.unwrap();
    laptop.fails("roost status", "login_missing").await;
    // The system's authorities count.
    let by_flags = format!("SSL_CERT_FILE=ca.pem \"$0\" status --to {url} --token-file key");
    laptop.prints(&by_flags, "n1").await;

    let login = format!("login {url} --ca-file ca.pem");
    laptop.write("typist.py", TYPIST);
    let shown = laptop.prints(&format!("python3 typist.py \"$0\" {login}"), "scopes: all").await;
    assert!(shown.contains("Key: ") && !shown.contains(&rig.operator), "{shown}");
    let mode = |name| fs::metadata(laptop.0.join(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!([LOGIN, ".config/roost/logins"].map(mode), [0o600, 0o700]);
    laptop.fails("roost files list", "login_missing").await;
    laptop.write("key", &format!("\u{feff}{}\r\n", rig.register("ann").await.token));
    laptop.prints(&format!("roost {login} --token-file key; rm key *.pem *.py"), "ann").await;

    laptop.write("a b+c", "1 2\n");
    // It leaves out the logins.
    laptop.prints("roost sync .", "1 uploaded").await;
    laptop.prints(&format!("roost status; roost shards list --to {url}/"), "meta").await;
    let id = laptop.shell("roost files put 'a b+c'").await.unwrap();
    laptop.prints("roost files list", "a b+c").await;
    let get = format!("roost files get {id}");
    assert_eq!(until("it is ready", async || laptop.shell(&get).await).await, "1 2\n");
    laptop.write("posts.csv", "post\nHello\n");
    let import = "\"$0-bench\" import --follows 'a b+c' --posts posts.csv";
    laptop.prints(&format!("{import}; {import} --to {url}"), "posts").await;
    laptop.fails(&format!("roost files list --to {url}/below/"), "/below/v2/me/files").await;

    laptop.prints("roost logout", "Logged out").await;
    laptop.fails("roost status", "login_missing").await;
    laptop.fails("roost sync .", "login_missing").await;
}

#[tokio::test]
async fn a_failed_login_names_its_cause_and_a_key_goes_nowhere_else() {
    let laptop = Laptop(folder("login-refused"));
    let ((rig, url), mut servers) = (laptop.cluster().await.unwrap(), JoinSet::new());
    laptop.prints(&format!("roost login {url} --ca-file ca.pem <key"), "Logged in").await;
    let before = fs::read(laptop.0.join(LOGIN)).unwrap();

    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let count = move || std::future::ready(counter.fetch_add(1, Ordering::Relaxed).to_string());
    let other = serve(&mut servers, Router::new().fallback(count)).await;
    let moved = serve(&mut servers, Router::new().fallback(Redirect::temporary(&other))).await;
    // A node gives this answer to other machines only.
    let refusal = (StatusCode::BAD_REQUEST, "This port speaks TLS. Try https://...\n");
    let remote = serve(&mut servers, Router::new().fallback(refusal)).await;
    let stranger = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    laptop.write("stranger.pem", &stranger.cert.pem());
    laptop.write("wrong", &format!("roost_operator_{}", "0".repeat(64)));
    let (named, secured) = (url.replace("127.0.0.1", "localhost"), other.replace("http", "https"));
    let cases = [
        (format!("login {url} --ca-file stranger.pem <key"), "tls_authority_unknown"),
        (format!("login {named} --ca-file ca.pem <key"), "tls_name_wrong"),
        (format!("login {secured} --ca-file ca.pem <key"), "tls_not_offered"),
        (format!("login {remote} <key"), "tls_required"),
        (format!("login {moved} <key"), "redirect_refused"),
        (format!("login {url}/console <key"), "address_invalid"),
        (format!("login {url} --ca-file node-key.pem <key"), "ca_file_invalid"),
        (format!("login {url} --token-file gone"), "file_inaccessible: gone"),
        (format!("login {url} <ca.pem"), "key_malformed"),
        (format!("login {url} </dev/null"), "key_malformed"),
        (format!("login {url} --ca-file ca.pem <wrong"), "not one of this cluster"),
        (format!("status --to {other}"), "login_elsewhere"),
        (format!("status --to {}", rig.url()), "login_elsewhere"),
        ("stores delete ..".to_owned(), "name_invalid"),
    ];
    for (line, expected) in cases {
        laptop.fails(&format!("roost {line}"), expected).await;
    }
    assert_eq!(fs::read(laptop.0.join(LOGIN)).unwrap(), before);
    assert_eq!(requests.load(Ordering::Relaxed), 0);
    laptop.write(LOGIN, "{");
    laptop.fails("roost status", "login_damaged").await;
}

#[tokio::test]
async fn every_other_credential_wins_over_the_login() {
    let (laptop, rig) = (Laptop(folder("login-precedence")), rig().await);
    for token in [&rig.operator, &rig.register("ann").await.token] {
        laptop.prints(&format!("echo {token} | roost login {}", rig.url()), "Logged in").await;
    }
    laptop.write("other", "the secret of another cluster");
    laptop.write("roost.toml", "secret_file = 'other'");
    laptop.write("empty.toml", "");
    let foreign = "not one of this cluster";
    for (line, expected) in [
        ("roost status --config roost.toml", foreign),
        ("roost status --config empty.toml", "the secret data/secret"),
        ("export ROOST_SECRET_FILE=other; roost status", foreign),
        ("mkdir data; cp other data/secret; roost status", foreign),
        ("cp other token; roost files list", "key_malformed"),
    ] {
        laptop.fails(&format!("{line} --to {}", rig.url()), expected).await;
    }
}

#[tokio::test]
async fn keys_are_created_limited_revoked_and_audited() {
    let (laptop, rig) = (Laptop(folder("login-keys")), rig().await);
    laptop.prints(&format!("echo {} | roost login {}", rig.operator, rig.url()), "Logged").await;
    laptop
        .prints("roost keys create brief --scope metrics --expires 5s | tee brief", "_key_")
        .await;
    laptop.prints("roost keys scopes", "read-only").await;
    laptop.fails("roost keys create x --scope metric", "scope_unknown").await;
    let secret = laptop.prints("roost keys create graphs --scope metrics | tee key", "_key_").await;
    let with =
        |key: &str, command: &str| format!("roost {command} --to {} --token-file {key}", rig.url());
    laptop.prints(&with("key", "status"), "n1").await;
    laptop.fails(&with("key", "stores create jobs"), "scope_missing").await;

    let json =
        async |line| -> Value { serde_json::from_str(&laptop.shell(line).await.unwrap()).unwrap() };
    let twin = json("roost keys create graphs --scope metrics,events --json").await;
    laptop.fails("roost keys revoke graphs", "key_ambiguous").await;
    laptop.prints(&format!("roost keys revoke {}", twin["key"]["id"]), "revoked").await;
    laptop.prints("roost keys revoke graphs", "revoked").await;
    laptop.fails("roost keys revoke graphs", "key_unknown").await;
    for (key, code) in [("key", "token_invalid"), ("brief", "token_expired")] {
        let refusal = async || laptop.shell(&with(key, "status")).await.err().unwrap_or_default();
        until(code, async || matching(refusal().await, |it| it.contains(code))).await;
    }
    assert!(!laptop.prints("roost keys list", "EXPIRED").await.contains("graphs"));

    assert!(
        !laptop
            .prints("roost audit-log search --since 1h", "127.0.0.1")
            .await
            .contains(secret.trim())
    );
    for (line, expected) in [
        ("roost audit-log search --json --operation RevokeKey", 2),
        ("roost audit-log search --json -n 1", 1),
        ("roost audit-log search --json brief", 1),
        ("roost audit-log search --json --who brief", 0),
        ("roost audit-log search --json --until 1h", 0),
    ] {
        let found = json(line).await;
        assert_eq!(found["items"].as_array().unwrap().len(), expected, "{line}: {found}");
    }
}

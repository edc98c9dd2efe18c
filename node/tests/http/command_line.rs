//! The command line of the binary `roost`.
//!
//! Covers: `bench`, `boot`, `client`, `config`, `node`, `roost`, `server`.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::io::{self, BufRead, BufReader, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::sync::Arc;

use bench::Bench;
use clap::CommandFactory;
use rcgen::generate_simple_self_signed;
use rig::ask;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use serde_json::json;
use testkit::{ROOT, folder, matching, program, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::TlsConnector;

pub(crate) fn roost(arguments: &[&str]) -> Command {
    let mut command = Command::new(program("roost"));
    command.args(arguments).env("ROOST_ARGON2_MEMORY_KIB", "8");
    // The default would refuse writes on a build machine whose disk is nearly full.
    command.env("ROOST_DISK_FREE_MIN_MIB", "64");
    // Hides the login of the user who runs the tests.
    command.env("XDG_CONFIG_HOME", env!("CARGO_TARGET_TMPDIR"));
    command
}

fn refused(arguments: &[&str]) -> String {
    let Output { status, stderr, .. } = roost(arguments).output().expect("it starts");
    assert!(!status.success(), "{arguments:?}");
    String::from_utf8(stderr).expect("errors are UTF-8")
}

/// Starts `roost dev` in a folder, on ports of its own, and returns its output until it serves. Arguments override the
/// environment.
fn dev(folder: &Path, arguments: &[&str]) -> (Child, String) {
    let arguments = [&["dev", "--nodes", "1", "--listen", "127.0.0.1:0"], arguments].concat();
    let mut command = roost(&arguments);
    command.current_dir(folder).env("ROOST_SHARDS", "5").stdout(Stdio::piped());
    let mut child = command.spawn().expect("it starts");
    let mut lines = BufReader::new(child.stdout.as_mut().expect("it is piped")).lines();
    let mut said = String::new();
    while !said.contains("Ctrl-C") {
        said += &lines.next().expect("it goes on").expect("it is UTF-8");
        said.push('\n');
    }
    (child, said)
}

/// The output of a command that finds the secret by itself, beside the data of `roost dev`.
fn operate(folder: &Path, arguments: &[&str]) -> String {
    let output = roost(arguments).current_dir(folder).output().expect("it starts");
    let Output { status, stdout, stderr } = output;
    assert!(status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&stderr));
    String::from_utf8(stdout).expect("it is UTF-8")
}

/// The client address, parsed from the output.
fn served(said: &str) -> SocketAddr {
    let address = said.lines().next().and_then(|it| it.strip_prefix("roost serves http://"));
    address.expect("it says where it is").parse().expect("it is an address")
}

pub(crate) fn signal(child: &Child, name: &str) {
    let kill = Command::new("kill").args([name, &child.id().to_string()]).status();
    assert!(kill.expect("kill is there").success());
}

#[tokio::test]
async fn dev_says_what_it_is_stops_when_told_and_keeps_its_data() {
    let folder = folder("dev-keeps");
    std::fs::write(folder.join("roost.toml"), "shards = 7\n").expect("the folder is ours");
    let mut tokens = Vec::new();
    for name in ["-INT", "-TERM"] {
        let (mut child, said) = dev(&folder, &["--shards", "2", "--config", "roost.toml"]);
        let address = served(&said);
        assert_eq!(ask("GET /readyz").send(address).await.status, 200);
        for (origin, status) in [("http://localhost:5173", 204), ("http://other.example", 403)] {
            let preflight = ask("OPTIONS /v2/me").header("Access-Control-Request-Method: GET");
            assert_eq!(
                preflight.header(format!("Origin: {origin}")).send(address).await.status,
                status
            );
        }
        let token = said.lines().find_map(|it| it.trim().strip_prefix("operator token:"));
        let token = token.expect("it says the token").trim();
        assert_eq!(operate(&folder, &["token"]).trim(), token);
        for command in ["status", "shards list", "queues list", "event-consumers list"] {
            let line = format!("{command} --to http://{address}");
            operate(&folder, &line.split(' ').collect::<Vec<_>>());
        }
        let shards = ask("GET /v2/operator/shards").token(token).send(address).await.json();
        assert_eq!(shards["items"].as_array().map(Vec::len), Some(2 + 1));
        assert!(said.contains("stays when this stops"), "{said}");
        tokens.push(token.to_owned());
        let account = ask("POST /v2/accounts").json(r#"{"handle":"alice","password":"pass word"}"#);
        let status = account.send(address).await.status;
        assert_eq!(status, if name == "-INT" { 201 } else { 409 }, "she is there the second time");

        signal(&child, name);
        assert!(child.wait().expect("it ends").success(), "{name}");
        let mut rest = String::new();
        child.stdout.take().expect("it is piped").read_to_string(&mut rest).expect("UTF-8");
        assert_eq!(rest, "");
    }
    assert_eq!(tokens[0], tokens[1]);
    let error = refused(&["dev", "--nodes", "0"]);
    assert!(error.contains("0 is not in 1..=9"), "{error}");
}

/// Sends a request over TLS to an address, expecting the server name `name` and trusting one certificate.
async fn ask_securely(to: SocketAddr, name: &str, trusted: &[u8]) -> io::Result<String> {
    let mut roots = RootCertStore::empty();
    let certificate = CertificateDer::from_pem_slice(trusted).map_err(io::Error::other)?;
    roots.add(certificate).map_err(io::Error::other)?;
    let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    let stream = tokio::net::TcpStream::connect(to).await?;
    let mut stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    stream.write_all(b"GET /livez HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n").await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}

#[tokio::test]
async fn dev_serves_tls_with_its_own_certificate() {
    let data = folder("dev-tls");
    let (mut child, said) = dev(&data, &["--data", data.to_str().expect("it is UTF-8")]);
    let address = served(&said);
    let file = data.join("tls.pem");
    assert!(said.contains(&format!("{}, for https on the same ports", file.display())), "{said}");
    let certificate = std::fs::read(file).expect("it is there");
    for name in ["localhost", "127.0.0.1"] {
        let answer = ask_securely(address, name, &certificate).await.expect("it is trusted");
        assert!(answer.starts_with("HTTP/1.1 200 ") && answer.contains("alive"), "{answer}");
    }
    let other = generate_simple_self_signed(["localhost".to_owned()]).expect("chance is there");
    let cases = [("elsewhere", certificate), ("localhost", other.cert.pem().into_bytes())];
    for (name, trusted) in cases {
        let error = ask_securely(address, name, &trusted).await.expect_err("nobody is deceived");
        assert!(error.to_string().contains("invalid peer certificate"), "{name}: {error}");
    }
    signal(&child, "-TERM");
    assert!(child.wait().expect("it ends").success());
}

#[test]
fn a_node_with_tls_says_https() {
    let data = folder("node-tls");
    let made = generate_simple_self_signed(["localhost".to_owned()]).expect("chance is there");
    let mut command = roost(&["node", "--listen", "127.0.0.1:0", "--bind", "127.0.0.1:0"]);
    for (flag, text) in [
        ("secret-file", "a secret that is long enough".to_owned()),
        ("tls-cert", made.cert.pem()),
        ("tls-key", made.signing_key.serialize_pem()),
    ] {
        std::fs::write(data.join(flag), text).expect("the folder is ours");
        command.arg(format!("--{flag}")).arg(data.join(flag));
    }
    command.args(["--shards", "1", "--data"]).arg(data.join("data")).stdout(Stdio::piped());
    let mut child = command.spawn().expect("it starts");
    let mut said = String::new();
    let mut output = BufReader::new(child.stdout.as_mut().expect("it is piped"));
    output.read_line(&mut said).expect("it is UTF-8");
    signal(&child, "-TERM");
    assert!(child.wait().expect("it ends").success());
    assert!(said.starts_with("roost serves https://127.0.0.1:"), "{said}");
}

/// Starts `roost node` with unreachable peers, and returns it with its client address.
fn alone(name: &str) -> (Child, SocketAddr) {
    let data = folder(name);
    let secret = data.join("secret");
    std::fs::write(&secret, "a secret that is long enough").expect("the folder is ours");
    let free = || TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
    let (address, absent) = (free().expect("ports are free"), free().expect("ports are free"));
    let path = |it: &Path| it.to_str().expect("it is UTF-8").to_owned();
    let (listen, peers) = (address.to_string(), format!("{absent},127.0.0.1:1"));
    let mut command = roost(&["node", "--bind", "127.0.0.1:0", "--listen", &listen]);
    command.args(["--peers", &peers, "--data", &path(&data.join("n1"))]);
    command.args(["--secret-file", &path(&secret)]).stderr(Stdio::null());
    (command.spawn().expect("it starts"), address)
}

#[tokio::test]
async fn a_node_says_what_it_waits_for() {
    let (mut child, address) = alone("waits");
    until("it listens", async || TcpStream::connect(address)).await;
    signal(&child, "-HUP");
    assert_eq!(ask("GET /livez").send(address).await.json()["status"], "alive");
    let detail = until("it waits for peers", async || {
        let answer = ask("GET /readyz").send(address).await;
        assert_eq!((answer.status, &*answer.code()), (503, "not_ready"));
        matching(answer.field("detail"), |it| it.contains("peers"))
    })
    .await;
    assert!(detail.contains("not all peers are reachable: 127.0.0.1:"), "{detail}");
    signal(&child, "-TERM");
    assert!(child.wait().expect("it ends").success());
}

#[tokio::test]
async fn a_node_starts_without_the_authorities_of_the_system() {
    let data = folder("no-authorities");
    let service = TcpListener::bind("127.0.0.1:0").expect("ports are free");
    service.set_nonblocking(true).expect("it is a socket");
    let url = format!("http://{}", service.local_addr().expect("it is bound"));
    std::fs::write(data.join("secret"), "a secret that is long enough")
        .expect("the folder is ours");
    let key = "access_key_id = 'key', secret_access_key_file = 'secret'";
    let mut command = roost(&["node", "--bind", "127.0.0.1:0", "--listen", "127.0.0.1:0"]);
    command.args(["--shards", "1", "--secret-file", "secret"]).current_dir(data);
    command.env("ROOST_BLOBS", format!("{{place = 's3://blobs', endpoint = '{url}', {key}}}"));
    command.envs([("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", "")]);
    let mut child = command.spawn().expect("it starts");
    until("it asks the S3 service", async || service.accept()).await;
    child.kill().expect("it is ours");
    child.wait().expect("it ends");
}

#[test]
fn what_cannot_be_done_is_said() {
    let folder = folder("command-line");
    let file = |name: &str, text: &str| {
        let path = folder.join(name);
        std::fs::write(&path, text).expect("the folder is ours");
        path.to_str().expect("it is UTF-8").to_owned()
    };
    let (wrong, short) = (file("roost.toml", "shard = 3\n"), file("short", "secret"));
    let (secret, foreign) = (file("secret", "a secret that is long enough"), file("data", ""));
    let node = ["node", "--bind", "127.0.0.1:0", "--listen", "127.0.0.1:0", "--secret-file"];
    let cases: [(&[&str], &str); 11] = [
        (&["dev", "--shards", "0"], "--shards is \"0\"; expected a number from 1 to 256"),
        (&["dev", "--config", "/nowhere"], "/nowhere: cannot be read"),
        (&["dev", "--config", &wrong], "there is no setting shard; did you mean shards?"),
        (&["node"], "name a file with the secret"),
        (&["node", "--tls-cert", "chain.pem"], "tls_incomplete: "),
        (&["node", "--peers", "a"], "expected at most 64 hosts with ports"),
        (&["node", "--secret-file", "/nowhere"], "the secret /nowhere: No such file"),
        (&["node", "--secret-file", &short], "has 6 bytes; expected 16 to 4096"),
        (&["node", "--secret-file", &secret, "--listen", "1.2.3.4:80"], "listen on 1.2.3.4:80"),
        (&[&node[..], &[&secret, "--data", &foreign]].concat(), "data"),
        (&["status", "--config", &wrong], "there is no setting shard; did you mean shards?"),
    ];
    for (arguments, expected) in cases {
        let error = refused(arguments);
        assert!(error.contains(expected), "{arguments:?}: {error}");
    }
}

#[test]
fn certificate_and_key_may_be_named_in_two_places() {
    let secret = folder("halves").join("secret");
    std::fs::write(&secret, "a secret that is long enough").expect("the folder is ours");
    let mut command = roost(&["node", "--tls-cert", "/nowhere", "--secret-file"]);
    let output = command.arg(secret).env("ROOST_TLS_KEY_FILE", "/nowhere").output();
    let error = String::from_utf8(output.expect("it starts").stderr).expect("errors are UTF-8");
    assert!(error.contains("cannot read tls_cert_file"), "{error}");
}

#[test]
fn operators_find_the_secret_where_nodes_do() {
    let folder = folder("secrets");
    std::fs::create_dir(folder.join("data")).expect("the folder is ours");
    for name in ["data/secret", "of-file", "of-variable", "of-flag"] {
        let secret = format!("a secret that is long enough, {name}");
        std::fs::write(folder.join(name), secret).expect("the folder is ours");
    }
    let settings = "secret_file = \"of-file\"\n";
    std::fs::write(folder.join("roost.toml"), settings).expect("the folder is ours");
    let (file, variable) = (["--config", "roost.toml"], Some("of-variable"));
    let cases: [(&[&str], Option<&str>, &str); 4] = [
        (&[], None, "data/secret"),
        (&file, None, "of-file"),
        (&file, variable, "of-variable"),
        (&[&file[..], &["--secret-file", "of-flag"]].concat(), variable, "of-flag"),
    ];
    for (arguments, variable, expected) in cases {
        let mut command = roost(&[&["token"], arguments].concat());
        command.current_dir(&folder).envs(variable.map(|it| ("ROOST_SECRET_FILE", it)));
        let token = String::from_utf8(command.output().expect("it starts").stdout);
        let expected = operate(&folder, &["token", "--secret-file", expected]);
        assert_eq!(token.expect("it is UTF-8"), expected, "{arguments:?} {variable:?}");
    }
}

#[test]
fn wrong_variables_are_refused() {
    let cases = [
        ("ROOST_SHARD", "1", "did you mean ROOST_SHARDS?"),
        ("ROOST_LOG", "node=loud", "expected a filter such as info"),
        (
            "ROOST_SETTINGS",
            "posts.push=1",
            "objects.quota_mib, objects.upload_minutes, posts.public_feed",
        ),
    ];
    for (name, value, expected) in cases {
        let mut command = roost(&["dev"]);
        let output = command.env(name, value).output().expect("it starts");
        let error = String::from_utf8(output.stderr).expect("errors are UTF-8");
        assert!(error.contains(expected), "{name}: {error}");
        assert!(!output.status.success(), "{name}");
    }
}

/// The help of the command of `program` that has these words, and of all below it.
fn helped(
    program: &mut clap::Command,
    command: &clap::Command,
    words: &[&str],
) -> Vec<(String, String)> {
    let help = program.try_get_matches_from_mut([words, &["--help"]].concat());
    let help = help.expect_err("help ends the program");
    assert_eq!(help.exit_code(), 0, "{words:?}");
    let mut all = vec![(words.join(" "), help.to_string())];
    for below in command.get_subcommands() {
        all.extend(helped(program, below, &[words, &[below.get_name()]].concat()));
    }
    all
}

/// The lines of examples that start the program of this name, in words, without the variables before them.
fn examples(name: &str, help: &str) -> Vec<Vec<String>> {
    let (_, after) = help.split_once("Examples:\n").expect("there are examples");
    let (lines, _) = after.split_once("\n\n").unwrap_or((after, ""));
    let lines = lines.replace("\\\n", " ");
    let words = lines.lines().map(|line| {
        let words = line.split_ascii_whitespace().skip_while(|it| it.starts_with("ROOST_"));
        words.map(str::to_owned).collect::<Vec<_>>()
    });
    words.filter(|it| it.first().is_some_and(|it| it == name)).collect()
}

#[test]
fn a_typescript_client_escapes_texts_and_tells_statuses_apart() {
    let reply = json!({ "content": { "application/json": { "schema": { "enum": ["a\"\n"] } } } });
    let operation = json!({
        "operationId": "Run it",
        "description": "@ts-ignore */\nexit();",
        "responses": { "200": reply, "202": {} },
        "x-problems": { "409": { "sold_out": "none" } },
    });
    let document = json!({ "paths": { "/runs": { "post": operation } } });
    let client = roost::typescript_client(&document);
    for line in [
        r"/** \@ts-ignore *\/ exit(); */",
        r#""run it": {"#,
        r#"reply: { status: 200; body: "a\"\n" } | { status: 202; body: undefined };"#,
        r#"problem: "sold_out";"#,
        r#"["run it", "POST", "/runs", true],"#,
    ] {
        assert!(client.lines().any(|it| it.trim() == line), "{line}: {client}");
    }
}

#[test]
fn every_command_has_examples_that_it_takes() {
    check_examples(&node::app().command_line().unwrap());
    check_examples(&Bench::command());
}

fn check_examples(command: &clap::Command) {
    let (mut program, name) = (command.clone(), command.get_name());
    let helped = helped(&mut program, command, &[name]);
    assert!(helped.len() > 15, "{name} has commands");
    for (own, help) in helped {
        assert!(!help.contains("_MAX`"), "{own} names a constant: {help}");
        let examples = examples(name, &help);
        let is_own = |it: &Vec<String>| it.join(" ").starts_with(&own);
        assert!(!examples.is_empty() && examples.iter().all(is_own), "{own}: {help}");
        for example in examples {
            if let Err(error) = program.try_get_matches_from_mut(&example) {
                panic!("{example:?}: {error}");
            }
        }
    }
}

/// The value of a line in the packaged systemd unit.
fn unit(name: &str) -> &'static str {
    let mut lines = include_str!("../../tools/package/roost.service").lines();
    lines.find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).expect(name)
}

#[test]
fn the_packaged_unit_starts_a_node() {
    let matches =
        node::app().command_line().unwrap().try_get_matches_from(unit("ExecStart").split(' '));
    assert_eq!(matches.expect("flags that there are").subcommand_name(), Some("node"));
    assert_eq!((unit("KillMode"), unit("OOMPolicy")), ("mixed", "continue"));
}

#[test]
fn deployments_name_only_settings() {
    let files = [
        include_str!("../../tools/deploy/compose.yaml"),
        include_str!("../../tools/deploy/kubernetes.yaml"),
    ];
    for rest in files.iter().flat_map(|it| it.split("ROOST_").skip(1)) {
        let name = rest.split([':', ')', '\n']).next().unwrap().to_lowercase();
        let sample = include_str!("../../../config/roost.toml");
        let forms = [format!("\n{name} = "), format!("\n[{name}]")];
        assert!(forms.iter().any(|it| sample.contains(it)), "{name}");
    }
}

#[test]
fn packaged_settings_and_unit_name_the_same_files() {
    let settings = Path::new(ROOT).join("node/tools/package/roost.toml");
    let config =
        node::app().program().unwrap().load(Some(&settings)).expect("settings that there are");
    assert_eq!(config.secret_file, Path::new(unit("AssertPathExists")));
    assert_eq!(config.data, Path::new("/var/lib").join(unit("StateDirectory")));
    assert!(unit("ExecStart").ends_with("/etc/roost/roost.toml"));
}

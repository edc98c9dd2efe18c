//! Pebble, the test authority of Let's Encrypt, with a name server in which every host has the address of the node.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use config::Config;
use rcgen::generate_simple_self_signed;
use rig::{Rig, quick};
use serde_json::json;
use testkit::{curl, folder, tool, until};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::programs::free_address;

/// An authority and its name server.
pub(super) struct Pebble {
    pub(super) folder: PathBuf,
    /// The files with the certificate and the key of its API.
    pub(super) files: [String; 2],
    pub(super) acme: SocketAddr,
    /// The API of the name server.
    pub(super) control: SocketAddr,
    roots: SocketAddr,
    dns: SocketAddr,
    programs: String,
    children: Vec<Child>,
}

impl Pebble {
    /// Chooses addresses on a host of the loopback network. Skips the test without the programs.
    pub(super) fn new(host: u8) -> Option<Self> {
        let (programs, folder) = (tool("ROOST_TEST_PEBBLE")?, folder(&format!("acme-{host}")));
        let [acme, roots, dns, control] = [host, host, host + 1, host + 2].map(free_address);
        let files = certify(&folder, &acme.ip().to_string());
        Some(Self { folder, files, acme, control, roots, dns, programs, children: Vec::new() })
    }

    /// The settings of a node that orders here.
    pub(super) fn config(&self) -> Config {
        let config = quick().with("acme", "directory", format!("https://{}/dir", self.acme));
        config.with("gateway", "root_cert_file", &*self.files[0])
    }

    /// Starts with a new root and without accounts. It validates at the port of `node`, whatever the challenge.
    pub(super) async fn start(&mut self, node: SocketAddr) {
        self.stop().await;
        let settings = json!({ "pebble": { "listenAddress": self.acme, "managementListenAddress": self.roots,
            "certificate": self.files[0], "privateKey": self.files[1], "httpPort": node.port(), "tlsPort": node.port() } });
        fs::write(self.folder.join("pebble.json"), settings.to_string()).expect("it is ours");
        let dns = self.dns.to_string();
        let mut resolver = Command::new(format!("{}/pebble-challtestsrv", self.programs));
        resolver.args(["-dns01", &dns, "-management", &self.control.to_string()]);
        resolver.args(["-defaultIPv4", &node.ip().to_string(), "-defaultIPv6", ""]);
        resolver.args(["-http01", "", "-https01", "", "-tlsalpn01", ""]);
        let mut pebble = Command::new(format!("{}/pebble", self.programs));
        pebble.current_dir(&self.folder).args(["-config", "pebble.json", "-dnsserver", &dns]);
        pebble.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
        for mut command in [resolver, pebble] {
            let child = command.stdout(Stdio::null()).kill_on_drop(true).spawn();
            self.children.push(child.expect("it is installed"));
        }
        for address in [self.dns, self.control, self.acme, self.roots] {
            until("Pebble listens", async || TcpStream::connect(address).await).await;
        }
        let url = format!("https://{}/roots/0", self.roots);
        curl(&["--cacert", &self.files[0], "--output", &self.root(), &url]).await;
    }

    pub(super) async fn stop(&mut self) {
        for mut child in std::mem::take(&mut self.children) {
            child.kill().await.expect("it is ours");
        }
    }

    /// The file with the root of the certificates that it issues.
    pub(super) fn root(&self) -> String {
        self.folder.join("root.pem").display().to_string()
    }
}

/// Writes a certificate for a name or an address, and returns its file and that of its key.
pub(super) fn certify(folder: &Path, host: &str) -> [String; 2] {
    let made = generate_simple_self_signed([host.to_owned()]).expect("it is a host");
    [("cert.pem", made.cert.pem()), ("key.pem", made.signing_key.serialize_pem())].map(
        |(name, pem)| {
            fs::write(folder.join(name), pem).expect("it is ours");
            folder.join(name).display().to_string()
        },
    )
}

/// Checks that a node serves a host with a certificate of this root. Its listener gets a new one a moment after the list.
pub(super) async fn assert_serves(rig: &Rig, root: &str, host: &str) {
    let (to, url) = (format!("::{}", rig.address), format!("https://{host}/livez"));
    let response =
        curl(&["--retry", "3", "--retry-all-errors", "--cacert", root, "--connect-to", &to, &url])
            .await;
    assert!(response.starts_with("HTTP/2 200"), "{response}");
}

//! Two nodes with a shared cache, in front of an upstream whose every response is different.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Barrier};
use std::thread::Builder;

use serde_json::{Value, json};
use testkit::{TIMEOUT, wait_until};

use crate::cluster::Cluster;

pub(super) const NODES: [&str; 2] = ["n1", "n2"];

/// The host of the upstream.
const HOST: &str = "Host: upstream.test";

/// A cluster with an upstream.
pub(super) struct Site {
    pub(super) cluster: Cluster,
    /// The upstream waits here twice before it responds to the first request for `/held/…`.
    pub(super) gate: Arc<Barrier>,
}

#[derive(Debug)]
pub(super) struct Reply {
    pub(super) status: u16,
    head: String,
    pub(super) body: Vec<u8>,
}

impl Site {
    /// Starts nodes that use the server at a URL, and waits until they do. No command times out.
    pub(super) fn start(name: &str, url: &str, configure: impl FnOnce(&mut Command)) -> Self {
        let site = Self::with(name, &format!("url = '{url}', timeout_ms = 10000"), configure);
        site.wait_until_up(true);
        site
    }

    /// Starts nodes with these settings of `[shared_cache]`.
    pub(super) fn with(name: &str, settings: &str, configure: impl FnOnce(&mut Command)) -> Self {
        let gate = Arc::new(Barrier::new(2));
        let table = format!("[{{host = 'upstream.test', url = 'http://{}'}}]", upstream(&gate));
        let cluster = Cluster::start(name, NODES.len(), |command| {
            command
                .env("ROOST_UPSTREAMS", table)
                .env("ROOST_SHARED_CACHE", format!("{{{settings}}}"));
            configure(command);
        });
        Self { cluster, gate }
    }

    pub(super) fn wait_until_up(&self, is_up: bool) {
        wait_until(&format!("the shared cache is up: {is_up}"), || {
            NODES.iter().all(|it| self.metric(it, "roost_shared_cache_up") == u64::from(is_up))
        });
    }

    /// Sends a request to the API of a node.
    pub(super) fn api(&self, node: &str, line: &str, headers: &[&str], body: &[u8]) -> Reply {
        send(&self.cluster.url(node), line, &[&["Host: api.test"], headers].concat(), body)
    }

    /// Sends a request for the upstream to a node. It must succeed.
    pub(super) fn ask(&self, node: &str, line: &str, headers: &[&str]) -> Reply {
        ask(&self.cluster.url(node), line, headers)
    }

    pub(super) fn get(&self, node: &str, path: &str) -> Reply {
        self.ask(node, &format!("GET {path}"), &[])
    }

    /// Gets a path that must come from the upstream, and waits until it is shared.
    pub(super) fn fetch(&self, node: &str, path: &str) -> Reply {
        self.sharing(node, || self.get(node, path))
    }

    /// Sends a request that no cache may answer, and waits until its response is shared.
    pub(super) fn sharing(&self, node: &str, request: impl FnOnce() -> Reply) -> Reply {
        let (written, reply) = (self.count(node, "written"), request());
        assert_eq!(reply.source(), "origin", "{}", reply.head);
        wait_until("the response is written", || self.count(node, "written") > written);
        reply
    }

    /// Orders a purge, and does not wait for the nodes.
    pub(super) fn order(&self, purge: &Value) {
        let headers = [&*self.operator(), "Content-Type: application/json"];
        let reply =
            self.api("n1", "POST /v2/operator/purges", &headers, purge.to_string().as_bytes());
        assert_eq!(reply.status, 204, "{reply:?}");
    }

    /// Orders a purge, and waits until all nodes know it: they have dropped a response by a later purge.
    pub(super) fn purge(&self, purge: &Value) {
        // With credentials it is not shared.
        let probe =
            |node, path: &str| self.ask(node, &format!("GET {path}"), &["Authorization: a"]);
        let path =
            format!("/probe/{}", String::from_utf8_lossy(&self.get("n1", "/private/a").body));
        for node in NODES {
            probe(node, &path);
        }
        self.order(purge);
        self.order(&json!({ "url": format!("http://upstream.test{path}") }));
        for node in NODES {
            wait_until("the purge arrives", || probe(node, &path).source() == "origin");
        }
    }

    /// Operations of a node on the shared cache that had a result.
    pub(super) fn count(&self, node: &str, result: &str) -> u64 {
        self.metric(node, &format!("roost_shared_cache_operations_total{{result=\"{result}\"}}"))
    }

    pub(super) fn metric(&self, node: &str, name: &str) -> u64 {
        let text = self.api(node, "GET /metrics", &[&self.operator()], &[]).body;
        let text = String::from_utf8(text).expect("it is UTF-8");
        let value = text.lines().find_map(|it| it.strip_prefix(name)?.trim().parse().ok());
        value.unwrap_or_else(|| panic!("{name} in {text}"))
    }

    fn operator(&self) -> String {
        format!("Authorization: Bearer {}", self.cluster.operator())
    }
}

impl Reply {
    /// A header, whose name is in lower case. Empty if there is none.
    pub(super) fn header(&self, name: &str) -> &str {
        let value = self.head.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(": "));
        value.unwrap_or_default()
    }

    /// Where `Cache-Status` says that it is from: `shared`, `local` or `origin`.
    pub(super) fn source(&self) -> &'static str {
        match self.header("cache-status").strip_prefix("roost; hit; ttl=") {
            Some(rest) if rest.ends_with("; detail=shared") => "shared",
            Some(_) => "local",
            None => "origin",
        }
    }

    pub(super) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).expect("it is JSON")
    }
}

/// Sends a request for the upstream to the node at a URL. It must succeed.
pub(super) fn ask(url: &str, line: &str, headers: &[&str]) -> Reply {
    let reply = send(url, line, &[&[HOST], headers].concat(), &[]);
    assert!(matches!(reply.status, 200 | 206), "{line}: {reply:?}");
    reply
}

fn send(url: &str, line: &str, headers: &[&str], body: &[u8]) -> Reply {
    let mut stream = TcpStream::connect(url.trim_start_matches("http://")).expect("it listens");
    stream.set_read_timeout(Some(TIMEOUT)).expect("it is open");
    let (headers, length) = (headers.join("\r\n"), body.len());
    let head = format!("{line} HTTP/1.0\r\n{headers}\r\nContent-Length: {length}\r\n\r\n");
    stream.write_all(&[head.as_bytes(), body].concat()).expect("it reads");
    let mut reader = BufReader::new(stream);
    let (head, mut body) = (read_head(&mut reader), Vec::new());
    reader.read_to_end(&mut body).expect("it responds");
    let status = head.split(' ').nth(1).and_then(|it| it.parse().ok()).expect("a status");
    Reply { status, head, body }
}

fn read_head(reader: impl BufRead) -> String {
    let lines = reader.lines().map_while(Result::ok).take_while(|it| !it.is_empty());
    lines.collect::<Vec<_>>().join("\n")
}

/// Starts a web server that ends with the test.
fn upstream(gate: &Arc<Barrier>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let (address, mut gate) = (listener.local_addr().expect("it is bound"), Some(Arc::clone(gate)));
    let serving = move || {
        for (number, mut stream) in listener.incoming().flatten().enumerate() {
            let asked = read_head(BufReader::new(&stream));
            let gate = gate.take_if(|_| asked.starts_with("GET /held/"));
            let respond = move || {
                for gate in [&gate, &gate].into_iter().flatten() {
                    gate.wait();
                }
                // A node that was killed needs no response.
                stream.write_all(response(&asked, number).as_bytes()).ok();
            };
            Builder::new().spawn(respond).expect("the system has threads");
        }
    };
    Builder::new().spawn(serving).expect("the system has threads");
    address
}

/// The folder of the path chooses the headers, and is the tag. The body is the number of the request, and the path.
fn response(asked: &str, number: usize) -> String {
    let path = asked.split(' ').nth(1).unwrap_or_default();
    let folder = path.split('/').nth(1).unwrap_or_default();
    let is_conditional = asked.contains("if-none-match");
    let headers = match folder {
        "aged" => "Cache-Control: max-age=5000\r\nAge: 1000",
        "cookie" => "Cache-Control: max-age=5000\r\nSet-Cookie: a=b",
        "private" => "Cache-Control: private, max-age=5000",
        "stale" if !is_conditional => "Cache-Control: max-age=0\r\nETag: \"a\"",
        "vary" => "Cache-Control: max-age=5000\r\nVary: Accept-Language",
        _ => "Cache-Control: public, max-age=31536000",
    };
    let head = format!("Connection: close\r\nCache-Tag: {folder}\r\n{headers}\r\n");
    if is_conditional {
        return format!("HTTP/1.1 304 Not Modified\r\n{head}\r\n");
    }
    let padding = if folder == "large" { " ".repeat(1 << 20) } else { String::new() };
    let body = format!("{number}{path}{padding}");
    format!("HTTP/1.1 200 OK\r\n{head}Content-Length: {}\r\n\r\n{body}", body.len())
}

//! The server is down at the start, stopped, full, and killed, all under load: no request fails.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{scope, sleep};
use std::time::Duration;

use redis::{Client, cmd, pipe};
use rustix::process::Signal;
use testkit::wait_until;

use super::server::{PASSWORD, Redis};
use super::site::{NODES, Site, ask};

/// Clients that send requests all the time.
const CLIENTS: usize = 3;

/// Pause of a client between two paths.
const PAUSE: Duration = Duration::from_millis(20);

/// Fewest paths that are fetched in each state of the server.
const PATHS: u64 = 10;

/// Clients that get one new path after the other, from both nodes.
#[derive(Default)]
struct Load {
    paths: AtomicU64,
    shared: AtomicU64,
    is_over: AtomicBool,
}

/// Ends the load, also when the test fails.
struct Ending<'a>(&'a Load);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, Ordering::Relaxed);
    }
}

impl Load {
    fn run(&self, urls: &[String]) {
        while !self.is_over.load(Ordering::Relaxed) {
            let path = format!("/load/{}", self.paths.fetch_add(1, Ordering::Relaxed));
            for url in urls {
                let reply = ask(url, &format!("GET {path}"), &[]);
                assert!(reply.body.ends_with(path.as_bytes()), "{path}: {reply:?}");
                self.shared.fetch_add((reply.source() == "shared").into(), Ordering::Relaxed);
                sleep(PAUSE);
            }
        }
    }
}

/// Waits until a counter of the load has grown.
fn grows(what: &str, counter: &AtomicU64) {
    let before = counter.load(Ordering::Relaxed);
    wait_until(what, || counter.load(Ordering::Relaxed) >= before + PATHS);
}

#[test]
fn no_request_fails_when_the_server_does() {
    let Some(mut redis) = Redis::new("shared-failures") else { return };
    let (url, password) = (Redis::tls_url(), redis.folder.join("password"));
    let settings =
        format!("url = '{url}', password_file = '{}', timeout_ms = 500", password.display());
    let site = Site::with("shared-failures", &settings, |command| {
        command.env("SSL_CERT_FILE", redis.folder.join("cert.pem"));
    });
    let (load, urls) = (Load::default(), site.cluster.urls());
    let is_down = || {
        site.wait_until_up(false);
        grows("requests go on", &load.paths);
    };
    scope(|scope| {
        let _ending = Ending(&load);
        for _ in 0..CLIENTS {
            scope.spawn(|| load.run(&urls));
        }
        is_down();
        redis.start();
        grows("responses are shared after the start", &load.shared);

        redis.signal(Signal::STOP);
        is_down();
        redis.signal(Signal::CONT);
        grows("responses are shared after the pause", &load.shared);

        redis.kill();
        is_down();
        redis.start();
        grows("responses are shared after the restart", &load.shared);

        a_full_server_is_still_read(&site, &redis, &load);
    });

    // The password is changed, and the nodes have to connect again.
    let mut change = pipe();
    change
        .cmd("CONFIG")
        .arg(&["SET", "requirepass", "another"])
        .cmd("CLIENT")
        .arg(&["KILL", "TYPE", "normal"]);
    change.exec(&mut Client::open(Redis::url()).unwrap()).unwrap();
    for node in NODES {
        wait_until("it is refused", || site.cluster.log(node).contains("authentication failed"));
        site.get(node, "/refused/a");
        assert!(!site.cluster.log(node).contains(PASSWORD));
    }
}

fn a_full_server_is_still_read(site: &Site, redis: &Redis, load: &Load) {
    let limit = |bytes| {
        redis.run::<()>(cmd("CONFIG").arg(&[
            "SET",
            "maxmemory-policy",
            "noeviction",
            "maxmemory",
            bytes,
        ]));
    };
    // Only `n1` gets these, so `n2` has to find them on the server.
    let paths: Vec<_> = (0..PATHS).map(|it| format!("/full/{it}")).collect();
    for path in &paths {
        site.get("n1", path);
    }
    limit("1");
    let errors = site.count("n1", "error");
    wait_until("writes are refused", || site.count("n1", "error") >= errors + PATHS);
    site.wait_until_up(true);
    assert!(paths.iter().any(|it| site.get("n2", it).source() == "shared"));
    limit("0");
    grows("responses are shared when there is room again", &load.shared);
}

//! The server becomes a replica, Sentinel names another primary, and a Redis Cluster spreads the entries.

use std::fs;

use redis::{Client, FromRedisValue, RedisResult, cmd};
use testkit::local_cluster::{OwnedProcess, command};
use testkit::{folder, tool, wait_until};

use super::site::Site;
use crate::machines::host;

/// A `redis-server` with a configuration file. It ends with the test.
struct Member {
    url: String,
    _child: OwnedProcess,
}

impl Member {
    fn start(port: u16, settings: &str) -> Option<Self> {
        let mut command = command(tool("ROOST_TEST_REDIS_SERVER")?);
        let (folder, host) = (folder(&format!("shared-member-{port}")), host('a'));
        let text = format!("bind {host}\nport {port}\nprotected-mode no\n{settings}\n");
        fs::write(folder.join("redis.conf"), text).expect("it is ours");
        command.arg("./redis.conf").args(settings.starts_with("sentinel").then_some("--sentinel"));
        let child = OwnedProcess::start(command.current_dir(&folder), &folder.join("log"));
        let member =
            Self { url: format!("redis://{host}:{port}"), _child: child.expect("it starts") };
        wait_until("redis-server answers", || member.attempt::<()>("PING").is_ok());
        Some(member)
    }

    fn run<T: FromRedisValue>(&self, line: &str) -> T {
        self.attempt(line).expect("it answers")
    }

    fn attempt<T: FromRedisValue>(&self, line: &str) -> RedisResult<T> {
        let words: Vec<_> = line.split(' ').collect();
        cmd(words[0]).arg(&words[1..]).query(&mut Client::open(self.url.as_str())?)
    }
}

#[test]
fn a_replica_is_left_for_the_primary_that_sentinel_names() {
    let (Some(old), Some(new)) = (Member::start(16_381, ""), Member::start(16_382, "")) else {
        return;
    };
    let host = host('a');
    let sentinel =
        Member::start(16_383, &format!("sentinel monitor cache {host} 16381 2")).unwrap();
    // The first sentinel is down.
    let urls = format!("['redis://{host}:16384', '{}']", sentinel.url);
    let settings = format!("url = 'redis://cache', sentinel_urls = {urls}, timeout_ms = 10000");
    let site = Site::with("shared-sentinel", &settings, |_| {});
    site.wait_until_up(true);
    is_shared(&site, "/before/a");

    old.run::<()>(&format!("REPLICAOF {host} 16382"));
    site.wait_until_up(false);
    sentinel.run::<()>("SENTINEL REMOVE cache");
    sentinel.run::<()>(&format!("SENTINEL MONITOR cache {host} 16382 2"));
    site.wait_until_up(true);
    is_shared(&site, "/after/a");
    assert_eq!(new.run::<u64>("DBSIZE"), 1);
}

#[test]
fn a_cluster_is_found_from_one_of_its_nodes() {
    let host = host('a');
    let settings = format!("cluster-enabled yes\ncluster-announce-ip {host}");
    let [Some(low), Some(high)] = [16_385, 16_386].map(|it| Member::start(it, &settings)) else {
        return;
    };
    low.run::<()>("CLUSTER ADDSLOTSRANGE 0 8191");
    high.run::<()>("CLUSTER ADDSLOTSRANGE 8192 16383");
    low.run::<()>(&format!("CLUSTER MEET {host} 16386"));
    wait_until("the cluster has formed", || {
        [&low, &high].iter().all(|it| it.run::<String>("CLUSTER INFO").contains("cluster_state:ok"))
    });

    let site = Site::start("shared-cluster", &low.url, |_| {});
    for number in 0..24 {
        is_shared(&site, &format!("/spread/{number}"));
    }
    assert!(low.run::<u64>("DBSIZE") > 0 && high.run::<u64>("DBSIZE") > 0);
    assert_eq!(site.count("n1", "error"), 0);
}

fn is_shared(site: &Site, path: &str) {
    let (fetched, found) = (site.fetch("n1", path), site.get("n2", path));
    assert_eq!((found.source(), found.body), ("shared", fetched.body));
}

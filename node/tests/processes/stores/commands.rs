//! Unmodified clients get the answers of Redis from any node, for single and for sharded stores.

use std::io::Write as _;
use std::net::TcpListener;
use std::process::{Command, Output, Stdio};

use testkit::tool;

use super::site::{Site, script};
use crate::cluster::SEVERAL_LEADERS;

#[test]
fn redis_py_ioredis_and_redis_cli_work_with_single_and_sharded_stores() {
    // Clients of a cluster are to find the slots on several nodes.
    let site = Site::with("stores-commands", 3, &[SEVERAL_LEADERS]);
    let (sharded, single) = (site.create("sharded", "sharded"), site.create("single", "single"));
    let urls = [site.url(&sharded, 1), site.url(&single, 2), site.url(&single, 3)];
    if let Some(python) = tool("ROOST_TEST_REDIS_PYTHON") {
        // On a busy machine only an optimised build moves the largest value within the timeout of a store.
        let large_mib = testkit::by_day_or_night("1", "8");
        run(Command::new(python).arg(script("redis_py.py")).args(&urls).arg(large_mib), "");
    }
    if let Some(modules) = tool("ROOST_TEST_REDIS_JS") {
        run(Command::new("node").args([script("ioredis.mjs"), modules]).args(&urls), "");
    }
    if let Some(program) = tool("ROOST_TEST_REDIS_CLI") {
        check_cli(&program, &site.cluster.data("tls.pem"), &urls);
    }
}

#[test]
fn the_prometheus_exporter_finds_its_series() {
    let Some(program) = tool("ROOST_TEST_REDIS_EXPORTER") else { return };
    let site = Site::new("stores-exporter", 1);
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let mut command = Command::new(program);
    command.args([
        "--redis.addr",
        &format!("redis://{}", site.address(1)),
        "--web.listen-address",
        &address,
    ]);
    let mut exporter = command.spawn().unwrap();
    let mut curl = Command::new("curl");
    curl.args(["-s", "--noproxy", "*", "--retry", "6", "--retry-connrefused"]);
    let scraped = curl.arg(format!("http://{address}/metrics")).output();
    exporter.kill().unwrap();
    exporter.wait().unwrap();

    let metrics = String::from_utf8(scraped.unwrap().stdout).unwrap();
    let series = [
        "up 1",
        "commands_duration_seconds_total{cmd=\"config\"}",
        "commands_processed_total",
        "commands_total{cmd=\"info\"} 1",
        "config_maxclients",
        "connected_clients 1",
        "db_keys",
        "memory_used_bytes",
        "net_input_bytes_total",
        "slowlog_length",
    ];
    for name in series {
        assert!(metrics.contains(&format!("\nredis_{name}")), "{name}: {metrics}");
    }
}

/// `redis-cli` in plain text, over TLS, and in cluster mode.
fn check_cli(program: &str, cert: &str, [sharded, one, other]: &[String; 3]) {
    let cli = |url: &str, words: &[&str], input: &str| {
        let mut command = Command::new("timeout");
        run(command.args(["60", program, "--no-auth-warning", "-u", url]).args(words), input)
    };

    assert_eq!(cli(one, &["FLUSHDB"], ""), "OK\n");
    assert_eq!(cli(one, &["SET", "greeting", "hello"], ""), "OK\n");
    assert_eq!(cli(other, &["--tls", "--cacert", cert, "GET", "greeting"], ""), "hello\n");
    assert_eq!(cli(one, &[], "MULTI\nHSET hash a 1\nEXEC\n"), "OK\nQUEUED\n1\n");
    assert_eq!(cli(other, &["-3", "--json", "HGETALL", "hash"], ""), "{\"a\":\"1\"}\n");
    assert_eq!(cli(other, &["--scan", "--pattern", "g*"], ""), "greeting\n");
    let piped = cli(one, &["--pipe"], &"INCR count\r\n".repeat(1000));
    assert!(piped.ends_with("errors: 0, replies: 1000\n"), "{piped}");
    assert_eq!(cli(other, &["GET", "count"], ""), "1000\n");

    let lines = "SET a 1\nSET b 2\nSET c 3\nGET a\nGET b\nGET c\n";
    assert_eq!(cli(sharded, &["-c"], lines), "OK\nOK\nOK\n1\n2\n3\n");
    assert!(cli(sharded, &["-c", "MGET", "a", "b"], "").starts_with("CROSSSLOT "));
    assert_eq!(cli(sharded, &["-c", "CLUSTER", "NODES"], "").matches("master").count(), 3);
}

/// Runs a command that has to succeed, and returns what it prints.
fn run(command: &mut Command, input: &str) -> String {
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut child = child.expect("it starts");
    child.stdin.take().expect("it is piped").write_all(input.as_bytes()).expect("it reads");
    let Output { status, stdout, .. } = child.wait_with_output().expect("it ends");
    let printed = String::from_utf8(stdout).expect("it is UTF-8");
    assert!(status.success(), "{status}: {printed}");
    printed
}

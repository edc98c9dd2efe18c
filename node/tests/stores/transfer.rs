//! `DUMP`, `RESTORE`, `MIGRATE`, import and export, between a store and a real Redis 7.4.

use std::io::{self, Read};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::Stdio;
use std::{fs, thread};

use redis::{Connection, FromRedisValue, cmd};
use redis_port::transfer::{ImportOptions, TransferError, compare, export, import};
use rig::stores::Site;
use serde_json::json;
use tokio::process::{Child, Command};

/// Writes a key of each type, whose name begins with `ARGV[1]`, with 30 elements of about `ARGV[2]` bytes.
const FILL: &str = "local p, late = ARGV[1], 4000000000000
    for i = 1, 30 do
        local word = string.rep('x', ARGV[2]) .. i
        redis.call('APPEND', p .. 'string', word)
        redis.call('RPUSH', p .. 'list', word)
        redis.call('SADD', p .. 'set', word)
        redis.call('ZADD', p .. 'zset', i / 7, word)
        redis.call('HSET', p .. 'hash', i, word)
        redis.call('XADD', p .. 'stream', i .. '-' .. i % 3, i % 2, word)
    end
    redis.call('PEXPIREAT', p .. 'list', late)
    redis.call('HPEXPIREAT', p .. 'hash', late, 'FIELDS', 1, 7)
    redis.call('XGROUP', 'CREATE', p .. 'stream', 'g', 0)
    redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 3, 'STREAMS', p .. 'stream', '>')
    redis.call('XDEL', p .. 'stream', '2-2', '30-0')";

const LIBRARY: &str = "#!lua name=l\nredis.register_function('f', function() return 7 end)";

struct Server {
    url: String,
    connection: Connection,
}

/// A store, and a Redis with six small keys.
struct Pair {
    site: Site,
    secret: String,
    store: Server,
    redis: Server,
    /// The file that Redis saves to.
    file: PathBuf,
    _process: Child,
}

impl Server {
    fn connect(url: &str) -> Option<Self> {
        let connection = redis::Client::open(url).and_then(|it| it.get_connection()).ok()?;
        Some(Self { url: url.to_owned(), connection })
    }

    fn call<T: FromRedisValue>(&mut self, line: &str) -> T {
        let words: Vec<_> = line.split(' ').collect();
        cmd(words[0]).arg(&words[1..]).query(&mut self.connection).expect(line)
    }

    fn fill(&mut self, prefix: &str, bytes: usize) {
        cmd("EVAL").arg((FILL, 0, prefix, bytes)).exec(&mut self.connection).expect("it is right");
    }

    /// The digest of all keys, and what that leaves out of those with a prefix.
    fn state(&mut self, prefix: &str) -> [redis::Value; 5] {
        [
            "DEBUG DIGEST",
            "PEXPIRETIME *list",
            "HPEXPIRETIME *hash FIELDS 2 7 8",
            "XINFO GROUPS *stream",
            "XPENDING *stream g",
        ]
        .map(|it| self.call(&it.replace('*', prefix)))
    }
}

impl Pair {
    async fn start(name: &str, layout: &str) -> Option<Self> {
        let (program, folder) = (testkit::tool("ROOST_TEST_REDIS_7_4")?, testkit::folder(name));
        let mut command = Command::new(program);
        command.args(["--port", "0", "--save", "", "--unixsocket", "s"]).current_dir(&folder);
        command.args(["--enable-debug-command", "yes", "--sanitize-dump-payload", "yes"]);
        let process =
            command.stdout(Stdio::null()).kill_on_drop(true).spawn().expect("it is there");
        let url = format!("unix://{}/s", folder.display());
        testkit::wait_until("redis-server listens", || Server::connect(&url).is_some());
        let mut redis = Server::connect(&url).expect("it listens");
        redis.fill("", 0);

        let site = Site::start().await;
        let secret = site.create("a", json!({ "layout": layout })).await;
        let store =
            Server::connect(&format!("redis://a:{secret}@{}", site.address)).expect("it listens");
        Some(Self { site, secret, store, redis, file: folder.join("dump.rdb"), _process: process })
    }

    fn import(&self, source: &str, options: ImportOptions) -> Result<String, String> {
        outcome(|to| import(source, &self.store.url, options, to))
    }

    /// Replaces the data of Redis with an export of the store, and returns its report.
    fn move_back(&mut self) -> String {
        let report =
            outcome(|to| export(&self.store.url, &self.file, to)).expect("the store is at rest");
        self.redis.call::<()>("DEBUG RELOAD NOSAVE");
        report
    }
}

/// The report of a transfer, with its error if it fails.
fn outcome(run: impl FnOnce(&mut Vec<u8>) -> Result<(), TransferError>) -> Result<String, String> {
    let mut report = Vec::new();
    let (result, report) = (run(&mut report), String::from_utf8_lossy(&report));
    result.map(|()| report.to_string()).map_err(|it| format!("{report}{it}"))
}

fn assert_says(report: &str, parts: &[&str]) {
    assert!(parts.iter().all(|it| report.contains(it)), "{parts:?} in:\n{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn all_databases_and_libraries_move_in_and_out() {
    let Some(mut it) = Pair::start("transfer-all", "single").await else { return };
    it.redis.call::<()>("SELECT 15");
    // The size of some elements is one that listpacks pad.
    it.redis.fill("", 16_377);
    cmd("FUNCTION").arg(("LOAD", LIBRARY)).exec(&mut it.redis.connection).unwrap();
    let before = it.redis.state("");

    let report = it.import(&it.redis.url, ImportOptions::default()).unwrap();
    assert_says(&report, &[" 12 equal keys", " 1 equal function"]);
    assert_says(&it.move_back(), &["warning: database 15, key \"stream\"", "Redis 7.4 or later"]);
    assert_eq!(it.redis.state(""), before);
    assert_eq!([&mut it.store, &mut it.redis].map(|it| it.call::<u8>("FCALL f 0")), [7, 7]);
    assert_says(&outcome(|to| export(&it.store.url, &it.file, to)).unwrap_err(), &["exists"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn large_keys_move_in_pieces_and_stay_in_their_slots() {
    let Some(mut it) = Pair::start("transfer-large", "sharded").await else { return };
    it.redis.fill("}", 40_000);
    let before = it.redis.state("}");

    let report = it.import(&it.redis.url, ImportOptions::default()).unwrap();
    assert_says(&report, &[" 12 equal keys", " 0 other keys"]);
    it.move_back();
    assert_eq!(it.redis.state("}"), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_migrates_keys_and_restores_their_dumps() {
    let Some(mut it) = Pair::start("transfer-migrate", "single").await else { return };
    let (before, keys) = (it.redis.state(""), "string list set zset hash stream");
    let target = it.site.address.replace(':', " ");
    it.redis.call::<()>(&format!("MIGRATE {target}  0 60000 AUTH2 a {} KEYS {keys}", it.secret));
    assert!(it.store.call::<u64>("PEXPIRETIME list").abs_diff(4_000_000_000_000) < 60_000);

    for key in keys.split(' ') {
        let payload: Vec<u8> = it.store.call(&format!("DUMP {key}"));
        cmd("RESTORE").arg((key, 0, payload)).exec(&mut it.redis.connection).unwrap();
    }
    it.redis.call::<()>("PEXPIREAT list 4000000000000");
    assert_eq!(it.redis.state(""), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn options_of_restore_work_as_in_redis() {
    let Some(mut it) = Pair::start("transfer-options", "single").await else { return };
    let payload: Vec<u8> = it.redis.call("DUMP set");
    let cases = "0; 0; x; x REPLACE; -1 REPLACE; 1 REPLACE ABSTTL; 1 ABSTTL; 4000000000000 ABSTTL; 0 REPLACE FREQ 9; \
        0 REPLACE IDLETIME 9; 0 FREQ 256; 0 IDLETIME -1; 0 FREQ 1 IDLETIME 1; 0 FREQ; 0 FREQ x; 0 OTHER";
    for case in cases.split("; ") {
        let words: Vec<_> = case.split(' ').collect();
        for payload in [&payload[1..], &[], &payload] {
            let [ours, theirs] = [&mut it.store, &mut it.redis].map(|it| {
                let reply = cmd("RESTORE")
                    .arg(("k", words[0], payload, &words[1..]))
                    .exec(&mut it.connection);
                (reply.map_err(|it| it.to_string()), it.call::<i64>("PEXPIRETIME k"))
            });
            assert_eq!(ours, theirs, "{case}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_file_imports_nothing() {
    let Some(mut it) = Pair::start("transfer-bad", "sharded").await else { return };
    it.redis.call::<()>("SAVE");
    let (good, path) = (fs::read(&it.file).unwrap(), it.file.display().to_string());
    let ended = |end: &[u8], sum| [&good[..good.len() - 9], end, &[0xFF], &[sum; 8]].concat();
    let module = b"\x07\x01m\x81\x45\xE2\x52\x38\xDF\x91\x2C\x03\x05\x02{}\x00";
    for (bytes, expected) in [
        (good[..good.len() - 1].to_vec(), "truncated"),
        ([b"REDIS0016", &good[9..]].concat(), "version 16"),
        (ended(b"", 1), "checksum"),
        (ended(b"\xFE\x01\x00\x01k\x01v", 0), "unsupported: database 1, key \"k\""),
        (ended(module, 0), "key \"m\": stores do not have the type ReJSON-RL"),
    ] {
        fs::write(&path, bytes).unwrap();
        let report = it.import(&path, ImportOptions::default()).unwrap_err();
        assert_says(&report, &["nothing was imported", expected]);
        assert_eq!(it.store.call::<u8>("DBSIZE"), 0);
    }
    let report =
        it.import(&path, ImportOptions { skips_unsupported: true, replaces: false }).unwrap();
    assert_says(&report, &["key \"m\"", " 6 equal keys", " 1 unsupported"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn differences_are_named_and_replaced_only_on_request() {
    let Some(mut it) = Pair::start("transfer-differences", "single").await else { return };
    it.import(&it.redis.url, ImportOptions::default()).unwrap();
    for line in ["PERSIST list", "HPERSIST hash FIELDS 1 7", "XACK stream g 2-2", "SET own 1"] {
        it.store.call::<()>(line);
    }
    let report = it.import(&it.redis.url, ImportOptions::default()).unwrap_err();
    assert_says(
        &report,
        &["expiry: database 0, key \"list\"", "\"hash\"", "\"stream\"", " 3 equal"],
    );
    let report =
        it.import(&it.redis.url, ImportOptions { replaces: true, skips_unsupported: false });
    assert_says(&report.unwrap(), &[" 6 equal keys", " 1 other keys"]);

    it.redis.call::<()>(&format!("SET {} 1", "k".repeat(24_001)));
    let report = it.import(&it.redis.url, ImportOptions::default()).unwrap_err();
    assert_says(&report, &["refused: database 0, key \"kk", " 6 equal keys", " 1 missing"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_import_shows_no_part_of_a_key_and_is_continued() {
    let Some(mut it) = Pair::start("transfer-cut", "single").await else { return };
    it.redis.call::<()>(&format!("RPUSH list{}", format!(" {}", "x".repeat(100_000)).repeat(25)));
    let relay = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("redis://a:{}@{}", it.secret, relay.local_addr().unwrap());
    let store = &TcpStream::connect(&it.site.address).unwrap();
    let source = &it.redis.url;
    let report = thread::scope(|scope| {
        let run = scope.spawn(|| outcome(|to| import(source, &url, ImportOptions::default(), to)));
        let (client, _) = relay.accept().unwrap();
        let mut replies = client.try_clone().unwrap();
        scope.spawn(move || io::copy(&mut { store }, &mut replies));
        io::copy(&mut client.take(1_500_000), &mut { store }).unwrap();
        store.shutdown(Shutdown::Both).unwrap();
        run.join().unwrap()
    });
    assert_says(&report.unwrap_err(), &["interrupted"]);

    let report = outcome(|to| compare(source, &it.store.url, to)).unwrap_err();
    assert_says(&report, &["missing: database 0, key \"list\"", "unfinished: "]);
    assert_says(
        &it.import(source, ImportOptions::default()).unwrap(),
        &[" 6 equal keys", " 0 other keys"],
    );
}

//! Benchmarks that start a temporary cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::read_to_string;
use std::path::PathBuf;
use std::process::{Child, ExitStatus, Stdio};
use std::time::Duration;

use serde::Deserialize;
use testkit::local_cluster::{OwnedProcess, Signal, command};
use testkit::{folder, program, tool, wait_until};

/// The metrics that each case of `durable` reports.
const METRICS: [&str; 7] =
    ["rate", "p50_ms", "p99_ms", "p999_ms", "errors", "cpu_us_per_op", "stolen"];

/// A bench has several steps, each of which may be slow on a busy machine.
const BENCH_TIMEOUT: Duration = Duration::from_mins(5);

/// A bench that runs. It ends with the test.
struct Bench {
    process: OwnedProcess,
    /// The folder of its temporary files.
    folder: PathBuf,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Figure {
    bench: String,
    metric: String,
    value: f64,
    unit: String,
    #[serde(default)]
    case: String,
}

impl Bench {
    /// A bench that measures durable commands, with a folder of this name for its temporary files.
    fn durable(name: &str, arguments: &[&str]) -> Self {
        Self::start(name, &[&["durable", "--spawn", "1", "--shards", "2"], arguments].concat())
    }

    /// Starts a bench with these arguments, and a folder of this name for its temporary files.
    fn start(name: &str, arguments: &[&str]) -> Self {
        let (folder, mut command) = (folder(name), command(program("roost-bench")));
        command.args(arguments);
        command.env("TMPDIR", &folder).stdout(Stdio::piped()).stderr(Stdio::piped());
        Self { process: OwnedProcess(command.spawn().expect("it starts")), folder }
    }

    fn files(&self) -> Vec<PathBuf> {
        let files = fs::read_dir(&self.folder).expect("it is ours");
        files.map(|it| it.expect("it is ours").path()).collect()
    }

    /// The command lines of processes that it has started: they name their data, which is in the folder.
    fn processes(&self) -> Vec<String> {
        let folder = self.folder.display().to_string();
        let all = fs::read_dir("/proc").expect("this is Linux").filter_map(Result::ok);
        // A process may exit while it is being read.
        let told = all.filter_map(|it| fs::read(it.path().join("cmdline")).ok());
        let told = told.map(|it| String::from_utf8_lossy(&it).replace('\0', " "));
        told.filter(|it| it.contains(&folder)).collect()
    }

    /// Whether its cluster has started.
    fn serves(&self) -> bool {
        let mut outputs = self.files().into_iter().map(|it| fs::read_to_string(it.join("dev.out")));
        outputs.any(|it| it.is_ok_and(|it| it.contains("Ctrl-C")))
    }

    /// Waits until it has ended. Returns its exit status, standard output and standard error.
    fn end(&mut self) -> (ExitStatus, String, String) {
        let status = self.process.wait(BENCH_TIMEOUT).expect("it ends");
        let Child { stdout, stderr, .. } = &mut self.process.0;
        let out = read_to_string(stdout.take().expect("it is piped")).expect("UTF-8");
        (status, out, read_to_string(stderr.take().expect("it is piped")).expect("UTF-8"))
    }
}

#[test]
fn a_bench_prints_a_line_of_json_per_figure_and_tells_routings_apart() {
    let arguments = ["--seconds", "3", "--rate", "50", "--json"];
    let mut bench = Bench::durable("bench-json", &arguments);
    let (status, out, error) = bench.end();
    assert!(status.success(), "{status}: {error}");
    assert_eq!(error, "", "programs have no use for progress, and nothing went wrong");
    let mut cases: BTreeMap<String, BTreeMap<String, f64>> = BTreeMap::new();
    for line in out.lines() {
        let figure: Figure = serde_json::from_str(line).expect(line);
        let unit = match figure.metric.as_str() {
            "rate" => "1/s",
            "errors" => "1",
            "cpu_us_per_op" => "us",
            "stolen" => "%",
            _ => "ms",
        };
        assert_eq!((&*figure.bench, &*figure.unit), ("durable", unit), "{line}");
        cases.entry(figure.case).or_default().insert(figure.metric, figure.value);
    }
    let of_all = cases.remove("").expect("what was stolen is told of the whole run as well");
    assert_eq!(of_all.keys().collect::<Vec<_>>(), ["stolen"]);
    let names: Vec<_> = cases.keys().map(String::as_str).collect();
    assert_eq!(names, ["http leader 64", "http random 64"]);
    for (case, figures) in cases {
        let metrics: BTreeSet<_> = figures.keys().map(String::as_str).collect();
        assert_eq!(metrics, BTreeSet::from(METRICS), "{case}");
        let ordered = ["p50_ms", "p99_ms", "p999_ms"].map(|it| figures[it]);
        assert!(0.0 < ordered[0] && ordered.is_sorted(), "{case}: {ordered:?}");
        // A busy machine answers later, or catches up. Without a rate it would be far more.
        assert!((1.0..=150.0).contains(&figures["rate"]), "{case}: {}", figures["rate"]);
        assert!(figures["errors"].abs() < f64::EPSILON, "{case}: {}", figures["errors"]);
    }
    assert_eq!((bench.files(), bench.processes()), (vec![], vec![]));
}

#[test]
fn a_counter_is_measured_beside_restate() {
    let Some(packages) = tool("ROOST_TEST_RESTATE") else { return };
    let line =
        "durable --spawn 3 --shards 2 --json --wire restate,http --routing random --seconds 3";
    let figures = figures_of(&line.split(' ').chain(["--restate", &packages]).collect::<Vec<_>>());
    for wire in ["restate", "http"] {
        let figure = |metric: &str| figures[&format!("{metric} {wire} random 64")];
        assert!(figure("rate") > 0.0 && figure("errors") < 1.0, "{figures:?}");
    }
}

#[test]
fn files_are_measured() {
    let arguments = [
        "files", "--spawn", "1", "--large", "9", "--small", "20", "--listed", "2000", "--rounds",
        "1", "--json",
    ];
    let mut bench = Bench::start("bench-files", &arguments);
    let (status, out, error) = bench.end();
    assert!(status.success(), "{status}: {error}");
    let figures = out.lines().map(|it| serde_json::from_str::<Figure>(it).expect(it));
    let rates: Vec<_> =
        figures.filter(|it| !["stolen", "upload_memory"].contains(&&*it.metric)).collect();
    assert!(!rates.is_empty() && rates.iter().all(|it| it.value > 0.0), "{rates:?}");
    for metric in ["peak_memory", "share", "last_pages", "emptying_cpu"] {
        assert!(rates.iter().any(|it| it.metric == metric), "{metric}: {rates:?}");
    }
}

/// Runs a bench on three nodes, with the fewest shards that can share a group. Returns its figures.
fn measure(bench: &str, arguments: &str) -> BTreeMap<String, f64> {
    let line = format!("{bench} --spawn 3 --shards 2 --json {arguments}");
    figures_of(&line.split(' ').collect::<Vec<_>>())
}

/// Runs a bench. Returns its figures by metric and case, as in `rate calm`.
fn figures_of(arguments: &[&str]) -> BTreeMap<String, f64> {
    let mut bench = Bench::start(&format!("bench-{}", arguments[0]), arguments);
    let (status, out, error) = bench.end();
    assert!(status.success(), "{status}: {error}");
    assert_eq!((bench.files(), bench.processes()), (vec![], vec![]));
    let figures = out.lines().map(|it| serde_json::from_str::<Figure>(it).expect(it));
    figures.map(|it| (format!("{} {}", it.metric, it.case).trim().to_owned(), it.value)).collect()
}

#[test]
fn no_request_fails_during_a_drain() {
    let figures = measure("drain", "--rate 50 --rounds 1 --seconds 1");
    assert!(figures["errors"] < 1.0, "{figures:?}");
    assert!(figures["rate calm"] > 0.0 && figures["pause_p99_ms drain"] > 0.0, "{figures:?}");
}

#[test]
fn reads_are_measured() {
    let line = "durable --spawn 1 --shards 1 --json --reads --wire http,socket --routing random --seconds 1";
    let figures = figures_of(&line.split(' ').collect::<Vec<_>>());
    for wire in ["http", "socket"] {
        let figure = |metric: &str| figures[&format!("{metric} {wire} random 64 reads")];
        assert!(figure("rate") > 0.0 && figure("errors") < 1.0, "{figures:?}");
    }
}

#[test]
fn a_window_advances_with_deliveries() {
    for bench in [
        "chat --conversations 2 --members 3",
        "broadcast --namespace --subscribers 3",
        "broadcast --by followers --subscribers 2 --offline 5",
    ] {
        let line =
            format!("{bench} --spawn 1 --shards 1 --json --window 2 --warm-up 1 --seconds 2");
        let figures = figures_of(&line.split(' ').collect::<Vec<_>>());
        assert!(
            ["lost", "duplicates", "errors"].iter().all(|it| figures[*it] < 1.0),
            "{figures:?}"
        );
        assert!(figures["posts"] > 1.0 && figures["rate"] > 0.0, "{figures:?}");
    }
}

#[test]
fn webhooks_are_measured() {
    let figures = measure("webhooks", "--count 50");
    assert!(
        figures["lost with their posts"] < 1.0 && figures["rate replayed"] > 0.0,
        "{figures:?}"
    );
}

#[test]
fn no_request_fails_during_a_split() {
    let figures = measure("split", "--rate 50 --seconds 1");
    assert!(figures["errors"] < 1.0 && figures["max_ms split"] > 0.0, "{figures:?}");
}

#[test]
fn recommendations_are_measured() {
    let [follows, ratings] = ["bench-follows.txt", "bench-ratings.csv"]
        .map(|it| format!("{}/{it}", env!("CARGO_TARGET_TMPDIR")));
    // Of these friendships only the first is held out.
    fs::write(&follows, "1 6\n1 3\n6 3\n").expect("it can be written");
    let rows = "user,item,at\n1,7,1375315000\n1,8,1375315001\n2,7,1375315002\n2,8,1375315200\n2,9,1375315201\n";
    fs::write(&ratings, rows).expect("it can be written");
    let line = "recommend --spawn 1 --shards 1 --json --seconds 1 --rate 20";
    let files = ["--follows", &follows, "--ratings", &ratings];
    let figures = figures_of(&line.split(' ').chain(files).collect::<Vec<_>>());
    for (case, recall) in [("people", 100.0), ("posts", 50.0)] {
        assert!((figures[&format!("recall_at_10 {case}")] - recall).abs() < 1e-6, "{figures:?}");
    }
}

#[test]
fn search_is_measured() {
    let [texts, judged] = ["bench-texts.csv", "bench-judged.json"]
        .map(|it| format!("{}/{it}", env!("CARGO_TARGET_TMPDIR")));
    fs::write(&texts, "post\ngreen tea\n학교 가자\n").expect("it can be written");
    let set = r#"{"documents": ["green tea", "black tea cake"], "queries": [["green", [0]], ["cake", [0]]]}"#;
    fs::write(&judged, set).expect("it can be written");
    let line = "search --spawn 1 --shards 1 --json --rounds 1 --seconds 1 --rate 20 --scenarios queries,indexing";
    let figures = figures_of(
        &line.split(' ').chain(["--texts", &texts, "--relevance", &judged]).collect::<Vec<_>>(),
    );
    assert!((figures["ndcg_at_10 bench-judged roost"] - 50.0).abs() < 1e-6, "{figures:?}");
    assert!(
        ["visitors", "accounts", "tantivy", "posts with search"]
            .iter()
            .all(|it| figures[&format!("rate {it}")] > 0.0),
        "{figures:?}"
    );
}

#[test]
fn a_site_is_measured_beside_a_busy_client() {
    let line = "site --spawn 1 --shards 1 --json --seconds 1 --accounts 8 --rate 8 --upload 1 \
                --beside none,control,upload";
    let figures = figures_of(&line.split(' ').collect::<Vec<_>>());
    for metric in ["chat_p99_ms", "feed_p99_ms", "chat_to_control", "busy_share"] {
        assert!(figures.contains_key(&format!("{metric} upload")), "{metric}: {figures:?}");
    }
    for metric in ["deliveries upload", "cpu_per_request none", "peak_memory", "descriptors"] {
        assert!(figures[metric] > 0.0, "{metric}: {figures:?}");
    }
    assert!(figures.contains_key("elections"), "{figures:?}");
    for errors in ["errors control", "errors upload", "busy_errors upload", "broken_sockets"] {
        assert!(figures[errors] < 1.0, "{figures:?}");
    }
}

#[test]
fn sockets_miss_nothing_during_a_restart() {
    let figures = measure("rolling", "--sockets 10 --restarts 1");
    assert!(["lost", "duplicates", "errors"].iter().all(|it| figures[*it] < 1.0), "{figures:?}");
    assert!(figures["resumed"] >= 10.0 && figures["deliveries"] >= 10.0, "{figures:?}");
}

#[test]
fn throughput_is_measured_during_a_backup_and_a_join() {
    let figures = measure("backup", "--rows 1 --blobs 1 --in-flight 1 --rounds 1 --seconds 1");
    assert!(["share backup", "share join"].iter().all(|it| figures[*it] >= 0.0), "{figures:?}");
    assert!(figures["rate calm"] > 0.0 && figures["errors"] < 1.0, "{figures:?}");
}

#[test]
fn stores_are_measured_beside_redis() {
    let Some(redis) = tool("ROOST_TEST_REDIS_7_4") else { return };
    let line = "keys --spawn 1 --shards 1 --json --clients 2 --rounds 1 --seconds 0 --keys 50 \
                --expiring 70 --idle-seconds 1 --items 100 --backlog 30 --requests 64 --members 300 --redis-server";
    let figures = figures_of(&line.split(' ').chain([&*redis]).collect::<Vec<_>>());
    let of = |metric: &str| -> Vec<f64> {
        let named = figures.iter().filter(|it| it.0.split(' ').next() == Some(metric));
        named.map(|it| *it.1).collect()
    };
    assert_eq!(of("errors"), [0.0; 11], "{figures:?}");
    let rates = [("rate", 11), ("rate_per_cpu", 13), ("p99_ms", 11)];
    let ratios = [("share", 4), ("share_per_cpu", 6), ("cpu_ratio", 4)];
    for (metric, cases) in [rates, ratios].concat() {
        assert_eq!(of(metric).iter().filter(|it| **it > 0.0).count(), cases, "{figures:?}");
    }
    assert_eq!(of("members"), [300.0, 3.0]);
    assert_eq!((of("keys"), of("length")), (vec![70.0; 2], vec![30.0, 0.0, 0.0]));
    assert_eq!((of("idle_cpu").len(), of("idle_commits").len()), (3, 3), "{figures:?}");
}

#[test]
fn a_bench_that_is_stopped_leaves_neither_processes_nor_files() {
    for (signal, code, must_serve) in [(Signal::INT, 130, false), (Signal::TERM, 143, true)] {
        let mut bench = Bench::durable(&format!("bench-{code}"), &["--seconds", "600"]);
        wait_until("the cluster starts", || !bench.processes().is_empty());
        wait_until("the cluster serves", || !must_serve || bench.serves());
        assert_eq!(bench.files().len(), 1, "{signal:?}");
        bench.process.signal(signal).unwrap();
        let (status, out, error) = bench.end();
        assert_eq!((status.code(), &*out, &*error), (Some(code), "", ""), "{signal:?}");
        assert_eq!((bench.files(), bench.processes()), (vec![], vec![]), "{signal:?}");
    }
}

#[test]
fn the_bench_of_the_drive_sends_little_for_one_byte() {
    let sizes = ["--small", "120", "--large", "12", "--listed", "250", "--rounds", "1", "--json"];
    let mut bench = Bench::start(
        "bench-drive",
        &[&["drive", "--spawn", "1", "--shards", "2", "--watch"], &sizes[..]].concat(),
    );
    let (status, out, error) = bench.end();
    assert!(status.success(), "{status}: {error}");
    let figures: Vec<Figure> = out.lines().map(|it| serde_json::from_str(it).expect(it)).collect();
    let value = |metric| figures.iter().find(|it| it.metric == metric).expect(metric).value;
    assert!(value("sent") < 5.0 && value("requests") < 1.5, "{figures:?}");
    assert!(value("idle_cpu") < 1.0, "{figures:?}");
}

/// It fails unless the node and `DuckDB` alone count the events that were sent.
#[test]
fn the_bench_of_the_warehouse_counts_all_events() {
    let Some(duckdb) = tool("ROOST_TEST_DUCKDB") else { return };
    let arguments = ["warehouse", "--spawn", "1", "--events", "3000", "--duckdb", &duckdb];
    let (status, out, error) = Bench::start("bench-warehouse", &arguments).end();
    assert!(status.success() && out.contains("query_to_duckdb_alone"), "{status}: {out}{error}");
}

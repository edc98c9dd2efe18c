//! Command line and cases of `roost-bench site`. Latency counts from the due time of a request to its reply.

use std::collections::BTreeMap;
use std::hint::black_box;
use std::io;
use std::ops::Range;
use std::time::Duration;

use boot::world;
use clap::{Args, ValueEnum};
use futures::future::{join, join_all};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::requests::{SiteCallers, SiteFixture, SiteRequestKind};
use super::traffic::{ArrivalProcess, NOT_SENT, RequestSample, TrafficGenerator, TrafficSamples};
use crate::figure::{BenchFigure, as_count, as_float};
use crate::progress::BenchProgress;
use crate::served::files::failed;
use crate::served::operator::ServedError;
use crate::served::target::TargetOptions;

/// Load before each measurement, during which connections are opened.
const WARM_UP: Duration = Duration::from_secs(1);

/// The steady load, each kind with the number of chat messages per request. It begins in the order of [`METRICS`].
const STEADY: [(SiteRequestKind, u16); 7] = [
    (SiteRequestKind::Chat, 1),
    (SiteRequestKind::Feed, 2),
    (SiteRequestKind::Set, 8),
    (SiteRequestKind::Job, 16),
    (SiteRequestKind::Search, 16),
    (SiteRequestKind::Post, 40),
    (SiteRequestKind::Upload(16 << 10), 80),
];

/// Names of the median, the p99, and its ratio to the control's.
const METRICS: [[&str; 3]; 2] = [
    ["chat_p50_ms", "chat_p99_ms", "chat_to_control"],
    ["feed_p50_ms", "feed_p99_ms", "feed_to_control"],
];

/// Offset between the schedules of the steady load, so that their requests do not arrive in bursts.
const STAGGER: Duration = Duration::from_millis(7);

/// Offered load during the overload, as a multiple of the peak rate.
const OVERLOAD_FACTOR: f64 = 3.0;

/// Resolution of the recovery time.
const RECOVERY_STEP: Duration = Duration::from_millis(500);

/// Runs a site at fixed rates on a temporary cluster, with each system in turn as the busy neighbour.
#[derive(Args, Clone, Debug)]
pub(crate) struct SiteBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Cases to measure. Ratios to the control need `control` among them [default: all]
    #[arg(long, value_name = "CASE,...", value_enum, value_delimiter = ',')]
    beside: Vec<SiteLoadCase>,
    /// Duration of each case.
    #[arg(long, value_name = "SECONDS", default_value_t = 15,
          value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Number of accounts of the site.
    #[arg(long, value_name = "NUMBER", default_value_t = 256,
          value_parser = clap::value_parser!(u16).range(8..))]
    accounts: u16,
    /// Chat messages per second. The other requests of the site are proportional to it.
    #[arg(long, value_name = "NUMBER", default_value_t = 80,
          value_parser = clap::value_parser!(u16).range(2..=5_000))]
    rate: u16,
    /// Size of the busy client's uploads, in MiB.
    #[arg(long, value_name = "MIB", default_value_t = 32,
          value_parser = clap::value_parser!(u16).range(1..=1_024))]
    upload: u16,
    /// Size of the busy client's values, in MiB.
    #[arg(long, value_name = "MIB", default_value_t = 64,
          value_parser = clap::value_parser!(u8).range(1..=64))]
    value: u8,
    /// Keys of each of the busy client's `MSET` commands.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000,
          value_parser = clap::value_parser!(u32).range(1..=2_000_000))]
    keys: u32,
    /// Connections in the cases `connections` and `overload`.
    #[arg(long, value_name = "NUMBER", default_value_t = 4_096,
          value_parser = clap::value_parser!(u16).range(1..=16_384))]
    connections: u16,
    /// Followers in the case `fanout`. By default, posts to more than 10,000 are pulled instead of pushed.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000,
          value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    followers: u32,
    /// Repetitions of the cases on the same cluster. Each of several is also printed to standard error as it ends.
    #[arg(long, value_name = "NUMBER", default_value_t = 1,
          value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
}

/// The load beside the site, in the order of measurement.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum SiteLoadCase {
    /// No other load.
    None,
    /// A thread of the benchmark keeps a core busy.
    Control,
    /// One account uploads and deletes large files.
    Upload,
    /// One connection sends `MSET` with `--keys` keys.
    Mset,
    /// One connection runs a Lua loop of 3,000,000 steps.
    Script,
    /// One account reads its feed on 256 connections.
    Feeds,
    /// One account sends chat messages on 256 connections.
    Chat,
    /// One account searches on 64 connections.
    Search,
    /// The operator enqueues jobs on 64 connections.
    Jobs,
    /// One connection sets a key to large values.
    Values,
    /// One client pipelines requests on 128 connections, HTTP and Redis, and never reads.
    Deaf,
    /// One account reads its feed on `--connections` connections.
    Connections,
    /// One author with `--followers` followers posts as fast as the posts reach them.
    Fanout,
    /// All accounts offer three times the peak rate of feed pages and chat messages.
    Overload,
}

type SiteMeasurement = Result<Vec<BenchFigure>, ServedError>;

impl SiteBench {
    /// Measures the chosen cases on one cluster.
    pub(crate) async fn run(&self, progress: &BenchProgress) -> SiteMeasurement {
        world::raise_files();
        let fixture = SiteFixture::start(&self.target, self.accounts.into(), progress).await?;
        let mut figures = Vec::new();
        for number in 1..=self.rounds {
            let mut round = self.round(&fixture, progress).await?;
            if self.rounds > 1 {
                for figure in &mut round {
                    let space = if figure.case.is_empty() { "" } else { " " };
                    figure.case.insert_str(0, &format!("round {number}{space}"));
                    progress.aside(|| eprintln!("{figure}"));
                }
            }
            figures.extend(round);
        }
        figures.push(memory("peak_memory", fixture.nodes().memory_bytes_max("VmHWM")));
        figures.extend(fixture.elections().await.map(|it| figure("elections", as_float(it), "1")));
        figures.push(figure("broken_sockets", as_float(fixture.stop().await), "1"));
        Ok(figures)
    }

    /// Measures each chosen case once, and then the resources that the nodes hold.
    async fn round(&self, fixture: &SiteFixture, progress: &BenchProgress) -> SiteMeasurement {
        let mut figures = Vec::new();
        let cases = SiteLoadCase::value_variants().iter().copied();
        for case in cases.filter(|it| self.beside.is_empty() || self.beside.contains(it)) {
            let name = format!("{case:?}").to_lowercase();
            progress.begin(format!("measuring the case {name}"));
            let mut measured = Box::pin(self.measure(case, fixture, progress)).await?;
            measured.extend(ratios(&measured, &figures));
            for mut figure in measured {
                figure.case.insert_str(0, &name);
                figures.push(figure);
            }
        }
        // The nodes need a moment to close the connections of the last case.
        fixture.settle(Duration::from_secs(self.seconds)).await;
        let nodes = fixture.nodes();
        figures.extend([
            memory("anonymous_memory", nodes.memory_bytes_max("RssAnon")),
            figure("descriptors", as_float(nodes.descriptors_max()), "1"),
            figure("crashed_nodes", as_float(nodes.crashed_count()), "1"),
        ]);
        Ok(figures)
    }

    async fn measure(
        &self,
        case: SiteLoadCase,
        fixture: &SiteFixture,
        progress: &BenchProgress,
    ) -> SiteMeasurement {
        let mut callers = &fixture.busy;
        let (work, connections) = match case {
            SiteLoadCase::None => return Ok(self.undisturbed(fixture).await),
            SiteLoadCase::Control => return self.control(fixture).await,
            SiteLoadCase::Upload => (SiteRequestKind::Upload(usize::from(self.upload) << 20), 1),
            SiteLoadCase::Mset => (SiteRequestKind::Mset(self.keys), 1),
            SiteLoadCase::Script => (SiteRequestKind::Script, 1),
            SiteLoadCase::Feeds => (SiteRequestKind::Feed, 256),
            SiteLoadCase::Chat => (SiteRequestKind::Chat, 256),
            SiteLoadCase::Search => (SiteRequestKind::Search, 64),
            SiteLoadCase::Jobs => (SiteRequestKind::Job, 64),
            SiteLoadCase::Values => (SiteRequestKind::Value(usize::from(self.value) << 20), 1),
            SiteLoadCase::Deaf => return self.deaf(fixture).await,
            SiteLoadCase::Connections => (SiteRequestKind::Feed, self.connections),
            SiteLoadCase::Fanout => {
                callers = fixture.author(self.followers, progress).await?;
                // The second post keeps the author's queue of pushes from running empty.
                (SiteRequestKind::Fanout, 2)
            }
            SiteLoadCase::Overload => return self.overload(fixture).await,
        };
        let traffic = TrafficGenerator { work, connections, arrivals: ArrivalProcess::Closed };
        let alone = traffic.run_isolated(callers, self.window(fixture, 3).await).await?;
        let window = self.window(fixture, 1).await;
        let busy = traffic.run_isolated(callers, window.clone());
        let (busy, mut figures) = join(busy, self.observe(fixture, window)).await;
        let busy = busy?;
        figures.extend([
            figure("busy_rate", busy.rate(), "1/s"),
            figure("busy_rate_alone", alone.rate(), "1/s"),
            figure("busy_share", 100.0 * ratio(busy.rate(), alone.rate()), "%"),
        ]);
        figures.extend(errors("busy_errors", alone.all.iter().chain(&busy.all)));
        Ok(figures)
    }

    async fn undisturbed(&self, fixture: &SiteFixture) -> Vec<BenchFigure> {
        let window = self.window(fixture, 1).await;
        let cpu = async {
            sleep_until(window.start).await;
            let before = fixture.nodes().used().cpu;
            sleep_until(window.end).await;
            fixture.nodes().used().cpu.saturating_sub(before)
        };
        let (cpu, mut figures) = join(cpu, self.observe(fixture, window.clone())).await;
        let rate: u64 = STEADY.iter().map(|it| u64::from(self.rate.div_ceil(it.1))).sum();
        let micros = 1e6 * cpu.as_secs_f64() / as_float(rate * self.seconds);
        figures.push(figure("cpu_per_request", micros, "us"));
        figures
    }

    async fn control(&self, fixture: &SiteFixture) -> SiteMeasurement {
        let window = self.window(fixture, 1).await;
        let end = window.end;
        let spinning = spawn_blocking(move || {
            while Instant::now() < end {
                black_box(end);
            }
        });
        let figures = self.observe(fixture, window).await;
        spinning.await.map_err(failed)?;
        Ok(figures)
    }

    async fn deaf(&self, fixture: &SiteFixture) -> SiteMeasurement {
        let window = self.window(fixture, 1).await;
        let opening = open(&fixture.busy, window.end);
        let (streams, mut figures) = join(opening, self.observe(fixture, window)).await;
        figures.push(figure("busy_connections", as_float(streams?.len() as u64), "1"));
        Ok(figures)
    }

    async fn overload(&self, fixture: &SiteFixture) -> SiteMeasurement {
        let usual = self.steady(fixture, self.window(fixture, 3).await).await;
        let closed = TrafficGenerator {
            work: SiteRequestKind::Mixed,
            connections: 256,
            arrivals: ArrivalProcess::Closed,
        };
        let saturate =
            async || closed.run_isolated(&fixture.site, self.window(fixture, 1).await).await;
        let peak = saturate().await?.rate();

        let arrivals = ArrivalProcess::Overload(as_count(OVERLOAD_FACTOR * peak).max(1));
        let open = TrafficGenerator { connections: self.connections, arrivals, ..closed };
        let window = self.window(fixture, 1).await;
        let end = window.end;
        let after = async {
            sleep_until(end).await;
            self.steady(fixture, end..end + Duration::from_secs(self.seconds)).await
        };
        let (flood, after) = join(open.run_isolated(&fixture.site, window), after).await;
        // The site has more data afterwards, and the machine may have another speed.
        let (flood, peak) = (flood?, peak.midpoint(saturate().await?.rate()));

        let sent = flood.measured().filter(|it| it.error.as_deref() != Some(NOT_SENT)).count();
        let offered = as_float(sent as u64) / as_float(self.seconds);
        let pairs = usual.iter().zip(&after).take(METRICS.len());
        let recovered = pairs.map(|(usual, after)| recovery(usual, after, end)).fold(0.0, f64::max);
        let mut figures = vec![
            figure("peak_rate", peak, "1/s"),
            figure("offered_to_peak", ratio(offered, peak), "1"),
            figure("goodput", flood.rate(), "1/s"),
            figure("goodput_share", 100.0 * ratio(flood.rate(), peak), "%"),
            figure("recovery", recovered, "s"),
        ];
        figures.extend(errors("overload_errors", flood.measured()));
        figures.extend(errors("errors", after.iter().flat_map(|it| &it.all)));
        Ok(figures)
    }

    /// Lets the cluster settle. Returns the next window to measure, which lasts `--seconds` divided by `divisor`.
    async fn window(&self, fixture: &SiteFixture, divisor: u32) -> Range<Instant> {
        let duration = Duration::from_secs(self.seconds);
        fixture.settle(duration).await;
        let start = Instant::now() + WARM_UP;
        start..start + duration / divisor
    }

    /// Runs the steady load, and returns its figures.
    async fn observe(&self, fixture: &SiteFixture, window: Range<Instant>) -> Vec<BenchFigure> {
        let before = fixture.deliveries();
        let (site, mut figures) = (self.steady(fixture, window).await, Vec::new());
        for (samples, [median, tail, _]) in site.iter().zip(METRICS) {
            let took = samples.latencies();
            figures.extend([figure(median, took.ms(500), "ms"), figure(tail, took.ms(990), "ms")]);
        }
        figures.push(figure("deliveries", as_float(fixture.deliveries() - before), "1"));
        figures.extend(errors("errors", site.iter().flat_map(|it| &it.all)));
        figures
    }

    /// Runs the steady load, with connections for one second of requests. Returns samples in the order of [`STEADY`].
    async fn steady(&self, fixture: &SiteFixture, window: Range<Instant>) -> Vec<TrafficSamples> {
        let generators = (0_u32..).zip(STEADY).map(|(index, (work, divisor))| {
            let (rate, window) = (self.rate.div_ceil(divisor), window.clone());
            let traffic = TrafficGenerator {
                work,
                connections: rate,
                arrivals: ArrivalProcess::Open(rate.into()),
            };
            async move {
                sleep(STAGGER * index).await;
                traffic.run(&fixture.site, window).await
            }
        });
        join_all(generators).await
    }
}

/// Returns the seconds from `since` to the end of the last step in which more than a tenth of the requests failed or
/// took over twice the usual p99.
fn recovery(usual: &TrafficSamples, after: &TrafficSamples, since: Instant) -> f64 {
    let limit = Duration::from_secs_f64(2.0 * usual.latencies().ms(990) / 1e3);
    let mut steps: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    for sample in after.measured() {
        let index = as_count((sample.due - since).div_duration_f64(RECOVERY_STEP));
        let (slow, total) = steps.entry(index).or_default();
        *slow += u64::from(sample.error.is_some() || sample.took > limit);
        *total += 1;
    }
    let last = steps.into_iter().rfind(|&(_, (slow, total))| 10 * slow > total);
    last.map_or(0.0, |(index, _)| as_float(index + 1) * RECOVERY_STEP.as_secs_f64())
}

/// Divides the p99s of a case by those of the control, if that is among the earlier figures.
fn ratios(measured: &[BenchFigure], earlier: &[BenchFigure]) -> Vec<BenchFigure> {
    let compared = METRICS.into_iter().filter_map(|[_, tail, metric]| {
        let own = measured.iter().find(|it| it.metric == tail)?;
        let control = earlier.iter().find(|it| it.metric == tail && it.case == "control")?;
        Some(figure(metric, ratio(own.value, control.value), "1"))
    });
    compared.collect()
}

/// Counts failed requests, in total and by error code. The code becomes a suffix of the case.
fn errors<'a>(
    metric: &'static str,
    samples: impl Iterator<Item = &'a RequestSample>,
) -> Vec<BenchFigure> {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for code in samples.filter_map(|it| it.error.as_deref()) {
        *counts.entry(code).or_default() += 1;
    }
    let mut figures = vec![figure(metric, as_float(counts.values().sum()), "1")];
    for (code, count) in counts {
        figures.push(BenchFigure {
            case: format!(": {code}"),
            ..figure(metric, as_float(count), "1")
        });
    }
    figures
}

/// Divides, with 0 for a base of 0: JSON has no infinity.
fn ratio(value: f64, base: f64) -> f64 {
    if base > 0.0 { value / base } else { 0.0 }
}

fn memory(metric: &'static str, bytes: u64) -> BenchFigure {
    figure(metric, as_float(bytes >> 10) / 1_024.0, "MiB")
}

fn figure(metric: &'static str, value: f64, unit: &'static str) -> BenchFigure {
    BenchFigure::new("site", metric, value, unit)
}

// A client that pipelines requests on many connections and never reads the replies.

/// Connections, half of them over HTTP and half over the Redis protocol.
const CONNECTIONS: usize = 128;

/// Requests on each connection. They fit into its socket buffers, and their replies do not.
const PIPELINE_REQUESTS: usize = 1_000;

/// The key that is requested.
const KEY: &str = "unread";

/// Size of its value.
const VALUE_BYTES: usize = 64 << 10;

/// Returns the connections whose requests were sent before the deadline. Dropping them ends the load.
pub(super) async fn open(callers: &SiteCallers, deadline: Instant) -> io::Result<Vec<TcpStream>> {
    callers.store.connect(0).await?.call(&["SET", KEY, &"x".repeat(VALUE_BYTES)]).await?;
    let opening = (0..CONNECTIONS).map(|number| async move {
        let stream = if number < CONNECTIONS / 2 {
            timeout_at(deadline, request_feeds(callers, number)).await
        } else {
            timeout_at(deadline, request_values(callers, number)).await
        };
        stream.ok()?.ok()
    });
    Ok(join_all(opening).await.into_iter().flatten().collect())
}

async fn request_feeds(callers: &SiteCallers, number: usize) -> io::Result<TcpStream> {
    let url = &callers.urls[number % callers.urls.len()];
    let host = url.trim_start_matches("http://").trim_end_matches('/');
    let token = &callers.members[0].token;
    let request = format!(
        "GET /v2/me/feed HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {token}\r\n\r\n"
    );
    let mut stream = TcpStream::connect(host).await?;
    stream.write_all(request.repeat(PIPELINE_REQUESTS).as_bytes()).await?;
    Ok(stream)
}

async fn request_values(callers: &SiteCallers, number: usize) -> io::Result<TcpStream> {
    callers.store.connect(number).await?.send_unread(&["GET", KEY], PIPELINE_REQUESTS).await
}

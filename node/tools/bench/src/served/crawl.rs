//! The crawler on a generated web, whose hosts are loopback addresses of this process; beside Scrapy, if that is named.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Path as Named;
use axum::http::Method;
use axum::response::Html;
use axum::routing::get;
use clap::Args;
use serde_json::json;
use tasks::Shared;
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::operator::{BenchOperatorClient, ServedError};
use super::program::locate;
use super::target::TargetOptions;
use crate::figure::{BenchFigure, as_float};
use crate::progress::BenchProgress;

const PAGE_BYTES: usize = 20_000;

/// Links of a page to new pages of its host. It has as many to the first ones, as menus do, and one to the next host.
const CHILDREN: u64 = 8;

/// Poll interval for the end of the crawl.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A spider for Scrapy with the same politeness, which also extracts the text.
const SPIDER: &str = r#"
import os, scrapy
class Spider(scrapy.Spider):
    name = "web"
    start_urls = os.environ["SEEDS"].split()
    custom_settings = {"ROBOTSTXT_OBEY": True, "CONCURRENT_REQUESTS": 256, "CONCURRENT_REQUESTS_PER_DOMAIN": 1,
        "DOWNLOAD_DELAY": int(os.environ["PAUSE_MS"]) / 1000, "RANDOMIZE_DOWNLOAD_DELAY": False, "LOG_LEVEL": "ERROR",
        "SCHEDULER_PRIORITY_QUEUE": "scrapy.pqueues.DownloaderAwarePriorityQueue", "TELNETCONSOLE_ENABLED": False,
        "HTTPPROXY_ENABLED": False, "CLOSESPIDER_TIMEOUT": 60}
    def parse(self, response):
        yield {"text": " ".join(response.css("body ::text").getall())}
        yield from response.follow_all(css="a")
"#;

/// Crawls a generated web of pages of 20 kB.
#[derive(Args, Clone, Debug)]
pub(crate) struct CrawlBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Number of pages.
    #[arg(long, value_name = "NUMBER", default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    pages: u64,
    /// Number of hosts.
    #[arg(long, value_name = "NUMBER", default_value_t = 200, value_parser = clap::value_parser!(u8).range(1..=250))]
    hosts: u8,
    /// Pause between two requests to a host.
    #[arg(long, value_name = "MS", default_value_t = 20)]
    pause_ms: u32,
    /// Has the pages indexed for search.
    #[arg(long)]
    search: bool,
    /// The program `scrapy`, which then crawls the same web for up to a minute.
    #[arg(long, value_name = "FILE")]
    scrapy: Option<PathBuf>,
}

/// The requests that the hosts have received.
#[derive(Default)]
struct CrawlVisits {
    requests: u64,
    latest: BTreeMap<usize, Instant>,
    gap_min: Option<Duration>,
}

impl CrawlBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let target =
            self.target.with_variable("ROOST_CRAWLER", "{allowed_networks = '127.0.61.0/24'}");
        let (cluster, spawned) =
            target.spawn("it has to allow loopback addresses", progress).await?;
        let visits = Arc::new(Shared::<CrawlVisits>::default());
        let (seeds, _servers) = self.serve(&visits).await?;

        progress.begin(format!("crawling {} pages", self.pages));
        let operator = BenchOperatorClient::new(&spawned.urls()[0], &cluster.token)?;
        let settings = json!({ "seeds": seeds, "pages_max": 2 * self.pages + 250, "pause_ms": self.pause_ms, "is_searchable": self.search });
        let (began, before, mut early) = (Instant::now(), spawned.used(), None);
        let mut crawl = operator.send(Method::POST, "crawls", Some(settings)).await?;
        while crawl["state"] == "running" {
            sleep(POLL_INTERVAL).await;
            crawl = operator
                .get(&format!("crawls/{}", crawl["crawl"].as_str().unwrap_or_default()))
                .await?;
            if early.is_none() && crawl["counts"]["stored"].as_u64() >= Some(self.pages / 10) {
                early = Some(spawned.resident_kib()?);
            }
        }
        let (took, cpu) = (began.elapsed(), spawned.used().since(before).cpu);
        let (seen, stored) =
            (visits.with(std::mem::take), crawl["counts"]["stored"].as_u64().unwrap_or(0));
        if stored < self.pages || seen.requests != stored {
            return Err(ServedError::Other(format!(
                "{} requests have led to {crawl}",
                seen.requests
            )));
        }
        let figure = |metric, value, unit| BenchFigure::new("crawl", metric, value, unit);
        let end = spawned.resident_kib()?;
        let [early, end] = [early.unwrap_or(end), end].map(|it| it.map(|kib| as_float(kib >> 10)));
        let mut figures = vec![
            figure("pages_per_second", as_float(stored) / took.as_secs_f64(), "pages/s"),
            figure("cpu_per_page_us", cpu.as_secs_f64() * 1e6 / as_float(stored), "µs"),
            figure("gap_min_ms", seen.gap_min.unwrap_or_default().as_secs_f64() * 1e3, "ms"),
            figure("anonymous_after_a_tenth_mib", early[0], "MiB"),
            figure("anonymous_at_the_end_mib", end[0], "MiB"),
            figure("mapped_after_a_tenth_mib", early[1], "MiB"),
            figure("mapped_at_the_end_mib", end[1], "MiB"),
        ];
        if let Some(scrapy) = &self.scrapy {
            progress.begin("crawling with Scrapy");
            let took = self.run_scrapy(scrapy, &spawned.data().join("spider.py"), &seeds).await?;
            let rate = as_float(visits.with(|it| it.requests)) / took.as_secs_f64();
            figures.push(figure("scrapy_pages_per_second", rate, "pages/s"));
        }
        Ok(figures)
    }

    /// Starts the hosts, and returns their first pages.
    async fn serve(
        &self,
        visits: &Arc<Shared<CrawlVisits>>,
    ) -> Result<(Vec<String>, JoinSet<std::io::Result<()>>), ServedError> {
        let mut listeners = Vec::new();
        for host in 1..=self.hosts {
            listeners.push(TcpListener::bind((Ipv4Addr::new(127, 0, 61, host), 0)).await?);
        }
        let addresses =
            listeners.iter().map(TcpListener::local_addr).collect::<Result<Vec<_>, _>>()?;
        let (pages, mut servers) = (self.pages.div_ceil(self.hosts.into()), JoinSet::new());
        for (host, listener) in listeners.into_iter().enumerate() {
            let (visits, next) = (Arc::clone(visits), addresses[(host + 1) % addresses.len()]);
            let show = async move |Named(number): Named<u64>| {
                visits.with(|it| {
                    let gap = it.latest.insert(host, Instant::now()).map(|before| before.elapsed());
                    (it.requests, it.gap_min) =
                        (it.requests + 1, it.gap_min.into_iter().chain(gap).min());
                });
                Html(page(host as u64, number, pages, next))
            };
            servers.spawn(
                axum::serve(listener, Router::new().route("/pages/{number}", get(show)))
                    .into_future(),
            );
        }
        Ok((addresses.iter().map(|it| format!("http://{it}/pages/0")).collect(), servers))
    }

    async fn run_scrapy(
        &self,
        scrapy: &Path,
        spider: &Path,
        seeds: &[String],
    ) -> Result<Duration, ServedError> {
        std::fs::write(spider, SPIDER)?;
        let (mut command, began) = (Command::new(locate(scrapy)?), Instant::now());
        command
            .arg("runspider")
            .arg(spider)
            .env("SEEDS", seeds.join(" "))
            .env("PAUSE_MS", self.pause_ms.to_string());
        let status = command.kill_on_drop(true).status().await?;
        status
            .success()
            .then(|| began.elapsed())
            .ok_or_else(|| ServedError::Other(format!("Scrapy: {status}")))
    }
}

/// A page with paragraphs of words out of 4,096.
fn page(host: u64, number: u64, pages: u64, next: SocketAddr) -> String {
    const SYLLABLES: [&str; 16] = [
        "ba", "ce", "di", "fo", "gu", "ha", "je", "ki", "lo", "mu", "na", "pe", "ri", "so", "tu",
        "va",
    ];
    let mut html = format!(
        "<!doctype html><title>Page {number}</title><body><a href='http://{next}/pages/{number}'>next</a>"
    );
    for to in (0..CHILDREN)
        .chain(number * CHILDREN + 1..=(number + 1) * CHILDREN)
        .filter(|it| *it < pages)
    {
        write!(html, "<a href='/pages/{to}'>more</a>").expect("a string takes any text");
    }
    let mut noise = [0; PAGE_BYTES / 4];
    blake3::Hasher::new()
        .update(&[host.to_le_bytes(), number.to_le_bytes()].concat())
        .finalize_xof()
        .fill(&mut noise);
    for [first, second] in noise.as_chunks().0 {
        html.extend([first >> 4, first & 15, second >> 4].map(|it| SYLLABLES[usize::from(it)]));
        html.push_str(if *second < 4 { ".</p><p class='text'>" } else { " " });
    }
    html.push_str(&" ".repeat(PAGE_BYTES.saturating_sub(html.len())));
    html
}

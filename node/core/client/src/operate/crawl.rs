//! `roost crawls`: starts a crawl and shows its progress; lists crawls.

use axum::http::Method;
use clap::{Args, Subcommand};
use serde::Deserialize;
use serde_json::{Value, json};

use super::moves::word;
use super::options::{ClientOptions, OperateError, WaitArgs, hint, print, read};
use super::table::TextTable;

/// The verbs of `roost crawls` that show progress.
#[derive(Clone, Debug, Subcommand)]
pub enum CrawlVerb {
    /// Lists the crawls with their progress.
    #[command(after_help = "Examples:\n  roost crawls list")]
    List(ClientOptions),
    /// Crawls from some URLs, and shows the progress. It fails unless the crawl ends with a page.
    #[command(after_help = "Examples:\n  \
        roost crawls start https://example.com/docs/ --scope folder --search --archive anna web")]
    Start(Box<StartCrawlArgs>),
}

/// A crawl to start.
#[derive(Args, Clone, Debug)]
pub struct StartCrawlArgs {
    /// Where the crawl begins.
    #[arg(value_name = "URL", required = true)]
    seeds: Vec<String>,
    /// Which links are followed; `host` by default.
    #[arg(long, value_parser = ["folder", "host", "domain", "any"])]
    scope: Option<String>,
    /// Most links from a seed to a page; 50 by default.
    #[arg(long, value_name = "LINKS")]
    depth: Option<u32>,
    /// Most pages; 100,000 by default.
    #[arg(long, value_name = "COUNT")]
    pages: Option<u32>,
    /// Pause between two requests to a host; 1,000 by default.
    #[arg(long, value_name = "MS")]
    pause_ms: Option<u32>,
    /// Lets everyone find the pages by search.
    #[arg(long)]
    search: bool,
    /// Writes WARC files to this bucket of this account.
    #[arg(long, num_args = 2, value_names = ["HANDLE", "BUCKET"], value_parser = word)]
    archive: Vec<String>,
    /// Also archives the pictures, styles, scripts and fonts of the pages.
    #[arg(long, requires = "archive")]
    requisites: bool,
    /// Also fetches addresses that look like a crawler trap.
    #[arg(long)]
    follow_traps: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

#[derive(Deserialize)]
struct CrawlBody {
    crawl: String,
    seed: String,
    state: String,
    reason: Option<String>,
    counts: CrawlCountsBody,
    queued: u64,
    hosts: u64,
}

#[derive(Deserialize)]
struct CrawlCountsBody {
    stored: u64,
    duplicates: u64,
    failed: u64,
    skipped: u64,
}

impl CrawlVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        match self {
            Self::List(client) => list(&client).await,
            Self::Start(crawl) => crawl.run().await,
        }
    }
}

impl StartCrawlArgs {
    async fn run(&self) -> Result<(), OperateError> {
        let (client, answer) = (&self.waiting.client, self.start().await?);
        let view: CrawlBody = read(&answer)?;
        let summary = format!("Crawl {} is {}: {}.", view.crawl, view.state, view.progress());
        // It may contain text from the crawled site.
        let reason = view.reason.map(|it| it.replace(char::is_control, " "));
        if matches!(&*view.state, "running" | "done") {
            print(client, &answer, &format!("{summary}\n{}", reason.unwrap_or_default()));
            return Ok(());
        }
        print(client, &answer, &summary);
        let reason = reason.unwrap_or_else(|| "An operator has stopped it.".to_owned());
        Err(OperateError::Refused(format!("crawl_{}: {reason}", view.state)))
    }

    async fn start(&self) -> Result<Value, OperateError> {
        let client = &self.waiting.client;
        let mut body = json!({ "seeds": self.seeds, "scope": self.scope, "depth_max": self.depth,
            "pages_max": self.pages, "pause_ms": self.pause_ms, "is_searchable": self.search,
            "archives_requisites": self.requisites.then_some(true), "follows_traps": self.follow_traps.then_some(true) });
        body.as_object_mut().expect("it is made as one").retain(|_, it| !it.is_null());
        if let [handle, bucket] = &self.archive[..] {
            let owner = client.request(Method::GET, format!("/v2/handles/{handle}"), None).await?;
            body["archive"] = json!({ "owner": owner["user"], "bucket": bucket });
        }
        let started = client.send(Method::POST, "crawls", Some(body)).await?;
        let path = format!("crawls/{}", read::<CrawlBody>(&started)?.crawl);
        let progress = |it: &CrawlBody| Ok((it.state == "running").then(|| it.progress()));
        Ok(self.waiting.follow(&path, started, progress).await?.0)
    }
}

async fn list(client: &ClientOptions) -> Result<(), OperateError> {
    let (answer, crawls) = client.list::<CrawlBody>("crawls").await?;
    let mut table = TextTable::new(&["crawl", "state", "seed", "progress"]);
    for it in crawls {
        let progress = it.progress();
        table.row(vec![it.crawl, it.state, it.seed.replace(char::is_control, " "), progress]);
    }
    print(client, &answer, &table.to_string());
    hint(client, &answer["items"], "There are no crawls. Start one with `roost crawls start URL`.");
    Ok(())
}

impl CrawlBody {
    fn progress(&self) -> String {
        let CrawlCountsBody { stored, duplicates, failed, skipped } = self.counts;
        let (queued, hosts) = (self.queued, self.hosts);
        format!(
            "{stored} stored, {duplicates} duplicates, {failed} failed, {skipped} skipped, {queued} queued, {hosts} hosts"
        )
    }
}

//! The robots.txt of a batch: stored, or fetched first. Source: RFC 9309, 2.3.

use std::fmt::Write;
use std::time::Duration;

use crawler::crawls::api::{HostFailure, ROBOTS_BYTES_MAX, StoreRobots, Validators};
use gateway::job_runner::Failure;
use web_pages::Robots;

use crate::batch::{CrawlBatch, call, host_failure};
use crate::fetcher::REDIRECTS_MAX;

/// Most of the file that is read, in bytes.
const FILE_BYTES_MAX: usize = 512 << 10;

/// Most of its sitemaps that are read.
const SITEMAPS_MAX: usize = 50;

/// Longest `Crawl-delay`. A host that asks for more is not crawled.
const DELAY_MAX: Duration = Duration::from_mins(10);

impl CrawlBatch<'_> {
    /// Yields the rules, and takes their delay and their sitemaps.
    pub(crate) async fn robots(&mut self) -> Result<Result<Robots, HostFailure>, Failure> {
        let robots = if let Some(rules) = &self.view.robots {
            Robots::parse(rules.as_bytes())
        } else {
            let robots = match self.fetch_robots().await {
                Ok(robots) => robots,
                Err(failure) => return Ok(Err(failure)),
            };
            let mut rules = robots.compact();
            for url in robots.sitemaps().iter().take(SITEMAPS_MAX) {
                write!(rules, "\nSitemap: {url}").expect("a string takes any text");
            }
            if rules.len() <= ROBOTS_BYTES_MAX {
                call(
                    self.client,
                    self.host,
                    &StoreRobots { origin: self.view.origin.clone(), rules },
                )
                .await?;
            }
            robots
        };
        let delay = robots.delay().unwrap_or_default();
        if delay > DELAY_MAX {
            let failure = host_failure("its Crawl-delay is above 10 minutes");
            return Ok(Err(HostFailure { is_permanent: true, ..failure }));
        }
        self.pause = self.pause.max(delay);
        if !self.settings.ignores_sitemaps && self.settings.depth_max > 0 {
            for url in robots.sitemaps().iter().take(SITEMAPS_MAX) {
                self.links.add_sitemap(url, 0);
            }
        }
        Ok(Ok(robots))
    }

    /// Without the file all is allowed; while its server fails, nothing is.
    async fn fetch_robots(&mut self) -> Result<Robots, HostFailure> {
        let of_robots =
            |it: HostFailure| HostFailure { why: format!("robots.txt: {}", it.why), ..it };
        let mut url = format!("{}/robots.txt", self.view.origin);
        for _ in 0..=REDIRECTS_MAX {
            let fetch =
                self.get(&url, &Validators::default(), FILE_BYTES_MAX).await.map_err(of_robots)?;
            let status = fetch.head.status;
            match fetch.redirect() {
                Some(next) => url = next,
                None if status.is_success() => {
                    let file = fetch.content().map_err(|why| of_robots(host_failure(&why)))?;
                    return Ok(Robots::parse(&file));
                }
                None if status.is_server_error() => {
                    return Err(of_robots(host_failure(&format!("status {}", status.as_u16()))));
                }
                None => break,
            }
        }
        Ok(Robots::parse(b""))
    }
}

//! The scope of a crawl, and the way of links to the entities of their hosts.

use std::collections::{BTreeMap, BTreeSet};

use crawler::crawls::api::{
    AddLinks, CrawlId, CrawlScope, CrawlSettings, HostName, Link, PageNote, WantTurns, fingerprint,
};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::job_runner::Failure;
use runtime::client::Client;
use web_pages::{is_trap, normalize, pattern};

use crate::batch::call;
use crate::fetcher::REDIRECTS_MAX;

/// Most bytes of the items of one command.
const COMMAND_BYTES_MAX: usize = 56_000;

/// Bytes that an item costs besides its texts. It bounds the items of a command to 500.
const ITEM_BYTES: usize = 112;

/// Commands of a batch that are under way at once.
const COMMANDS_AT_ONCE: usize = 32;

/// Longest host, in bytes. Source: RFC 1035, 2.3.4.
const HOST_BYTES_MAX: usize = 253;

/// Most links of a batch: those of two full sitemaps.
const LINKS_MAX: usize = 100_000;

const TOO_DEEP: &str = "beyond depth_max";
const TRAP_SHAPED: &str = "shaped like a trap";

/// How an address was first found. It is mixed into [`Link::pattern`], so traps are counted apart for each.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum DiscoverySource {
    /// As a seed, or on a page of another pattern, such as a list of products.
    Listed = 0,
    /// On a page of its own pattern, as the months of a calendar are.
    Chained = 1,
    /// As something that a page needs to be shown.
    Requisite = 2,
}

impl DiscoverySource {
    pub(crate) fn of(link: &Link) -> Self {
        let mark = link.pattern ^ pattern(&link.url);
        [Self::Chained, Self::Requisite]
            .into_iter()
            .find(|it| *it as u64 == mark)
            .unwrap_or(Self::Listed)
    }
}

/// A link that is not followed: the reason, and its URL.
pub(crate) type Unfollowed = (&'static str, String);

/// The links that a job has found.
pub(crate) struct DiscoveredLinks<'a> {
    crawl: CrawlId,
    settings: &'a CrawlSettings,
    /// The folders of the seeds, by their hosts without `www.`.
    seeds: BTreeMap<String, Vec<String>>,
    /// Each with its place, because the order of a page is that of its queue.
    found: BTreeMap<String, (usize, Link)>,
    /// The refused links that make the crawl incomplete, with the reasons.
    cut: BTreeMap<String, &'static str>,
}

impl<'a> DiscoveredLinks<'a> {
    pub(crate) fn new(crawl: CrawlId, settings: &'a CrawlSettings) -> Self {
        let mut seeds = BTreeMap::<_, Vec<_>>::new();
        for url in settings.seeds.iter().filter_map(|it| normalize(it, None)) {
            let (host, path) = split(&url);
            let folder =
                path.split('?').next().and_then(|it| it.rsplit_once('/')).map_or("", |it| it.0);
            seeds.entry(bare(host).to_owned()).or_default().push(format!("{folder}/"));
        }
        Self { crawl, settings, seeds, found: BTreeMap::new(), cut: BTreeMap::new() }
    }

    /// The seeds of a crawl, whatever it excludes.
    pub(crate) fn seeds(crawl: CrawlId, settings: &'a CrawlSettings) -> Self {
        let mut links = Self::new(crawl, settings);
        for url in settings.seeds.iter().filter_map(|it| normalize(it, None)) {
            links.insert(link(url, 0, 0));
        }
        links
    }

    pub(crate) fn is_in_scope(&self, url: &str) -> bool {
        self.refusal(url, 0).is_none()
    }

    /// Why the crawl takes no page at this address and depth, if so.
    pub(crate) fn refusal(&self, url: &str, depth: u32) -> Option<&'static str> {
        let (host, path) = split(url);
        let is_within = match self.settings.scope {
            CrawlScope::Folder => self
                .seeds
                .get(bare(host))
                .is_some_and(|all| all.iter().any(|it| path.starts_with(it))),
            CrawlScope::Host => self.seeds.contains_key(bare(host)),
            CrawlScope::Domain => {
                std::iter::successors(Some(host), |it| Some(it.split_once('.')?.1))
                    .any(|it| self.seeds.contains_key(it))
            }
            CrawlScope::Any => true,
        };
        if !is_within {
            Some("out of scope")
        } else if depth > self.settings.depth_max {
            Some(TOO_DEEP)
        } else {
            self.exclusion(url)
        }
    }

    fn exclusion(&self, url: &str) -> Option<&'static str> {
        if self.settings.exclude.iter().any(|it| url.contains(it)) {
            Some("excluded")
        } else {
            (!self.settings.follows_traps && is_trap(url)).then_some(TRAP_SHAPED)
        }
    }

    /// Adds the links of a page, a sitemap or a redirect, and returns those that the crawl refuses.
    pub(crate) fn add(
        &mut self,
        from: &Link,
        urls: impl IntoIterator<Item = String>,
        depth: u32,
        hops: u8,
    ) -> Vec<Unfollowed> {
        let (own, mut refused) = (pattern(&from.url), Vec::new());
        for url in urls {
            if self.found.contains_key(&url) {
                continue;
            }
            if let Some(why) = self.refusal(&url, depth) {
                refused.push((why, url));
            } else {
                let link = link(url, depth, hops);
                let source = if link.pattern == own {
                    DiscoverySource::Chained
                } else {
                    DiscoverySource::Listed
                };
                self.insert(Link { pattern: link.pattern ^ source as u64, ..link });
            }
        }
        refused
    }

    /// Adds requisites, whatever the scope and the depth, and returns those that the crawl refuses.
    pub(crate) fn add_requisites(
        &mut self,
        urls: Vec<String>,
        depth: u32,
        hops: u8,
    ) -> Vec<Unfollowed> {
        let mut refused = Vec::new();
        for url in urls {
            if let Some(why) =
                self.exclusion(&url).or((hops > REDIRECTS_MAX).then_some("nested too deeply"))
            {
                refused.push((why, url));
            } else if !self.found.contains_key(&url) {
                let link = link(url, depth, hops);
                self.insert(Link {
                    pattern: link.pattern ^ DiscoverySource::Requisite as u64,
                    ..link
                });
            }
        }
        refused
    }

    /// Remembers a refused link, unless the crawl does not want it anyway.
    pub(crate) fn note_refusal(&mut self, url: &str, why: &'static str) {
        if matches!(why, TOO_DEEP | TRAP_SHAPED)
            && self.cut.len() < LINKS_MAX
            && self.exclusion(url).is_none_or(|it| it == TRAP_SHAPED)
        {
            self.cut.insert(url.to_owned(), why);
        }
    }

    /// The remembered refusals, without the addresses that it has taken from elsewhere.
    pub(crate) fn cut_links(&self) -> Vec<PageNote> {
        let cut = self.cut.iter().filter(|it| !self.found.contains_key(it.0));
        cut.map(|(url, why)| PageNote {
            page: fingerprint(url.as_bytes()),
            text: format!("{url:.200} are {why}"),
        })
        .collect()
    }

    /// A sitemap may be outside of the folder of a seed.
    pub(crate) fn add_sitemap(&mut self, url: &str, hops: u8) {
        let is_own =
            |it: &String| self.seeds.contains_key(bare(split(it).0)) || self.is_in_scope(it);
        if let Some(url) = normalize(url, None).filter(is_own) {
            self.insert(Link { is_sitemap: true, ..link(url, 0, hops) });
        }
    }

    /// Gives each host its links, and tells the crawl which others have work. Without a host of its own, these are the seeds.
    pub(crate) async fn deliver(
        self,
        client: &Client,
        own: Option<&HostName>,
    ) -> Result<(), Failure> {
        let (crawl, host_pages_max) = (self.crawl, self.settings.host_pages_max);
        let mut found: Vec<_> = self.found.into_values().collect();
        found.sort_by_key(|it| it.0);
        let mut hosts = BTreeMap::<_, Vec<_>>::new();
        for (_, link) in found {
            hosts.entry(HostName(split(&link.url).0.to_owned())).or_default().push(link);
        }
        let add = |(host, links): (HostName, Vec<Link>)| async move {
            let mut has_work = false;
            for links in in_commands(links, |it| it.url.len()) {
                has_work = call(client, &host, &AddLinks { crawl, host_pages_max, links }).await?;
            }
            Ok::<_, Failure>(has_work.then_some(host))
        };
        let busy: BTreeSet<_> =
            stream::iter(hosts).map(add).buffer_unordered(COMMANDS_AT_ONCE).try_collect().await?;
        let others = busy.into_iter().flatten().filter(|it| Some(it) != own).collect();
        for hosts in in_commands(others, |_| HOST_BYTES_MAX) {
            call(client, &crawl, &WantTurns { hosts, ends_seeding: false }).await?;
        }
        if own.is_none() {
            call(client, &crawl, &WantTurns { hosts: Vec::new(), ends_seeding: true }).await?;
        }
        Ok(())
    }

    fn insert(&mut self, link: Link) {
        if self.found.len() < LINKS_MAX && host(&link.url).is_some() {
            self.found.insert(link.url.clone(), (self.found.len(), link));
        }
    }
}

fn link(url: String, depth: u32, hops: u8) -> Link {
    Link { pattern: pattern(&url), url, depth, hops, is_sitemap: false }
}

/// Cuts items into lists that each fit into a command.
pub(crate) fn in_commands<T>(items: Vec<T>, bytes: fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut lists, mut room) = (Vec::<Vec<T>>::new(), 0);
    for item in items {
        let bytes = bytes(&item) + ITEM_BYTES;
        if bytes > room {
            lists.push(Vec::new());
            room = COMMAND_BYTES_MAX;
        }
        room -= bytes;
        lists.last_mut().expect("the first item has found no room").push(item);
    }
    lists
}

/// The entity of the host of a URL, unless its name is too long to be one.
pub(crate) fn host(url: &str) -> Option<HostName> {
    Some(split(url).0).filter(|it| it.len() <= HOST_BYTES_MAX).map(|it| HostName(it.to_owned()))
}

/// The host of a URL in its normal form, and its path with the query.
fn split(url: &str) -> (&str, &str) {
    let rest = url.split_once("://").map_or(url, |it| it.1);
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let host =
        authority.rsplit_once(':').filter(|it| !it.1.ends_with(']')).map_or(authority, |it| it.0);
    (host.trim_end_matches('.'), path)
}

fn bare(host: &str) -> &str {
    host.strip_prefix("www.").unwrap_or(host)
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn each_scope_takes_in_the_one_before() {
        let urls = [
            "https://www.a.example:8443/docs/b",
            "http://a.example/doc",
            "http://x.a.example/docs/",
            "http://xa.example/docs/",
            "http://a.example/docs/print",
        ];
        for (count, scope) in (1..).zip(["folder", "host", "domain", "any"]) {
            let written = json!({ "seeds": ["http://a.example/docs/index.html?a=/b"], "scope": scope, "exclude": ["/print"] });
            let settings = from_value(written).unwrap();
            let links = DiscoveredLinks::new(CrawlId(entity::Id(1)), &settings);
            let taken: Vec<_> = urls.into_iter().filter(|it| links.is_in_scope(it)).collect();
            assert_eq!(taken, urls[..count], "{scope}");
        }
    }
}

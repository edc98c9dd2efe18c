//! A response of a batch as a result, with its links and its text.

use std::collections::BTreeMap;

use crawler::crawls::api::{
    Canonicity, Content, Fetched, IsCanonical, Link, PageName, PageOutcome, PageText, Validators,
    fingerprint,
};
use entity::Id;
use gateway::job_runner::{Failure, run_bulk};
use http::StatusCode;
use http::header::{CONTENT_TYPE, ETAG, LAST_MODIFIED};
use web_pages::WebPage;

use crate::batch::{CrawlBatch, ask, failed};
use crate::fetcher::{BODY_BYTES_MAX, FetchedResponse, REDIRECTS_MAX};
use crate::links::{DiscoverySource, Unfollowed, host};

/// From this depth on any page may be part of a trap, because some traps alternate between patterns.
const SUSPECT_DEPTH_MIN: u32 = 20;

/// Longest validator, in bytes.
const VALIDATOR_BYTES_MAX: usize = 200;

impl CrawlBatch<'_> {
    pub(crate) async fn read(
        &mut self,
        link: &Link,
        fetch: &FetchedResponse,
    ) -> Result<Fetched, Failure> {
        let status = fetch.head.status;
        if let Some(to) = fetch.redirect() {
            return Ok(self.follow(link, to));
        } else if status == StatusCode::NOT_MODIFIED {
            return Ok(Fetched::NotModified);
        } else if !status.is_success() {
            return Ok(failed(&format!("status {}", status.as_u16())));
        }
        let (own, is_sitemap) = (fetch.clone(), link.is_sitemap);
        let parse = move || {
            let content = own.content()?.into_owned();
            let sitemap = is_sitemap.then(|| web_pages::sitemap(&own.url, &content));
            let page = if is_sitemap { None } else { own.parse(&content) };
            Ok::<_, String>((content, sitemap, page))
        };
        let (content, sitemap, page) = match run_bulk(self.client, parse).await? {
            Ok(parts) => parts,
            Err(why) => return Ok(failed(&why)),
        };
        if let Some(sitemap) = sitemap {
            let refused = self.links.add(link, sitemap.pages, 1, 0);
            self.note_links(link, refused);
            for url in sitemap.sitemaps.iter().filter(|_| link.hops < REDIRECTS_MAX) {
                self.links.add_sitemap(url, link.hops + 1);
            }
            return Ok(Fetched::Other(PageOutcome::Sitemap));
        }

        let page = if let Some(page) = page { Ok(page) } else { fetch.read(&content).await };
        match page {
            Ok(page) => self.keep(link, fetch, page, &content).await.map(Fetched::Content),
            Err(why) => Ok(failed(&why)),
        }
    }

    /// Takes the links and the text of a page, and notes what it leaves out.
    async fn keep(
        &mut self,
        link: &Link,
        fetch: &FetchedResponse,
        mut page: WebPage,
        body: &[u8],
    ) -> Result<Content, Failure> {
        let source = DiscoverySource::of(link);
        if source == DiscoverySource::Requisite
            && self.links.refusal(&link.url, link.depth).is_some()
        {
            page = WebPage { requisites: page.requisites, ..WebPage::default() };
        }
        let is_blank = page.text.is_empty() && page.title.is_empty();
        let is_cut = fetch.is_truncated || body.len() >= BODY_BYTES_MAX || page.is_cut();
        if is_blank && source == DiscoverySource::Requisite {
            self.note(link, "It is only archived, as a requisite of a page.");
        } else if is_blank {
            let kind = fetch.header(&CONTENT_TYPE).unwrap_or("unknown");
            self.note(link, &format!("It has no text for search; its type is {kind:.60}."));
        }
        for (applies, text) in [
            (page.is_noindex, "It is kept out of search by noindex."),
            (page.has_nofollow, "It has links that are marked nofollow."),
            (is_cut, "It is too long, so its end is left out."),
        ] {
            if applies {
                self.note(link, text);
            }
        }

        let digest = page.digest.filter(|_| !page.is_noindex).map(Id);
        let canonicity = match self.canonicity(link, &page).await? {
            Some(canonicity) => canonicity,
            None if digest.is_some() => Canonicity::Canonical,
            None => Canonicity::Unindexable,
        };
        let is_suspect = source == DiscoverySource::Chained || link.depth >= SUSPECT_DEPTH_MIN;
        let (simhash, page) = if is_suspect {
            run_bulk(self.client, move || (page.vocabulary(), page)).await?
        } else {
            (None, page)
        };
        let mut refused =
            self.links.add(link, page.canonical.into_iter().chain(page.links), link.depth + 1, 0);
        if self.settings.archives_requisites {
            let hops = if source == DiscoverySource::Requisite { link.hops + 1 } else { 0 };
            refused.extend(self.links.add_requisites(page.requisites, link.depth + 1, hops));
        }
        self.note_links(link, refused);
        let is_hidden = is_blank || page.is_noindex || canonicity == Canonicity::Alias;
        let has_text = self.settings.is_searchable && !is_hidden;
        if has_text {
            let (title, text) = match page.own_title {
                Some(own) => (own, format!("{} {}", page.title, page.text)),
                None => (page.title.clone(), page.text),
            };
            self.texts.push(PageText { url: link.url.clone(), title, text, at: self.client.now() });
        }
        let validator = |name| {
            fetch.header(name).filter(|it| it.len() <= VALIDATOR_BYTES_MAX).map(str::to_owned)
        };
        let validators =
            Validators { etag: validator(&ETAG), last_modified: validator(&LAST_MODIFIED) };
        let digest = digest.unwrap_or_else(|| fingerprint(body));
        Ok(Content { digest, simhash, title: page.title, validators, canonicity, has_text })
    }

    fn note(&mut self, link: &Link, sentence: &str) {
        self.notes.entry(fingerprint(link.url.as_bytes())).or_default().push(sentence.to_owned());
    }

    /// Notes how many links each reason has kept out, and the first of them.
    fn note_links(&mut self, link: &Link, refused: Vec<Unfollowed>) {
        let mut reasons = BTreeMap::new();
        for (why, url) in refused {
            self.links.note_refusal(&url, why);
            reasons.entry(why).or_insert((0_usize, url)).0 += 1;
        }
        for (why, (count, url)) in reasons {
            self.note(link, &format!("Links that are {why}: {count}, such as {url:.150}."));
        }
    }

    fn follow(&mut self, link: &Link, to: String) -> Fetched {
        if link.hops >= REDIRECTS_MAX {
            return failed("there are too many redirects");
        } else if link.is_sitemap {
            self.links.add_sitemap(&to, link.hops + 1);
        } else if link.depth == 0 && !self.links.is_in_scope(&to) {
            return failed(&format!("it redirects out of scope, to {to}"));
        } else {
            let refused = match DiscoverySource::of(link) {
                DiscoverySource::Requisite => {
                    self.links.add_requisites(vec![to], link.depth, link.hops + 1)
                }
                DiscoverySource::Listed | DiscoverySource::Chained => {
                    self.links.add(link, [to], link.depth, link.hops + 1)
                }
            };
            self.note_links(link, refused);
        }
        Fetched::Other(PageOutcome::Redirect)
    }

    /// None unless the page names another address of the crawl as canonical.
    async fn canonicity(&self, link: &Link, page: &WebPage) -> Result<Option<Canonicity>, Failure> {
        let url =
            page.canonical.as_ref().filter(|it| **it != link.url && self.links.is_in_scope(it));
        let named =
            url.and_then(|it| Some(PageName { host: host(it)?, page: fingerprint(it.as_bytes()) }));
        let Some(named) = named else { return Ok(None) };
        let asked =
            ask(self.client, &named.host, &IsCanonical(self.view.crawl, named.page)).await?;
        Ok(Some(if matches!(asked, Ok(true)) {
            Canonicity::Alias
        } else {
            Canonicity::Claimed(named)
        }))
    }
}

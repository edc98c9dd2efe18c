//! A response of a batch as a result, with its links and its text.

use crawler::crawls::api::{
    Canonicity, Content, Fetched, IsCanonical, Link, PageName, PageOutcome, PageText, Validators,
    fingerprint,
};
use http::StatusCode;
use http::header::{ETAG, LAST_MODIFIED};
use job_runner::{Failure, run_bulk};
use web_pages::Page;

use crate::batch::{Batch, ask, failed};
use crate::fetcher::{Fetch, REDIRECTS_MAX};
use crate::links::host;

/// Longest validator, in bytes.
const VALIDATOR_BYTES_MAX: usize = 200;

impl Batch<'_> {
    pub(crate) async fn read(&mut self, link: &Link, fetch: &Fetch) -> Result<Fetched, Failure> {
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
            for url in sitemap.pages {
                self.links.add(url, 1, 0);
            }
            for url in sitemap.sitemaps.iter().filter(|_| link.hops < REDIRECTS_MAX) {
                self.links.add_sitemap(url, link.hops + 1);
            }
            return Ok(Fetched::Other(PageOutcome::Sitemap));
        }

        let page = if let Some(page) = page { Ok(page) } else { fetch.read(&content).await };
        let page = match page {
            Ok(page) => page,
            Err(why) => return Ok(failed(&why)),
        };
        let is_indexable = !page.is_noindex && !page.text.is_empty();
        let canonicity = match self.canonicity(link, &page).await? {
            Some(canonicity) => canonicity,
            None if is_indexable => Canonicity::Canonical,
            None => Canonicity::Unindexable,
        };
        for url in page.canonical.into_iter().chain(page.links) {
            self.links.add(url, link.depth + 1, 0);
        }
        let has_text =
            self.settings.is_searchable && is_indexable && canonicity != Canonicity::Alias;
        if has_text {
            let (url, title, at) = (link.url.clone(), page.title.clone(), self.client.now());
            self.texts.push(PageText { url, title, text: page.text, at });
        }
        let validator = |name| {
            fetch.header(name).filter(|it| it.len() <= VALIDATOR_BYTES_MAX).map(str::to_owned)
        };
        let validators =
            Validators { etag: validator(&ETAG), last_modified: validator(&LAST_MODIFIED) };
        let (digest, simhash, title) = (fingerprint(&content), page.simhash, page.title);
        Ok(Fetched::Content(Content { digest, simhash, title, validators, canonicity, has_text }))
    }

    fn follow(&mut self, link: &Link, to: String) -> Fetched {
        if link.hops >= REDIRECTS_MAX {
            return failed("there are too many redirects");
        } else if link.is_sitemap {
            self.links.add_sitemap(&to, link.hops + 1);
        } else if link.depth == 0 && !self.links.is_in_scope(&to) {
            return failed(&format!("it redirects out of scope, to {to}"));
        } else {
            self.links.add(to, link.depth, link.hops + 1);
        }
        Fetched::Other(PageOutcome::Redirect)
    }

    /// None unless the page names another address of the crawl as canonical.
    async fn canonicity(&self, link: &Link, page: &Page) -> Result<Option<Canonicity>, Failure> {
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

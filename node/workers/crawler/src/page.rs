//! A response of a batch as a result, with its links and its text.

use crawler::crawls::api::{
    Content, Fetched, Link, PageOutcome, PageText, Validators, fingerprint,
};
use http::StatusCode;
use http::header::{ETAG, LAST_MODIFIED};

use crate::batch::Batch;
use crate::fetcher::{Fetch, REDIRECTS_MAX};

/// Longest validator, in bytes.
const VALIDATOR_BYTES_MAX: usize = 200;

impl Batch<'_> {
    pub(crate) async fn read(&mut self, link: &Link, fetch: &Fetch) -> Result<Fetched, String> {
        let (status, hops) = (fetch.head.status, link.hops + 1);
        if let Some(to) = fetch.redirect() {
            if link.hops >= REDIRECTS_MAX {
                return Err("there are too many redirects".to_owned());
            } else if link.is_sitemap {
                self.links.add_sitemap(&to, hops);
            } else {
                self.links.add(to, link.depth, hops);
            }
            return Ok(Fetched::Other(PageOutcome::Redirect));
        }
        if status == StatusCode::NOT_MODIFIED {
            return Ok(Fetched::NotModified);
        } else if !status.is_success() {
            return Err(format!("status {}", status.as_u16()));
        }
        let content = fetch.content()?;
        if link.is_sitemap {
            let sitemap = web_pages::sitemap(&link.url, &content);
            for url in sitemap.pages {
                self.links.add(url, 1, 0);
            }
            for url in sitemap.sitemaps.iter().filter(|_| link.hops < REDIRECTS_MAX) {
                self.links.add_sitemap(url, hops);
            }
            return Ok(Fetched::Other(PageOutcome::Sitemap));
        }

        let page = fetch.read(&content).await?;
        // An address that a redirect or a canonical link has led to stands for itself, so that two cannot name each other.
        let canonical = page
            .canonical
            .filter(|it| *it != link.url && link.hops == 0 && self.links.is_in_scope(it));
        let is_alias = canonical.map(|it| self.links.add(it, link.depth, hops)).is_some();
        for url in page.links {
            self.links.add(url, link.depth + 1, 0);
        }
        let has_text =
            self.settings.is_searchable && !page.is_noindex && !is_alias && !page.text.is_empty();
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
        Ok(Fetched::Content(Content { digest, simhash, title, validators, is_alias, has_text }))
    }
}

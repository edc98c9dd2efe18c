//! The job of a preview: the start of a page, and its picture, encoded anew.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use bytes::Bytes;
use crawler::previews::api::{PICTURE_BYTES_MAX, PreviewJob, PreviewPicture, StorePreview};
use gateway::job_runner::{Failure, Job, JobHandle};
use gateway::picture_memory::PictureMemory;
use http::header::{CONTENT_TYPE, COOKIE, SET_COOKIE};
use images::{DecodedPicture, PictureOutputFormat, ResizeSpec, decoding_bytes};
use tokio::task::spawn_blocking;
use web_pages::{WebPage, file_name, normalize, oembed};

use crate::batch::host;
use crate::fetcher::{BODY_BYTES_MAX, FetchedResponse, PageFetcher, REDIRECTS_MAX};

/// Most of a page that is read, in bytes. Some have a megabyte of scripts before their title.
const PAGE_BYTES_MAX: usize = 2 << 20;

/// Most `meta` refreshes in a row.
const REFRESHES_MAX: u8 = 3;

/// Widths of the picture in pixels: the first that is small enough counts.
const WIDTHS: [u32; 3] = [640, 400, 200];

/// A page that fails has no preview. Its URL is in no log: it may come from a private message.
pub(crate) async fn run(
    fetcher: Arc<PageFetcher>,
    memory: PictureMemory,
    job: Job,
    handle: JobHandle,
) -> Result<(), Failure> {
    let PreviewJob { preview, url } = job.read()?;
    let found = Box::pin(fetch(&fetcher, &memory, &url)).await.unwrap_or_default();
    Ok(handle.client().context().call(&preview, &found).await?)
}

async fn fetch(fetcher: &PageFetcher, memory: &PictureMemory, url: &str) -> Option<StorePreview> {
    let mut visit = PreviewFetch { fetcher, cookies: CookieJar::default() };
    let (mut fetch, mut page) = visit.page(url).await?;
    let mut refresh = page.refresh.take().filter(|it| *it != fetch.url);
    for _ in 0..REFRESHES_MAX {
        let Some(to) = refresh else { break };
        let Some((response, mut next)) = visit.page(&to).await else { break };
        refresh = next.refresh.take().filter(|it| *it != response.url);
        // A download has nothing to show, and a browser stays on the page that starts it.
        if is_picture(&response) || has_card(&next) {
            (fetch, page) = (response, next);
        }
    }
    if is_picture(&fetch) {
        let title = file_name(&fetch.url);
        if fetch.is_truncated {
            fetch = visit.follow(&fetch.url, BODY_BYTES_MAX).await?;
        }
        return Some(StorePreview {
            title,
            description: String::new(),
            picture: picture(memory, fetch).await,
        });
    }
    if (page.title.is_empty() || page.picture.is_none())
        && let Some(url) = &page.oembed
        && let Some(data) = visit.follow(url, PAGE_BYTES_MAX).await
    {
        let card = oembed(&data.url, &data.content().unwrap_or_default());
        page.picture = page.picture.or(card.picture);
        if page.title.is_empty() {
            page.title = card.title;
        }
    }
    let mut preview =
        StorePreview { title: page.title, description: page.description, picture: None };
    if let Some(url) = page.picture
        && let Some(file) = visit.follow(&url, BODY_BYTES_MAX).await
    {
        preview.picture = picture(memory, file).await;
    }
    Some(preview)
}

fn is_picture(fetch: &FetchedResponse) -> bool {
    fetch.header(&CONTENT_TYPE).is_some_and(|it| it.starts_with("image/"))
}

fn has_card(page: &WebPage) -> bool {
    !page.title.is_empty()
        || !page.description.is_empty()
        || page.picture.is_some()
        || page.oembed.is_some()
}

async fn picture(memory: &PictureMemory, fetch: FetchedResponse) -> Option<PreviewPicture> {
    if fetch.is_truncated {
        return None;
    }
    let file = spawn_blocking(move || fetch.content().ok().map(|it| Bytes::from(it.into_owned())))
        .await
        .ok()??;
    let _reserved = memory.reserve(file.clone(), decoding_bytes).await.ok()?;
    let encode = move || {
        let picture = DecodedPicture::read(&file).ok()?.into_still();
        let mut sizes = WIDTHS.into_iter().filter_map(|width| {
            picture.render(ResizeSpec::Within { width }, PictureOutputFormat::Webp).ok()
        });
        sizes.find(|it| it.len() <= PICTURE_BYTES_MAX).map(PreviewPicture)
    };
    spawn_blocking(encode).await.ok()?
}

/// The requests of one preview.
struct PreviewFetch<'a> {
    fetcher: &'a PageFetcher,
    cookies: CookieJar,
}

impl PreviewFetch<'_> {
    async fn page(&mut self, url: &str) -> Option<(FetchedResponse, WebPage)> {
        let fetch = self.follow(url, PAGE_BYTES_MAX).await?;
        let page = fetch.read(&fetch.content().ok()?).await.ok()?;
        Some((fetch, page))
    }

    /// The successful response at the end of some redirects.
    async fn follow(&mut self, url: &str, bytes_max: usize) -> Option<FetchedResponse> {
        let mut url = normalize(url, None)?;
        for _ in 0..=REDIRECTS_MAX {
            let headers = [(COOKIE, self.cookies.header(&url))];
            let fetch = self.fetcher.get(&url, &headers, bytes_max).await.ok()?;
            for line in fetch.head.headers.get_all(SET_COOKIE) {
                self.cookies.add(&url, line.to_str().unwrap_or_default());
            }
            match fetch.redirect() {
                Some(next) => url = next,
                None => return fetch.head.status.is_success().then_some(fetch),
            }
        }
        None
    }
}

// The cookies of one preview. Some sites redirect until a cookie comes back.

/// Most cookies, and the longest one in bytes. Source: RFC 6265, 6.1.
const COOKIES_MAX: usize = 50;
const COOKIE_BYTES_MAX: usize = 4_096;

/// Values by domain and name. A domain with a leading dot includes its subdomains. Paths and expiry do not count.
#[derive(Default)]
pub(crate) struct CookieJar(BTreeMap<(String, String), String>);

impl CookieJar {
    /// Takes a `Set-Cookie` of a response from this URL.
    pub(crate) fn add(&mut self, url: &str, line: &str) {
        let mut fields = line.split(';').map(|it| it.trim().split_once('='));
        let (Some(host), Some((name, value))) = (host(url), fields.next().flatten()) else {
            return;
        };
        let domain = match fields.flatten().find(|it| it.0.eq_ignore_ascii_case("domain")) {
            Some((_, it)) => format!(".{}", it.trim_start_matches('.').to_ascii_lowercase()),
            None => host.0.clone(),
        };
        if covers(&domain, &host.0) && self.0.len() < COOKIES_MAX && line.len() <= COOKIE_BYTES_MAX
        {
            self.0.insert((domain, name.to_owned()), value.to_owned());
        }
    }

    /// The `Cookie` of a request for this URL.
    pub(crate) fn header(&self, url: &str) -> Option<String> {
        let host = host(url)?;
        let own = self.0.iter().filter(|((domain, _), _)| covers(domain, &host.0));
        own.map(|((_, name), value)| format!("{name}={value}")).reduce(|a, b| format!("{a}; {b}"))
    }
}

fn covers(domain: &str, host: &str) -> bool {
    let has_subdomains = domain.strip_prefix('.').is_some_and(|it| it.contains('.'));
    domain.trim_start_matches('.') == host
        || (has_subdomains && host.ends_with(domain) && host.parse::<Ipv4Addr>().is_err())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_returns_only_to_its_domain() {
        let mut cookies = CookieJar::default();
        for line in ["a=1", "b=2; Domain=a.example", "c=3; Domain=b.example", "d=4; Domain=example"]
        {
            cookies.add("http://www.a.example/", line);
        }
        for (name, expected) in
            [("www.a", Some("b=2; a=1")), ("a", Some("b=2")), ("xa", None), ("b", None)]
        {
            assert_eq!(cookies.header(&format!("http://{name}.example/")).as_deref(), expected);
        }
    }
}

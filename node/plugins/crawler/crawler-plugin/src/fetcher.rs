//! Requests of the crawler, and their responses.

use std::borrow::Cow;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use http::header::{
    ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, HeaderName, LOCATION, USER_AGENT,
};
use http::response::Parts;
use http::{HeaderValue, Request};
use outbound::{FetchError, WebClient};
use web_pages::{DocumentKind, WebPage, decompress, normalize};

/// Most of a body that is read, and that it is decompressed to, in bytes.
pub(crate) const BODY_BYTES_MAX: usize = 8 << 20;

/// Most redirects in a row. Source: RFC 9309, 2.3.1.2.
pub(crate) const REDIRECTS_MAX: u8 = 5;

/// Timeout of a whole response.
const RESPONSE_MAX: Duration = Duration::from_secs(20);

/// The program of this process, also after an upgrade has replaced its file.
const PROGRAM: &str = "/proc/self/exe";

/// Sends requests. The guard of its client checks each address when it connects.
pub(crate) struct PageFetcher {
    pub(crate) web: WebClient,
    pub(crate) agent: HeaderValue,
    pub(crate) demo: Option<DemoSite>,
}

/// The address and port of the demo, which the operator's crawls reach although it is private. Link previews do not.
pub(crate) struct DemoSite {
    /// File with the demo's address, written once its node serves, because the system may choose the port.
    pub(crate) address_file: PathBuf,
    pub(crate) web: WebClient,
}

#[derive(Clone)]
pub(crate) struct FetchedResponse {
    pub(crate) url: String,
    pub(crate) head: Parts,
    /// The body, still in its `Content-Encoding`.
    pub(crate) body: Bytes,
    pub(crate) is_truncated: bool,
}

impl PageFetcher {
    /// Reads at most `bytes_max` bytes of a response. It follows no redirect.
    pub(crate) async fn get(
        &self,
        url: &str,
        headers: &[(HeaderName, Option<String>)],
        bytes_max: usize,
    ) -> Result<FetchedResponse, FetchError> {
        let mut request =
            Request::get(url).header(USER_AGENT, &self.agent).header(ACCEPT_ENCODING, "gzip");
        for (name, value) in headers {
            request = value.iter().fold(request, |it, value| it.header(name, value.as_bytes()));
        }
        let request =
            request.body(Bytes::new()).map_err(|it| FetchError::Connection(it.to_string()))?;
        let web = self.demo.as_ref().filter(|it| it.serves(url)).map_or(&self.web, |it| &it.web);
        let (response, is_truncated) = web.fetch_start(request, bytes_max, RESPONSE_MAX).await?;
        let (head, body) = response.into_parts();
        Ok(FetchedResponse { url: url.to_owned(), head, body, is_truncated })
    }
}

impl DemoSite {
    fn serves(&self, url: &str) -> bool {
        let address = fs::read_to_string(&self.address_file).ok().and_then(|it| it.parse().ok());
        address.is_some_and(|it| is_at(url, it))
    }
}

fn is_at(url: &str, address: SocketAddr) -> bool {
    normalize(&format!("http://{address}/"), None).is_some_and(|root| url.starts_with(&root))
}

impl FetchedResponse {
    pub(crate) fn header(&self, name: &HeaderName) -> Option<&str> {
        str::from_utf8(self.head.headers.get(name)?.as_bytes()).ok()
    }

    /// The target, if it is a redirect.
    pub(crate) fn redirect(&self) -> Option<String> {
        let is_redirect = matches!(self.head.status.as_u16(), 301..=303 | 307 | 308);
        normalize(self.header(&LOCATION).filter(|_| is_redirect)?, Some(&self.url))
    }

    pub(crate) fn content(&self) -> Result<Cow<'_, [u8]>, String> {
        let content = decompress(self.header(&CONTENT_ENCODING), &self.body, BODY_BYTES_MAX);
        content.ok_or_else(|| "the body cannot be decompressed".to_owned())
    }

    /// Reads its content by its type. One of another type is an empty page.
    pub(crate) async fn read(&self, content: &[u8]) -> Result<WebPage, String> {
        if let Some(page) = self.parse(content) {
            return Ok(page);
        }
        let text = web_pages::pdf_text(PROGRAM.as_ref(), content).await?;
        Ok(web_pages::read(
            DocumentKind::Pdf,
            &self.url,
            None,
            &self.robots_tags(),
            text.as_bytes(),
        ))
    }

    /// Reads its content unless that is a PDF, which needs a process.
    pub(crate) fn parse(&self, content: &[u8]) -> Option<WebPage> {
        let (content_type, tags) = (self.header(&CONTENT_TYPE), self.robots_tags());
        match web_pages::kind(content_type, content) {
            None => Some(WebPage::default()),
            Some(DocumentKind::Pdf) => None,
            Some(kind) => Some(web_pages::read(kind, &self.url, content_type, &tags, content)),
        }
    }

    fn robots_tags(&self) -> Vec<&str> {
        self.head.headers.get_all("x-robots-tag").iter().filter_map(|it| it.to_str().ok()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_demo_is_one_address_and_port() {
        let cases = [
            ("http://127.0.0.1:808/shop/", true),
            ("http://127.0.0.1:8080/", false),
            ("http://127.0.0.2:808/", false),
            ("http://127.0.0.1:808@other.example/", false),
        ];
        for (url, expected) in cases {
            assert_eq!(is_at(url, "127.0.0.1:808".parse().unwrap()), expected, "{url}");
        }
    }
}

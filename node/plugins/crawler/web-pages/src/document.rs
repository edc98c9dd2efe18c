//! The kinds of documents, and the choice of their reader.

use encoding_rs::UTF_8;
use url::Url;

use crate::page::WebPage;
use crate::robots::RobotsDirectives;
use crate::{charset, html, requisites, urls};

/// Bytes that sniffing reads. Source: WHATWG MIME Sniffing, 5.2.
const SNIFF_BYTES_MAX: usize = 1_445;

/// A format that can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentKind {
    /// HTML or XHTML.
    Html,
    /// A style sheet, which has only requisites.
    Css,
    Text,
    /// PDF, whose text comes from [`pdf_text`](crate::pdf_text).
    Pdf,
}

/// Returns the kind of a response by its `Content-Type`, or by sniffing if it has none.
pub fn kind(content_type: Option<&str>, body: &[u8]) -> Option<DocumentKind> {
    let essence = content_type.and_then(|it| it.split([';', ',']).next()).unwrap_or_default();
    match essence.trim().to_ascii_lowercase().as_str() {
        "text/html" | "application/xhtml+xml" => Some(DocumentKind::Html),
        "text/css" => Some(DocumentKind::Css),
        "text/plain" | "text/markdown" => Some(DocumentKind::Text),
        "application/pdf" | "application/x-pdf" => Some(DocumentKind::Pdf),
        "application/octet-stream" => sniff(body).filter(|it| *it == DocumentKind::Pdf),
        "" => sniff(body),
        _ => None,
    }
}

/// Reads a document in any charset. `robots_tag` has the values of the header `X-Robots-Tag`.
///
/// The body of a PDF is the result of [`pdf_text`](crate::pdf_text).
pub fn read(
    kind: DocumentKind,
    url: &str,
    content_type: Option<&str>,
    robots_tag: &[&str],
    body: &[u8],
) -> WebPage {
    let mut directives = RobotsDirectives::default();
    for value in robots_tag {
        directives.add(value);
    }
    let declared = content_type.and_then(charset::in_parameters);
    let mut page = match kind {
        DocumentKind::Html => html::read(url, body, declared, &mut directives),
        DocumentKind::Css => {
            let found = requisites::in_css(&charset::decode(body, declared).0);
            let requisites = urls::resolve_all(&found, Url::parse(url).ok().as_ref(), UTF_8);
            WebPage { requisites, ..WebPage::default() }
        }
        DocumentKind::Text => WebPage::of_text(&charset::decode(body, declared).0),
        DocumentKind::Pdf => WebPage::of_text(&String::from_utf8_lossy(body)),
    };
    page.is_noindex = directives.is_noindex;
    if directives.is_nofollow {
        page.has_nofollow |= !page.links.is_empty();
        page.links.clear();
    }
    page
}

fn sniff(body: &[u8]) -> Option<DocumentKind> {
    let (start, _) = charset::decode(&body[..body.len().min(SNIFF_BYTES_MAX)], []);
    let start = start.trim_start().to_ascii_lowercase();
    let tags = [
        "<!doctype html",
        "<html",
        "<head",
        "<body",
        "<title",
        "<script",
        "<div",
        "<p>",
        "<h1",
        "<a ",
    ];
    if start.starts_with("%pdf-") {
        Some(DocumentKind::Pdf)
    } else if start.starts_with('<') {
        tags.iter().any(|it| start.contains(it)).then_some(DocumentKind::Html)
    } else {
        let is_binary = start.bytes().any(|it| it < b' ' && !it.is_ascii_whitespace());
        (!start.is_empty() && !is_binary).then_some(DocumentKind::Text)
    }
}

//! The kinds of documents, and what is extracted from them.

use encoding_rs::UTF_8;
use url::Url;

use crate::robots::AGENT;
use crate::{charset, fingerprints, html, requisites, text, urls};

/// Most text that is kept of a page: about 1,500 printed pages. It bounds the memory of indexing.
pub const TEXT_BYTES_MAX: usize = 4 << 20;

/// Longest title, in characters.
pub(crate) const TITLE_CHARS_MAX: usize = 300;

/// Most links that are kept of a page: as many as a sitemap may have.
pub const LINKS_MAX: usize = 50_000;

/// Bytes that sniffing reads. Source: WHATWG MIME Sniffing, 5.2.
const SNIFF_BYTES_MAX: usize = 1_445;

/// The contents of a document. Texts are in NFC, have collapsed whitespace and no control
/// characters, and URLs are normalised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WebPage {
    /// From Open Graph, a Twitter card, `title` or JSON-LD, at most 300 characters. Only HTML has one.
    pub title: String,
    /// The `title` element, if a card gives the page another title. At most 300 characters.
    pub own_title: Option<String>,
    /// From the same sources as the title, at most 500 characters.
    pub description: String,
    /// From Open Graph, a Twitter card, JSON-LD or `image_src`.
    pub picture: Option<String>,
    /// The visible text, without navigation if the markup tells, cut at [`TEXT_BYTES_MAX`].
    pub text: String,
    /// The links that may be followed, each once, in document order, at most [`LINKS_MAX`].
    pub links: Vec<String>,
    /// The canonical URL, which may be of any host.
    pub canonical: Option<String>,
    /// Whether the page or its header forbids indexing.
    pub is_noindex: bool,
    /// Whether `nofollow` has kept a link out of `links`.
    pub has_nofollow: bool,
    /// The resources that a browser loads to show it, at most [`LINKS_MAX`].
    pub requisites: Vec<String>,
    /// The target of a `meta` refresh that fires within seconds.
    pub refresh: Option<String>,
    /// The URL of its oEmbed data in JSON.
    pub oembed: Option<String>,
    /// The fingerprint of its own content: titles, text and embedded media. None without text.
    pub digest: Option<u128>,
}

impl WebPage {
    /// Hashes its words, whatever their order and the numbers between them. None if they are few.
    pub fn vocabulary(&self) -> Option<u64> {
        fingerprints::vocabulary([&self.title, &self.text])
    }

    /// Whether its text has reached [`TEXT_BYTES_MAX`], but for a space and a character.
    pub fn is_cut(&self) -> bool {
        self.text.len() + size_of::<char>() >= TEXT_BYTES_MAX
    }
}

/// A format that can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentKind {
    /// HTML or XHTML.
    Html,
    /// A style sheet, which has only requisites.
    Css,
    /// Plain text.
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
        DocumentKind::Text => text::read(&charset::decode(body, declared).0),
        DocumentKind::Pdf => text::read(&String::from_utf8_lossy(body)),
    };
    page.is_noindex = directives.is_noindex;
    if directives.is_nofollow {
        page.has_nofollow |= !page.links.is_empty();
        page.links.clear();
    }
    page
}

/// The robots directives of headers and `meta` elements that apply to us.
#[derive(Default)]
pub(crate) struct RobotsDirectives {
    is_noindex: bool,
    is_nofollow: bool,
}

impl RobotsDirectives {
    /// Adds a list of directives. A prefix `agent:` holds until the next one.
    pub(crate) fn add(&mut self, list: &str) {
        let mut applies = true;
        for mut item in list.to_ascii_lowercase().split(',').map(str::trim) {
            if let Some((name, rest)) = item.split_once(':')
                && !(name.starts_with("max-")
                    || name == "unavailable_after"
                    || name.trim().contains(' '))
            {
                (applies, item) = (name.trim() == AGENT, rest);
            }
            for word in item.split([' ', ';']).filter(|_| applies) {
                self.is_noindex |= word == "noindex" || item.trim() == "none";
                self.is_nofollow |= word == "nofollow" || item.trim() == "none";
            }
        }
    }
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

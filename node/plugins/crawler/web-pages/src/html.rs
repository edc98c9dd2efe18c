//! Extraction of text, links and metadata from HTML, in one pass and without a tree.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::iter::once_with;
use std::mem::take;
use std::ops::Range;

use encoding_rs::{Encoding, WINDOWS_1252};
use html_escape::decode_html_entities;
use lol_html::html_content::{Element, TextChunk, TextType};
use lol_html::{HtmlRewriter, MemorySettings, Settings, doc_comments, doc_text, element};
use serde_json::Value;
use url::Url;

use crate::fingerprints::digest;
use crate::page::{TITLE_CHARS_MAX, WebPage, clean, line};
use crate::robots::{AGENT, RobotsDirectives};
use crate::urls::{normalize, resolve, resolve_all};
use crate::{charset, requisites};

/// The sources of a title, a description and a picture, best first.
const TITLES: [&str; 4] = ["og:title", "twitter:title", "title", "ld:title"];
const DESCRIPTIONS: [&str; 4] =
    ["og:description", "twitter:description", "description", "ld:description"];
const PICTURES: [&str; 7] = [
    "og:image",
    "og:image:secure_url",
    "og:image:url",
    "twitter:image",
    "twitter:image:src",
    "ld:image",
    "image_src",
];

/// The relations of `link` elements whose targets a browser loads.
const LOADED: [&str; 5] = ["apple-touch-icon", "icon", "modulepreload", "preload", "stylesheet"];

/// Bytes searched for a charset. The standard says 1,024, which many pages exceed.
const PRESCAN_BYTES_MAX: usize = 4 << 10;

/// A later refresh is no redirect: the page is meant to be read.
const REFRESH_SECONDS_MAX: f32 = 10.0;

const DESCRIPTION_CHARS_MAX: usize = 500;

/// Shorter main content is taken for a teaser, and the rest of the page is kept too.
const MAIN_BYTES_MIN: usize = 200;

/// Memory for the parser's stack of open elements. Beyond it, the rest of the document is ignored.
const PARSER_BYTES_MAX: usize = 128 << 20;

/// Elements that do not separate words.
const INLINE: [&str; 25] = [
    "a", "abbr", "b", "bdi", "big", "cite", "code", "del", "em", "font", "i", "ins", "kbd", "mark",
    "q", "s", "samp", "small", "span", "strong", "sub", "sup", "tt", "u", "wbr",
];

pub(crate) fn read(
    url: &str,
    body: &[u8],
    declared: Option<&'static Encoding>,
    directives: &mut RobotsDirectives,
) -> WebPage {
    let start = &body[..body.len().min(PRESCAN_BYTES_MAX)];
    let in_meta = once_with(|| scan(&String::from_utf8_lossy(start)).charset).flatten();
    let (html, encoding) = charset::decode(body, declared.into_iter().chain(in_meta));
    let scan = scan(&html);
    for list in &scan.robots {
        directives.add(list);
    }

    let url = Url::parse(url).ok();
    let base =
        scan.base.as_ref().and_then(|it| Url::parse(&resolve(it, url.as_ref(), encoding)?).ok());
    let base = base.or(url);
    let absolute = |link: &str| resolve(link, base.as_ref(), encoding);
    let first = |names: &[&str], chars_max| {
        let mut lines =
            names.iter().filter_map(|it| scan.meta.get(*it)).map(|it| line(it, chars_max));
        lines.find(|it| !it.is_empty()).unwrap_or_default()
    };
    let (title, text) = (first(&TITLES, TITLE_CHARS_MAX), scan.own_text());
    let own_title = first(&["title"], TITLE_CHARS_MAX);
    WebPage {
        digest: digest(&text, &[&title, &own_title, &scan.media]),
        own_title: Some(own_title).filter(|it| !it.is_empty() && *it != title),
        title,
        description: first(&DESCRIPTIONS, DESCRIPTION_CHARS_MAX),
        picture: PICTURES.iter().find_map(|it| absolute(scan.meta.get(*it)?)),
        text,
        links: resolve_all(&scan.links, base.as_ref(), encoding),
        canonical: scan.canonical.as_deref().and_then(absolute),
        is_noindex: false,
        has_nofollow: scan.has_nofollow,
        requisites: resolve_all(&scan.requisites, base.as_ref(), encoding),
        refresh: scan.refresh.as_deref().and_then(absolute),
        oembed: scan.oembed.as_deref().and_then(absolute),
    }
}

/// An element whose text is read, although it is not shown.
#[derive(Clone, Copy)]
enum HiddenElement {
    Title,
    Style,
    LinkedData,
}

/// The results of scanning a document so far. Entities are decoded, URLs are as written.
#[derive(Default)]
struct HtmlScan<'a> {
    html: &'a str,
    /// End of the last token.
    offset: usize,
    /// The text node so far. An entity may span two chunks.
    node: String,
    unshown: Option<HiddenElement>,
    hidden: ElementRegion,
    boilerplate: ElementRegion,
    main: ElementRegion,
    /// Whether it marks its main content as such, and not only as articles.
    has_main: bool,
    all_text: String,
    /// Text outside of boilerplate.
    content_text: String,
    main_text: String,
    meta: BTreeMap<String, String>,
    robots: Vec<String>,
    base: Option<String>,
    canonical: Option<String>,
    links: Vec<String>,
    has_nofollow: bool,
    requisites: Vec<String>,
    /// The URLs of pictures, videos and frames outside of boilerplate.
    media: String,
    charset: Option<&'static Encoding>,
    refresh: Option<String>,
    oembed: Option<String>,
}

fn scan(html: &str) -> HtmlScan<'_> {
    let scan = RefCell::new(HtmlScan { html, ..HtmlScan::default() });
    let settings = Settings::new()
        .with_strict(false)
        .with_memory_settings(MemorySettings::new().with_max_allowed_memory_usage(PARSER_BYTES_MAX))
        .append_element_content_handler(element!("*", |it| {
            scan.borrow_mut().start_tag(it);
            Ok(())
        }))
        .append_document_content_handler(doc_text!(|it| {
            scan.borrow_mut().text(it);
            Ok(())
        }))
        .append_document_content_handler(doc_comments!(|it| {
            scan.borrow_mut().advance(it.source_location().bytes());
            Ok(())
        }));
    let mut parser = HtmlRewriter::new(settings, |_: &[u8]| {});
    // Results from before an error are kept.
    parser.write(html.as_bytes()).and_then(|()| parser.end()).ok();
    scan.into_inner()
}

impl HtmlScan<'_> {
    /// The text without menus. Articles that are the lesser part of a page are teasers or comments.
    fn own_text(&self) -> String {
        let is_main = self.has_main || 2 * self.main_text.len() > self.content_text.len();
        let text = is_main.then(|| clean(&self.main_text)).filter(|it| it.len() >= MAIN_BYTES_MIN);
        let text = text.or_else(|| Some(clean(&self.content_text)).filter(|it| !it.is_empty()));
        text.unwrap_or_else(|| clean(&self.all_text))
    }

    fn start_tag(&mut self, element: &Element<'_, '_>) {
        self.advance(element.source_location().bytes());
        let name = element.tag_name();
        self.separate(&name);
        self.unshown = match name.as_str() {
            "title" if !self.hidden.is_open() => Some(HiddenElement::Title),
            "style" => Some(HiddenElement::Style),
            "script" if has_word(element, "type", "application/ld+json") => {
                Some(HiddenElement::LinkedData)
            }
            _ => None,
        };
        self.read_requisites(&name, element);
        self.read_attributes(&name, element);
        if !element.can_have_content() {
            return;
        }

        // Attributes count only on elements whose end tag is not optional.
        let is_container = matches!(name.as_str(), "div" | "section" | "ul");
        let role = is_container.then(|| element.get_attribute("role")).flatten();
        let role = role.as_deref().unwrap_or(&name);
        for region in [&mut self.hidden, &mut self.boilerplate, &mut self.main] {
            region.depth += usize::from(region.is_open() && region.name == name);
        }
        self.has_main |= role == "main";
        match role {
            _ if is_container && element.has_attribute("hidden") => self.hidden.open(&name),
            "select" | "svg" | "template" => self.hidden.open(&name),
            "nav" | "navigation" => self.boilerplate.open(&name),
            // Within an article these have its headline and its footnotes.
            "aside" | "footer" | "header" if !self.main.is_open() => self.boilerplate.open(&name),
            "article" | "main" => self.main.open(&name),
            _ => {}
        }
    }

    fn read_attributes(&mut self, name: &str, element: &Element<'_, '_>) {
        let get = |name| attribute(element, name);
        let has_rel = |word| has_word(element, "rel", word);
        match name {
            "a" | "area" if has_rel("nofollow") => self.has_nofollow = true,
            "a" | "area" => self.links.extend(get("href")),
            "frame" | "iframe" => self.links.extend(get("src")),
            "base" if self.base.is_none() => self.base = get("href"),
            "link" if self.canonical.is_none() && has_rel("canonical") => {
                self.canonical = get("href");
            }
            "link" if has_word(element, "type", "application/json+oembed") => {
                self.oembed = get("href");
            }
            "link" if has_rel("image_src") => {
                self.meta.extend(get("href").map(|it| ("image_src".to_owned(), it)));
            }
            "meta" => {
                self.charset = self.charset.or_else(|| declared_charset(element));
                let Some(content) = get("content").filter(|it| !it.trim().is_empty()) else {
                    return;
                };
                for key in ["property", "name", "http-equiv"].into_iter().filter_map(get) {
                    match key.trim().to_ascii_lowercase().as_str() {
                        "refresh" => self.read_refresh(&content),
                        "robots" | AGENT => self.robots.push(content.clone()),
                        // This key is reserved for the `title` element.
                        "title" => {}
                        key => {
                            _ = self.meta.entry(key.to_owned()).or_insert_with(|| content.clone());
                        }
                    }
                }
            }
            _ => {}
        }
    }

    /// Reads a value like `5; url='/next'`.
    fn read_refresh(&mut self, content: &str) {
        let Some((delay, target)) = content.split_once([';', ',']) else { return };
        let named = target.split_once('=').filter(|it| it.0.trim().eq_ignore_ascii_case("url"));
        let target = named.map_or(target, |it| it.1).trim().trim_matches(['"', '\'']);
        self.links.push(target.to_owned());
        if delay.trim().parse::<f32>().is_ok_and(|it| it <= REFRESH_SECONDS_MAX) {
            self.refresh.get_or_insert_with(|| target.to_owned());
        }
    }

    fn read_requisites(&mut self, name: &str, element: &Element<'_, '_>) {
        let get = |name| attribute(element, name);
        self.requisites.extend(get("style").iter().flat_map(|it| requisites::in_css(it)));
        match name {
            "audio" | "embed" | "frame" | "iframe" | "img" | "object" | "source" | "video" => {
                let mut urls: Vec<_> =
                    ["src", "data", "data-src", "poster"].into_iter().filter_map(get).collect();
                urls.extend(requisites::in_srcset(&get("srcset").unwrap_or_default()));
                if !self.boilerplate.is_open() {
                    self.media.extend(urls.iter().flat_map(|it| [it.as_str(), " "]));
                }
                self.requisites.extend(urls);
            }
            "input" | "script" | "track" => self.requisites.extend(get("src")),
            "body" | "table" | "td" => self.requisites.extend(get("background")),
            "image" | "use" => self.requisites.extend(get("href").or_else(|| get("xlink:href"))),
            "link" if LOADED.iter().any(|it| has_word(element, "rel", it)) => {
                self.requisites.extend(get("href"));
            }
            _ => {}
        }
    }

    fn text(&mut self, chunk: &TextChunk<'_>) {
        self.advance(chunk.source_location().bytes());
        let is_visible = matches!(chunk.text_type(), TextType::Data | TextType::PlainText);
        if self.unshown.is_none() && (!is_visible || self.hidden.is_open()) {
            return;
        }
        self.node.push_str(chunk.as_str());
        if chunk.last_in_text_node() {
            let mut node = take(&mut self.node);
            match self.unshown {
                None => self.push(&unescape(&node)),
                Some(HiddenElement::Title) => self.note("title", &node),
                Some(HiddenElement::Style) => self.requisites.extend(requisites::in_css(&node)),
                Some(HiddenElement::LinkedData) => {
                    for (key, value) in linked_data(&node) {
                        self.note(key, &value);
                    }
                }
            }
            node.clear();
            self.node = node;
        }
    }

    fn note(&mut self, key: &str, escaped: &str) {
        self.meta.entry(key.to_owned()).or_insert_with(|| unescape(escaped).into_owned());
    }

    /// Handles the end tags before a token, which are all that the parser does not report.
    ///
    /// Its own end tag handlers would cost an allocation for each element.
    fn advance(&mut self, token: Range<usize>) {
        let gap = self.html.get(self.offset..token.start).unwrap_or_default();
        self.offset = self.offset.max(token.end);
        for tag in gap.split('<').filter_map(|it| it.strip_prefix('/')) {
            let name = tag.split(|it: char| it == '>' || it.is_whitespace()).next().unwrap_or(tag);
            self.unshown = None;
            self.separate(name);
            for region in [&mut self.hidden, &mut self.boilerplate, &mut self.main] {
                region.depth -=
                    usize::from(region.is_open() && region.name.eq_ignore_ascii_case(name));
            }
        }
    }

    fn separate(&mut self, name: &str) {
        if !INLINE.iter().any(|it| it.eq_ignore_ascii_case(name)) {
            self.push(" ");
        }
    }

    fn push(&mut self, text: &str) {
        self.all_text.push_str(text);
        if !self.boilerplate.is_open() {
            self.content_text.push_str(text);
            if self.main.is_open() {
                self.main_text.push_str(text);
            }
        }
    }
}

/// The outermost open element of some role, and how many of its name are open.
#[derive(Default)]
struct ElementRegion {
    name: String,
    depth: usize,
}

impl ElementRegion {
    fn is_open(&self) -> bool {
        self.depth > 0
    }

    fn open(&mut self, name: &str) {
        if !self.is_open() {
            *self = Self { name: name.to_owned(), depth: 1 };
        }
    }
}

fn attribute(element: &Element<'_, '_>, name: &str) -> Option<String> {
    element.get_attribute(name).map(|it| unescape(&it).into_owned())
}

fn has_word(element: &Element<'_, '_>, name: &str, word: &str) -> bool {
    let list = attribute(element, name).unwrap_or_default();
    list.split([' ', ',', '\t', '\n']).any(|it| it.eq_ignore_ascii_case(word))
}

fn declared_charset(meta: &Element<'_, '_>) -> Option<&'static Encoding> {
    let content =
        || attribute(meta, "content").filter(|_| has_word(meta, "http-equiv", "content-type"));
    let parameters =
        attribute(meta, "charset").map(|it| format!("charset={it}")).or_else(content)?;
    // A declaration that was readable as ASCII cannot be UTF-16.
    Some(charset::in_parameters(&parameters)?.output_encoding())
}

/// Decodes character references. As in browsers, those from 128 to 159 mean the characters of Windows-1252.
fn unescape(html: &str) -> Cow<'_, str> {
    let text = decode_html_entities(html);
    if !html.contains("&#") {
        return text;
    }
    let repair = |it: char| match u8::try_from(it) {
        Ok(byte @ 0x80..=0x9F) => WINDOWS_1252.decode(&[byte]).0.chars().next().unwrap_or(it),
        Ok(_) | Err(_) => it,
    };
    text.chars().map(repair).collect()
}

/// Longest JSON that is read, in bytes. Its tree takes many times as much.
const JSON_BYTES_MAX: usize = 256 << 10;

/// Types of schema.org that tend to describe the surroundings of a page.
const SURROUNDINGS: [&str; 5] =
    ["BreadcrumbList", "ImageObject", "Organization", "Person", "WebSite"];

/// Reads the title and the picture of an oEmbed response in JSON.
pub fn oembed(url: &str, body: &[u8]) -> WebPage {
    let card = parse(body);
    let photo = card["url"].as_str().filter(|_| card["type"] == "photo");
    WebPage {
        title: line(card["title"].as_str().unwrap_or_default(), TITLE_CHARS_MAX),
        picture: photo.or(card["thumbnail_url"].as_str()).and_then(|it| normalize(it, Some(url))),
        ..WebPage::default()
    }
}

/// Reads JSON-LD as the properties `ld:title`, `ld:description` and `ld:image`, in document order.
fn linked_data(json: &str) -> Vec<(&'static str, String)> {
    let root = parse(json.as_bytes());
    let things = each(&root).flat_map(|it| each(it.get("@graph").unwrap_or(it)));
    let mut found = Vec::new();
    for thing in things.filter(|it| !SURROUNDINGS.iter().any(|name| it["@type"] == *name)) {
        let image = each(&thing["image"])
            .chain(each(&thing["thumbnailUrl"]))
            .find_map(|it| it.as_str().or(it["url"].as_str()));
        let properties = [
            ("ld:title", thing["headline"].as_str().or(thing["name"].as_str())),
            ("ld:description", thing["description"].as_str()),
            ("ld:image", image),
        ];
        found.extend(properties.into_iter().filter_map(|(key, it)| Some((key, it?.to_owned()))));
    }
    found
}

fn parse(json: &[u8]) -> Value {
    serde_json::from_slice(&json[..json.len().min(JSON_BYTES_MAX)]).unwrap_or_default()
}

/// The items of an array, or the value itself.
fn each(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter()
}

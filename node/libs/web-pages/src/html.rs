//! Extraction of text, links and metadata from HTML, in one pass and without a tree.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::ops::Range;

use encoding_rs::Encoding;
use html_escape::decode_html_entities;
use lol_html::html_content::{Element, TextChunk, TextType};
use lol_html::{HtmlRewriter, MemorySettings, Settings, doc_comments, doc_text, element};
use url::Url;

use crate::charset;
use crate::page::{Directives, LINKS_MAX, Page};
use crate::robots::AGENT;
use crate::simhash::simhash;
use crate::text::clean;
use crate::urls::resolve;

const TITLE_CHARS_MAX: usize = 300;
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
    directives: &mut Directives,
) -> Page {
    let (html, encoding) =
        charset::decode(body, declared.into_iter().chain(charset::in_meta(body)));
    let scan = scan(&html);
    for list in &scan.robots {
        directives.add(list);
    }

    let url = Url::parse(url).ok();
    let base =
        scan.base.as_ref().and_then(|it| Url::parse(&resolve(it, url.as_ref(), encoding)?).ok());
    let base = base.or(url);
    let absolute = |link: &str| resolve(link, base.as_ref(), encoding);
    // Repeated links are dropped before they are parsed too, which is the larger cost.
    let (mut written, mut resolved) = (BTreeSet::new(), BTreeSet::new());
    let links =
        scan.links.iter().filter_map(|it| it.split('#').next()).filter(|it| written.insert(*it));
    let links = links.filter_map(absolute).filter(|it| resolved.insert(it.clone()));

    let meta = |names: [&'static str; 2]| names.into_iter().filter_map(|it| scan.meta.get(it));
    let line = |names, chars_max| {
        let text = meta(names).map(|it| clean(it)).find(|it| !it.is_empty()).unwrap_or_default();
        text.chars().take(chars_max).collect::<String>().trim_end().to_owned()
    };
    let text = Some(clean(&scan.main_text)).filter(|it| it.len() >= MAIN_BYTES_MIN);
    let text = text.or_else(|| Some(clean(&scan.content_text)).filter(|it| !it.is_empty()));
    Page {
        title: line(["og:title", "title"], TITLE_CHARS_MAX),
        description: line(["og:description", "description"], DESCRIPTION_CHARS_MAX),
        picture: meta(["og:image", "twitter:image"]).find_map(|it| absolute(it)),
        text: text.unwrap_or_else(|| clean(&scan.all_text)),
        links: links.take(LINKS_MAX).collect(),
        canonical: scan.canonical.as_deref().and_then(absolute),
        is_noindex: false,
        simhash: simhash(&scan.all_text),
    }
}

/// What has been found in a document so far. Entities are decoded, URLs are as written.
#[derive(Default)]
struct Scan<'a> {
    html: &'a str,
    /// End of the last token.
    offset: usize,
    /// The text node so far. An entity may span two chunks.
    node: String,
    is_in_title: bool,
    hidden: Region,
    boilerplate: Region,
    main: Region,
    all_text: String,
    /// Text outside of boilerplate.
    content_text: String,
    main_text: String,
    meta: BTreeMap<String, String>,
    robots: Vec<String>,
    base: Option<String>,
    canonical: Option<String>,
    links: Vec<String>,
}

fn scan(html: &str) -> Scan<'_> {
    let scan = RefCell::new(Scan { html, ..Scan::default() });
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
    // What was found before an error is kept.
    parser.write(html.as_bytes()).and_then(|()| parser.end()).ok();
    scan.into_inner()
}

impl Scan<'_> {
    fn start_tag(&mut self, element: &Element<'_, '_>) {
        self.advance(element.source_location().bytes());
        let name = element.tag_name();
        self.separate(&name);
        self.is_in_title = name == "title" && !self.hidden.is_open();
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
        match role {
            _ if is_container && element.has_attribute("hidden") => self.hidden.open(&name),
            "select" | "svg" | "template" => self.hidden.open(&name),
            "aside" | "footer" | "nav" | "navigation" => self.boilerplate.open(&name),
            // The header of an article has its headline.
            "header" if !self.main.is_open() => self.boilerplate.open(&name),
            "article" | "main" => self.main.open(&name),
            _ => {}
        }
    }

    fn read_attributes(&mut self, name: &str, element: &Element<'_, '_>) {
        let get =
            |name| element.get_attribute(name).map(|it| decode_html_entities(&it).into_owned());
        let has_rel = |word| {
            get("rel").is_some_and(|it| {
                it.split([' ', ',', '\t', '\n']).any(|it| it.eq_ignore_ascii_case(word))
            })
        };
        match name {
            "a" | "area" if !has_rel("nofollow") => self.links.extend(get("href")),
            "frame" | "iframe" => self.links.extend(get("src")),
            "base" if self.base.is_none() => self.base = get("href"),
            "link" if self.canonical.is_none() && has_rel("canonical") => {
                self.canonical = get("href");
            }
            "meta" => {
                let Some(content) = get("content").filter(|it| !it.trim().is_empty()) else {
                    return;
                };
                for key in ["property", "name", "http-equiv"].into_iter().filter_map(get) {
                    match key.trim().to_ascii_lowercase().as_str() {
                        "refresh" => self.links.extend(refresh_target(&content).map(str::to_owned)),
                        "robots" | AGENT => self.robots.push(content.clone()),
                        // That key is for the element.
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

    fn text(&mut self, chunk: &TextChunk<'_>) {
        self.advance(chunk.source_location().bytes());
        let is_visible = matches!(chunk.text_type(), TextType::Data | TextType::PlainText);
        if !self.is_in_title && (!is_visible || self.hidden.is_open()) {
            return;
        }
        self.node.push_str(chunk.as_str());
        if chunk.last_in_text_node() {
            let mut node = take(&mut self.node);
            let text = decode_html_entities(&node);
            if self.is_in_title {
                self.meta.entry("title".to_owned()).or_insert_with(|| text.into_owned());
            } else {
                self.push(&text);
            }
            node.clear();
            self.node = node;
        }
    }

    /// Handles the end tags before a token, which are all that the parser does not report.
    ///
    /// Its own end tag handlers would cost an allocation for each element.
    fn advance(&mut self, token: Range<usize>) {
        let gap = self.html.get(self.offset..token.start).unwrap_or_default();
        self.offset = self.offset.max(token.end);
        for tag in gap.split('<').filter_map(|it| it.strip_prefix('/')) {
            let name = tag.split(|it: char| it == '>' || it.is_whitespace()).next().unwrap_or(tag);
            self.is_in_title = false;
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
struct Region {
    name: String,
    depth: usize,
}

impl Region {
    fn is_open(&self) -> bool {
        self.depth > 0
    }

    fn open(&mut self, name: &str) {
        if !self.is_open() {
            *self = Self { name: name.to_owned(), depth: 1 };
        }
    }
}

/// Returns the URL in a value like `5; url='/next'`.
fn refresh_target(content: &str) -> Option<&str> {
    let target = content.split_once([';', ','])?.1.trim();
    let named = target.split_once('=').filter(|it| it.0.trim().eq_ignore_ascii_case("url"));
    Some(named.map_or(target, |it| it.1).trim().trim_matches(['"', '\'']))
}

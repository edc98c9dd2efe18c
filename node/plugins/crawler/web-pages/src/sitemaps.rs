//! Sitemaps and sitemap indexes (sitemaps.org), as XML or plain text.

use encoding_rs::UTF_8;
use html_escape::decode_html_entities;
use quick_xml::Reader;
use quick_xml::events::Event;
use url::Url;

use crate::charset::decode;
use crate::compression::{GZIP_MAGIC, decompress};
use crate::urls::{normalize, resolve};

/// Most URLs of one file. Source: sitemaps.org.
const URLS_MAX: usize = 50_000;

/// Most bytes of a file after decompression. Source: sitemaps.org.
const FILE_BYTES_MAX: usize = 50 << 20;

/// The normalised URLs of a sitemap, at most 50,000 in all. They may repeat, and be of any host.
#[derive(Debug, Default)]
pub struct Sitemap {
    /// The pages that it lists.
    pub pages: Vec<String>,
    /// The sitemaps that it lists, if it is an index.
    pub sitemaps: Vec<String>,
}

/// Reads a sitemap, which may be a gzip file. Of a truncated or malformed one it returns what is readable.
pub fn sitemap(url: &str, body: &[u8]) -> Sitemap {
    let coding = body.starts_with(GZIP_MAGIC).then_some("gzip");
    let body = decompress(coding, body, FILE_BYTES_MAX).unwrap_or_default();
    let (text, _) = decode(&body, []);
    if text.trim_start().starts_with('<') {
        return read_xml(Url::parse(url).ok().as_ref(), &text);
    }
    let pages = text.split(['\r', '\n']).filter_map(|it| normalize(it, None));
    Sitemap { pages: pages.take(URLS_MAX).collect(), sitemaps: Vec::new() }
}

fn read_xml(base: Option<&Url>, xml: &str) -> Sitemap {
    let mut reader = Reader::from_str(xml);
    let config = reader.config_mut();
    config.allow_dangling_amp = true;
    config.allow_unmatched_ends = true;
    config.check_end_names = false;

    let mut found = Sitemap::default();
    // The `loc` of an entry has the entry's namespace prefix, unlike that of an image or a video.
    let (mut loc_name, mut is_index, mut loc) = (String::new(), false, String::new());
    while found.pages.len() + found.sitemaps.len() < URLS_MAX {
        match reader.read_event() {
            Ok(Event::Start(tag)) => {
                loc.clear();
                if let name @ ("url" | "sitemap") = tag.local_name().as_ref() {
                    let prefix = &tag[..tag.name().as_ref().len() - name.len()];
                    (loc_name, is_index) = ([prefix, "loc"].concat(), name == "sitemap");
                }
            }
            Ok(Event::Text(text)) => loc += &text,
            Ok(Event::CData(text)) => loc += &text,
            Ok(Event::GeneralRef(name)) => {
                loc += &decode_html_entities(&format!("&{};", &*name));
            }
            Ok(Event::End(tag)) if tag.name().as_ref() == loc_name && !loc.trim().is_empty() => {
                let list = if is_index { &mut found.sitemaps } else { &mut found.pages };
                list.extend(resolve(&loc, base, UTF_8));
                loc.clear();
            }
            Ok(Event::Eof) | Err(_) => break,
            Ok(_) => {}
        }
    }
    found
}

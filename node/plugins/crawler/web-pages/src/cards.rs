//! Titles, descriptions and pictures in JSON-LD and oEmbed.

use serde_json::Value;

use crate::page::{TITLE_CHARS_MAX, WebPage};
use crate::text::line;
use crate::urls::normalize;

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
pub(crate) fn linked_data(json: &str) -> Vec<(&'static str, String)> {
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

//! The content extracted from a document, and the cleaning of its text.

use std::borrow::Cow;

use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfc_quick};

use crate::fingerprints;

/// Most text that is kept of a page: about 1,500 printed pages. It bounds the memory of indexing.
pub const TEXT_BYTES_MAX: usize = 4 << 20;

/// Longest title, in characters.
pub(crate) const TITLE_CHARS_MAX: usize = 300;

/// Most links that are kept of a page: as many as a sitemap may have.
pub const LINKS_MAX: usize = 50_000;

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
    /// The visible text, without navigation if the markup identifies it, cut at [`TEXT_BYTES_MAX`].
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
    pub(crate) fn of_text(text: &str) -> Self {
        let text = clean(text);
        Self { digest: fingerprints::digest(&text, &[]), text, ..Self::default() }
    }

    /// Hashes its words, whatever their order and the numbers between them. None if they are few.
    pub fn vocabulary(&self) -> Option<u64> {
        fingerprints::vocabulary([&self.title, &self.text])
    }

    /// Whether its text has reached [`TEXT_BYTES_MAX`], but for a space and a character.
    pub fn is_cut(&self) -> bool {
        self.text.len() + size_of::<char>() >= TEXT_BYTES_MAX
    }
}

/// Cleans a text, and cuts it at a number of characters.
pub(crate) fn line(text: &str, chars_max: usize) -> String {
    clean(text).chars().take(chars_max).collect::<String>().trim_end().to_owned()
}

/// Composes to NFC, collapses whitespace and control characters into single spaces, and cuts at [`TEXT_BYTES_MAX`].
pub(crate) fn clean(text: &str) -> String {
    let text = composed(text);
    let mut clean = String::with_capacity(text.len().min(TEXT_BYTES_MAX));
    for word in
        text.split(|it: char| it.is_whitespace() || it.is_control()).filter(|it| !it.is_empty())
    {
        let end = word.floor_char_boundary(TEXT_BYTES_MAX.saturating_sub(clean.len()));
        clean.push_str(&word[..end]);
        if end < word.len() {
            break;
        }
        clean.push(' ');
    }
    clean.truncate(clean.trim_end().len());
    clean
}

/// The text in NFC, so that equal letters have equal bytes.
fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || is_nfc_quick(text.chars()) == IsNormalized::Yes {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(text.nfc().collect())
    }
}

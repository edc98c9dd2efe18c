//! Plain text documents, and the cleaning of all extracted text.

use std::borrow::Cow;

use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfc_quick};

use crate::fingerprints::digest;
use crate::page::{TEXT_BYTES_MAX, WebPage};

pub(crate) fn read(text: &str) -> WebPage {
    let text = clean(text);
    WebPage { digest: digest(&text, &[]), text, ..WebPage::default() }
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

//! Checks of the texts in a profile.

use crate::accounts::api::PutProfileError;
use crate::accounts::profile::{ABOUT_CHARS_MAX, LINK_URL_CHARS_MAX};
use crate::text::is_blank;
use crate::url::normalize;

/// Checks a text of one line. An empty one is fine.
pub(super) fn check_line(
    text: &str,
    chars_max: usize,
    too_long: impl Fn(u64) -> PutProfileError,
) -> Result<(), PutProfileError> {
    check(text, chars_max, too_long)?;
    if text.contains(is_line_end) { Err(PutProfileError::LineBreak) } else { Ok(()) }
}

/// Checks the text of users about themselves.
pub(super) fn check_paragraphs(text: &str) -> Result<(), PutProfileError> {
    check(text, ABOUT_CHARS_MAX, |chars| PutProfileError::AboutSize { chars })
}

/// Checks the address of a link.
pub(super) fn check_url(url: &str) -> Result<(), PutProfileError> {
    let too_long = |chars| PutProfileError::LinkUrlSize { chars };
    check_line(url, LINK_URL_CHARS_MAX, too_long)?;
    normalize(url).map(drop).map_err(|_why| PutProfileError::LinkUrl)
}

fn check(
    text: &str,
    chars_max: usize,
    too_long: impl Fn(u64) -> PutProfileError,
) -> Result<(), PutProfileError> {
    let chars = text.chars().count();
    if chars > chars_max {
        return Err(too_long(chars as u64));
    }
    if !text.is_empty() && is_blank(text) {
        return Err(PutProfileError::Blank);
    }
    let is_unseen = |it: char| it.is_control() && !is_line_end(it) && it != '\t';
    if text.contains(is_unseen) { Err(PutProfileError::ControlCharacter) } else { Ok(()) }
}

/// Whether a character ends a line: also those that only Unicode knows.
fn is_line_end(it: char) -> bool {
    matches!(it, '\n' | '\r' | '\u{B}' | '\u{C}' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

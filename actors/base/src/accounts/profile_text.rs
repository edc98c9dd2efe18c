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

#[cfg(test)]
mod tests {
    use super::*;

    fn line(text: &str) -> Result<(), PutProfileError> {
        check_line(text, 5, |chars| PutProfileError::DisplayNameSize { chars })
    }

    #[test]
    fn a_line_takes_every_script() {
        let cases = [
            ("", Ok(())),
            ("Ann", Ok(())),
            ("김철수", Ok(())),
            ("שלום", Ok(())),
            ("\u{200F}مرح", Ok(())),
            // One picture of five characters.
            ("👩\u{200D}❤\u{FE0F}\u{200D}", Ok(())),
            ("e\u{301}\u{301}", Ok(())),
            ("123456", Err(PutProfileError::DisplayNameSize { chars: 6 })),
            ("   ", Err(PutProfileError::Blank)),
            ("\u{200B}\u{2060}", Err(PutProfileError::Blank)),
            ("a\nb", Err(PutProfileError::LineBreak)),
            ("a\u{2028}b", Err(PutProfileError::LineBreak)),
            ("a\0b", Err(PutProfileError::ControlCharacter)),
            ("a\u{1B}b", Err(PutProfileError::ControlCharacter)),
        ];
        for (text, expected) in cases {
            assert_eq!(line(text), expected, "{text:?}");
        }
    }

    #[test]
    fn a_text_may_have_paragraphs() {
        assert_eq!(check_paragraphs("I paint.\r\n\r\n나는 그린다.\tשלום"), Ok(()));
        assert_eq!(check_paragraphs(&"語".repeat(ABOUT_CHARS_MAX)), Ok(()));
        let too_long = check_paragraphs(&"語".repeat(ABOUT_CHARS_MAX + 1));
        assert_eq!(too_long, Err(PutProfileError::AboutSize { chars: 501 }));
        assert_eq!(check_paragraphs("\n\n"), Err(PutProfileError::Blank));
        assert_eq!(check_paragraphs("\u{7}bell"), Err(PutProfileError::ControlCharacter));
    }

    #[test]
    fn links_lead_to_web_pages() {
        let cases = [
            ("https://example.org", Ok(())),
            ("HTTP://example.org/a?b#c", Ok(())),
            ("https://ko.wikipedia.org/wiki/새", Ok(())),
            ("javascript:alert(1)", Err(PutProfileError::LinkUrl)),
            ("data:text/html,a", Err(PutProfileError::LinkUrl)),
            ("example.org", Err(PutProfileError::LinkUrl)),
            ("//example.org", Err(PutProfileError::LinkUrl)),
            ("https://ann:secret@example.org", Err(PutProfileError::LinkUrl)),
            ("", Err(PutProfileError::LinkUrl)),
            ("https://example.org/\na", Err(PutProfileError::LineBreak)),
        ];
        for (url, expected) in cases {
            assert_eq!(check_url(url), expected, "{url:?}");
        }
        let long = format!("https://example.org/{}", "a".repeat(LINK_URL_CHARS_MAX));
        assert_eq!(check_url(&long), Err(PutProfileError::LinkUrlSize { chars: 2_068 }));
    }
}

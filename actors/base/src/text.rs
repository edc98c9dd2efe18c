//! Text helpers: detection of blank text, escaping, and the string form of values in JSON.

use std::fmt;
use std::ops::RangeInclusive;

use data_encoding::HEXLOWER;

/// Characters that show nothing, besides white space and control characters. Source: what Unicode calls
/// `Default_Ignorable_Code_Point`, and format characters without a glyph; the blank pattern of Braille and the
/// musical note without a head are called symbols and look like spaces.
const INVISIBLE: [RangeInclusive<char>; 20] = [
    '\u{AD}'..='\u{AD}',
    '\u{34F}'..='\u{34F}',
    '\u{61C}'..='\u{61C}',
    '\u{115F}'..='\u{1160}',
    '\u{17B4}'..='\u{17B5}',
    '\u{180B}'..='\u{180F}',
    '\u{200B}'..='\u{200F}',
    '\u{202A}'..='\u{202E}',
    '\u{2060}'..='\u{206F}',
    '\u{2800}'..='\u{2800}',
    '\u{3164}'..='\u{3164}',
    '\u{FE00}'..='\u{FE0F}',
    '\u{FEFF}'..='\u{FEFF}',
    '\u{FFA0}'..='\u{FFA0}',
    '\u{FFF0}'..='\u{FFFB}',
    '\u{13430}'..='\u{1343F}',
    '\u{1BCA0}'..='\u{1BCA3}',
    '\u{1D159}'..='\u{1D159}',
    '\u{1D173}'..='\u{1D17A}',
    '\u{E0000}'..='\u{E0FFF}',
];

/// Whether a text shows nothing: it has no characters but spaces, line ends, and others without a glyph.
pub fn is_blank(text: &str) -> bool {
    text.chars().all(|it| it.is_whitespace() || it.is_control() || is_ignorable(it))
}

/// Whether a character has no glyph, and is neither white space nor a control character.
pub fn is_ignorable(it: char) -> bool {
    INVISIBLE.iter().any(|range| range.contains(&it))
}

/// Escapes a text for an HTML element, or for an attribute in double quotes.
pub fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Removes the embeddings, overrides and isolates of Unicode Standard Annex 9, which can turn round what follows a text.
pub fn without_direction_controls(text: &str) -> String {
    text.replace(|it| matches!(it, '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}'), "")
}

/// Gives a type the JSON form that its `FromStr` and `Display` say.
///
/// The type carries `#[serde(try_from = "String", into = "String")]`: then there is one place that
/// checks the text, whether it comes from a path, a query string or a body.
#[macro_export]
macro_rules! text_form {
    ($($type:ty)+) => { $(
        impl TryFrom<String> for $type {
            type Error = <$type as ::std::str::FromStr>::Err;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        }

        impl From<$type> for String {
            fn from(value: $type) -> Self {
                value.to_string()
            }
        }
    )+ };
}
pub use text_form as text;

/// Writes bytes as hexadecimal digits in lower case.
pub fn write_hex(bytes: &[u8], to: &mut fmt::Formatter<'_>) -> fmt::Result {
    HEXLOWER.encode_write(bytes, to)
}

/// Reads exactly `N` bytes from hexadecimal digits in lower case; `None` for any other text.
pub fn read_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()
}

//! Repair of what clients send as JSON and engines do not read: half a surrogate pair, and Python's `NaN` and `Infinity`.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::bytes::{Captures, Regex};

/// Most bodies have none of these, and are not taken apart.
static SUSPECT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\\u[dD][89a-fA-F]|NaN|Infinity").expect("it is valid"));

/// A string, or a number that JSON does not have.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?s-u)"(?:[^"\\]|\\.)*"?|NaN|-?Infinity"#).expect("it is valid")
});

/// A pair of surrogates, one alone, or another escape.
static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?s-u)\\u(?i:d[89ab][0-9a-f]{2})\\u(?i:d[c-f][0-9a-f]{2})|\\u(?i:d[89a-f][0-9a-f]{2})|\\.";
    Regex::new(pattern).expect("it is valid")
});

/// Puts U+FFFD for a surrogate alone, and `null` for the numbers.
pub(crate) fn repaired(json: &[u8]) -> Cow<'_, [u8]> {
    if !SUSPECT.is_match(json) {
        return json.into();
    }
    let escape =
        |it: &Captures<'_>| if it[0].len() == 6 { br"\ufffd".to_vec() } else { it[0].to_vec() };
    TOKEN.replace_all(json, |it: &Captures<'_>| {
        if it[0][0] == b'"' {
            ESCAPE.replace_all(&it[0], escape).into_owned()
        } else {
            b"null".to_vec()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_no_json_changes() {
        let cases = [
            (
                r#"["\ud83d", "\uDE00\ud83d\ud83d\ude00"]"#,
                r#"["\ufffd", "\ufffd\ufffd\ud83d\ude00"]"#,
            ),
            (r#"{"a": NaN, "b": [-Infinity]}"#, r#"{"a": null, "b": [null]}"#),
            (r#"["NaN \" NaN", "\\ud83d \u00e9 é"]"#, r#"["NaN \" NaN", "\\ud83d \u00e9 é"]"#),
        ];
        for (json, expected) in cases {
            assert_eq!(String::from_utf8_lossy(&repaired(json.as_bytes())), expected);
        }
    }
}

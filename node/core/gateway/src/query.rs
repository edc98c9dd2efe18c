//! Query string parser.

use std::collections::BTreeMap;

use entity::Problem;
use percent_encoding::percent_decode_str;

use crate::problem::{DUPLICATE_PARAMETER, MALFORMED_QUERY};

/// Parses `name=value&name=value`, percent-encoded, with `+` for a space. Fails if the encoding is malformed or a name
/// occurs twice.
pub fn parameters(query: &str) -> Result<BTreeMap<String, String>, Problem> {
    let mut parameters = BTreeMap::new();
    for pair in query.split('&').filter(|it| !it.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let (name, value) = (decode(name)?, decode(value)?);
        if parameters.contains_key(&name) {
            let detail = format!("Duplicate parameter {name:?}. Send it once.");
            return Err(DUPLICATE_PARAMETER.because(detail));
        }
        parameters.insert(name, value);
    }
    Ok(parameters)
}

fn decode(text: &str) -> Result<String, Problem> {
    percent_decoded(text).ok_or_else(|| {
        MALFORMED_QUERY
            .because(format!("{text:?} in the query string is not percent-encoded UTF-8."))
    })
}

/// Decodes a name or value of a form, where `+` is a space. `None` for a malformed escape, or bytes that are not UTF-8.
pub fn percent_decoded(text: &str) -> Option<String> {
    let is_escape = |it: &str| it.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    text.split('%').skip(1).all(is_escape).then_some(())?;
    Some(percent_decode_str(&text.replace('+', " ")).decode_utf8().ok()?.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_decoded() {
        let found = parameters("a=1&b=%ED%95%9c+x&c&&d=%3D%26=").expect("it is well formed");
        let expected = [("a", "1"), ("b", "한 x"), ("c", ""), ("d", "=&=")];
        let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(found, BTreeMap::from(expected));
    }

    #[test]
    fn arbitrary_input_is_parameters_or_refused() {
        let encoded =
            |text: &str| text.bytes().fold(String::new(), |to, it| format!("{to}%{it:02X}"));
        fuzz::target("query").seeds(["a=1&b=%ED%95%9c+x&c&&d=%3D%26=", "a=%4"]).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            let Ok(found) = parameters(&text) else { return };
            let pairs = found.iter().map(|(name, value)| encoded(name) + "=" + &encoded(value));
            let written = pairs.collect::<Vec<_>>().join("&");
            assert_eq!(parameters(&written), Ok(found), "{written}");
        });
    }

    #[test]
    fn malformed_queries_are_refused() {
        let cases = [
            ("a=1&a=1", DUPLICATE_PARAMETER),
            ("a=1&%61=2", DUPLICATE_PARAMETER),
            ("a=%", MALFORMED_QUERY),
            ("a=%4", MALFORMED_QUERY),
            ("a=%+1", MALFORMED_QUERY),
            ("a=%ff", MALFORMED_QUERY),
            ("%zz=1", MALFORMED_QUERY),
        ];
        for (query, expected) in cases {
            let problem = parameters(query).expect_err("it is refused");
            assert_eq!(problem.class, expected, "{query}");
        }
    }
}

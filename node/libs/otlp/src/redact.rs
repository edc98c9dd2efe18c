//! Redaction: tokens, passwords and mail addresses are replaced before anything is stored or exported.

use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::Value;

/// What stands in the place of a secret.
pub(crate) const REDACTED: &str = "[redacted]";

/// How names end whose values are secrets, up to the end of their line.
const HEADERS: &str = "authorization|cookie";

/// How names end whose values are secrets.
const PASSWORDS: &str = "password|passwd|pwd|secret";

/// Names of secrets that also occur in sentences: "invalid token: expired".
const TOKENS: &str =
    "token|credentials?|signature|session[-_.]?id|(?:api|access|secret|private)[-_.]?key";

/// What looks like a mail address and is a unit of systemd.
const UNITS: [&str; 5] = [".service", ".socket", ".timer", ".mount", ".slice"];

static SECRET_NAME: LazyLock<Regex> =
    LazyLock::new(|| regex(&format!("(?i-u:{HEADERS}|{PASSWORDS}|{TOKENS})$")));

/// Each alternative has one group, which is the secret.
static SECRET_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    let (any, word) = (format!("(?i-u:{HEADERS}|{PASSWORDS}|{TOKENS})"), r#"[^\s&,;"'<]"#);
    let is = r#"\\?["']? ?(?:=>|[=:]) ?"#;
    let patterns = [
        &format!(r#"{any}{is}\\?"((?:[^"\\]|\\.)*)"#),
        &format!(r"{any}{is}'([^']*)"),
        &format!(r"{any}{is}\[([^\]]*)"),
        &format!(r#"(?i-u:{HEADERS}){is}([^\r\n"']+)"#),
        &format!(r"(?i-u:{PASSWORDS}){is}({word}+)"),
        &format!(r"(?i-u:{TOKENS})=({word}+)"),
        &format!(r"(?i-u:{TOKENS}){is}({word}*[0-9]{word}*|{word}{{16,}})"),
        &format!(r"--{any} ({word}+)"),
        &format!(r"<{any}>([^<]*)"),
        r"(?i-u:bearer) ([A-Za-z0-9._~+/=-]{16,})",
        r"://([^/@\s:]*:[^/\s]+)@",
        r"(roost_(?:[a-z]+_)?[0-9a-z]{48,})",
        r"(eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]*)",
        r"([A-Za-z0-9._+-]+(?:@|%40)[A-Za-z][A-Za-z0-9-]*(?:\.[A-Za-z0-9-]+)*\.[A-Za-z]{2,})",
    ];
    regex(&patterns.join("|"))
});

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant")
}

/// Whether the whole value of an attribute of this name is a secret.
pub(crate) fn is_secret(name: &str) -> bool {
    SECRET_NAME.is_match(name)
}

/// Replaces the secrets in a text.
pub(crate) fn redact(text: &mut String) {
    let replace = |found: &Captures<'_>| {
        let (all, secret) = (found.get_match(), found.iter().skip(1).flatten().next());
        let mut replaced = all.as_str().to_owned();
        let is_harmless =
            all.as_str().starts_with("git@") || UNITS.iter().any(|it| replaced.ends_with(it));
        if let Some(secret) = secret.filter(|it| !(it.is_empty() || is_harmless && *it == all)) {
            replaced
                .replace_range(secret.start() - all.start()..secret.end() - all.start(), REDACTED);
        }
        replaced
    };
    if SECRET_TEXT.is_match(text) {
        *text = SECRET_TEXT.replace_all(text, replace).into_owned();
    }
}

/// Replaces the values of the fields that are named like secrets.
pub(crate) fn redact_fields(value: &mut Value) {
    if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(redact_fields);
    }
    for (name, value) in value.as_object_mut().into_iter().flatten() {
        if is_secret(name) { *value = REDACTED.into() } else { redact_fields(value) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_go_and_the_rest_stays() {
        let session = format!("as «roost_{}» now", "a1".repeat(58));
        // What is in guillemets goes.
        let cases = [
            "GET /a?access_token=«abc»&page=2",
            r#"{"Password":"«two \" words»","a":1}"#,
            "Authorization: «Token abc»\nAccept: all",
            "Cookie: «a=1; id=2»",
            "map[Authorization:[«Basic YTpi»]]",
            "password => «tea», pwd=«cake» --password «pie» <secret>«jam»</secret>",
            "with Bearer «abcdefghijklmnop1», token: «a1b2»",
            "postgres://«ann:p@ss»@db/main",
            &session,
            "«eyJhbGciOiJub25lIn0.eyJzdWIiOiJhIn0.c2ln»",
            "to «ann.b@example.org». ?to=«ann%40example.org»",
            "failed to refresh token: connection refused",
            "roost_requests_total lodash@4.17.21 http://a:80/ getty@tty1.service git@example.org:a/b",
        ];
        for case in cases {
            let mut text = case.replace(['«', '»'], "");
            redact(&mut text);
            assert_eq!(text, regex("«[^»]*»").replace_all(case, REDACTED));
        }
        let names = ["http.request.header.authorization", "API_KEY", "db.password", "input_tokens"];
        assert_eq!(names.map(is_secret), [true, true, true, false]);
    }
}

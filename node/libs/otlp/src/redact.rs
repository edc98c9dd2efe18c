//! Redaction: tokens, passwords and mail addresses are replaced before anything is stored or exported.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::Regex;

/// What stands in the place of a secret.
pub(crate) const REDACTED: &str = "[redacted]";

/// How the names of secrets end.
const NAMES: &str = "password|passwd|secret|token|authorization|cookie|credentials?|signature|(?:api|access|secret|private)[-_.]?key";

static SECRET_NAME: LazyLock<Regex> = LazyLock::new(|| regex(&format!("(?i-u:{NAMES})$")));

/// Each alternative keeps its groups, and loses the rest.
static SECRET_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    let value = r#"(?:"[^"]*"?|'[^']*'?|(?i-u:(?:bearer|basic) )?[^\s&,;"']+)"#;
    let patterns = [
        &format!(r#"((?i-u:{NAMES})\\?["']? ?[=:] ?\\?){value}"#),
        r"((?i-u:bearer) )[A-Za-z0-9._~+/=-]{16,}",
        r"(://)[^/@\s:]*:[^/@\s]+(@)",
        r"roost_(?:[a-z]+_)?[0-9a-z]{48,}",
        r"eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]*",
        r"[A-Za-z0-9._%+-]+@[A-Za-z][A-Za-z0-9-]*(?:\.[A-Za-z0-9-]+)*\.[A-Za-z]{2,}",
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
    if SECRET_TEXT.is_match(text)
        && let Cow::Owned(redacted) = SECRET_TEXT.replace_all(text, "${1}${2}${3}[redacted]${4}")
    {
        *text = redacted;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_go_and_the_rest_stays() {
        let session = format!("as roost_{} now", "a1".repeat(58));
        let cases = [
            ("GET /a?access_token=abc&page=2", "GET /a?access_token=[redacted]&page=2"),
            (r#"{"Password":"two words","a":1}"#, r#"{"Password":[redacted],"a":1}"#),
            ("Authorization: Basic YTpi sent", "Authorization: [redacted] sent"),
            ("with Bearer abcdefghijklmnop1", "with Bearer [redacted]"),
            ("postgres://ann:hunter2@db/main", "postgres://[redacted]@db/main"),
            (&session, "as [redacted] now"),
            ("eyJhbGciOiJub25lIn0.eyJzdWIiOiJhIn0.c2ln", "[redacted]"),
            ("to ann.b@example.org.", "to [redacted]."),
        ];
        for (text, expected) in cases {
            let mut text = text.to_owned();
            redact(&mut text);
            assert_eq!(text, expected);
        }
        for kept in
            ["the token has expired", "roost_requests_total", "lodash@4.17.21", "http://a:80/"]
        {
            let mut text = kept.to_owned();
            redact(&mut text);
            assert_eq!(text, kept);
        }
        let names = ["http.request.header.authorization", "API_KEY", "db.password", "input_tokens"];
        assert_eq!(names.map(is_secret), [true, true, true, false]);
    }
}

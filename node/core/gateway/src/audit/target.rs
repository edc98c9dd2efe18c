//! Target of an audit entry: the parts of the path, and the fields that the route names. No other field is recorded.

use base::audit::api::TARGET_BYTES_MAX;
use entity::Permission;
use entity::inspection::HIDDEN;
use entity::route::Input;
use serde_json::Value;

/// Longest value, in bytes: the scopes of a key fit.
const VALUE_BYTES_MAX: usize = 600;

/// Every key and token of roost ends with at least so many hexadecimal digits.
const SECRET_DIGITS_MIN: usize = 40;

/// Writes a prefix, then `name=value` for each part of the route's path and each named field.
pub(super) fn target(
    prefix: &str,
    permission: &Permission,
    path: &str,
    input: &Input,
    reply: &Value,
) -> String {
    let parts = path.split('/').filter_map(|it| it.strip_prefix('{')?.strip_suffix('}'));
    let mut names: Vec<&str> = parts.filter(|_| !permission.hides_path).collect();
    for name in permission.named {
        if !names.contains(name) {
            names.push(name);
        }
    }
    let pair = |name: &str| {
        let field = input.fields.get(name).or_else(|| reply.pointer(&format!("/{name}")));
        let value =
            input.path.get(name).map(|it| Value::from(it.as_str())).or_else(|| field.cloned());
        Some(format!("{}={}", name.rsplit('/').next()?, shown(value.filter(|it| !it.is_null())?)))
    };
    let mut all = names.into_iter().filter_map(pair).collect::<Vec<_>>().join(" ");
    all.insert_str(0, prefix);
    all.truncate(all.trim_end().floor_char_boundary(TARGET_BYTES_MAX));
    all
}

/// A value as one word.
fn shown(mut value: Value) -> String {
    redact(&mut value);
    let mut text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    text.truncate(text.floor_char_boundary(VALUE_BYTES_MAX));
    if text.bytes().all(|it| it.is_ascii_graphic()) { text } else { format!("{text:?}") }
}

/// Removes the user and the query of each URL, and a key that was sent in place of its id. All else stays.
pub fn redact(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact),
        Value::Object(fields) => fields.values_mut().for_each(redact),
        Value::String(text) => {
            if let Some((scheme, rest)) = text.split_once("://").filter(|it| !it.0.contains('/')) {
                let rest = if is_ambiguous(rest) { HIDDEN } else { rest };
                let rest = rest.split_once('?').map_or(rest, |it| it.0);
                let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                *text =
                    format!("{scheme}://{}{path}", host.rsplit_once('@').map_or(host, |it| it.1));
            }
            let is_secret = |word: &&str| {
                word.starts_with("roost")
                    && word.bytes().rev().take_while(u8::is_ascii_hexdigit).count()
                        >= SECRET_DIGITS_MIN
                    && word.contains('_')
            };
            let words = text.split(|it: char| !it.is_ascii_alphanumeric() && !"_-".contains(it));
            *text = words.filter(is_secret).fold(text.clone(), |text, it| text.replace(it, HIDDEN));
        }
        Value::Bool(_) | Value::Null | Value::Number(_) => {}
    }
}

/// Whether a URL without its scheme may have a password with `/` or `?`, which cannot be told from a port and a path.
fn is_ambiguous(url: &str) -> bool {
    url.split_once(['/', '?']).is_some_and(|(host, rest)| host.contains(':') && rest.contains('@'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_lose_their_secrets_and_nothing_else() {
        let cases = [
            (json!("a b=c\n\u{1b}[2J"), r#""a b=c\n\u{1b}[2J""#),
            (json!("https://a.example/b@c?token=d"), "https://a.example/b@c"),
            (json!({ "s3": "s3://id:secret@bucket" }), r#"{"s3":"s3://bucket"}"#),
            (json!("smtp://a@b.example:1/secret@host"), "smtp://(hidden)"),
            (json!("s3://id:se?cret@bucket"), "s3://(hidden)"),
            (json!("https://a.example:1/?token=b@c"), "https://(hidden)"),
            (json!(["api:x://?", "all"]), r#"["api:x://","all"]"#),
            (json!(format!("/a/roost_key_{}/b", "a".repeat(64))), "/a/(hidden)/b"),
        ];
        for (value, expected) in cases {
            assert_eq!(shown(value), expected);
        }
        assert_eq!(shown("한".repeat(1_000).into()).len(), VALUE_BYTES_MAX + 2);
    }
}

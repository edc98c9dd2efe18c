//! Redaction: tokens, passwords and mail addresses are replaced before anything is stored or exported.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

/// The replacement of a secret.
pub(crate) const REDACTED: &str = "[redacted]";

/// Suffixes of names whose values are secret up to the end of their line.
const HEADERS: &str = "authorization|cookie";

/// Suffixes of names whose values are secret.
const PASSWORDS: &str = "(?:pass(?:word|wd|phrase)|(?:admin|db|smtp|user)[-_.]?pass|pwd|secret)\
                         (?:[-_]?(?:again|confirm|confirmation|digest|hash|key_base|repeat|[12]))?";

/// Names of secrets that also occur in sentences: "invalid token: expired".
const TOKENS: &str =
    "token|credentials?|signature|sess(?:ion)?[-_]?id|(?:api|access|secret|private)[-_.]?key";

/// Suffixes of names whose values are secret, unless they are counts.
const PLURALS: &str = "(?i-u:(?:token|password|secret|(?:api|access|secret|private)[-_.]?key)s)";

/// Whole names that end like those and are no secrets: cursors, terms of parsers and language models, and signatures of
/// code. `_` matches any separator or none. In capitals they are environment variables: `PAGE_TOKEN` is a credential.
const PUBLIC_NAMES: &str = "(?:x-(?:amz-|ms-)?)?(?:(?:(?:next|prev|previous|start)_)?\
    (?:continuation|continue|cursor|page|pagination|paging|resume|sync)|next(?:_forward|_backward)?|starting|\
    cancellation|client_request|fencing|idempotency|bos|eos|max|pad|stop|unexpected ?|unk|\
    (?:cost|ms|time)_(?:per(?:_input|_output)?|to_first))_(?-i:[Tt]oken)|(?:function|method|type)_signature";

/// Suffixes of texts that only look like mail addresses: units of systemd, and files in stack frames. None is a
/// top-level domain.
const EXTENSIONS: &str = "bundle cjs css html js jsbundle json jsx mjs mount php png rb service slice socket svg timer ts tsx vue wasm";

/// Values without quotes that are no secrets: "using password: YES", "bad password: too short".
const PLAIN_WORDS: &str =
    "false filtered invalid missing must nil no none null redacted required too true undefined yes";

/// Escape sequences for colours. They stand between a name and its value, and join the word after them.
static COLOUR: LazyLock<Regex> = LazyLock::new(|| regex(r"\x1b\[[0-9;:]*[mK]"));

static SECRET_NAME: LazyLock<Regex> =
    LazyLock::new(|| regex(&format!("(?i-u:{HEADERS}|{PASSWORDS}|{TOKENS})\\]?$")));

static PLURAL_NAME: LazyLock<Regex> = LazyLock::new(|| regex(&format!("{PLURALS}$")));

static PLURAL_PAIR: LazyLock<Regex> = LazyLock::new(|| regex(&format!("^{PLURALS}")));

static PUBLIC_NAME: LazyLock<Regex> = LazyLock::new(|| regex(&format!(r"{}\]?$", public_name())));

/// The separator between the name of a secret and its value.
const IS: &str = r#"(?:\]?\\?["'`])?(?:\]|%5[Dd])?(?:(?:: str)?[ \t]*=>?| ?:)[ \t]*"#;

/// The prefix of an unquoted password.
static BARE_PASSWORD: LazyLock<Regex> =
    LazyLock::new(|| regex(&format!("^(?:--)?(?i-u:{PASSWORDS})(?:{IS}| )$")));

/// The end of such a password, which may have spaces: the end of its line or of the text that
/// quotes it, or the next name.
static PASSWORD_END: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"[\r\n]|\\[nr"']|</|["'](?:\W|$)|[\s,;&]+(?:[(\[{]*["'<]|--\w|[\w.\[\]%-]+(?:[ \t]*=|:))"#,
    )
});

/// One group takes part in each match, and is the secret.
static SECRET_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    let (any, word) = (format!("(?i-u:{HEADERS}|{PASSWORDS}|{TOKENS})"), r#"[^\s&,;"'<]"#);
    let (name, letter) = (format!(r"[A-Za-z0-9_.\[-]*{any}\]?"), "A-Za-zÀ-ɏ");
    // Also within what Python, PHP and Rust print around a string.
    let quoted = r#"(?:[bu]|\s*string\([0-9]+\) |(?:Some\(|String\()+)?(?:"((?:[^"\\]|\\.)*)|'((?:[^'\\]|\\.)*)|\\"((?:[^"\\]|\\\\\\.|\\[^"])*)|\\'((?:[^'\\]|\\\\\\.|\\[^'])*))"#;
    let patterns = [
        // It consumes the name, so that the value is judged by its own form.
        &format!(r"(?:[(\[][bu]?\\?)?{}()", public_name()),
        &format!(r#"(?:{any}|{PLURALS}){IS}(?:{quoted}|\[((?:'[^']*'|"[^"]*"|[^\]])*))"#),
        &format!(r#"[(\[][bu]?\\?["']{name}\\?["'], ?{quoted}\\?["'][)\]]"#),
        &format!(r#"--{name}\\?["'], ?{quoted}"#),
        &format!(r#"{any}\]?\\?["'],\s*\\?["'][Vv]alue{IS}{quoted}"#),
        // A part of a multipart form, as it is or escaped.
        &format!(r#"{any}\]?\\?"(?:\r\n\r\n([^\r\n]+)|\\r\\n\\r\\n((?:[^\\]|\\[^r])+))"#),
        // A URL within a query.
        &format!(r#"{any}%3[Dd]((?:[^\s&"'%]|%[013-9A-Fa-f]|%2[^6])+)"#),
        &format!(
            r"(?-u:\b)(?i-u:x-(?:[a-z]+-)*(?:api-?key|(?:access|auth|csrf)-?token)): ({word}+)"
        ),
        r"(?:PASSWORD|IDENTIFIED BY) '([^']*)",
        r"BEGIN [A-Z ]*PRIVATE KEY-----([^-]+)",
        &format!(r#"(?i-u:{HEADERS}){IS}([^\r\n"']+)"#),
        // A separator belongs to the password unless another pair follows it.
        &format!(
            r#"(?i-u:{PASSWORDS}){IS}(?:({word}+(?:[,;&][^\s&,;"'<=:]+)+)[,;]?(?:[\s"']|$)|({word}+))"#
        ),
        &format!(r"(?i-u:{TOKENS})=({word}+)"),
        &format!(r"(?i-u:{TOKENS}){IS}({word}*[0-9]{word}*|{word}{{16,}})"),
        &format!(r"{PLURALS}(?:=({word}+)|{IS}({word}{{16,}}))"),
        &format!(r"--{any} ({word}+)"),
        &format!(r"<{any}>([^<]*)"),
        r"(?i-u:bearer) ([A-Za-z0-9._~+/=-]{16,})",
        r#"://([^/@\s:"]*:[^/\s"]+)@"#,
        // A password in Base64 may have slashes. It differs from a port by a letter.
        r"://([A-Za-z0-9._-]*:[0-9]*[A-Za-z+][A-Za-z0-9+/]*[A-Za-z0-9+=]=?)@",
        r"(roost_(?:[a-z]+_)?[0-9a-z]{48,})",
        r"(eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]*)",
        &format!(
            r"([{letter}0-9._+-]+(?:@|%40)[{letter}][{letter}0-9-]*(?:\.[{letter}0-9-]+)*\.[A-Za-z]{{2,}})"
        ),
    ];
    regex(&patterns.join("|"))
});

/// The pattern of one of [`PUBLIC_NAMES`], with the character before it.
fn public_name() -> String {
    format!("(?:^|%26|%3[Ff]|[^A-Za-z0-9_-])(?:--)?(?i-u:{})", PUBLIC_NAMES.replace('_', "[-_]?"))
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant")
}

/// Whether the whole value of an attribute of this name is a secret.
pub(crate) fn is_secret(name: &str) -> bool {
    SECRET_NAME.is_match(name) && !PUBLIC_NAME.is_match(name)
}

/// Whether a name such as `tokens` denotes secrets if its value [has text](has_text).
pub(crate) fn is_plural(name: &str) -> bool {
    PLURAL_NAME.is_match(name) && is_secret(&name[..name.len() - 1])
}

/// Whether a value holds a text that is no count.
pub(crate) fn has_text(value: &Value) -> bool {
    match value {
        Value::String(text) => !is_count(text),
        Value::Array(items) => items.iter().any(has_text),
        Value::Object(fields) => fields.values().any(has_text),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn is_count(text: &str) -> bool {
    !text.strip_suffix(['k', 'K', 'M']).unwrap_or(text).contains(char::is_alphabetic)
}

/// Replaces the secrets in a text, and removes its colours.
pub(crate) fn redact(text: &mut String) {
    if text.contains('\u{1b}') {
        *text = COLOUR.replace_all(text, "").into_owned();
    }
    if SECRET_TEXT.is_match(text) {
        *text = without_secrets(text);
    }
}

fn without_secrets(text: &str) -> String {
    let (mut redacted, mut copied) = (String::new(), 0);
    let mut matches = SECRET_TEXT.captures_iter(text).peekable();
    while let Some(found) = matches.next() {
        let all = found.get_match();
        let secret = found.iter().skip(1).flatten().next().unwrap_or(all);
        let before = &text[all.start()..secret.start()];
        let mut end = secret.start() + secret_bytes(before, secret.as_str());
        if end == secret.start() {
            continue;
        }
        if end == secret.end() && BARE_PASSWORD.is_match(before) {
            let next = matches.peek().map_or(text.len()..text.len(), |it| it.get_match().range());
            let stop = PASSWORD_END.find(&text[end..next.end]).map(|it| end + it.start());
            let rest = &text[end..stop.unwrap_or(next.start).min(next.start)];
            end += unbracketed(rest.trim_end_matches([' ', '\t', ',', ';'])).len();
        }
        redacted.extend([&text[copied..secret.start()], REDACTED]);
        copied = end;
    }
    redacted + &text[copied..]
}

/// A value without the brackets at its end, which close what is around the pair.
fn unbracketed(value: &str) -> &str {
    if value.contains(['(', '[', '{']) { value } else { value.trim_end_matches([')', ']', '}']) }
}

/// How much of a matched value is secret, given the part of the match before it.
fn secret_bytes(before: &str, value: &str) -> usize {
    let has = |list: &str, word: &str| list.split(' ').any(|it| it.eq_ignore_ascii_case(word));
    if PLURAL_PAIR.is_match(before) && is_count(value) {
        return 0;
    }
    if before.ends_with(['"', '\'']) {
        return value.len();
    }
    let bare = unbracketed(value);
    let is_harmless = if before.is_empty() {
        value.starts_with("git@") || value.rsplit_once('.').is_some_and(|it| has(EXTENSIONS, it.1))
    } else {
        has(PLAIN_WORDS, bare.trim_start_matches('[')) || before == "PWD=" && value.starts_with('/')
    };
    if is_harmless { 0 } else { bare.len() }
}

/// Redacts all texts within a value, and replaces what is named like a secret.
pub(crate) fn redact_fields(value: &mut Value) {
    let hide = |is_named: bool, value: &mut Value| {
        if is_named && !value.is_boolean() && !value.is_null() {
            *value = REDACTED.into();
        } else {
            redact_fields(value);
        }
    };
    match value {
        Value::String(text) => redact(text),
        Value::Array(items) => {
            // A name and its value, or the arguments of a command.
            let (is_pair, mut is_named) = (items.len() == 2, false);
            for item in items {
                hide(is_named, item);
                is_named = item
                    .as_str()
                    .is_some_and(|it| (is_pair || it.starts_with("--")) && is_secret(it));
            }
        }
        Value::Object(fields) => {
            let is_pair = ["name", "Name", "key", "Key"]
                .iter()
                .any(|it| fields.get(*it).and_then(Value::as_str).is_some_and(is_secret));
            for (mut name, mut field) in std::mem::take(fields) {
                let is_named = is_secret(&name) || is_plural(&name) && has_text(&field);
                hide(is_named || is_pair && name.eq_ignore_ascii_case("value"), &mut field);
                redact(&mut name);
                fields.insert(name, field);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_go_and_the_rest_stays() {
        let session = format!("as «roost_{}» now", "a1".repeat(58));
        // Text in guillemets must be redacted.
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
            "ImmutableMultiDict([('name', 'bo'), ('new_password', '«a b»')])",
            "[(b'authorization', b'«Basic YTpi»'), (b'host', b'a')] {'pwd': b'«no»'}",
            "<QueryDict: {'password1': [«'a]b'»], 'next': ['/']}>",
            r#"{"password_confirmation" => "«tea»"} [["password_digest", "«$2a»"], ["id", 1]]"#,
            "user%5Bpassword%5D=«tea»&user[password]=«tea»&a=1 [password] => «tea»",
            r#"["password"]=> string(3) "«tea»" Login { password: Some("«tea»") }"#,
            "password=«ab,c;d» password=«ab»,user=bo password=«ab, then»",
            "password=«correct horse, battery» user=bo\npassword: «it's a b»\nnext line",
            r#"Login(password=«a b») {"msg":"pwd=«a b»","a":1} --password «a b» --port 1"#,
            "password=«a b to» «ann@example.org»",
            "Login(name=bo, password=«tea») {Name:bo Password:«tea»} DB_PASS=«tea»",
            r#"{"body":"{\"password\":\"«a\\\"b»\",\"name\":\"bo\"}"}"#,
            "?next_page_token=a1&pageToken=b2&access_token=«c3»&max_tokens=50&continuation-token=d4",
            r#"{"NextToken": "a1", "token_count": 3} [('page_token', 'b2')] Unexpected token: '<'"#,
            "FB_PAGE_TOKEN=«a1» status-page-token=«b2» developer_token=«c3» page_token=«a@b.example»",
            r#"{'user[password]': [«'tea'»]} {"user[password]":"«tea»"} '{\'pwd\': \'«a b»\'}'"#,
            "Command '['db', '--db-password', '«a b»', '--page-token', 'a1']' returned 1",
            "password:\t«tea»\nsecret    =  '«a b»' SET `password` = '«tea»' pwd: str = '«tea»'",
            r#"[{"name": "DB_PASSWORD", "value": "«tea»"}, {"name": "A", "value": "b"}]"#,
            "name=\"password\"\r\n\r\n«a b»\r\n--x name=\"pwd\"\\r\\n\\r\\n«a b»\\r\\n--x",
            "?next=%2Fa%3Ftoken%3D«a%252Bb»%26page_token%3Db2&a=1",
            "X-Api-Key: «tea»\r\nX-Csrftoken: «tea»\r\nX-Next-Token: a1",
            "postgres://«ann:a/b=»@db http://db:80/a/b@c http://db:port/@ann «jörg@köln.example»",
            r#"PAGE_TOKEN=«a1» tokens=«a1» {"tokens": [«"a", "b"»], "api_keys": "«tea»"}"#,
            r#"tokens=50 MAX_TOKENS=8k {"input_tokens": "50", "tokens": [1, 2]} tokens: expired"#,
            "ALTER ROLE bo PASSWORD '«tea»'",
            "render@main.jsbundle:1:2 map@index.android.bundle session.id=42 PWD=/srv",
            r#"(using password: YES) {"has_password":true} password=[FILTERED] ['password', 'a', 'b']"#,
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
        assert_eq!(["passwordConfirm", "session.id"].map(is_secret), [true, false]);
        let names = ["rpc.nextPageToken", "max_tokens", "time_to_first_token", "fb_page_token"];
        assert_eq!(names.map(is_secret), [false, false, false, true]);
        let mut coloured = "\u{1b}[3mpassword\u{1b}[0m=\u{1b}[1;35mtea".to_owned();
        redact(&mut coloured);
        assert_eq!(coloured, "password=[redacted]");
    }

    #[test]
    fn tokens_go_unless_they_are_counted() {
        let fields = |secret: &str| serde_json::json!([{ "tokens": secret, "PAGE_TOKEN": secret, "input_tokens": "50" }, { "tokens": { "input": 5 }, "stop_tokens": ["a"] }]);
        let mut found = fields("tea");
        redact_fields(&mut found);
        assert_eq!(found, fields(REDACTED));
    }

    #[test]
    fn a_value_goes_if_the_field_beside_it_names_a_secret() {
        let pairs = |secret: &str| serde_json::json!([{ "name": "Cookie", "value": secret }, { "name": "Host", "value": "a" }]);
        let mut headers = pairs("tea");
        redact_fields(&mut headers);
        assert_eq!(headers, pairs(REDACTED));
    }
}

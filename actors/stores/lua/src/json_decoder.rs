//! `cjson.decode`. Strings are bytes, and need not be UTF-8.

use crate::arguments::{Arguments, Results, one};
use crate::json::DEPTH_MAX;
use crate::machine::{Fault, Machine, Outcome};
use crate::number;
use crate::value::Value;

/// The letter after a backslash, and the byte that it stands for.
pub(crate) const ESCAPES: [(u8, u8); 8] = [
    (b'"', b'"'),
    (b'\\', b'\\'),
    (b'/', b'/'),
    (b'b', 8),
    (b'f', 12),
    (b'n', b'\n'),
    (b'r', b'\r'),
    (b't', b'\t'),
];

enum JsonToken {
    /// One of `{}[]:,`.
    Mark(u8),
    Scalar(Value),
    End,
    Invalid(&'static str),
}

struct Decoder<'a, 'b> {
    vm: &'a mut Machine<'b>,
    text: &'a [u8],
    at: usize,
    /// Where the last token began, or where it went wrong.
    token_at: usize,
}

pub(crate) fn decode(vm: &mut Machine<'_>, it: &Arguments) -> Results {
    if it.values.len() != 1 {
        return Err(it.bad(vm, 0, "expected 1 argument"));
    }
    let text = it.text(vm, 0)?;
    vm.charge(text.len() / 6)?;
    let mut decoder = Decoder { vm, text: &text, at: 0, token_at: 0 };
    let first = decoder.token()?;
    let value = decoder.value(first, 1)?;
    match decoder.token()? {
        JsonToken::End => one(value),
        other => Err(decoder.expected("the end", &other)),
    }
}

impl Decoder<'_, '_> {
    fn value(&mut self, first: JsonToken, depth: i64) -> Outcome<Value> {
        let (end, after_item) = match first {
            JsonToken::Scalar(value) => return Ok(value),
            JsonToken::Mark(b'[') => (b']', "comma or array end"),
            JsonToken::Mark(b'{') => (b'}', "comma or object end"),
            other => return Err(self.expected("value", &other)),
        };
        if depth > self.vm.json.decode_depth.min(DEPTH_MAX) {
            let at = self.at;
            let text = format!("Found too many nested data structures ({depth}) at character {at}");
            return Err(self.vm.error(text));
        }
        let (table, mut token, mut count) = (self.vm.new_table()?, self.token()?, 0usize);
        if matches!(token, JsonToken::Mark(it) if it == end) {
            return Ok(table.into());
        }
        loop {
            count += 1;
            let (key, first) =
                if end == b']' { (count.into(), token) } else { (self.key(token)?, self.token()?) };
            let value = self.value(first, depth + 1)?;
            self.vm.set(table, key, value)?;
            token = match self.token()? {
                JsonToken::Mark(b',') => self.token()?,
                JsonToken::Mark(it) if it == end => return Ok(table.into()),
                other => return Err(self.expected(after_item, &other)),
            };
        }
    }

    /// Takes the colon too.
    fn key(&mut self, token: JsonToken) -> Outcome<Value> {
        let JsonToken::Scalar(key @ Value::Text(_)) = token else {
            return Err(self.expected("object key string", &token));
        };
        match self.token()? {
            JsonToken::Mark(b':') => Ok(key),
            other => Err(self.expected("colon", &other)),
        }
    }

    fn token(&mut self) -> Outcome<JsonToken> {
        self.vm.charge(4)?;
        let rest = self.text[self.at..].trim_ascii_start();
        self.token_at = self.text.len() - rest.len();
        self.at = self.token_at + usize::from(!rest.is_empty());
        match rest.first() {
            None => return Ok(JsonToken::End),
            Some(b'"') => return self.string(),
            Some(mark @ (b'{' | b'}' | b'[' | b']' | b':' | b',')) => {
                return Ok(JsonToken::Mark(*mark));
            }
            Some(_) => {}
        }
        let is_part = |it: &&u8| it.is_ascii_alphanumeric() || matches!(it, b'+' | b'-' | b'.');
        let word = &rest[..rest.iter().take_while(is_part).count()];
        self.at = self.token_at + word.len();
        let is_lenient = self.vm.json.decodes_invalid;
        Ok(match word {
            b"true" | b"false" => JsonToken::Scalar((word == b"true").into()),
            b"null" => JsonToken::Scalar(Value::Null),
            _ => match number::parse(word, &self.vm.meter) {
                Some(number) if word[0] != b'.' && (is_lenient || is_strict(word)) => {
                    JsonToken::Scalar(number.into())
                }
                _ if matches!(word, [b'-' | b'0'..=b'9', ..]) => {
                    JsonToken::Invalid("invalid number")
                }
                _ => JsonToken::Invalid("invalid token"),
            },
        })
    }

    fn string(&mut self) -> Outcome<JsonToken> {
        let mut out = self.vm.buffer()?;
        let problem = loop {
            let rest = &self.text[self.at..];
            let plain = rest.iter().take_while(|it| !matches!(it, b'"' | b'\\' | 0)).count();
            out.push(&rest[..plain])?;
            self.at += plain;
            self.vm.meter.spend(2);
            match rest[plain..] {
                [b'"', ..] => {
                    self.at += 1;
                    return Ok(JsonToken::Scalar(out.into()));
                }
                [b'\\', b'u', ..] => {
                    let Some(it) = unicode(&rest[plain..]) else {
                        break "invalid unicode escape code";
                    };
                    out.push(it.encode_utf8(&mut [0; 4]).as_bytes())?;
                    self.at += 6 * it.len_utf16();
                }
                [b'\\', letter, ..] => {
                    let escape = ESCAPES.iter().find(|it| it.0 == letter);
                    let Some((_, byte)) = escape else { break "invalid escape code" };
                    out.push(&[*byte])?;
                    self.at += 2;
                }
                _ => break "unexpected end of string",
            }
        };
        self.token_at = self.at;
        Ok(JsonToken::Invalid(problem))
    }

    fn expected(&self, what: &str, token: &JsonToken) -> Fault {
        let found = match token {
            JsonToken::Mark(b'{') => "T_OBJ_BEGIN",
            JsonToken::Mark(b'}') => "T_OBJ_END",
            JsonToken::Mark(b'[') => "T_ARR_BEGIN",
            JsonToken::Mark(b']') => "T_ARR_END",
            JsonToken::Mark(b':') => "T_COLON",
            JsonToken::Mark(_) => "T_COMMA",
            JsonToken::Scalar(Value::Text(_)) => "T_STRING",
            JsonToken::Scalar(Value::Number(_)) => "T_NUMBER",
            JsonToken::Scalar(Value::Boolean(_)) => "T_BOOLEAN",
            JsonToken::Scalar(_) => "T_NULL",
            JsonToken::End => "T_END",
            JsonToken::Invalid(problem) => problem,
        };
        let at = self.token_at + 1;
        self.vm.error(format!("Expected {what} but found {found} at character {at}"))
    }
}

/// Whether a number begins as JSON demands.
fn is_strict(word: &[u8]) -> bool {
    let digits = word.strip_prefix(b"-").unwrap_or(word);
    matches!(digits, [b'1'..=b'9', ..] | [b'0'] | [b'0', b'.' | b'e' | b'E', ..])
}

/// The character of one `\uXXXX`, or of a pair of surrogates.
fn unicode(text: &[u8]) -> Option<char> {
    let units = text.as_chunks::<6>().0.iter().map_while(|escape| {
        let digits = str::from_utf8(escape.strip_prefix(b"\\u")?).ok()?;
        Some(number::parse_digits(digits, 16)? as u16)
    });
    char::decode_utf16(units).next()?.ok()
}

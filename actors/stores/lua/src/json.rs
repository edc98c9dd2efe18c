//! The library `cjson`: its settings, which last for one run, its encoder and its decoder.

use std::ops::RangeInclusive;
use std::rc::Rc;

use crate::machine::{Closure, LuaFault, LuaResult, LuaReturnValues, LuaVm, NativeArguments, one};
use crate::meter::MeteredBuffer;
use crate::table::array_index;
use crate::value::{LuaValue, NativeFunction, TableId};
use crate::{globals, number};

/// Deepest nesting, whatever the settings say. Bounds the thread's stack. Redis has 1,000.
pub(crate) const DEPTH_MAX: i64 = 200;
const ANY: RangeInclusive<i64> = 0..=i32::MAX as i64;
const POSITIVE: RangeInclusive<i64> = 1..=i32::MAX as i64;

static FUNCTIONS: &[NativeFunction] = &[
    ("decode", decode),
    ("decode_invalid_numbers", |vm, it| one(switch(vm, it, |it| &mut it.decodes_invalid)?)),
    ("decode_max_depth", |vm, it| one(limit(vm, it, 0, POSITIVE, |it| &mut it.decode_depth)?)),
    ("encode", encode),
    ("encode_invalid_numbers", |vm, it| one(switch(vm, it, |it| &mut it.encodes_invalid)?)),
    ("encode_keep_buffer", |vm, it| one(switch(vm, it, |it| &mut it.keeps_buffer)?)),
    ("encode_max_depth", |vm, it| one(limit(vm, it, 0, POSITIVE, |it| &mut it.encode_depth)?)),
    ("encode_number_precision", |vm, it| one(limit(vm, it, 0, 1..=14, |it| &mut it.digits)?)),
    ("encode_sparse_array", |vm, it| {
        Ok(vec![
            switch(vm, it, |it| &mut it.converts_sparse)?,
            limit(vm, it, 1, ANY, |it| &mut it.sparse_ratio)?,
            limit(vm, it, 2, ANY, |it| &mut it.sparse_safe)?,
        ])
    }),
    ("new", new),
];

#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "cjson has these switches")]
pub(crate) struct CjsonSettings {
    pub(crate) decode_depth: i64,
    /// Infinity, NaN, hexadecimal numbers and the like.
    pub(crate) decodes_invalid: bool,
    encode_depth: i64,
    encodes_invalid: bool,
    digits: i64,
    /// Has no effect.
    keeps_buffer: bool,
    /// A sparse array becomes an object, not an error.
    converts_sparse: bool,
    /// An array is sparse if it is longer than `sparse_safe`, and than this many times the number of its items.
    sparse_ratio: i64,
    sparse_safe: i64,
}

impl Default for CjsonSettings {
    fn default() -> Self {
        Self {
            decode_depth: DEPTH_MAX,
            decodes_invalid: true,
            encode_depth: DEPTH_MAX,
            encodes_invalid: false,
            digits: 14,
            keeps_buffer: true,
            converts_sparse: false,
            sparse_ratio: 2,
            sparse_safe: 10,
        }
    }
}

pub(crate) fn library(vm: &mut LuaVm<'_>) -> LuaResult<TableId> {
    let table = globals::library(vm, FUNCTIONS)?;
    vm.define(table, "null", LuaValue::Null)?;
    vm.define(table, "_NAME", vm.string("cjson")?)?;
    vm.define(table, "_VERSION", vm.string("2.1.0")?)?;
    Ok(table)
}

/// `cjson.new`: the library again, writable and with settings of its own.
fn new(vm: &mut LuaVm<'_>, _: &NativeArguments) -> LuaReturnValues {
    let (table, settings) = (library(vm)?, Rc::default());
    vm.edit(table, |it, _| it.is_readonly = false)?;
    for native in FUNCTIONS {
        let function = vm.closure(Closure::Json(native, Rc::clone(&settings)))?;
        vm.define(table, native.0, function)?;
    }
    one(table)
}

fn switch(
    vm: &mut LuaVm<'_>,
    it: &NativeArguments,
    setting: fn(&mut CjsonSettings) -> &mut bool,
) -> LuaResult<LuaValue> {
    match it.get(0) {
        LuaValue::Nil => {}
        LuaValue::Boolean(is) => *setting(&mut vm.json) = is,
        LuaValue::Text(word) if matches!(&*word, b"on" | b"off") => {
            *setting(&mut vm.json) = *word == *b"on";
        }
        _ => return Err(it.bad(vm, 0, "invalid option")),
    }
    Ok((*setting(&mut vm.json)).into())
}

fn limit(
    vm: &mut LuaVm<'_>,
    it: &NativeArguments,
    index: usize,
    range: RangeInclusive<i64>,
    setting: fn(&mut CjsonSettings) -> &mut i64,
) -> LuaResult<LuaValue> {
    let old = *setting(&mut vm.json);
    let new = it.integer_or(vm, index, old)?;
    if !range.contains(&new) {
        let why = format!("expected integer between {} and {}", range.start(), range.end());
        return Err(it.bad(vm, index, &why));
    }
    *setting(&mut vm.json) = new;
    Ok(new.into())
}

fn encode(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let [value] = &it.values[..] else { return Err(it.bad(vm, 0, "expected 1 argument")) };
    let mut out = vm.buffer()?;
    write(vm, value, 1, &mut out)?;
    one(out)
}

fn write(vm: &LuaVm<'_>, value: &LuaValue, depth: i64, out: &mut MeteredBuffer) -> LuaResult<()> {
    vm.charge(4)?;
    match value {
        LuaValue::Nil | LuaValue::Null => Ok(out.push(b"null")?),
        LuaValue::Boolean(is) => Ok(out.push(if *is { b"true" } else { b"false" })?),
        LuaValue::Number(it) if !it.is_finite() && !vm.json.encodes_invalid => {
            Err(refuse(vm, value, "must not be NaN or Inf"))
        }
        LuaValue::Number(it) => {
            Ok(out.push(number::general(*it, vm.json.digits as usize, &vm.meter).as_bytes())?)
        }
        LuaValue::Text(text) => write_string(vm, text, out),
        LuaValue::Table(_) if depth > vm.json.encode_depth.min(DEPTH_MAX) => {
            Err(vm.error(format!("Cannot serialise, excessive nesting ({depth})")))
        }
        LuaValue::Table(table) => match array_length(vm, *table)? {
            0 => write_object(vm, *table, depth + 1, out),
            length => {
                for index in 1..=length {
                    out.push(if index == 1 { b"[" } else { b"," })?;
                    write(vm, &vm.get(*table, index), depth + 1, out)?;
                }
                Ok(out.push(b"]")?)
            }
        },
        LuaValue::Closure(_) | LuaValue::Native(_) | LuaValue::Thread(_) => {
            Err(refuse(vm, value, "type not supported"))
        }
    }
}

/// Zero for an object.
fn array_length(vm: &LuaVm<'_>, table: TableId) -> LuaResult<i64> {
    let (mut position, mut count, mut length) = (0, 0, 0);
    while let Some((key, _)) = vm.pair(table, &mut position)? {
        let Some(index) = array_index(&key) else { return Ok(0) };
        (count, length) = (count + 1, length.max(index as i64 + 1));
    }
    let CjsonSettings { sparse_ratio, sparse_safe, converts_sparse, .. } = vm.json;
    match sparse_ratio > 0 && length > sparse_safe.max(count * sparse_ratio) {
        true if converts_sparse => Ok(0),
        true => Err(refuse(vm, &table.into(), "excessively sparse array")),
        false => Ok(length),
    }
}

fn write_object(
    vm: &LuaVm<'_>,
    table: TableId,
    depth: i64,
    out: &mut MeteredBuffer,
) -> LuaResult<()> {
    let (mut position, mut separator) = (0, &b""[..]);
    out.push(b"{")?;
    while let Some((key, value)) = vm.pair(table, &mut position)? {
        let name = vm.to_text(&key)?;
        let name = name.ok_or_else(|| refuse(vm, &key, "table key must be a number or string"))?;
        out.push(separator)?;
        write_string(vm, &name, out)?;
        out.push(b":")?;
        write(vm, &value, depth, out)?;
        separator = b",";
    }
    Ok(out.push(b"}")?)
}

fn write_string(vm: &LuaVm<'_>, mut text: &[u8], out: &mut MeteredBuffer) -> LuaResult<()> {
    vm.charge(text.len() / 6)?;
    out.push(b"\"")?;
    while let Some(at) = text.iter().position(|it| matches!(it, ..32 | b'"' | b'\\' | b'/' | 127)) {
        out.push(&text[..at])?;
        if let Some((letter, _)) = ESCAPES.iter().find(|it| it.1 == text[at]) {
            out.push(&[b'\\', *letter])?;
        } else {
            vm.charge(10)?;
            out.push(format!("\\u{:04x}", text[at]).as_bytes())?;
        }
        text = &text[at + 1..];
    }
    out.push(text)?;
    Ok(out.push(b"\"")?)
}

fn refuse(vm: &LuaVm<'_>, value: &LuaValue, why: &str) -> LuaFault {
    vm.error(format!("Cannot serialise {}: {why}", value.type_name()))
}

// `cjson.decode`. Strings are bytes, and need not be UTF-8.

/// The letter after a backslash, and the byte that it encodes.
const ESCAPES: [(u8, u8); 8] = [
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
    Scalar(LuaValue),
    End,
    Invalid(&'static str),
}

struct CjsonDecoder<'a, 'b> {
    vm: &'a mut LuaVm<'b>,
    text: &'a [u8],
    at: usize,
    /// Where the last token began, or where it went wrong.
    token_at: usize,
}

pub(crate) fn decode(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    if it.values.len() != 1 {
        return Err(it.bad(vm, 0, "expected 1 argument"));
    }
    let text = it.text(vm, 0)?;
    vm.charge(text.len() / 6)?;
    let mut decoder = CjsonDecoder { vm, text: &text, at: 0, token_at: 0 };
    let first = decoder.token()?;
    let value = decoder.value(first, 1)?;
    match decoder.token()? {
        JsonToken::End => one(value),
        other => Err(decoder.expected("the end", &other)),
    }
}

impl CjsonDecoder<'_, '_> {
    fn value(&mut self, first: JsonToken, depth: i64) -> LuaResult<LuaValue> {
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
    fn key(&mut self, token: JsonToken) -> LuaResult<LuaValue> {
        let JsonToken::Scalar(key @ LuaValue::Text(_)) = token else {
            return Err(self.expected("object key string", &token));
        };
        match self.token()? {
            JsonToken::Mark(b':') => Ok(key),
            other => Err(self.expected("colon", &other)),
        }
    }

    fn token(&mut self) -> LuaResult<JsonToken> {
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
            b"null" => JsonToken::Scalar(LuaValue::Null),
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

    fn string(&mut self) -> LuaResult<JsonToken> {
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

    fn expected(&self, what: &str, token: &JsonToken) -> LuaFault {
        let found = match token {
            JsonToken::Mark(b'{') => "T_OBJ_BEGIN",
            JsonToken::Mark(b'}') => "T_OBJ_END",
            JsonToken::Mark(b'[') => "T_ARR_BEGIN",
            JsonToken::Mark(b']') => "T_ARR_END",
            JsonToken::Mark(b':') => "T_COLON",
            JsonToken::Mark(_) => "T_COMMA",
            JsonToken::Scalar(LuaValue::Text(_)) => "T_STRING",
            JsonToken::Scalar(LuaValue::Number(_)) => "T_NUMBER",
            JsonToken::Scalar(LuaValue::Boolean(_)) => "T_BOOLEAN",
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

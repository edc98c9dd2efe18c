//! The library `cjson`: its settings, which last for one run, and its encoder.

use std::ops::RangeInclusive;
use std::rc::Rc;

use crate::arguments::{Arguments, Results, one};
use crate::machine::{Closure, Fault, Machine, Outcome};
use crate::meter::Buffer;
use crate::table::array_index;
use crate::value::{Native, TableId, Value};
use crate::{globals, json_decoder, number};

/// Deepest nesting, whatever the settings say. Bounds the thread's stack. Redis has 1,000.
pub(crate) const DEPTH_MAX: i64 = 200;
const ANY: RangeInclusive<i64> = 0..=i32::MAX as i64;
const POSITIVE: RangeInclusive<i64> = 1..=i32::MAX as i64;

static FUNCTIONS: &[Native] = &[
    ("decode", json_decoder::decode),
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

pub(crate) fn library(vm: &mut Machine<'_>) -> Outcome<TableId> {
    let table = globals::library(vm, FUNCTIONS)?;
    vm.define(table, "null", Value::Null)?;
    vm.define(table, "_NAME", vm.string("cjson")?)?;
    vm.define(table, "_VERSION", vm.string("2.1.0")?)?;
    Ok(table)
}

/// `cjson.new`: the library again, writable and with settings of its own.
fn new(vm: &mut Machine<'_>, _: &Arguments) -> Results {
    let (table, settings) = (library(vm)?, Rc::default());
    vm.edit(table, |it, _| it.is_readonly = false)?;
    for native in FUNCTIONS {
        let function = vm.closure(Closure::Json(native, Rc::clone(&settings)))?;
        vm.define(table, native.0, function)?;
    }
    one(table)
}

fn switch(
    vm: &mut Machine<'_>,
    it: &Arguments,
    setting: fn(&mut CjsonSettings) -> &mut bool,
) -> Outcome<Value> {
    match it.get(0) {
        Value::Nil => {}
        Value::Boolean(is) => *setting(&mut vm.json) = is,
        Value::Text(word) if matches!(&*word, b"on" | b"off") => {
            *setting(&mut vm.json) = *word == *b"on";
        }
        _ => return Err(it.bad(vm, 0, "invalid option")),
    }
    Ok((*setting(&mut vm.json)).into())
}

fn limit(
    vm: &mut Machine<'_>,
    it: &Arguments,
    index: usize,
    range: RangeInclusive<i64>,
    setting: fn(&mut CjsonSettings) -> &mut i64,
) -> Outcome<Value> {
    let old = *setting(&mut vm.json);
    let new = it.integer_or(vm, index, old)?;
    if !range.contains(&new) {
        let why = format!("expected integer between {} and {}", range.start(), range.end());
        return Err(it.bad(vm, index, &why));
    }
    *setting(&mut vm.json) = new;
    Ok(new.into())
}

fn encode(vm: &mut Machine<'_>, it: &Arguments) -> Results {
    let [value] = &it.values[..] else { return Err(it.bad(vm, 0, "expected 1 argument")) };
    let mut out = vm.buffer()?;
    write(vm, value, 1, &mut out)?;
    one(out)
}

fn write(vm: &Machine<'_>, value: &Value, depth: i64, out: &mut Buffer) -> Outcome<()> {
    vm.charge(4)?;
    match value {
        Value::Nil | Value::Null => Ok(out.push(b"null")?),
        Value::Boolean(is) => Ok(out.push(if *is { b"true" } else { b"false" })?),
        Value::Number(it) if !it.is_finite() && !vm.json.encodes_invalid => {
            Err(refuse(vm, value, "must not be NaN or Inf"))
        }
        Value::Number(it) => {
            Ok(out.push(number::general(*it, vm.json.digits as usize, &vm.meter).as_bytes())?)
        }
        Value::Text(text) => write_string(vm, text, out),
        Value::Table(_) if depth > vm.json.encode_depth.min(DEPTH_MAX) => {
            Err(vm.error(format!("Cannot serialise, excessive nesting ({depth})")))
        }
        Value::Table(table) => match array_length(vm, *table)? {
            0 => write_object(vm, *table, depth + 1, out),
            length => {
                for index in 1..=length {
                    out.push(if index == 1 { b"[" } else { b"," })?;
                    write(vm, &vm.get(*table, index), depth + 1, out)?;
                }
                Ok(out.push(b"]")?)
            }
        },
        Value::Closure(_) | Value::Native(_) | Value::Thread(_) => {
            Err(refuse(vm, value, "type not supported"))
        }
    }
}

/// Zero for an object.
fn array_length(vm: &Machine<'_>, table: TableId) -> Outcome<i64> {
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

fn write_object(vm: &Machine<'_>, table: TableId, depth: i64, out: &mut Buffer) -> Outcome<()> {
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

fn write_string(vm: &Machine<'_>, mut text: &[u8], out: &mut Buffer) -> Outcome<()> {
    vm.charge(text.len() / 6)?;
    out.push(b"\"")?;
    while let Some(at) = text.iter().position(|it| matches!(it, ..32 | b'"' | b'\\' | b'/' | 127)) {
        out.push(&text[..at])?;
        if let Some((letter, _)) = json_decoder::ESCAPES.iter().find(|it| it.1 == text[at]) {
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

fn refuse(vm: &Machine<'_>, value: &Value, why: &str) -> Fault {
    vm.error(format!("Cannot serialise {}: {why}", value.type_name()))
}

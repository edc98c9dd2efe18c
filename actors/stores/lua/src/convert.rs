//! Replies as values, and values as replies. No metamethod is called.

use resp::number::format_double;
use resp::{Protocol, Reply};

use crate::machine::{Machine, Outcome};
use crate::number;
use crate::value::{TableId, Text, Value};

/// Deepest result. Whatever is deeper becomes an error within the reply, as in Redis.
const DEPTH_MAX: usize = 100;

/// Converts the reply to a command into a Lua value.
pub(crate) fn from_reply(vm: &mut Machine<'_>, reply: Reply) -> Outcome<Value> {
    vm.charge(4)?;
    let is_resp3 = vm.redis.protocol == Protocol::Resp3;
    match reply {
        Reply::Status(text) => vm.tagged("ok", vm.string(text)?),
        Reply::Error(text) => vm.tagged("err", vm.string(text)?),
        Reply::Integer(number) => Ok(number.into()),
        Reply::Null | Reply::NullArray if is_resp3 => Ok(Value::Nil),
        Reply::Null | Reply::NullArray => Ok(false.into()),
        Reply::Map(pairs) if is_resp3 => from_pairs(vm, "map", pairs),
        Reply::Map(pairs) => from_items(vm, pairs.into_iter().flat_map(<[Reply; 2]>::from)),
        Reply::Set(items) if is_resp3 => {
            from_pairs(vm, "set", items.into_iter().map(|it| (it, Reply::Boolean(true))))
        }
        Reply::Array(items) | Reply::Set(items) | Reply::Push(items) => from_items(vm, items),
        Reply::Double(number) if is_resp3 => vm.tagged("double", number),
        Reply::Double(number) => vm.string(format_double(number)),
        Reply::Boolean(is) if is_resp3 => Ok(is.into()),
        Reply::Boolean(is) => Ok(i64::from(is).into()),
        Reply::BigNumber(digits) if is_resp3 => vm.tagged("big_number", vm.string(digits)?),
        Reply::Decimal(digits) if is_resp3 => {
            vm.tagged("double", digits.parse::<f64>().expect("a command has written a number"))
        }
        Reply::BigNumber(digits) | Reply::Decimal(digits) => vm.string(digits),
        Reply::Verbatim(format, text) if is_resp3 => {
            let table = vm.new_table()?;
            vm.define(table, "format", vm.string(format)?)?;
            vm.define(table, "string", vm.string(text)?)?;
            vm.tagged("verbatim_string", table)
        }
        Reply::Bulk(bytes) | Reply::Verbatim(_, bytes) => vm.string(bytes),
    }
}

fn from_items(vm: &mut Machine<'_>, items: impl IntoIterator<Item = Reply>) -> Outcome<Value> {
    let values = items.into_iter().map(|it| from_reply(vm, it)).collect::<Outcome<_>>()?;
    Ok(vm.list(values)?.into())
}

fn from_pairs(
    vm: &mut Machine<'_>,
    tag: &str,
    pairs: impl IntoIterator<Item = (Reply, Reply)>,
) -> Outcome<Value> {
    let table = vm.new_table()?;
    for (key, value) in pairs {
        let (key, value) = (from_reply(vm, key)?, from_reply(vm, value)?);
        vm.set(table, key, value)?;
    }
    vm.tagged(tag, table)
}

/// Converts the result of a script into a reply, which counts as memory of the run.
pub(crate) fn to_reply(vm: &mut Machine<'_>, value: &Value) -> Outcome<Reply> {
    nested(vm, value, 0)
}

fn nested(vm: &Machine<'_>, value: &Value, depth: usize) -> Outcome<Reply> {
    vm.charge(8)?;
    vm.meter.reserve(2 * size_of::<Reply>())?;
    Ok(match value {
        _ if depth > DEPTH_MAX => Reply::Error("ERR reached lua stack limit".to_owned()),
        Value::Boolean(is) if vm.redis.protocol == Protocol::Resp3 => Reply::Boolean(*is),
        Value::Boolean(true) => Reply::Integer(1),
        // Redis answers this on x86-64 for a number that is out of range.
        Value::Number(it) if it.is_nan() || *it >= i64::MAX as f64 => Reply::Integer(i64::MIN),
        Value::Number(number) => Reply::Integer(*number as i64),
        Value::Text(text) => Reply::Bulk(copy(vm, text)?),
        Value::Table(table) => match scalar(vm, *table)? {
            Some(reply) => reply,
            None => collection(vm, *table, depth + 1)?,
        },
        _ => Reply::Null,
    })
}

fn scalar(vm: &Machine<'_>, table: TableId) -> Outcome<Option<Reply>> {
    let line = |text: Text| {
        vm.meter.spend(text.len() / 2);
        let line = String::from_utf8_lossy(&text);
        vm.meter.reserve(line.len()).map(|()| line.into_owned())
    };
    vm.meter.spend(12);
    Ok(Some(if let Value::Text(text) = vm.field(table, "err") {
        Reply::Error(line(text)?.trim_start_matches('-').trim_end_matches(['\r', '\n']).to_owned())
    } else if let Value::Text(text) = vm.field(table, "ok") {
        Reply::Status(line(text)?)
    } else if let Value::Number(number) = vm.field(table, "double") {
        vm.meter.spend(200);
        Reply::Double(number)
    } else if let Value::Text(digits) = vm.field(table, "big_number") {
        Reply::BigNumber(line(digits)?.replace(['\r', '\n'], " "))
    } else if let Value::Table(verbatim) = vm.field(table, "verbatim_string")
        && let Value::Text(format) = vm.field(verbatim, "format")
        && let Value::Text(text) = vm.field(verbatim, "string")
    {
        let format = [0, 1, 2].map(|at| format.get(at).copied().unwrap_or(b' '));
        Reply::Verbatim(format, copy(vm, &text)?)
    } else {
        return Ok(None);
    }))
}

fn collection(vm: &Machine<'_>, table: TableId, depth: usize) -> Outcome<Reply> {
    let mut position = 0;
    if let Value::Table(map) = vm.field(table, "map") {
        let mut pairs = Vec::new();
        while let Some((key, value)) = vm.pair(map, &mut position)? {
            pairs.push((nested(vm, &key, depth)?, nested(vm, &value, depth)?));
        }
        return Ok(Reply::Map(pairs));
    }
    let mut items = Vec::new();
    if let Value::Table(set) = vm.field(table, "set") {
        while let Some((key, _)) = vm.pair(set, &mut position)? {
            items.push(nested(vm, &key, depth)?);
        }
        return Ok(Reply::Set(items));
    }
    for item in vm.table(table).array().iter().take_while(|it| !it.is_nil()) {
        items.push(nested(vm, item, depth)?);
    }
    Ok(Reply::Array(items))
}

fn copy(vm: &Machine<'_>, text: &[u8]) -> Outcome<Vec<u8>> {
    vm.meter.reserve(text.len())?;
    Ok(text.to_vec())
}

/// The error for the client, with its code, for an error that the script has not caught.
pub(crate) fn error_text(vm: &Machine<'_>, error: &Value) -> String {
    match error {
        Value::Table(table) => match vm.field(*table, "err") {
            Value::Text(text) => text.quote().into_owned(),
            _ => "ERR unknown error".to_owned(),
        },
        Value::Text(text) => format!("ERR {}", text.quote()),
        Value::Number(it) => format!("ERR {}", number::general(*it, number::DIGITS, &vm.meter)),
        Value::Boolean(is) => format!("ERR {is}"),
        other => format!("ERR {}", other.type_name()),
    }
}

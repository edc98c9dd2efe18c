//! Replies as values, and values as replies. No metamethod is called.

use resp::number::format_double;
use resp::{RespReply, RespVersion};

use crate::machine::{LuaResult, LuaVm};
use crate::number;
use crate::value::{LuaString, LuaValue, TableId};

/// Deepest result. Whatever is deeper becomes an error within the reply, as in Redis.
const DEPTH_MAX: usize = 100;

/// Converts the reply to a command into a Lua value.
pub(crate) fn from_reply(vm: &mut LuaVm<'_>, reply: RespReply) -> LuaResult<LuaValue> {
    vm.charge(4)?;
    let is_resp3 = vm.redis.protocol == RespVersion::Resp3;
    match reply {
        RespReply::Status(text) => vm.tagged("ok", vm.string(text)?),
        RespReply::Error(text) => vm.tagged("err", vm.string(text)?),
        RespReply::Integer(number) => Ok(number.into()),
        RespReply::Null | RespReply::NullArray if is_resp3 => Ok(LuaValue::Nil),
        RespReply::Null | RespReply::NullArray => Ok(false.into()),
        RespReply::Map(pairs) if is_resp3 => from_pairs(vm, "map", pairs),
        RespReply::Map(pairs) => from_items(vm, pairs.into_iter().flat_map(<[RespReply; 2]>::from)),
        RespReply::Set(items) if is_resp3 => {
            from_pairs(vm, "set", items.into_iter().map(|it| (it, RespReply::Boolean(true))))
        }
        RespReply::Array(items) | RespReply::Set(items) | RespReply::Push(items) => {
            from_items(vm, items)
        }
        RespReply::Double(number) if is_resp3 => vm.tagged("double", number),
        RespReply::Double(number) => vm.string(format_double(number)),
        RespReply::Boolean(is) if is_resp3 => Ok(is.into()),
        RespReply::Boolean(is) => Ok(i64::from(is).into()),
        RespReply::BigNumber(digits) if is_resp3 => vm.tagged("big_number", vm.string(digits)?),
        RespReply::Decimal(digits) if is_resp3 => {
            vm.tagged("double", digits.parse::<f64>().expect("a command has written a number"))
        }
        RespReply::BigNumber(digits) | RespReply::Decimal(digits) => vm.string(digits),
        RespReply::Verbatim(format, text) if is_resp3 => {
            let table = vm.new_table()?;
            vm.define(table, "format", vm.string(format)?)?;
            vm.define(table, "string", vm.string(text)?)?;
            vm.tagged("verbatim_string", table)
        }
        RespReply::Bulk(bytes) | RespReply::Verbatim(_, bytes) => vm.string(bytes),
    }
}

fn from_items(
    vm: &mut LuaVm<'_>,
    items: impl IntoIterator<Item = RespReply>,
) -> LuaResult<LuaValue> {
    let values = items.into_iter().map(|it| from_reply(vm, it)).collect::<LuaResult<_>>()?;
    Ok(vm.list(values)?.into())
}

fn from_pairs(
    vm: &mut LuaVm<'_>,
    tag: &str,
    pairs: impl IntoIterator<Item = (RespReply, RespReply)>,
) -> LuaResult<LuaValue> {
    let table = vm.new_table()?;
    for (key, value) in pairs {
        let (key, value) = (from_reply(vm, key)?, from_reply(vm, value)?);
        vm.set(table, key, value)?;
    }
    vm.tagged(tag, table)
}

/// Converts the result of a script into a reply, which counts as memory of the run.
pub(crate) fn to_reply(vm: &mut LuaVm<'_>, value: &LuaValue) -> LuaResult<RespReply> {
    nested(vm, value, 0)
}

fn nested(vm: &LuaVm<'_>, value: &LuaValue, depth: usize) -> LuaResult<RespReply> {
    vm.charge(8)?;
    vm.meter.reserve(2 * size_of::<RespReply>())?;
    Ok(match value {
        _ if depth > DEPTH_MAX => RespReply::Error("ERR reached lua stack limit".to_owned()),
        LuaValue::Boolean(is) if vm.redis.protocol == RespVersion::Resp3 => RespReply::Boolean(*is),
        LuaValue::Boolean(true) => RespReply::Integer(1),
        // Redis answers this on x86-64 for a number that is out of range.
        LuaValue::Number(it) if it.is_nan() || *it >= i64::MAX as f64 => {
            RespReply::Integer(i64::MIN)
        }
        LuaValue::Number(number) => RespReply::Integer(*number as i64),
        LuaValue::Text(text) => RespReply::Bulk(copy(vm, text)?),
        LuaValue::Table(table) => match scalar(vm, *table)? {
            Some(reply) => reply,
            None => collection(vm, *table, depth + 1)?,
        },
        _ => RespReply::Null,
    })
}

fn scalar(vm: &LuaVm<'_>, table: TableId) -> LuaResult<Option<RespReply>> {
    let line = |text: LuaString| {
        vm.meter.spend(text.len() / 2);
        let line = String::from_utf8_lossy(&text);
        vm.meter.reserve(line.len()).map(|()| line.into_owned())
    };
    vm.meter.spend(12);
    Ok(Some(if let LuaValue::Text(text) = vm.field(table, "err") {
        RespReply::Error(
            line(text)?.trim_start_matches('-').trim_end_matches(['\r', '\n']).to_owned(),
        )
    } else if let LuaValue::Text(text) = vm.field(table, "ok") {
        RespReply::Status(line(text)?)
    } else if let LuaValue::Number(number) = vm.field(table, "double") {
        vm.meter.spend(200);
        RespReply::Double(number)
    } else if let LuaValue::Text(digits) = vm.field(table, "big_number") {
        RespReply::BigNumber(line(digits)?.replace(['\r', '\n'], " "))
    } else if let LuaValue::Table(verbatim) = vm.field(table, "verbatim_string")
        && let LuaValue::Text(format) = vm.field(verbatim, "format")
        && let LuaValue::Text(text) = vm.field(verbatim, "string")
    {
        let format = [0, 1, 2].map(|at| format.get(at).copied().unwrap_or(b' '));
        RespReply::Verbatim(format, copy(vm, &text)?)
    } else {
        return Ok(None);
    }))
}

fn collection(vm: &LuaVm<'_>, table: TableId, depth: usize) -> LuaResult<RespReply> {
    let mut position = 0;
    if let LuaValue::Table(map) = vm.field(table, "map") {
        let mut pairs = Vec::new();
        while let Some((key, value)) = vm.pair(map, &mut position)? {
            pairs.push((nested(vm, &key, depth)?, nested(vm, &value, depth)?));
        }
        return Ok(RespReply::Map(pairs));
    }
    let mut items = Vec::new();
    if let LuaValue::Table(set) = vm.field(table, "set") {
        while let Some((key, _)) = vm.pair(set, &mut position)? {
            items.push(nested(vm, &key, depth)?);
        }
        return Ok(RespReply::Set(items));
    }
    for item in vm.table(table).array().iter().take_while(|it| !it.is_nil()) {
        items.push(nested(vm, item, depth)?);
    }
    Ok(RespReply::Array(items))
}

fn copy(vm: &LuaVm<'_>, text: &[u8]) -> LuaResult<Vec<u8>> {
    vm.meter.reserve(text.len())?;
    Ok(text.to_vec())
}

/// The error for the client, with its code, for an error that the script has not caught.
pub(crate) fn error_text(vm: &LuaVm<'_>, error: &LuaValue) -> String {
    match error {
        LuaValue::Table(table) => match vm.field(*table, "err") {
            LuaValue::Text(text) => text.quote().into_owned(),
            _ => "ERR unknown error".to_owned(),
        },
        LuaValue::Text(text) => format!("ERR {}", text.quote()),
        LuaValue::Number(it) => format!("ERR {}", number::general(*it, number::DIGITS, &vm.meter)),
        LuaValue::Boolean(is) => format!("ERR {is}"),
        other => format!("ERR {}", other.type_name()),
    }
}

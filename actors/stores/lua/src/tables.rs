//! The library `table`.

use crate::machine::{LuaResult, LuaReturnValues, LuaVm, NativeArguments, one};
use crate::value::{LuaValue, NativeFunction, TableId};

pub(crate) static FUNCTIONS: &[NativeFunction] = &[
    ("concat", concat),
    ("foreach", for_each),
    ("foreachi", for_each_item),
    ("getn", |vm, it| one(length(vm, it.table(vm, 0)?))),
    ("insert", insert),
    ("maxn", largest_key),
    ("remove", remove),
    ("sort", sort),
];

fn length(vm: &LuaVm<'_>, table: TableId) -> i64 {
    vm.table(table).array().len() as i64
}

fn concat(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let table = it.table(vm, 0)?;
    let separator = if it.get(1).is_nil() { vm.text("")? } else { it.text(vm, 1)? };
    let (first, last) = (it.integer_or(vm, 2, 1)?, it.integer_or(vm, 3, length(vm, table))?);
    let mut joined = vm.buffer()?;
    for index in first..=last {
        let value = vm.get(table, index);
        let Some(text) = vm.to_text(&value)? else {
            let kind = value.type_name();
            let message = format!("invalid value ({kind}) at index {index} in table for 'concat'");
            return Err(vm.error(message));
        };
        vm.charge(1)?;
        joined.push(&text)?;
        joined.push(if index < last { &separator } else { b"" })?;
    }
    one(joined)
}

fn for_each(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (table, function, mut position) = (it.table(vm, 0)?, it.function(vm, 1)?, 0);
    while let Some(pair) = vm.pair(table, &mut position)? {
        let result = vm.call_for_one(&function, pair.into())?;
        if !result.is_nil() {
            return one(result);
        }
    }
    Ok(Vec::new())
}

fn for_each_item(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (table, function) = (it.table(vm, 0)?, it.function(vm, 1)?);
    for index in 1..=length(vm, table) {
        let result = vm.call_for_one(&function, [index.into(), vm.get(table, index)])?;
        if !result.is_nil() {
            return one(result);
        }
    }
    Ok(Vec::new())
}

fn insert(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let table = it.table(vm, 0)?;
    let count = length(vm, table);
    let (position, value) = match it.values.len() {
        2 => (count + 1, it.get(1)),
        3 => (it.integer(vm, 1)?, it.get(2)),
        _ => return Err(vm.error("wrong number of arguments to 'insert'")),
    };
    if (1..=count).contains(&position) {
        vm.check_writable(table)?;
        vm.edit(table, |it, meter| it.insert(position as usize - 1, value, meter))?;
    } else {
        for index in (position..=count).rev() {
            vm.set(table, (index + 1).into(), vm.get(table, index))?;
        }
        vm.set(table, position.into(), value)?;
    }
    Ok(Vec::new())
}

fn largest_key(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (table, mut position, mut largest) = (it.table(vm, 0)?, 0, 0.0);
    while let Some((key, _)) = vm.pair(table, &mut position)? {
        if let LuaValue::Number(key) = key {
            largest = key.max(largest);
        }
    }
    one(largest)
}

fn remove(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let table = it.table(vm, 0)?;
    let position = it.integer_or(vm, 1, length(vm, table))?;
    if !(1..=length(vm, table)).contains(&position) {
        return Ok(Vec::new());
    }
    vm.check_writable(table)?;
    one(vm.edit(table, |it, meter| it.remove(position as usize - 1, meter))?)
}

fn sort(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let table = it.table(vm, 0)?;
    let comparator = if it.get(1).is_nil() { None } else { Some(it.function(vm, 1)?) };
    vm.check_writable(table)?;
    let mut items = vm.table(table).array().to_vec();
    // This copy counts as the memory of the sort, and keeps alive what the comparator takes out of the table.
    let kept = vm.list(items.clone())?;
    vm.stack.push(kept.into());
    let mut width = 1;
    while width < items.len() {
        let mut merged = Vec::with_capacity(items.len());
        for pair in items.chunks(2 * width) {
            merge(vm, pair.split_at(width.min(pair.len())), comparator.as_ref(), &mut merged)?;
        }
        (items, width) = (merged, 2 * width);
    }
    vm.edit(table, |it, meter| it.set_list(0, items, meter))?;
    Ok(Vec::new())
}

/// The sorts of the standard library cannot stop, and may panic if the order is not total.
fn merge(
    vm: &mut LuaVm<'_>,
    (mut left, mut right): (&[LuaValue], &[LuaValue]),
    comparator: Option<&LuaValue>,
    merged: &mut Vec<LuaValue>,
) -> LuaResult<()> {
    vm.charge(2 * (left.len() + right.len()))?;
    while let ([a, ..], [b, ..]) = (left, right) {
        vm.charge(1)?;
        let is_right_first = match comparator {
            Some(function) => vm.call_for_one(function, [b.clone(), a.clone()])?.is_true(),
            None => vm.is_less(b, a)?,
        };
        let side = if is_right_first { &mut right } else { &mut left };
        merged.extend(side.split_off_first().cloned());
    }
    merged.extend(left.iter().chain(right).cloned());
    Ok(())
}

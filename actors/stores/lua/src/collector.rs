//! Garbage collector for tables, closures and coroutines: mark and sweep. Strings are freed with their last reference.
//!
//! It runs between two instructions and in `collectgarbage`. So a function of a library has to keep on the stack what it
//! needs after a call of another function. Its arguments are there already.

use std::mem;

use crate::machine::{Closure, LuaResult, LuaReturnValues, LuaVm, NativeArguments, Upvalue, one};
use crate::value::{LuaValue, TableId};

/// Least growth of the memory between two collections. Most scripts end before the first.
const GROWTH_BYTES_MIN: usize = 1 << 20;
/// Least growth for each slot, free ones too, so that allocation pays for the sweep.
const SLOT_GROWTH_BYTES: usize = 16;

pub(crate) struct GarbageCollector {
    /// The memory above which the next collection is due.
    pub(crate) due_bytes: usize,
    /// That amount of memory, in percent of the live memory after the last collection.
    pause: i64,
    /// Has no effect: each step is a whole collection.
    step_multiplier: i64,
}

impl Default for GarbageCollector {
    fn default() -> Self {
        Self { due_bytes: GROWTH_BYTES_MIN, pause: 200, step_multiplier: 200 }
    }
}

/// `collectgarbage`
pub(crate) fn control(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let option = if it.get(0).is_nil() { vm.text("collect")? } else { it.text(vm, 0)? };
    let number = it.integer_or(vm, 1, 0)?;
    match &*option {
        b"collect" | b"restart" => vm.collect().and_then(|()| one(0.0)),
        b"count" => one(vm.meter.bytes() as f64 / 1024.0),
        b"setpause" => one(mem::replace(&mut vm.collector.pause, number)),
        b"setstepmul" => one(mem::replace(&mut vm.collector.step_multiplier, number)),
        b"step" => vm.collect().and_then(|()| one(true)),
        b"stop" => {
            vm.collector.due_bytes = usize::MAX;
            one(0.0)
        }
        _ => Err(it.bad(vm, 0, &format!("invalid option '{}'", option.quote()))),
    }
}

impl LuaVm<'_> {
    /// Frees what the script cannot reach.
    pub(crate) fn collect(&mut self) -> LuaResult<()> {
        for weak in self.mark()? {
            self.remove_unreachable(weak)?;
        }
        let meter = &self.meter;
        let slots =
            self.tables.sweep(meter) + self.closures.sweep(meter) + self.upvalues.sweep(meter);
        let live = meter.bytes();
        let growth = (live / 100).saturating_mul((self.collector.pause - 100).max(0) as usize);
        let growth = growth.max(GROWTH_BYTES_MIN).max(SLOT_GROWTH_BYTES * slots);
        self.collector.due_bytes = live + growth.min(meter.bytes_left() / 2);
        Ok(meter.charge(slots)?)
    }

    /// Marks what is reachable, and returns the weak tables among that. The closure of each frame is on the stack.
    fn mark(&mut self) -> LuaResult<Vec<TableId>> {
        let (mut pending, mut weak) = (self.stack.clone(), Vec::new());
        pending
            .extend(self.string_metatable.into_iter().chain([self.globals]).map(LuaValue::Table));
        pending.extend(self.redis.functions.iter().map(|(_, callback)| callback.clone()));
        let mut upvalues: Vec<_> = self.open_upvalues.iter().map(|(_, id)| *id).collect();
        loop {
            self.charge(2 + upvalues.len())?;
            for id in upvalues.drain(..) {
                if self.upvalues.mark(id)
                    && let Upvalue::Closed(value) = &self.upvalues[id]
                {
                    pending.push(value.clone());
                }
            }
            match pending.pop() {
                Some(LuaValue::Table(id)) if self.tables.mark(id.0) => {
                    weak.extend(self.trace_table(id, &mut pending)?);
                }
                Some(LuaValue::Closure(id) | LuaValue::Thread(id)) if self.closures.mark(id) => {
                    match &self.closures[id] {
                        Closure::Lua(_, captured) => upvalues.extend_from_slice(captured),
                        Closure::Coroutine(it) => it.trace(&mut pending, &mut upvalues),
                        Closure::Json(..) | Closure::Matches { .. } => {}
                    }
                }
                Some(_) => {}
                None => return Ok(weak),
            }
        }
    }

    /// Adds what a table keeps alive to `pending`, and returns the table if it is weak.
    fn trace_table(
        &self,
        table: TableId,
        pending: &mut Vec<LuaValue>,
    ) -> LuaResult<Option<TableId>> {
        let (metatable, mut position) = (self.table(table).metatable, 0);
        pending.extend(metatable.map(LuaValue::Table));
        let is_weak = match metatable.map(|it| self.field(it, "__mode")) {
            Some(LuaValue::Text(mode)) => {
                self.meter.spend(mode.len());
                b"kv".map(|it| mode.contains(&it))
            }
            _ => [false; 2],
        };
        while let Some((key, value)) = self.pair(table, &mut position)? {
            for (it, is_weak) in [key, value].into_iter().zip(is_weak) {
                if !is_weak && self.is_unmarked(&it) {
                    pending.push(it);
                }
            }
        }
        Ok(is_weak.contains(&true).then_some(table))
    }

    fn remove_unreachable(&mut self, table: TableId) -> LuaResult<()> {
        let (mut keys, mut position) = (Vec::new(), 0);
        while let Some((key, value)) = self.pair(table, &mut position)? {
            if self.is_unmarked(&key) || self.is_unmarked(&value) {
                keys.push(key);
            }
        }
        keys.into_iter()
            .try_for_each(|key| self.edit(table, |it, meter| it.set(key, LuaValue::Nil, meter)))
    }

    fn is_unmarked(&self, value: &LuaValue) -> bool {
        match value {
            LuaValue::Table(id) => !self.tables.is_marked(id.0),
            LuaValue::Closure(id) | LuaValue::Thread(id) => !self.closures.is_marked(*id),
            _ => false,
        }
    }
}

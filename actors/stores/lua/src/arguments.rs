//! The arguments of a function of a library, checked with the words of Lua. Indexes count from 0.

use crate::machine::{Fault, Machine, Outcome};
use crate::value::{TableId, Text, Value};

/// Most results of one call, as in Lua.
pub(crate) const RESULTS_MAX: usize = 8_000;

pub(crate) type Results = Outcome<Vec<Value>>;

pub(crate) struct Arguments {
    /// Of the function.
    pub(crate) name: &'static str,
    pub(crate) values: Vec<Value>,
}

#[expect(clippy::unnecessary_wraps, reason = "it is what functions of libraries end with")]
pub(crate) fn one(value: impl Into<Value>) -> Results {
    Ok(vec![value.into()])
}

impl Arguments {
    pub(crate) fn get(&self, index: usize) -> Value {
        self.values.get(index).cloned().unwrap_or_default()
    }

    pub(crate) fn any(&self, vm: &Machine<'_>, index: usize) -> Outcome<Value> {
        self.values.get(index).cloned().ok_or_else(|| self.bad(vm, index, "value expected"))
    }

    pub(crate) fn number(&self, vm: &Machine<'_>, index: usize) -> Outcome<f64> {
        vm.charge(1)?;
        vm.to_number(&self.get(index)).ok_or_else(|| self.expected(vm, index, "number"))
    }

    /// Within ±2⁶², so that sums of two do not overflow.
    pub(crate) fn integer(&self, vm: &Machine<'_>, index: usize) -> Outcome<i64> {
        Ok((self.number(vm, index)? as i64).clamp(1 - (1 << 62), (1 << 62) - 1))
    }

    pub(crate) fn integer_or(&self, vm: &Machine<'_>, index: usize, or: i64) -> Outcome<i64> {
        if self.get(index).is_nil() { Ok(or) } else { self.integer(vm, index) }
    }

    pub(crate) fn text(&self, vm: &Machine<'_>, index: usize) -> Outcome<Text> {
        vm.to_text(&self.get(index))?.ok_or_else(|| self.expected(vm, index, "string"))
    }

    pub(crate) fn table(&self, vm: &Machine<'_>, index: usize) -> Outcome<TableId> {
        match self.get(index) {
            Value::Table(table) => Ok(table),
            _ => Err(self.expected(vm, index, "table")),
        }
    }

    pub(crate) fn function(&self, vm: &Machine<'_>, index: usize) -> Outcome<Value> {
        let function = Some(self.get(index)).filter(Value::is_function);
        function.ok_or_else(|| self.expected(vm, index, "function"))
    }

    pub(crate) fn expected(&self, vm: &Machine<'_>, index: usize, kind: &str) -> Fault {
        let found = self.values.get(index).map_or("no value", Value::type_name);
        self.bad(vm, index, &format!("{kind} expected, got {found}"))
    }

    pub(crate) fn bad(&self, vm: &Machine<'_>, index: usize, why: &str) -> Fault {
        vm.error(format!("bad argument #{} to '{}' ({why})", index + 1, self.name))
    }
}

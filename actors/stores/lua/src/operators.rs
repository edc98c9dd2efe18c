//! Operators, with their coercions and metamethods.

use std::cmp::Ordering;

use crate::machine::{Machine, Outcome};
use crate::meter::{Buffer, Meter, STEP_BYTES};
use crate::value::{TableId, Text, Value};
use crate::{globals, number};

/// Longest chain of tables behind `__index` or `__newindex`, as in Lua.
const CHAIN_MAX: usize = 100;

#[derive(Clone, Copy)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    Power,
    Negate,
}

impl Arithmetic {
    /// In the order of their instructions.
    pub(crate) const ALL: [Self; 7] = [
        Self::Add,
        Self::Subtract,
        Self::Multiply,
        Self::Divide,
        Self::Modulo,
        Self::Power,
        Self::Negate,
    ];

    pub(crate) fn apply(self, x: f64, y: f64, meter: &Meter) -> f64 {
        meter.spend(if matches!(self, Self::Power) { 5 } else { 1 });
        match self {
            Self::Add => x + y,
            Self::Subtract => x - y,
            Self::Multiply => x * y,
            Self::Divide => x / y,
            Self::Modulo => x - (x / y).floor() * y,
            Self::Power => x.powf(y),
            Self::Negate => -x,
        }
    }

    fn event(self) -> &'static str {
        ["__add", "__sub", "__mul", "__div", "__mod", "__pow", "__unm"][self as usize]
    }
}

impl Machine<'_> {
    pub(crate) fn to_number(&self, value: &Value) -> Option<f64> {
        match value {
            Value::Number(number) => Some(*number),
            Value::Text(text) => number::parse(text, &self.meter),
            _ => None,
        }
    }

    pub(crate) fn to_text(&self, value: &Value) -> Outcome<Option<Text>> {
        Ok(match value {
            Value::Text(text) => Some(text.clone()),
            Value::Number(it) => {
                Some(self.text(number::general(*it, number::DIGITS, &self.meter))?)
            }
            _ => None,
        })
    }

    pub(crate) fn metatable(&mut self, value: &Value) -> Outcome<Option<TableId>> {
        match value {
            Value::Table(table) => Ok(self.table(*table).metatable),
            Value::Text(_) => globals::string_metatable(self).map(Some),
            _ => Ok(None),
        }
    }

    pub(crate) fn metamethod(&mut self, value: &Value, event: &str) -> Outcome<Value> {
        let Some(metatable) = self.metatable(value)? else { return Ok(Value::Nil) };
        self.charge(3)?;
        Ok(self.field(metatable, event))
    }

    /// `object[key]`. `place` is that of the object on the stack, for the text of an error.
    pub(crate) fn index(
        &mut self,
        mut object: Value,
        key: &Value,
        mut place: Option<usize>,
    ) -> Outcome<Value> {
        for _ in 0..CHAIN_MAX {
            if let Value::Table(table) = object {
                let value = self.table(table).get(key, &self.meter);
                if !value.is_nil() {
                    return Ok(value);
                }
            }
            match self.metamethod(&object, "__index")? {
                Value::Nil if matches!(object, Value::Table(_)) => return Ok(Value::Nil),
                Value::Nil => return Err(self.type_error("index", &object, place)),
                it if it.is_function() => return self.call_for_one(&it, [object, key.clone()]),
                it => (object, place) = (it, None),
            }
        }
        Err(self.error("loop in gettable"))
    }

    /// `object[key] = value`, for the object at `place`.
    pub(crate) fn assign(&mut self, place: usize, key: Value, value: Value) -> Outcome<()> {
        let (mut object, mut place) = (self.stack[place].clone(), Some(place));
        for _ in 0..CHAIN_MAX {
            let handler = self.metamethod(&object, "__newindex")?;
            if let Value::Table(table) = object
                && (handler.is_nil() || !self.get(table, key.clone()).is_nil())
            {
                return self.set(table, key, value);
            }
            match handler {
                Value::Nil => return Err(self.type_error("index", &object, place)),
                it if it.is_function() => return self.call(&it, [object, key, value]).map(drop),
                it => (object, place) = (it, None),
            }
        }
        Err(self.error("loop in settable"))
    }

    pub(crate) fn coerce_and_calculate(
        &mut self,
        operator: Arithmetic,
        values: &[Value; 2],
        places: [Option<usize>; 2],
    ) -> Outcome<Value> {
        let culprit = match values.each_ref().map(|it| self.to_number(it)) {
            [Some(x), Some(y)] => return Ok(operator.apply(x, y, &self.meter).into()),
            [left, _] => usize::from(left.is_some()),
        };
        let result = self.delegate(operator.event(), values)?;
        result.ok_or_else(|| {
            self.type_error("perform arithmetic on", &values[culprit], places[culprit])
        })
    }

    /// Joins the values on the stack from `first` to `last`, from the right.
    pub(crate) fn concatenate(&mut self, first: usize, mut last: usize) -> Outcome<Value> {
        let is_plain = |it: &Value| matches!(it, Value::Text(_) | Value::Number(_));
        while last > first {
            let run = self.stack[first..=last].iter().rev().take_while(|it| is_plain(it)).count();
            let start = last + 1 - run.max(2);
            self.stack[start] = if run >= 2 {
                let parts =
                    self.stack[start..=last].iter().filter_map(|it| self.to_text(it).transpose());
                Buffer::joined(&parts.collect::<Outcome<Vec<_>>>()?, &self.meter)?.into()
            } else {
                let culprit = start + usize::from(is_plain(&self.stack[start]));
                let pair = [self.stack[start].clone(), self.stack[last].clone()];
                self.delegate("__concat", &pair)?.ok_or_else(|| {
                    self.type_error("concatenate", &self.stack[culprit], Some(culprit))
                })?
            };
            last = start;
        }
        Ok(std::mem::take(&mut self.stack[first]))
    }

    pub(crate) fn is_equal(&mut self, left: &Value, right: &Value) -> Outcome<bool> {
        match (left, right) {
            (Value::Table(a), Value::Table(b)) if a != b => {
                Ok(self.ask_both("__eq", left, right)? == Some(true))
            }
            _ => Ok(left.is(right, &self.meter)),
        }
    }

    pub(crate) fn is_less(&mut self, left: &Value, right: &Value) -> Outcome<bool> {
        match (left, right) {
            (Value::Number(x), Value::Number(y)) => Ok(x < y),
            (Value::Text(a), Value::Text(b)) => Ok(self.order(a, b).is_lt()),
            _ => {
                self.ask_both("__lt", left, right)?.map_or_else(|| self.unordered(left, right), Ok)
            }
        }
    }

    pub(crate) fn is_less_or_equal(&mut self, left: &Value, right: &Value) -> Outcome<bool> {
        match (left, right) {
            (Value::Number(x), Value::Number(y)) => Ok(x <= y),
            (Value::Text(a), Value::Text(b)) => Ok(self.order(a, b).is_le()),
            _ => match self.ask_both("__le", left, right)? {
                Some(answer) => Ok(answer),
                None => (self.ask_both("__lt", right, left)?)
                    .map_or_else(|| self.unordered(left, right), |is_greater| Ok(!is_greater)),
            },
        }
    }

    fn order(&self, left: &[u8], right: &[u8]) -> Ordering {
        self.meter.spend(1 + left.len().min(right.len()) / STEP_BYTES);
        left.cmp(right)
    }

    fn unordered(&self, left: &Value, right: &Value) -> Outcome<bool> {
        Err(self.error(match (left.type_name(), right.type_name()) {
            (left, right) if left == right => format!("attempt to compare two {left} values"),
            (left, right) => format!("attempt to compare {left} with {right}"),
        }))
    }

    /// Calls the metamethod of the first operand that has one.
    fn delegate(&mut self, event: &str, operands: &[Value; 2]) -> Outcome<Option<Value>> {
        for operand in operands {
            let handler = self.metamethod(operand, event)?;
            if !handler.is_nil() {
                return self.call_for_one(&handler, operands.clone()).map(Some);
            }
        }
        Ok(None)
    }

    /// Calls the metamethod if both operands have the same.
    fn ask_both(&mut self, event: &str, left: &Value, right: &Value) -> Outcome<Option<bool>> {
        let (handler, other) = (self.metamethod(left, event)?, self.metamethod(right, event)?);
        if handler.is_nil() || !handler.is(&other, &self.meter) {
            return Ok(None);
        }
        Ok(Some(self.call_for_one(&handler, [left.clone(), right.clone()])?.is_true()))
    }
}

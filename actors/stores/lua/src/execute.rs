//! The instructions of Lua 5.1's register machine. A call of a Lua function takes none of the thread's stack.

use std::cmp::Ordering;
use std::rc::Rc;

use crate::compile::FunctionPrototype;
use crate::machine::{CallFrame, Closure, LuaFault, LuaResult, LuaVm, Upvalue};
use crate::meter::{BudgetMeter, MeteredBuffer, STEP_BYTES};
use crate::value::{LuaString, LuaValue, TableId};
use crate::{globals, number};

const MOVE: u32 = 0;
const LOAD_CONSTANT: u32 = 1;
const LOAD_BOOLEAN: u32 = 2;
const LOAD_NIL: u32 = 3;
const GET_UPVALUE: u32 = 4;
const GET_GLOBAL: u32 = 5;
const GET_TABLE: u32 = 6;
const SET_GLOBAL: u32 = 7;
const SET_UPVALUE: u32 = 8;
const SET_TABLE: u32 = 9;
const NEW_TABLE: u32 = 10;
const METHOD: u32 = 11;
/// The first of those in [`ArithmeticOperator::ALL`].
const ADD: u32 = 12;
const NEGATE: u32 = 18;
const NOT: u32 = 19;
const LENGTH: u32 = 20;
const CONCAT: u32 = 21;
const JUMP: u32 = 22;
const EQUAL: u32 = 23;
const LESS: u32 = 24;
const LESS_OR_EQUAL: u32 = 25;
const TEST: u32 = 26;
const TEST_SET: u32 = 27;
const CALL: u32 = 28;
const TAIL_CALL: u32 = 29;
const RETURN: u32 = 30;
const FOR_LOOP: u32 = 31;
const FOR_PREPARE: u32 = 32;
const ITERATE: u32 = 33;
const SET_LIST: u32 = 34;
const CLOSE: u32 = 35;
const CLOSURE: u32 = 36;
const VARARG: u32 = 37;

/// An operand from this on names a constant.
const FIRST_CONSTANT: usize = 256;
/// How many items of a constructor one [`SET_LIST`] stores.
const LIST_BATCH: usize = 50;
/// How many instructions an error looks back for the name of a value.
const LOOK_BACK_MAX: usize = 64;

/// From the lowest bit: 6 of operation, 8 of A, 9 of C, 9 of B.
#[derive(Clone, Copy)]
struct Instruction(u32);

impl Instruction {
    fn operation(self) -> u32 {
        self.0 & 63
    }

    fn a(self) -> usize {
        (self.0 >> 6 & 255) as usize
    }

    fn b(self) -> usize {
        (self.0 >> 23) as usize
    }

    fn c(self) -> usize {
        (self.0 >> 14 & 511) as usize
    }

    /// B and C as one number.
    fn wide(self) -> usize {
        (self.0 >> 14) as usize
    }

    fn target(self, next: usize) -> usize {
        next + self.wide() - ((1 << 17) - 1)
    }
}

impl LuaVm<'_> {
    /// Runs until only `floor` frames are left.
    pub(crate) fn execute(&mut self, floor: usize) -> LuaResult<()> {
        while self.frames.len() > floor {
            let (code, base) = (Rc::clone(&self.frame().code), self.frame().base);
            let it = self.run_to_call(&code, base)?;
            let place = base + it.a();
            if it.b() > 0 {
                // The locals above may be captured, so close them before they go.
                if it.operation() == RETURN {
                    self.close_upvalues(base);
                }
                self.stack.truncate(place + it.b() - usize::from(it.operation() == RETURN));
            }
            match it.operation() {
                CALL => self.enter(place, it.c().checked_sub(1))?,
                TAIL_CALL if !self.is_lua_function(&self.stack[place]) => {
                    self.enter(place, None)?;
                }
                operation => {
                    self.meter.spend(3 + (self.stack.len() - place) / 2);
                    self.close_upvalues(base);
                    let frame = self.frames.pop().expect("a function is running");
                    self.stack.drain(frame.place..place);
                    if operation == RETURN {
                        self.adjust_results(frame.place, frame.wanted);
                    } else {
                        self.enter(frame.place, frame.wanted)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Runs the innermost function up to a call or a return, and returns that.
    fn run_to_call(&mut self, code: &FunctionPrototype, base: usize) -> LuaResult<Instruction> {
        let mut next = self.frame().next;
        loop {
            self.charge(1)?;
            if self.meter.bytes() > self.collector.due_bytes {
                self.collect()?;
            }
            let it = Instruction(code.instructions[next]);
            next += 1;
            self.frame_mut().next = next;
            let a = base + it.a();
            match it.operation() {
                CALL | TAIL_CALL | RETURN => return Ok(it),
                MOVE => self.stack[a] = self.stack[base + it.b()].clone(),
                LOAD_CONSTANT => self.stack[a] = code.constants[it.wide()].clone(),
                LOAD_BOOLEAN => {
                    self.stack[a] = LuaValue::Boolean(it.b() != 0);
                    next += usize::from(it.c() != 0);
                }
                ADD..=NEGATE => self.stack[a] = self.calculate(it, code, base)?,
                JUMP => next = it.target(next),
                EQUAL..=LESS_OR_EQUAL => {
                    next += usize::from(self.compare(it, code, base)? != (it.a() != 0));
                }
                TEST => next += usize::from(self.stack[a].is_true() != (it.c() != 0)),
                TEST_SET if self.stack[base + it.b()].is_true() == (it.c() != 0) => {
                    self.stack[a] = self.stack[base + it.b()].clone();
                }
                TEST_SET => next += 1,
                FOR_PREPARE => {
                    self.prepare_loop(a)?;
                    next = it.target(next);
                }
                FOR_LOOP if self.advance_loop(a) => next = it.target(next),
                FOR_LOOP => {}
                ITERATE => next += usize::from(!self.iterate(a, it.c())?),
                SET_LIST => {
                    let batch = if it.c() == 0 { code.instructions[next] as usize } else { it.c() };
                    next += usize::from(it.c() == 0);
                    self.store_list(a, it.b(), batch)?;
                }
                CLOSURE => {
                    let child = &code.children[it.wide()];
                    let captures = &code.instructions[next..next + child.upvalue_count];
                    next += captures.len();
                    self.stack[a] = self.capture(child, captures)?;
                }
                _ => self.transfer(it, code, base)?,
            }
        }
    }

    /// Runs an instruction that does not branch.
    fn transfer(
        &mut self,
        it: Instruction,
        code: &FunctionPrototype,
        base: usize,
    ) -> LuaResult<()> {
        let (a, b) = (base + it.a(), base + it.b());
        self.meter.spend(1);
        match it.operation() {
            LOAD_NIL => {
                self.meter.spend((b - a) / 2);
                self.stack[a..=b].fill(LuaValue::Nil);
            }
            GET_UPVALUE => self.stack[a] = self.upvalue(it.b()).clone(),
            SET_UPVALUE => *self.upvalue(it.b()) = self.stack[a].clone(),
            GET_GLOBAL => self.stack[a] = globals::get(self, &code.constants[it.wide()])?,
            SET_GLOBAL => self.check_writable(self.globals)?,
            GET_TABLE | METHOD => {
                let (object, key) = (self.stack[b].clone(), self.operand(it.c(), code, base));
                if it.operation() == METHOD {
                    self.stack[a + 1] = object.clone();
                }
                self.stack[a] = self.index(object, &key, Some(b))?;
            }
            SET_TABLE => {
                let key = self.operand(it.b(), code, base);
                self.assign(a, key, self.operand(it.c(), code, base))?;
            }
            NEW_TABLE => self.stack[a] = self.new_table()?.into(),
            NOT => self.stack[a] = LuaValue::Boolean(!self.stack[b].is_true()),
            LENGTH => {
                self.stack[a] = match &self.stack[b] {
                    LuaValue::Text(text) => text.len().into(),
                    LuaValue::Table(table) => self.table(*table).array().len().into(),
                    other => return Err(self.type_error("get length of", other, Some(b))),
                };
            }
            CONCAT => self.stack[a] = self.concatenate(b, base + it.c())?,
            CLOSE => self.close_upvalues(a),
            VARARG => self.copy_extra(a, it.b().checked_sub(1)),
            operation => unreachable!("Lua 5.1 has no operation {operation}"),
        }
        Ok(())
    }

    /// Copies `...` to `a`: as many values as are wanted, or all to the end of the stack.
    fn copy_extra(&mut self, a: usize, wanted: Option<usize>) {
        let CallFrame { code, place, base, .. } = self.frame();
        let mut extra = place + 1 + code.parameter_count..*base;
        self.meter.spend(wanted.unwrap_or(extra.len()));
        if let Some(wanted) = wanted {
            for to in a..a + wanted {
                self.stack[to] = extra.next().map_or(LuaValue::Nil, |it| self.stack[it].clone());
            }
        } else {
            self.stack.truncate(a);
            self.stack.extend_from_within(extra);
        }
    }

    fn calculate(
        &mut self,
        it: Instruction,
        code: &FunctionPrototype,
        base: usize,
    ) -> LuaResult<LuaValue> {
        let operator = ArithmeticOperator::ALL[(it.operation() - ADD) as usize];
        let operands = [it.b(), if it.operation() == NEGATE { it.b() } else { it.c() }];
        match operands.map(|it| self.operand(it, code, base)) {
            [LuaValue::Number(x), LuaValue::Number(y)] => {
                Ok(operator.apply(x, y, &self.meter).into())
            }
            values => {
                let places = operands.map(|it| (it < FIRST_CONSTANT).then_some(base + it));
                self.coerce_and_calculate(operator, &values, places)
            }
        }
    }

    fn compare(
        &mut self,
        it: Instruction,
        code: &FunctionPrototype,
        base: usize,
    ) -> LuaResult<bool> {
        let (left, right) = (self.operand(it.b(), code, base), self.operand(it.c(), code, base));
        self.meter.spend(1);
        match it.operation() {
            EQUAL => self.is_equal(&left, &right),
            LESS => self.is_less(&left, &right),
            _ => self.is_less_or_equal(&left, &right),
        }
    }

    fn prepare_loop(&mut self, a: usize) -> LuaResult<()> {
        let number = |offset: usize, name| {
            let number = self.to_number(&self.stack[a + offset]);
            number.ok_or_else(|| self.error(format!("'for' {name} must be a number")))
        };
        let (start, limit) = (number(0, "initial value")?, number(1, "limit")?);
        let step = number(2, "step")?;
        self.stack[a..a + 3].clone_from_slice(&[start - step, limit, step].map(LuaValue::Number));
        Ok(())
    }

    fn advance_loop(&mut self, a: usize) -> bool {
        let [LuaValue::Number(index), LuaValue::Number(limit), LuaValue::Number(step), visible] =
            &mut self.stack[a..a + 4]
        else {
            unreachable!("the loop was prepared")
        };
        *index += *step;
        *visible = LuaValue::Number(*index);
        if *step > 0.0 { index <= limit } else { index >= limit }
    }

    /// Calls the iterator of a generic `for`, and returns whether the loop continues.
    fn iterate(&mut self, a: usize, count: usize) -> LuaResult<bool> {
        let [function, state, control] = [0, 1, 2].map(|it| self.stack[a + it].clone());
        let mut results = self.call(&function, [state, control])?.into_iter();
        self.meter.spend(count);
        self.stack[a + 3..a + 3 + count].fill_with(|| results.next().unwrap_or_default());
        self.stack[a + 2] = self.stack[a + 3].clone();
        Ok(!self.stack[a + 2].is_nil())
    }

    fn store_list(&mut self, a: usize, count: usize, batch: usize) -> LuaResult<()> {
        let LuaValue::Table(table) = self.stack[a] else {
            unreachable!("a constructor has a table")
        };
        if count > 0 {
            self.stack.truncate(a + 1 + count);
        }
        let values = self.stack.split_off(a + 1);
        self.meter.spend(8);
        self.adjust_results(a, Some(1));
        self.edit(table, |it, meter| it.set_list((batch - 1) * LIST_BATCH, values, meter))
    }

    /// Makes a closure. Each capture names a register or an upvalue of the running function.
    fn capture(&mut self, code: &Rc<FunctionPrototype>, captures: &[u32]) -> LuaResult<LuaValue> {
        let upvalues = captures.iter().map(|it| Instruction(*it)).map(|it| {
            if it.operation() == GET_UPVALUE {
                return Ok(self.frame().upvalues[it.b()]);
            }
            let place = self.frame().base + it.b();
            let at = self.open_upvalues.partition_point(|(open, _)| *open < place);
            if self.open_upvalues.get(at).is_none_or(|(open, _)| *open != place) {
                let id = self.upvalues.add(Upvalue::Open(place), &self.meter)?;
                self.open_upvalues.insert(at, (place, id));
            }
            Ok(self.open_upvalues[at].1)
        });
        let closure = Closure::Lua(Rc::clone(code), upvalues.collect::<LuaResult<_>>()?);
        self.closure(closure)
    }

    fn upvalue(&mut self, index: usize) -> &mut LuaValue {
        let id = self.frame().upvalues[index];
        match &mut self.upvalues[id] {
            Upvalue::Open(place) => &mut self.stack[*place],
            Upvalue::Closed(value) => value,
        }
    }

    fn operand(&self, operand: usize, code: &FunctionPrototype, base: usize) -> LuaValue {
        match operand.checked_sub(FIRST_CONSTANT) {
            Some(index) => code.constants[index].clone(),
            None => self.stack[base + operand].clone(),
        }
    }

    fn frame(&self) -> &CallFrame {
        self.frames.last().expect("a function is running")
    }

    fn frame_mut(&mut self) -> &mut CallFrame {
        self.frames.last_mut().expect("a function is running")
    }

    /// The error for a value of the wrong type, with its name if it is in a register at `place`.
    pub(crate) fn type_error(
        &self,
        verb: &str,
        value: &LuaValue,
        place: Option<usize>,
    ) -> LuaFault {
        let kind = value.type_name();
        self.error(match place.and_then(|it| self.name_of(it)) {
            Some(name) => format!("attempt to {verb} {name} (a {kind} value)"),
            None => format!("attempt to {verb} a {kind} value"),
        })
    }

    fn name_of(&self, place: usize) -> Option<String> {
        let CallFrame { code, base, next, .. } = self.frames.last()?;
        let (register, now) = (place.checked_sub(*base)?, next - 1);
        self.meter.spend(LOOK_BACK_MAX + code.locals.len());
        let local = |register| {
            let (name, _) = code.locals.iter().filter(|it| it.1.contains(&now)).nth(register)?;
            Some(format!("local '{}'", name.quote()))
        };
        let constant =
            |kind, index: Option<usize>| match index.and_then(|it| code.constants.get(it)) {
                Some(LuaValue::Text(name)) => Some(format!("{kind} '{}'", name.quote())),
                _ => Some(format!("{kind} '?'")),
            };
        local(register).or_else(|| {
            let before = code.instructions[..now].iter().rev().take(LOOK_BACK_MAX);
            let it = before.map(|it| Instruction(*it)).find(|it| it.a() == register)?;
            match it.operation() {
                MOVE => local(it.b()),
                GET_UPVALUE => {
                    Some(format!("upvalue '{}'", code.upvalue_names.get(it.b())?.quote()))
                }
                GET_GLOBAL => constant("global", Some(it.wide())),
                GET_TABLE => constant("field", it.c().checked_sub(FIRST_CONSTANT)),
                METHOD => constant("method", it.c().checked_sub(FIRST_CONSTANT)),
                _ => None,
            }
        })
    }
}

/// Longest chain of tables behind `__index` or `__newindex`, as in Lua.
const CHAIN_MAX: usize = 100;

#[derive(Clone, Copy)]
pub(crate) enum ArithmeticOperator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    Power,
    Negate,
}

impl ArithmeticOperator {
    /// In the order of their instructions.
    const ALL: [Self; 7] = [
        Self::Add,
        Self::Subtract,
        Self::Multiply,
        Self::Divide,
        Self::Modulo,
        Self::Power,
        Self::Negate,
    ];

    pub(crate) fn apply(self, x: f64, y: f64, meter: &BudgetMeter) -> f64 {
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

impl LuaVm<'_> {
    pub(crate) fn to_number(&self, value: &LuaValue) -> Option<f64> {
        match value {
            LuaValue::Number(number) => Some(*number),
            LuaValue::Text(text) => number::parse(text, &self.meter),
            _ => None,
        }
    }

    pub(crate) fn to_text(&self, value: &LuaValue) -> LuaResult<Option<LuaString>> {
        Ok(match value {
            LuaValue::Text(text) => Some(text.clone()),
            LuaValue::Number(it) => {
                Some(self.text(number::general(*it, number::DIGITS, &self.meter))?)
            }
            _ => None,
        })
    }

    pub(crate) fn metatable(&mut self, value: &LuaValue) -> LuaResult<Option<TableId>> {
        match value {
            LuaValue::Table(table) => Ok(self.table(*table).metatable),
            LuaValue::Text(_) => globals::string_metatable(self).map(Some),
            _ => Ok(None),
        }
    }

    pub(crate) fn metamethod(&mut self, value: &LuaValue, event: &str) -> LuaResult<LuaValue> {
        let Some(metatable) = self.metatable(value)? else { return Ok(LuaValue::Nil) };
        self.charge(3)?;
        Ok(self.field(metatable, event))
    }

    /// `object[key]`. `place` is that of the object on the stack, for the text of an error.
    pub(crate) fn index(
        &mut self,
        mut object: LuaValue,
        key: &LuaValue,
        mut place: Option<usize>,
    ) -> LuaResult<LuaValue> {
        for _ in 0..CHAIN_MAX {
            if let LuaValue::Table(table) = object {
                let value = self.table(table).get(key, &self.meter);
                if !value.is_nil() {
                    return Ok(value);
                }
            }
            match self.metamethod(&object, "__index")? {
                LuaValue::Nil if matches!(object, LuaValue::Table(_)) => return Ok(LuaValue::Nil),
                LuaValue::Nil => return Err(self.type_error("index", &object, place)),
                it if it.is_function() => return self.call_for_one(&it, [object, key.clone()]),
                it => (object, place) = (it, None),
            }
        }
        Err(self.error("loop in gettable"))
    }

    /// `object[key] = value`, for the object at `place`.
    fn assign(&mut self, place: usize, key: LuaValue, value: LuaValue) -> LuaResult<()> {
        let (mut object, mut place) = (self.stack[place].clone(), Some(place));
        for _ in 0..CHAIN_MAX {
            let handler = self.metamethod(&object, "__newindex")?;
            if let LuaValue::Table(table) = object
                && (handler.is_nil() || !self.get(table, key.clone()).is_nil())
            {
                return self.set(table, key, value);
            }
            match handler {
                LuaValue::Nil => return Err(self.type_error("index", &object, place)),
                it if it.is_function() => return self.call(&it, [object, key, value]).map(drop),
                it => (object, place) = (it, None),
            }
        }
        Err(self.error("loop in settable"))
    }

    fn coerce_and_calculate(
        &mut self,
        operator: ArithmeticOperator,
        values: &[LuaValue; 2],
        places: [Option<usize>; 2],
    ) -> LuaResult<LuaValue> {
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
    fn concatenate(&mut self, first: usize, mut last: usize) -> LuaResult<LuaValue> {
        let is_plain = |it: &LuaValue| matches!(it, LuaValue::Text(_) | LuaValue::Number(_));
        while last > first {
            let run = self.stack[first..=last].iter().rev().take_while(|it| is_plain(it)).count();
            let start = last + 1 - run.max(2);
            self.stack[start] = if run >= 2 {
                let parts =
                    self.stack[start..=last].iter().filter_map(|it| self.to_text(it).transpose());
                MeteredBuffer::joined(&parts.collect::<LuaResult<Vec<_>>>()?, &self.meter)?.into()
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

    fn is_equal(&mut self, left: &LuaValue, right: &LuaValue) -> LuaResult<bool> {
        match (left, right) {
            (LuaValue::Table(a), LuaValue::Table(b)) if a != b => {
                Ok(self.call_shared_metamethod("__eq", left, right)? == Some(true))
            }
            _ => Ok(left.is(right, &self.meter)),
        }
    }

    pub(crate) fn is_less(&mut self, left: &LuaValue, right: &LuaValue) -> LuaResult<bool> {
        match (left, right) {
            (LuaValue::Number(x), LuaValue::Number(y)) => Ok(x < y),
            (LuaValue::Text(a), LuaValue::Text(b)) => Ok(self.order(a, b).is_lt()),
            _ => self
                .call_shared_metamethod("__lt", left, right)?
                .map_or_else(|| self.unordered(left, right), Ok),
        }
    }

    fn is_less_or_equal(&mut self, left: &LuaValue, right: &LuaValue) -> LuaResult<bool> {
        match (left, right) {
            (LuaValue::Number(x), LuaValue::Number(y)) => Ok(x <= y),
            (LuaValue::Text(a), LuaValue::Text(b)) => Ok(self.order(a, b).is_le()),
            _ => match self.call_shared_metamethod("__le", left, right)? {
                Some(answer) => Ok(answer),
                None => (self.call_shared_metamethod("__lt", right, left)?)
                    .map_or_else(|| self.unordered(left, right), |is_greater| Ok(!is_greater)),
            },
        }
    }

    fn order(&self, left: &[u8], right: &[u8]) -> Ordering {
        self.meter.spend(1 + left.len().min(right.len()) / STEP_BYTES);
        left.cmp(right)
    }

    fn unordered(&self, left: &LuaValue, right: &LuaValue) -> LuaResult<bool> {
        Err(self.error(match (left.type_name(), right.type_name()) {
            (left, right) if left == right => format!("attempt to compare two {left} values"),
            (left, right) => format!("attempt to compare {left} with {right}"),
        }))
    }

    /// Calls the metamethod of the first operand that has one.
    fn delegate(&mut self, event: &str, operands: &[LuaValue; 2]) -> LuaResult<Option<LuaValue>> {
        for operand in operands {
            let handler = self.metamethod(operand, event)?;
            if !handler.is_nil() {
                return self.call_for_one(&handler, operands.clone()).map(Some);
            }
        }
        Ok(None)
    }

    /// Calls the metamethod if both operands have the same.
    fn call_shared_metamethod(
        &mut self,
        event: &str,
        left: &LuaValue,
        right: &LuaValue,
    ) -> LuaResult<Option<bool>> {
        let (handler, other) = (self.metamethod(left, event)?, self.metamethod(right, event)?);
        if handler.is_nil() || !handler.is(&other, &self.meter) {
            return Ok(None);
        }
        Ok(Some(self.call_for_one(&handler, [left.clone(), right.clone()])?.is_true()))
    }
}

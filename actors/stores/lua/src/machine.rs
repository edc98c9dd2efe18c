//! The state of one run: its stack, its tables and closures, calls and errors.

use std::cell::Cell;
use std::mem;
use std::ops::{Index, IndexMut};
use std::rc::Rc;

use crate::api::{BudgetExceeded, ScriptHost};
use crate::collector::GarbageCollector;
use crate::compile::FunctionPrototype;
use crate::coroutines::{ActiveCoroutine, Coroutine};
use crate::meter::{BudgetMeter, MeteredBuffer};
use crate::table::LuaTable;
use crate::value::{LuaString, LuaValue, NativeFunction, TableId};
use crate::{json, redis, search};

/// Most calls of Lua functions that are under way.
const FRAMES_MAX: usize = 20_000;
/// Most values on the stack: 4 MiB.
const STACK_VALUES_MAX: usize = 1 << 18;
/// Most calls through Rust that are under way (`pcall`, metamethods, comparators). Bounds the thread's stack.
const NESTING_MAX: usize = 100;
/// Cost of passing arguments to a library function and taking its results.
const NATIVE_STEPS: usize = 10;
/// Cost of formatting an error.
const ERROR_STEPS: usize = 60;
/// The steps between two yield points.
const YIELD_STEPS: u64 = 10_000;

/// Why a computation ends early.
pub(crate) enum LuaFault {
    /// `pcall` catches this.
    Error(LuaValue),
    /// Nothing catches this.
    Stop(BudgetExceeded),
}

pub(crate) type LuaResult<T> = Result<T, LuaFault>;

pub(crate) struct LuaVm<'a> {
    pub(crate) meter: Rc<BudgetMeter>,
    pub(crate) host: &'a mut dyn ScriptHost,
    /// The host is due a yield point when fewer steps than these are left.
    yields_below: Cell<u64>,
    /// Ends with the registers of the running function, or with the results of a call if their number is open.
    pub(crate) stack: Vec<LuaValue>,
    /// An error leaves the frames in place until it is caught, so that its line is known.
    pub(crate) frames: Vec<CallFrame>,
    pub(crate) tables: Arena<LuaTable>,
    pub(crate) closures: Arena<Closure>,
    pub(crate) upvalues: Arena<Upvalue>,
    pub(crate) collector: GarbageCollector,
    /// Places on the stack, in ascending order, with the upvalues that refer to them.
    pub(crate) open_upvalues: Vec<(usize, usize)>,
    pub(crate) globals: TableId,
    pub(crate) string_metatable: Option<TableId>,
    pub(crate) random: u64,
    pub(crate) redis: redis::RedisLibraryState,
    pub(crate) json: json::CjsonSettings,
    pub(crate) running: Option<ActiveCoroutine>,
    pub(crate) nesting: usize,
    /// How many frames there were at the innermost call from Rust.
    pub(crate) floor: usize,
}

/// A call of a Lua function.
pub(crate) struct CallFrame {
    pub(crate) code: Rc<FunctionPrototype>,
    pub(crate) upvalues: Rc<[usize]>,
    /// The place of the function on the stack, and of its results. Then comes `...`, then the registers.
    pub(crate) place: usize,
    pub(crate) base: usize,
    /// The next instruction.
    pub(crate) next: usize,
    /// How many results the caller takes. None: all.
    pub(crate) wanted: Option<usize>,
}

pub(crate) enum Closure {
    Lua(Rc<FunctionPrototype>, Rc<[usize]>),
    /// A coroutine. Called, it is the function of `coroutine.wrap`.
    Coroutine(Coroutine),
    /// A function of `cjson.new`, with the settings of its instance.
    Json(&'static NativeFunction, Rc<Cell<json::CjsonSettings>>),
    /// The iterator of `string.gmatch`.
    Matches {
        subject: LuaString,
        pattern: LuaString,
        start: usize,
    },
}

pub(crate) enum Upvalue {
    Open(usize),
    Closed(LuaValue),
}

impl Closure {
    fn bytes(&self) -> usize {
        match self {
            Self::Lua(_, upvalues) => (4 + upvalues.len()) * size_of::<usize>(),
            Self::Coroutine(coroutine) => coroutine.bytes(),
            Self::Json(..) | Self::Matches { .. } => 0,
        }
    }
}

impl From<BudgetExceeded> for LuaFault {
    fn from(stop: BudgetExceeded) -> Self {
        Self::Stop(stop)
    }
}

impl<'a> LuaVm<'a> {
    pub(crate) fn new(steps: u64, seed: u64, host: &'a mut dyn ScriptHost) -> Self {
        let mut globals = LuaTable::default();
        globals.is_readonly = true;
        Self {
            meter: BudgetMeter::new(steps, host.memory_bytes_max()),
            host,
            yields_below: steps.into(),
            stack: Vec::with_capacity(64),
            frames: Vec::new(),
            tables: Arena::new(LuaTable::bytes).with_root(globals),
            closures: Arena::new(Closure::bytes),
            upvalues: Arena::new(|_| 0),
            collector: GarbageCollector::default(),
            open_upvalues: Vec::new(),
            globals: TableId(0),
            string_metatable: None,
            random: seed,
            redis: redis::RedisLibraryState::default(),
            json: json::CjsonSettings::default(),
            running: None,
            nesting: 0,
            floor: 0,
        }
    }

    /// Takes steps, and gives the host its yield points. Every long loop calls this.
    pub(crate) fn charge(&self, steps: usize) -> Result<(), BudgetExceeded> {
        self.meter.charge(steps)?;
        if self.meter.steps_left() < self.yields_below.get() {
            self.yields_below.set(self.meter.steps_left().saturating_sub(YIELD_STEPS));
            self.host.yield_point();
        }
        Ok(())
    }
}

impl LuaVm<'_> {
    pub(crate) fn call(
        &mut self,
        function: &LuaValue,
        arguments: impl IntoIterator<Item = LuaValue>,
    ) -> LuaReturnValues {
        self.nested(|vm| {
            let place = vm.stack.len();
            vm.stack.push(function.clone());
            vm.stack.extend(arguments);
            vm.charge(6 + vm.stack.len() - place)?;
            vm.enter(place, None)
        })
    }

    /// Runs the frames that `begin` adds, and takes what they leave on the stack.
    pub(crate) fn nested(
        &mut self,
        begin: impl FnOnce(&mut Self) -> LuaResult<()>,
    ) -> LuaReturnValues {
        if self.nesting == NESTING_MAX {
            return Err(self.error("C stack overflow"));
        }
        let place = self.stack.len();
        let floor = self.frames.len();
        let outer = mem::replace(&mut self.floor, floor);
        self.nesting += 1;
        let outcome = begin(self).and_then(|()| self.execute(floor));
        self.nesting -= 1;
        self.floor = outer;
        outcome.map(|()| self.stack.split_off(place))
    }

    pub(crate) fn call_for_one<const N: usize>(
        &mut self,
        function: &LuaValue,
        arguments: [LuaValue; N],
    ) -> LuaResult<LuaValue> {
        Ok(self.call(function, arguments)?.into_iter().next().unwrap_or_default())
    }

    /// Catches the error of a call.
    pub(crate) fn catch(
        &mut self,
        call: impl FnOnce(&mut Self) -> LuaReturnValues,
    ) -> Result<Result<Vec<LuaValue>, LuaValue>, BudgetExceeded> {
        let (place, frame_count) = (self.stack.len(), self.frames.len());
        match call(self) {
            Ok(results) => Ok(Ok(results)),
            Err(LuaFault::Stop(stop)) => Err(stop),
            Err(LuaFault::Error(error)) => {
                self.close_upvalues(place);
                self.stack.truncate(place);
                self.frames.truncate(frame_count);
                Ok(Err(error))
            }
        }
    }

    /// Calls the value at `place` with all above it. A Lua function gets a frame; any other has run on return.
    pub(crate) fn enter(&mut self, place: usize, wanted: Option<usize>) -> LuaResult<()> {
        self.charge(3 + self.stack.len() - place)?;
        if !self.stack[place].is_function() {
            let callee = self.stack[place].clone();
            let handler = self.metamethod(&callee, "__call")?;
            if !handler.is_function() {
                let is_from_lua = self.frames.len() > self.floor;
                return Err(self.type_error("call", &callee, is_from_lua.then_some(place)));
            }
            self.stack.insert(place, handler);
        }
        let results = match self.stack[place] {
            LuaValue::Native(("yield", _)) if self.can_yield() => {
                return self.suspend(place, wanted);
            }
            LuaValue::Native(native) => self.call_native(native, place)?,
            LuaValue::Closure(id) => match &self.closures[id] {
                Closure::Lua(code, upvalues) => {
                    let (code, upvalues) = (Rc::clone(code), Rc::clone(upvalues));
                    let base = place + 1;
                    return self.push_frame(CallFrame {
                        code,
                        upvalues,
                        place,
                        base,
                        next: 0,
                        wanted,
                    });
                }
                Closure::Coroutine(_) => self.call_wrapped(id, place)?,
                Closure::Json(native, settings) => {
                    let (native, settings) = (*native, Rc::clone(settings));
                    let global = mem::replace(&mut self.json, settings.get());
                    let results = self.call_native(native, place);
                    settings.set(mem::replace(&mut self.json, global));
                    results?
                }
                Closure::Matches { .. } => search::next_match(self, id)?,
            },
            _ => unreachable!("a function has taken the place"),
        };
        self.charge(NATIVE_STEPS + results.len())?;
        self.stack.truncate(place);
        self.stack.extend(results);
        self.adjust_results(place, wanted);
        Ok(())
    }

    /// The arguments stay on the stack, where the collector finds them.
    fn call_native(&mut self, (name, function): &NativeFunction, place: usize) -> LuaReturnValues {
        let values = self.stack[place + 1..].to_vec();
        function(self, &NativeArguments { name, values })
    }

    pub(crate) fn is_lua_function(&self, value: &LuaValue) -> bool {
        matches!(value, LuaValue::Closure(id) if matches!(self.closures[*id], Closure::Lua(..)))
    }

    fn push_frame(&mut self, mut frame: CallFrame) -> LuaResult<()> {
        if self.frames.len() >= FRAMES_MAX || self.stack.len() > STACK_VALUES_MAX {
            return Err(self.error("stack overflow"));
        }
        let (code, first) = (&frame.code, frame.place + 1);
        let fixed_end = first + code.parameter_count;
        if code.is_variadic {
            self.stack.resize(self.stack.len().max(fixed_end), LuaValue::Nil);
            frame.base = self.stack.len();
            self.stack.extend_from_within(first..fixed_end);
        } else {
            self.stack.truncate(fixed_end);
        }
        if code.needs_arg {
            let arg = self.list(self.stack[fixed_end..frame.base].to_vec())?;
            self.define(arg, "n", frame.base - fixed_end)?;
            self.stack.push(arg.into());
        }
        self.meter.spend(code.register_count / 2);
        self.stack.resize(frame.base + code.register_count, LuaValue::Nil);
        self.frames.push(frame);
        Ok(())
    }

    /// Leaves `wanted` results at `place`, and gives the running function all its registers again.
    pub(crate) fn adjust_results(&mut self, place: usize, wanted: Option<usize>) {
        if let (Some(wanted), Some(frame)) = (wanted, self.frames.last()) {
            let end = frame.base + frame.code.register_count;
            self.meter.spend(end.saturating_sub(place) / 2);
            self.stack.truncate(place + wanted);
            self.stack.resize(end, LuaValue::Nil);
        }
    }

    /// Moves the locals from `place` on into the closures that have captured them.
    pub(crate) fn close_upvalues(&mut self, place: usize) {
        while let Some((at, id)) = self.open_upvalues.pop_if(|(at, _)| *at >= place) {
            self.upvalues[id] = Upvalue::Closed(self.stack[at].clone());
        }
    }
}

impl LuaVm<'_> {
    pub(crate) fn buffer(&self) -> Result<MeteredBuffer, BudgetExceeded> {
        MeteredBuffer::new(&self.meter)
    }

    pub(crate) fn text(&self, bytes: impl AsRef<[u8]>) -> Result<LuaString, BudgetExceeded> {
        let mut buffer = self.buffer()?;
        buffer.push(bytes.as_ref())?;
        Ok(buffer.into())
    }

    pub(crate) fn string(&self, bytes: impl AsRef<[u8]>) -> LuaResult<LuaValue> {
        Ok(LuaValue::Text(self.text(bytes)?))
    }

    pub(crate) fn strings(&mut self, all: &[&[u8]]) -> LuaResult<LuaValue> {
        let values = all.iter().map(|it| self.string(it)).collect::<LuaResult<_>>()?;
        Ok(self.list(values)?.into())
    }

    pub(crate) fn main(&mut self, code: Rc<FunctionPrototype>) -> LuaResult<LuaValue> {
        self.closure(Closure::Lua(code, Rc::default()))
    }

    pub(crate) fn closure(&mut self, closure: Closure) -> LuaResult<LuaValue> {
        Ok(LuaValue::Closure(self.closures.add(closure, &self.meter)?))
    }

    pub(crate) fn new_table(&mut self) -> LuaResult<TableId> {
        self.meter.spend(4);
        Ok(TableId(self.tables.add(LuaTable::default(), &self.meter)?))
    }

    pub(crate) fn list(&mut self, values: Vec<LuaValue>) -> LuaResult<TableId> {
        let table = self.new_table()?;
        self.edit(table, |it, meter| it.set_list(0, values, meter))?;
        Ok(table)
    }

    /// A table with one field.
    pub(crate) fn tagged(&mut self, name: &str, value: impl Into<LuaValue>) -> LuaResult<LuaValue> {
        let table = self.new_table()?;
        self.define(table, name, value)?;
        Ok(table.into())
    }

    pub(crate) fn table(&self, table: TableId) -> &LuaTable {
        &self.tables[table.0]
    }

    pub(crate) fn get(&self, table: TableId, key: impl Into<LuaValue>) -> LuaValue {
        self.table(table).get(&key.into(), &self.meter)
    }

    pub(crate) fn field(&self, table: TableId, name: &str) -> LuaValue {
        self.table(table).field(name, &self.meter)
    }

    /// The pair at or after `position`, which starts at 0.
    pub(crate) fn pair(
        &self,
        table: TableId,
        at: &mut usize,
    ) -> LuaResult<Option<(LuaValue, LuaValue)>> {
        self.charge(2)?;
        Ok(self.table(table).pair_from(at, &self.meter))
    }

    /// Assigns for a script, without metamethods.
    pub(crate) fn set(&mut self, table: TableId, key: LuaValue, value: LuaValue) -> LuaResult<()> {
        self.check_writable(table)?;
        match key {
            LuaValue::Nil => Err(self.error("table index is nil")),
            LuaValue::Number(number) if number.is_nan() => Err(self.error("table index is NaN")),
            _ => self.edit(table, |it, meter| it.set(key, value, meter)),
        }
    }

    /// Sets a field, also in a read-only table.
    pub(crate) fn define(
        &mut self,
        of: TableId,
        name: &str,
        to: impl Into<LuaValue>,
    ) -> LuaResult<()> {
        let key = self.string(name)?;
        self.edit(of, |it, meter| it.set(key, to.into(), meter))
    }

    pub(crate) fn check_writable(&self, table: TableId) -> LuaResult<()> {
        if self.table(table).is_readonly {
            return Err(self.error("Attempt to modify a readonly table"));
        }
        Ok(())
    }

    /// Changes a table, and pays for its growth.
    pub(crate) fn edit<T>(
        &mut self,
        table: TableId,
        change: impl FnOnce(&mut LuaTable, &BudgetMeter) -> T,
    ) -> LuaResult<T> {
        let table = &mut self.tables[table.0];
        let before = table.bytes();
        let result = change(table, &self.meter);
        self.meter.release(before.saturating_sub(table.bytes()));
        self.meter.reserve(table.bytes().saturating_sub(before))?;
        self.charge(2)?;
        Ok(result)
    }
}

impl LuaVm<'_> {
    /// The source and line at which the innermost Lua function is, for level 1; that of its caller for 2.
    pub(crate) fn position(&self, level: usize) -> Option<String> {
        let frame = self.frames.get(self.frames.len().checked_sub(level)?)?;
        let line = frame.code.lines.get(frame.next.saturating_sub(1))?;
        Some(format!("{}:{line}", frame.code.chunk))
    }

    pub(crate) fn error(&self, message: impl AsRef<[u8]>) -> LuaFault {
        self.error_at(1, message.as_ref())
    }

    /// The message gets the place of the function at `level`, unless that is one of a library.
    pub(crate) fn error_at(&self, level: usize, message: &[u8]) -> LuaFault {
        self.error_on(
            self.position(level).filter(|_| level <= self.frames.len() - self.floor),
            message,
        )
    }

    pub(crate) fn error_on(&self, position: Option<String>, message: &[u8]) -> LuaFault {
        self.meter.spend(ERROR_STEPS);
        let place = position.map_or_default(|it| it + ": ");
        self.string([place.as_bytes(), message].concat()).map_or_else(|it| it, LuaFault::Error)
    }

    /// An error that has its code already: a table with the field `err`.
    pub(crate) fn error_reply(&mut self, text: &str) -> LuaFault {
        self.string(text)
            .and_then(|it| self.tagged("err", it))
            .map_or_else(|it| it, LuaFault::Error)
    }
}

/// Numbered objects of one type, which count as memory of the run. The number of a freed one is given out again.
pub(crate) struct Arena<T> {
    /// Each with whether the collector has reached it.
    slots: Vec<(Option<T>, bool)>,
    free: Vec<usize>,
    /// The size of an object besides its slot. Code that changes an object settles the difference with the meter.
    bytes: fn(&T) -> usize,
}

impl<T> Arena<T> {
    const SLOT_BYTES: usize = size_of::<(Option<T>, bool)>();

    pub(crate) fn new(bytes: fn(&T) -> usize) -> Self {
        Self { slots: Vec::new(), free: Vec::new(), bytes }
    }

    /// Adds an object that is never freed, and whose slot is not counted.
    fn with_root(mut self, object: T) -> Self {
        self.slots.push((Some(object), false));
        self
    }

    pub(crate) fn add(&mut self, object: T, meter: &BudgetMeter) -> Result<usize, BudgetExceeded> {
        meter.reserve(Self::SLOT_BYTES + (self.bytes)(&object))?;
        let id = self.free.pop().unwrap_or_else(|| {
            self.slots.push((None, false));
            self.slots.len() - 1
        });
        self.slots[id].0 = Some(object);
        Ok(id)
    }

    /// Marks an object as reachable, and returns whether that is new.
    pub(crate) fn mark(&mut self, id: usize) -> bool {
        !mem::replace(&mut self.slots[id].1, true)
    }

    pub(crate) fn is_marked(&self, id: usize) -> bool {
        self.slots[id].1
    }

    /// Frees the objects without a mark, and clears the marks. Returns the number of slots.
    pub(crate) fn sweep(&mut self, meter: &BudgetMeter) -> usize {
        for (id, (slot, is_marked)) in self.slots.iter_mut().enumerate() {
            if let Some(object) = slot.take_if(|_| !mem::take(is_marked)) {
                meter.release(Self::SLOT_BYTES + (self.bytes)(&object));
                self.free.push(id);
            }
        }
        self.slots.len()
    }
}

impl<T> Index<usize> for Arena<T> {
    type Output = T;

    fn index(&self, id: usize) -> &T {
        self.slots[id].0.as_ref().expect("what is reachable is not freed")
    }
}

impl<T> IndexMut<usize> for Arena<T> {
    fn index_mut(&mut self, id: usize) -> &mut T {
        self.slots[id].0.as_mut().expect("what is reachable is not freed")
    }
}

/// Most results of one call, as in Lua.
pub(crate) const RESULTS_MAX: usize = 8_000;

pub(crate) type LuaReturnValues = LuaResult<Vec<LuaValue>>;

/// The arguments of a function of a library, checked with the words of Lua. Indexes count from 0.
pub(crate) struct NativeArguments {
    /// The name of the function, for errors.
    pub(crate) name: &'static str,
    pub(crate) values: Vec<LuaValue>,
}

#[expect(clippy::unnecessary_wraps, reason = "it is what functions of libraries end with")]
pub(crate) fn one(value: impl Into<LuaValue>) -> LuaReturnValues {
    Ok(vec![value.into()])
}

impl NativeArguments {
    pub(crate) fn get(&self, index: usize) -> LuaValue {
        self.values.get(index).cloned().unwrap_or_default()
    }

    pub(crate) fn any(&self, vm: &LuaVm<'_>, index: usize) -> LuaResult<LuaValue> {
        self.values.get(index).cloned().ok_or_else(|| self.bad(vm, index, "value expected"))
    }

    pub(crate) fn number(&self, vm: &LuaVm<'_>, index: usize) -> LuaResult<f64> {
        vm.charge(1)?;
        vm.to_number(&self.get(index)).ok_or_else(|| self.expected(vm, index, "number"))
    }

    /// Within ±2⁶², so that sums of two do not overflow.
    pub(crate) fn integer(&self, vm: &LuaVm<'_>, index: usize) -> LuaResult<i64> {
        Ok((self.number(vm, index)? as i64).clamp(1 - (1 << 62), (1 << 62) - 1))
    }

    pub(crate) fn integer_or(&self, vm: &LuaVm<'_>, index: usize, or: i64) -> LuaResult<i64> {
        if self.get(index).is_nil() { Ok(or) } else { self.integer(vm, index) }
    }

    pub(crate) fn text(&self, vm: &LuaVm<'_>, index: usize) -> LuaResult<LuaString> {
        vm.to_text(&self.get(index))?.ok_or_else(|| self.expected(vm, index, "string"))
    }

    pub(crate) fn table(&self, vm: &LuaVm<'_>, index: usize) -> LuaResult<TableId> {
        match self.get(index) {
            LuaValue::Table(table) => Ok(table),
            _ => Err(self.expected(vm, index, "table")),
        }
    }

    pub(crate) fn function(&self, vm: &LuaVm<'_>, index: usize) -> LuaResult<LuaValue> {
        let function = Some(self.get(index)).filter(LuaValue::is_function);
        function.ok_or_else(|| self.expected(vm, index, "function"))
    }

    pub(crate) fn expected(&self, vm: &LuaVm<'_>, index: usize, kind: &str) -> LuaFault {
        let found = self.values.get(index).map_or("no value", LuaValue::type_name);
        self.bad(vm, index, &format!("{kind} expected, got {found}"))
    }

    pub(crate) fn bad(&self, vm: &LuaVm<'_>, index: usize, why: &str) -> LuaFault {
        vm.error(format!("bad argument #{} to '{}' ({why})", index + 1, self.name))
    }
}

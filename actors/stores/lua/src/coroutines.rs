//! The library `coroutine`. A coroutine runs on the stack of the one that resumes it, and takes its part along when it yields.
//!
//! As in Lua 5.1, nothing yields through `pcall`, a metamethod or an iterator. So no function of Rust is ever suspended.

use std::{iter, mem};

use crate::machine::{
    CallFrame, Closure, LuaFault, LuaResult, LuaReturnValues, LuaVm, NativeArguments, Upvalue, one,
};
use crate::value::{LuaValue, NativeFunction};

pub(crate) static FUNCTIONS: &[NativeFunction] = &[
    ("create", |vm, it| one(LuaValue::Thread(create(vm, it)?))),
    ("resume", |vm, it| {
        Ok(match vm.resume(thread(vm, it)?, &it.values[1..])? {
            Ok(results) => iter::once(true.into()).chain(results).collect(),
            Err(error) => vec![false.into(), error],
        })
    }),
    ("running", |vm, _| one(vm.running.map_or(LuaValue::Nil, |it| LuaValue::Thread(it.id)))),
    ("status", |vm, it| {
        let status = vm.status(thread(vm, it)?);
        one(vm.string(status)?)
    }),
    ("wrap", |vm, it| one(LuaValue::Closure(create(vm, it)?))),
    // Where a coroutine can yield, the machine suspends it instead of calling this.
    (
        "yield",
        |vm, _| Err(vm.error_on(None, b"attempt to yield across metamethod/C-call boundary")),
    ),
];

pub(crate) enum Coroutine {
    Suspended(Box<SavedCoroutine>),
    /// It runs, or has resumed another one.
    Active,
    Dead,
}

/// The part of the machine that belongs to a coroutine. Places count from its function, which is all that a new one has.
#[derive(Default)]
pub(crate) struct SavedCoroutine {
    stack: Vec<LuaValue>,
    frames: Vec<CallFrame>,
    /// Closed while the coroutine is suspended, since its closures may be called from elsewhere.
    open_upvalues: Vec<(usize, usize)>,
    /// How many results the call of `yield` takes. None: all.
    wanted: Option<usize>,
}

/// The innermost active coroutine.
#[derive(Clone, Copy)]
pub(crate) struct ActiveCoroutine {
    id: usize,
    /// The place of its function on the stack.
    start: usize,
    /// The calls through Rust that are under way where it can yield.
    nesting: usize,
}

impl Coroutine {
    pub(crate) fn bytes(&self) -> usize {
        let Self::Suspended(it) = self else { return 0 };
        size_of::<SavedCoroutine>()
            + size_of_val(&*it.stack)
            + size_of_val(&*it.frames)
            + size_of_val(&*it.open_upvalues)
    }

    /// Adds what it keeps alive.
    pub(crate) fn trace(&self, values: &mut Vec<LuaValue>, upvalues: &mut Vec<usize>) {
        if let Self::Suspended(saved) = self {
            values.extend_from_slice(&saved.stack);
            upvalues.extend(saved.open_upvalues.iter().map(|(_, id)| id));
        }
    }
}

fn create(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaResult<usize> {
    if !vm.is_lua_function(&it.get(0)) {
        return Err(it.bad(vm, 0, "Lua function expected"));
    }
    let saved = Box::new(SavedCoroutine { stack: vec![it.get(0)], ..SavedCoroutine::default() });
    Ok(vm.closures.add(Closure::Coroutine(Coroutine::Suspended(saved)), &vm.meter)?)
}

fn thread(vm: &LuaVm<'_>, it: &NativeArguments) -> LuaResult<usize> {
    match it.get(0) {
        LuaValue::Thread(id) => Ok(id),
        _ => Err(it.bad(vm, 0, "coroutine expected")),
    }
}

impl LuaVm<'_> {
    /// Calls the function of `coroutine.wrap` that is at `place`.
    pub(crate) fn call_wrapped(&mut self, id: usize, place: usize) -> LuaReturnValues {
        let arguments = self.stack.split_off(place + 1);
        self.resume(id, &arguments)?.or_else(|error| {
            Err(self.to_text(&error)?.map_or(LuaFault::Error(error), |it| self.error(&*it)))
        })
    }

    pub(crate) fn can_yield(&self) -> bool {
        self.running.is_some_and(|it| it.nesting == self.nesting)
    }

    /// Takes the running coroutine off the stack, and leaves the arguments of the `yield` at `place` as its results.
    pub(crate) fn suspend(&mut self, place: usize, wanted: Option<usize>) -> LuaResult<()> {
        let ActiveCoroutine { id, start, .. } = self.running.expect("it can yield");
        let own = self.open_upvalues.partition_point(|(at, _)| *at < start);
        let open_upvalues =
            self.open_upvalues[own..].iter().map(|(at, id)| (at - start, *id)).collect();
        self.close_upvalues(start);
        let stack = self.stack.drain(start..=place).take(place - start).collect();
        let frames = self.frames.drain(self.floor..);
        let frames = frames
            .map(|it| CallFrame { place: it.place - start, base: it.base - start, ..it })
            .collect();
        let suspended =
            Coroutine::Suspended(Box::new(SavedCoroutine { stack, frames, open_upvalues, wanted }));
        self.meter.reserve(suspended.bytes())?;
        *self.coroutine(id) = suspended;
        Ok(())
    }

    /// Runs a coroutine until it yields or ends, and catches its error.
    fn resume(
        &mut self,
        id: usize,
        arguments: &[LuaValue],
    ) -> LuaResult<Result<Vec<LuaValue>, LuaValue>> {
        let bytes = self.coroutine(id).bytes();
        let Coroutine::Suspended(saved) = self.coroutine(id) else {
            let status = self.status(id);
            return Ok(Err(self.string(format!("cannot resume {status} coroutine"))?));
        };
        let saved = mem::take(&mut **saved);
        *self.coroutine(id) = Coroutine::Active;
        self.meter.release(bytes);
        self.charge(20 + saved.stack.len() + arguments.len())?;

        let start = self.stack.len();
        let outer = self.running.replace(ActiveCoroutine { id, start, nesting: self.nesting + 1 });
        let outcome = self.catch(|vm| vm.nested(|vm| vm.restore(saved, arguments)))?;
        self.running = outer;
        if let ended @ Coroutine::Active = self.coroutine(id) {
            *ended = Coroutine::Dead;
        }
        Ok(outcome)
    }

    /// Puts a coroutine on the stack. `values` are the arguments of its function, or the results of its `yield`.
    fn restore(&mut self, saved: SavedCoroutine, values: &[LuaValue]) -> LuaResult<()> {
        let start = self.stack.len();
        let place = start + saved.stack.len();
        self.stack.extend(saved.stack);
        self.stack.extend_from_slice(values);
        if saved.frames.is_empty() {
            return self.enter(start, None);
        }
        for (at, id) in saved.open_upvalues {
            let Upvalue::Closed(value) =
                mem::replace(&mut self.upvalues[id], Upvalue::Open(start + at))
            else {
                unreachable!("it was closed when the coroutine yielded")
            };
            self.stack[start + at] = value;
            self.open_upvalues.push((start + at, id));
        }
        let frames = saved.frames.into_iter();
        self.frames.extend(frames.map(|it| CallFrame {
            place: start + it.place,
            base: start + it.base,
            ..it
        }));
        self.adjust_results(place, saved.wanted);
        Ok(())
    }

    fn status(&mut self, id: usize) -> &'static str {
        let is_innermost = self.running.is_some_and(|it| it.id == id);
        match self.coroutine(id) {
            Coroutine::Suspended(_) => "suspended",
            Coroutine::Active if is_innermost => "running",
            Coroutine::Active => "normal",
            Coroutine::Dead => "dead",
        }
    }

    fn coroutine(&mut self, id: usize) -> &mut Coroutine {
        let Closure::Coroutine(it) = &mut self.closures[id] else {
            unreachable!("a thread names a coroutine")
        };
        it
    }
}

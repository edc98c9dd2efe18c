//! Bytecode: made by Lua's compiler, and read into [`FunctionPrototype`]. Scripts cannot supply bytecode.

use std::ops::Range;
use std::rc::Rc;

use mlua::chunk::ChunkMode;
use mlua::{Lua, LuaOptions, StdLib};

use crate::value::{LuaString, LuaValue};

/// Longest source. The compiler cannot be interrupted, and is quadratic in constants that collide.
const SOURCE_BYTES_MAX: usize = 256 << 10;
/// Most names and numbers in a source: each name is compared with all locals in scope.
const WORDS_MAX: usize = 30_000;
/// Most of `and`, `or`, `elseif` and `break` in a source: each walks the list of those before it.
const JUMPS_MAX: usize = 5_000;

pub(crate) struct FunctionPrototype {
    /// The name of its source in errors.
    pub(crate) chunk: Rc<str>,
    pub(crate) parameter_count: usize,
    pub(crate) register_count: usize,
    pub(crate) upvalue_count: usize,
    pub(crate) is_variadic: bool,
    /// It takes `...` as the table `arg`, as in Lua 5.0.
    pub(crate) needs_arg: bool,
    pub(crate) instructions: Vec<u32>,
    pub(crate) constants: Vec<LuaValue>,
    pub(crate) children: Vec<Rc<Self>>,
    /// The source line of each instruction.
    pub(crate) lines: Vec<u32>,
    /// Names, and the instructions for which they hold.
    pub(crate) locals: Vec<(LuaString, Range<usize>)>,
    pub(crate) upvalue_names: Vec<LuaString>,
}

/// Compiles a source, and returns the code with the size of its bytecode.
pub(crate) fn compile(
    chunk: &str,
    source: &[u8],
) -> Result<(Rc<FunctionPrototype>, usize), String> {
    const HEADER_BYTES: usize = 12;
    check_size(source)?;
    let lua = Lua::new_with(StdLib::NONE, LuaOptions::new()).expect("no unsafe library");
    let loaded = lua.load(source).set_name(format!("={chunk}")).set_mode(ChunkMode::Text);
    let function = loaded.into_function().map_err(|error| match error {
        mlua::Error::SyntaxError { message, .. } => message,
        other => other.to_string(),
    })?;
    let bytecode = function.dump(false);
    Ok((BytecodeReader(&bytecode[HEADER_BYTES..]).code(&chunk.into()), bytecode.len()))
}

fn check_size(source: &[u8]) -> Result<(), String> {
    if source.len() > SOURCE_BYTES_MAX {
        return Err(format!("source is longer than {SOURCE_BYTES_MAX} bytes"));
    }
    let words = source.split(|it| !it.is_ascii_alphanumeric() && *it != b'_');
    let words = words.filter(|it| !it.is_empty());
    if words.clone().count() > WORDS_MAX {
        return Err(format!("source has more than {WORDS_MAX} words"));
    }
    if words.filter(|it| matches!(*it, b"and" | b"or" | b"elseif" | b"break")).count() > JUMPS_MAX {
        return Err(format!("source has more than {JUMPS_MAX} of and, or, elseif and break"));
    }
    Ok(())
}

/// Reader of bytecode from this process's own compiler, which is well-formed and in the machine's byte order.
struct BytecodeReader<'a>(&'a [u8]);

impl BytecodeReader<'_> {
    fn code(&mut self, chunk: &Rc<str>) -> Rc<FunctionPrototype> {
        let (_source, _first_line, _last_line) = (self.text(), self.word(), self.word());
        let [upvalues, parameters, variadic, registers] = self.take();
        Rc::new(FunctionPrototype {
            chunk: Rc::clone(chunk),
            parameter_count: parameters.into(),
            register_count: registers.into(),
            upvalue_count: upvalues.into(),
            is_variadic: variadic != 0,
            needs_arg: variadic & 4 != 0,
            instructions: self.list(Self::word),
            constants: self.list(Self::constant),
            children: self.list(|it| it.code(chunk)),
            lines: self.list(Self::word),
            locals: self.list(|it| (it.text(), it.word() as usize..it.word() as usize)),
            upvalue_names: self.list(Self::text),
        })
    }

    fn constant(&mut self) -> LuaValue {
        match self.take() {
            [0] => LuaValue::Nil,
            [1] => LuaValue::Boolean(self.take() != [0]),
            [3] => LuaValue::Number(f64::from_ne_bytes(self.take())),
            _ => LuaValue::Text(self.text()),
        }
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> T) -> Vec<T> {
        (0..self.word()).map(|_| item(self)).collect()
    }

    fn text(&mut self) -> LuaString {
        let length = usize::from_ne_bytes(self.take());
        let (with_zero, rest) = self.0.split_at(length);
        self.0 = rest;
        LuaString::constant(&with_zero[..length.saturating_sub(1)])
    }

    fn word(&mut self) -> u32 {
        u32::from_ne_bytes(self.take())
    }

    fn take<const N: usize>(&mut self) -> [u8; N] {
        let (bytes, rest) = self.0.split_first_chunk().expect("bytecode is complete");
        self.0 = rest;
        *bytes
    }
}

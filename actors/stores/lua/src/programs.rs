//! Compiled scripts and libraries, cached for each thread. Neither a result nor a count of steps depends on that cache.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use crate::compile::{FunctionPrototype, compile};
use crate::shebang;

/// Most bytecode in the cache of a thread. Decoded, it takes about four times as much.
const BYTES_MAX: usize = 4 << 20;
/// Memory overhead of a program, besides its bytecode.
const PROGRAM_BYTES: usize = 128;

/// Whether a source is a script or a library.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum SourceKind {
    /// A script of `EVAL`.
    Script,
    /// A library of `FUNCTION LOAD`.
    Library,
}

/// A compiled script or library.
pub struct LuaProgram {
    /// The SHA-1 of a script, or the name in the shebang of a library.
    pub name: String,
    /// The flags of a script, if it has a shebang.
    pub flags: Option<Vec<String>>,
    pub(crate) code: Rc<FunctionPrototype>,
    bytes: usize,
}

/// Programs by the SHA-1 of their sources. A full cache is emptied.
#[derive(Default)]
struct ProgramCache {
    entries: BTreeMap<(SourceKind, String), Rc<LuaProgram>>,
    bytes: usize,
}

thread_local! {
    static CACHE: RefCell<ProgramCache> = RefCell::default();
}

impl LuaProgram {
    /// Compiles the source that has this SHA-1. `source` is not called if the thread's cache has the program.
    ///
    /// Fails with the error for the client, with its code.
    pub fn cached(
        kind: SourceKind,
        sha1: &str,
        source: impl FnOnce() -> Vec<u8>,
    ) -> Result<Rc<Self>, String> {
        let key = (kind, sha1.to_owned());
        if let Some(program) = CACHE.with_borrow(|it| it.entries.get(&key).cloned()) {
            return Ok(program);
        }
        let program = Rc::new(match kind {
            SourceKind::Script => Self::script(sha1, &source())?,
            SourceKind::Library => Self::library(&source())?,
        });
        CACHE.with_borrow_mut(|it| it.insert(key, &program));
        Ok(program)
    }

    fn script(sha1: &str, source: &[u8]) -> Result<Self, String> {
        let (flags, body) = shebang::script(source)?;
        let (code, bytes) = compile("user_script", body)
            .map_err(|error| format!("ERR Error compiling script (new function): {error}"))?;
        Ok(Self { name: sha1.to_owned(), flags, code, bytes })
    }

    fn library(source: &[u8]) -> Result<Self, String> {
        let (name, body) = shebang::library(source)?;
        let (code, bytes) = compile("user_function", body)
            .map_err(|error| format!("ERR Error compiling function: {error}"))?;
        Ok(Self { name, flags: None, code, bytes })
    }
}

impl ProgramCache {
    fn insert(&mut self, key: (SourceKind, String), program: &Rc<LuaProgram>) {
        let flag_bytes: usize = program.flags.iter().flatten().map(String::len).sum();
        let bytes = PROGRAM_BYTES + program.bytes + program.name.len() + flag_bytes;
        if self.bytes + bytes > BYTES_MAX {
            *self = Self::default();
        }
        self.bytes += bytes;
        self.entries.insert(key, Rc::clone(program));
    }
}

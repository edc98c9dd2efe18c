//! Values. Tables and closures are numbers in the [`LuaVm`], so cycles leak nothing and no address shows.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::ops::Deref;
use std::ptr;
use std::rc::Rc;

use crate::machine::{LuaResult, LuaVm, NativeArguments};
use crate::meter::{BudgetMeter, MeteredBuffer, STEP_BYTES};

/// Most bytes of a script's string that an error repeats.
const QUOTE_BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Default)]
pub(crate) enum LuaValue {
    #[default]
    Nil,
    Boolean(bool),
    Number(f64),
    Text(LuaString),
    Table(TableId),
    Closure(usize),
    /// A coroutine, by its number among the closures.
    Thread(usize),
    Native(&'static NativeFunction),
    /// `cjson.null`
    Null,
}

#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) struct TableId(pub(crate) usize);

/// A function of a library, with its name.
pub(crate) type NativeFunction =
    (&'static str, fn(&mut LuaVm<'_>, &NativeArguments) -> LuaResult<Vec<LuaValue>>);

/// A string, with its hash once it has been a key.
#[derive(Clone)]
pub(crate) struct LuaString(Rc<(MeteredBuffer, OnceCell<u64>)>);

impl LuaValue {
    pub(crate) fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    pub(crate) fn is_true(&self) -> bool {
        !matches!(self, Self::Nil | Self::Boolean(false))
    }

    pub(crate) fn is_function(&self) -> bool {
        matches!(self, Self::Closure(_) | Self::Native(_))
    }

    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Nil => "nil",
            Self::Boolean(_) => "boolean",
            Self::Number(_) => "number",
            Self::Text(_) => "string",
            Self::Table(_) => "table",
            Self::Closure(_) | Self::Native(_) => "function",
            Self::Thread(_) => "thread",
            Self::Null => "userdata",
        }
    }

    /// Equality without metamethods.
    pub(crate) fn is(&self, other: &Self, meter: &BudgetMeter) -> bool {
        match (self, other) {
            (Self::Nil, Self::Nil) | (Self::Null, Self::Null) => true,
            (Self::Boolean(a), Self::Boolean(b)) => a == b,
            (Self::Number(a), Self::Number(b)) => a == b,
            (Self::Text(a), Self::Text(b)) if Rc::ptr_eq(&a.0, &b.0) => true,
            (Self::Text(a), Self::Text(b)) if a.len() == b.len() => {
                meter.spend(1 + a.len() / STEP_BYTES);
                **a == **b
            }
            (Self::Table(a), Self::Table(b)) => a == b,
            (Self::Closure(a), Self::Closure(b)) | (Self::Thread(a), Self::Thread(b)) => a == b,
            (Self::Native(a), Self::Native(b)) => ptr::eq(*a, *b),
            _ => false,
        }
    }

    pub(crate) fn hash(&self) -> u64 {
        match self {
            Self::Nil | Self::Null => 0,
            Self::Boolean(is) => u64::from(*is),
            // Adding zero makes -0 and 0 one key.
            Self::Number(number) => mix((number + 0.0).to_bits()),
            Self::Text(text) => *text.0.1.get_or_init(|| hash_bytes(text)),
            Self::Table(TableId(id)) | Self::Closure(id) | Self::Thread(id) => mix(*id as u64),
            Self::Native((name, _)) => hash_bytes(name.as_bytes()),
        }
    }
}

impl LuaString {
    /// A string that is not counted as memory of a run.
    pub(crate) fn constant(bytes: &[u8]) -> Self {
        MeteredBuffer::constant(bytes).into()
    }

    /// For the text of an error.
    pub(crate) fn quote(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self[..self.len().min(QUOTE_BYTES_MAX)])
    }
}

pub(crate) fn hash_bytes(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let start = rest.iter().fold(bytes.len() as u64, |hash, it| hash << 8 | u64::from(*it));
    words.iter().fold(mix(start), |hash, word| mix(hash ^ u64::from_le_bytes(*word)))
}

/// Mixes the bits of a hash, so that each depends on all input bits. Source: `SplitMix64`.
pub(crate) fn mix(bits: u64) -> u64 {
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

impl Deref for LuaString {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0.0
    }
}

impl From<MeteredBuffer> for LuaString {
    fn from(mut buffer: MeteredBuffer) -> Self {
        buffer.shrink();
        Self(Rc::new((buffer, OnceCell::new())))
    }
}

impl From<MeteredBuffer> for LuaValue {
    fn from(buffer: MeteredBuffer) -> Self {
        Self::Text(buffer.into())
    }
}

impl From<bool> for LuaValue {
    fn from(is: bool) -> Self {
        Self::Boolean(is)
    }
}

impl From<f64> for LuaValue {
    fn from(number: f64) -> Self {
        Self::Number(number)
    }
}

impl From<usize> for LuaValue {
    fn from(count: usize) -> Self {
        Self::Number(count as f64)
    }
}

impl From<i64> for LuaValue {
    fn from(number: i64) -> Self {
        Self::Number(number as f64)
    }
}

impl From<TableId> for LuaValue {
    fn from(table: TableId) -> Self {
        Self::Table(table)
    }
}

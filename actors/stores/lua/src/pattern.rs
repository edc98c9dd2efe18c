//! Lua's patterns: parsed into items, and matched by backtracking that counts its steps and does not recurse.

use std::ops::Range;

use crate::machine::{LuaResult, LuaVm};

/// Longest pattern. Bounds the items, and with them the choices that are open.
const PATTERN_BYTES_MAX: usize = 32 << 10;
/// Most captures, as in Lua.
const CAPTURES_MAX: usize = 32;

pub(crate) struct LuaPattern<'a> {
    items: Vec<PatternItem<'a>>,
    pub(crate) is_anchored: bool,
    /// The captures of the last match.
    pub(crate) captures: Vec<PatternCapture>,
    choices: Vec<BacktrackPoint>,
}

#[derive(Clone)]
pub(crate) enum PatternCapture {
    Text(Range<usize>),
    Position(usize),
}

#[derive(Clone, Copy)]
enum PatternItem<'a> {
    One(CharacterClass<'a>),
    /// As many as possible, up to the number.
    Greedy(CharacterClass<'a>, usize),
    /// As few as possible.
    Lazy(CharacterClass<'a>),
    Open(usize),
    Close(usize),
    Position(usize),
    /// The text of a capture again.
    Again(usize),
    Balanced(u8, u8),
    Frontier(CharacterClass<'a>),
    End,
}

#[derive(Clone, Copy)]
enum CharacterClass<'a> {
    Any,
    Byte(u8),
    /// The byte after a `%`.
    Escaped(u8),
    /// The bytes between the brackets.
    Set(&'a [u8]),
}

/// A repetition that can be tried with another count: it began at `start`, and now ends at `end`.
struct BacktrackPoint {
    item: usize,
    start: usize,
    end: usize,
}

impl<'a> LuaPattern<'a> {
    pub(crate) fn parse(vm: &LuaVm<'_>, text: &'a [u8]) -> LuaResult<Self> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(vm.error("pattern too complex"));
        }
        vm.charge(12 + 2 * text.len())?;
        let (items, captures, choices) = (Vec::with_capacity(text.len()), Vec::new(), Vec::new());
        let mut pattern = Self { items, is_anchored: text.starts_with(b"^"), captures, choices };
        pattern.read(&text[usize::from(pattern.is_anchored)..]).map_err(|why| vm.error(why))?;
        Ok(pattern)
    }

    fn read(&mut self, mut rest: &'a [u8]) -> Result<(), &'static str> {
        let mut open = Vec::new();
        while !rest.is_empty() {
            let count = self.captures.len();
            let (item, length) = match *rest {
                [b'(', ..] if count == CAPTURES_MAX => return Err("too many captures"),
                [b'(', b')', ..] => (PatternItem::Position(count), 2),
                [b'(', ..] => {
                    open.push(count);
                    (PatternItem::Open(count), 1)
                }
                [b')', ..] => (PatternItem::Close(open.pop().ok_or("invalid pattern capture")?), 1),
                [b'$'] => (PatternItem::End, 1),
                [b'%', b'b', first, last, ..] => (PatternItem::Balanced(first, last), 4),
                [b'%', b'b', ..] => return Err("unbalanced pattern"),
                [b'%', b'f', b'[', ..] => {
                    let (class, length) = CharacterClass::read(&rest[2..])?;
                    (PatternItem::Frontier(class), 2 + length)
                }
                [b'%', b'f', ..] => return Err("missing '[' after '%f' in pattern"),
                [b'%', digit @ b'0'..=b'9', ..] => {
                    let index = usize::from(digit - b'0').checked_sub(1);
                    let index = index.filter(|it| *it < count && !open.contains(it));
                    (PatternItem::Again(index.ok_or("invalid capture index")?), 2)
                }
                _ => {
                    let (class, length) = CharacterClass::read(rest)?;
                    match rest.get(length) {
                        Some(b'?') => (PatternItem::Greedy(class, 1), length + 1),
                        Some(b'*') => (PatternItem::Greedy(class, usize::MAX), length + 1),
                        Some(b'+') => {
                            self.items.push(PatternItem::One(class));
                            (PatternItem::Greedy(class, usize::MAX), length + 1)
                        }
                        Some(b'-') => (PatternItem::Lazy(class), length + 1),
                        _ => (PatternItem::One(class), length),
                    }
                }
            };
            if matches!(item, PatternItem::Open(_) | PatternItem::Position(_)) {
                self.captures.push(PatternCapture::Position(0));
            }
            self.items.push(item);
            rest = &rest[length..];
        }
        if open.is_empty() { Ok(()) } else { Err("unfinished capture") }
    }

    /// The first match that begins at or after `start`.
    pub(crate) fn find(
        &mut self,
        vm: &LuaVm<'_>,
        text: &[u8],
        start: usize,
    ) -> LuaResult<Option<Range<usize>>> {
        for start in start..=if self.is_anchored { start } else { text.len() } {
            if let Some(end) = self.match_at(vm, text, start)? {
                return Ok(Some(start..end));
            }
        }
        Ok(None)
    }

    fn match_at(&mut self, vm: &LuaVm<'_>, text: &[u8], mut at: usize) -> LuaResult<Option<usize>> {
        self.choices.clear();
        let mut item = 0;
        while item < self.items.len() {
            vm.charge(2)?;
            if let Some(end) = self.advance(vm, text, item, at)? {
                (item, at) = (item + 1, end);
            } else if let Some(other) = self.backtrack(vm, text)? {
                (item, at) = other;
            } else {
                return Ok(None);
            }
        }
        Ok(Some(at))
    }

    /// Matches one item, and returns its end.
    fn advance(
        &mut self,
        vm: &LuaVm<'_>,
        text: &[u8],
        item: usize,
        at: usize,
    ) -> LuaResult<Option<usize>> {
        let mut end = at;
        match self.items[item] {
            PatternItem::One(class) => return Ok(class.is_at(vm, text, at)?.then_some(at + 1)),
            PatternItem::Greedy(class, most) => {
                while end - at < most && class.is_at(vm, text, end)? {
                    end += 1;
                }
                self.choices.push(BacktrackPoint { item, start: at, end });
            }
            PatternItem::Lazy(_) => self.choices.push(BacktrackPoint { item, start: at, end }),
            PatternItem::Open(index) => self.captures[index] = PatternCapture::Text(at..at),
            PatternItem::Close(index) => {
                if let PatternCapture::Text(range) = &mut self.captures[index] {
                    range.end = at;
                }
            }
            PatternItem::Position(index) => self.captures[index] = PatternCapture::Position(at),
            PatternItem::Again(index) => {
                let PatternCapture::Text(range) = self.captures[index].clone() else {
                    return Ok(None);
                };
                vm.charge(range.len() / 16)?;
                end += range.len();
                return Ok(text[at..].starts_with(&text[range]).then_some(end));
            }
            PatternItem::Balanced(first, last) => {
                let length = balanced(&text[at..], first, last);
                vm.charge(length.unwrap_or_else(|scanned| scanned) / 2)?;
                return Ok(length.ok().map(|it| at + it));
            }
            PatternItem::Frontier(class) => {
                let [before, here] = [at.checked_sub(1), Some(at)]
                    .map(|at| [at.and_then(|at| text.get(at).copied()).unwrap_or(0)]);
                let is_edge = !class.is_at(vm, &before, 0)? && class.is_at(vm, &here, 0)?;
                return Ok(is_edge.then_some(at));
            }
            PatternItem::End => return Ok((at == text.len()).then_some(at)),
        }
        Ok(Some(end))
    }

    /// Changes the count of the last repetition that has another, and returns the item and the place after it.
    fn backtrack(&mut self, vm: &LuaVm<'_>, text: &[u8]) -> LuaResult<Option<(usize, usize)>> {
        while let Some(choice) = self.choices.last_mut() {
            match self.items[choice.item] {
                PatternItem::Greedy(..) if choice.end > choice.start => choice.end -= 1,
                PatternItem::Lazy(class) if class.is_at(vm, text, choice.end)? => choice.end += 1,
                _ => {
                    self.choices.pop();
                    continue;
                }
            }
            return Ok(Some((choice.item + 1, choice.end)));
        }
        Ok(None)
    }
}

impl<'a> CharacterClass<'a> {
    /// The class at the start of `text`, which is not empty, and its length.
    fn read(text: &'a [u8]) -> Result<(Self, usize), &'static str> {
        match *text {
            [b'.', ..] => Ok((Self::Any, 1)),
            [b'%'] => Err("malformed pattern (ends with '%')"),
            [b'%', name, ..] => Ok((Self::Escaped(name), 2)),
            [b'[', ..] => {
                // The first member may be a bracket.
                let first = 1 + usize::from(text.get(1) == Some(&b'^'));
                let mut at = first;
                loop {
                    match text.get(at).ok_or("malformed pattern (missing ']')")? {
                        b']' if at > first => return Ok((Self::Set(&text[1..at]), at + 1)),
                        b'%' => at += 2,
                        _ => at += 1,
                    }
                }
            }
            _ => Ok((Self::Byte(text[0]), 1)),
        }
    }

    fn is_at(self, vm: &LuaVm<'_>, text: &[u8], at: usize) -> LuaResult<bool> {
        let Some(&byte) = text.get(at) else { return Ok(false) };
        vm.charge(if let Self::Set(set) = self { 1 + set.len() / 3 } else { 1 })?;
        Ok(match self {
            Self::Any => true,
            Self::Byte(it) => it == byte,
            Self::Escaped(name) => is_named(name, byte),
            Self::Set([b'^', members @ ..]) => !is_member(members, byte),
            Self::Set(members) => is_member(members, byte),
        })
    }
}

fn is_member(mut members: &[u8], byte: u8) -> bool {
    loop {
        let (is_found, length) = match *members {
            [] => return false,
            [b'%', name, ..] => (is_named(name, byte), 2),
            [low, b'-', high, ..] => ((low..=high).contains(&byte), 3),
            [it, ..] => (it == byte, 1),
        };
        if is_found {
            return true;
        }
        members = &members[length..];
    }
}

fn is_named(name: u8, byte: u8) -> bool {
    let is_in_class = match name.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | b'\t'..=b'\r'),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return name == byte,
    };
    is_in_class != name.is_ascii_uppercase()
}

/// The length of the balanced text at the start, or else how much was read.
fn balanced(text: &[u8], first: u8, last: u8) -> Result<usize, usize> {
    let inner = text.strip_prefix(&[first]).ok_or(0usize)?;
    let mut depth = 1;
    let end = inner.iter().position(|it| {
        depth += if *it == last { -1 } else { i32::from(*it == first) };
        depth == 0
    });
    end.map(|it| it + 2).ok_or(text.len())
}

//! `string.find`, `match`, `gmatch` and `gsub`.

use std::ops::Range;

use crate::machine::{Closure, LuaResult, LuaReturnValues, LuaVm, NativeArguments, one};
use crate::meter::MeteredBuffer;
use crate::pattern::{LuaPattern, PatternCapture};
use crate::strings::offset;
use crate::value::LuaValue;

/// A match, and what it was found in.
struct PatternMatch<'a> {
    text: &'a [u8],
    range: Range<usize>,
    captures: &'a [PatternCapture],
}

pub(crate) fn find(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (text, needle) = (it.text(vm, 0)?, it.text(vm, 1)?);
    let start = offset(&text, it.integer_or(vm, 2, 1)?);
    vm.charge(needle.len())?;
    let bounds = |range: &Range<usize>| vec![(range.start + 1).into(), range.end.into()];
    if it.get(3).is_true() || !needle.iter().any(|it| b"^$*+?.([%-".contains(it)) {
        let range = find_plain(vm, &text, &needle, start)?;
        return range.map_or_else(|| one(LuaValue::Nil), |it| Ok(bounds(&it)));
    }
    let mut pattern = LuaPattern::parse(vm, &needle)?;
    let Some(range) = pattern.find(vm, &text, start)? else { return one(LuaValue::Nil) };
    let mut results = bounds(&range);
    if !pattern.captures.is_empty() {
        results
            .extend(PatternMatch { text: &text, range, captures: &pattern.captures }.values(vm)?);
    }
    Ok(results)
}

fn find_plain(
    vm: &LuaVm<'_>,
    text: &[u8],
    needle: &[u8],
    mut at: usize,
) -> LuaResult<Option<Range<usize>>> {
    let Some(first) = needle.first() else { return Ok(Some(at..at)) };
    loop {
        let skipped = text[at..].iter().position(|it| it == first);
        vm.charge(2 + (skipped.unwrap_or(text.len() - at) + needle.len()) / 8)?;
        let Some(skipped) = skipped else { return Ok(None) };
        at += skipped;
        if text[at..].starts_with(needle) {
            return Ok(Some(at..at + needle.len()));
        }
        at += 1;
    }
}

pub(crate) fn capture(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (text, pattern) = (it.text(vm, 0)?, it.text(vm, 1)?);
    let mut pattern = LuaPattern::parse(vm, &pattern)?;
    match pattern.find(vm, &text, offset(&text, it.integer_or(vm, 2, 1)?))? {
        Some(range) => PatternMatch { text: &text, range, captures: &pattern.captures }.values(vm),
        None => one(LuaValue::Nil),
    }
}

pub(crate) fn iterate(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (subject, mut pattern) = (it.text(vm, 0)?, it.text(vm, 1)?);
    // Here a caret is no anchor.
    if pattern.starts_with(b"^") {
        pattern = vm.text([b"%", &pattern[..]].concat())?;
    }
    one(vm.closure(Closure::Matches { subject, pattern, start: 0 })?)
}

/// Calls the iterator of `gmatch` that is closure `id`.
pub(crate) fn next_match(vm: &mut LuaVm<'_>, id: usize) -> LuaReturnValues {
    let Closure::Matches { subject, pattern, start } = &vm.closures[id] else {
        unreachable!("the caller has looked")
    };
    let (subject, pattern) = (subject.clone(), pattern.clone());
    let mut parsed = LuaPattern::parse(vm, &pattern)?;
    let Some(range) = parsed.find(vm, &subject, *start)? else { return Ok(Vec::new()) };
    let start = range.end + usize::from(range.is_empty());
    let values = PatternMatch { text: &subject, range, captures: &parsed.captures }.values(vm);
    vm.closures[id] = Closure::Matches { subject, pattern, start };
    values
}

pub(crate) fn replace(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (text, pattern) = (it.text(vm, 0)?, it.text(vm, 1)?);
    let replacement = vm.to_text(&it.get(2))?.map_or_else(|| it.get(2), LuaValue::Text);
    if matches!(
        replacement,
        LuaValue::Nil | LuaValue::Boolean(_) | LuaValue::Thread(_) | LuaValue::Null
    ) {
        return Err(it.bad(vm, 2, "string/function/table expected"));
    }
    let mut pattern = LuaPattern::parse(vm, &pattern)?;
    let most = it.integer_or(vm, 3, i64::MAX)?.min(if pattern.is_anchored { 1 } else { i64::MAX });
    let (mut out, mut copied, mut start, mut count) = (vm.buffer()?, 0, 0, 0);
    while count < most
        && let Some(range) = pattern.find(vm, &text, start)?
    {
        vm.charge(4)?;
        out.push(&text[copied..range.start])?;
        (copied, start, count) = (range.end, range.end + usize::from(range.is_empty()), count + 1);
        let found = PatternMatch { text: &text, range, captures: &pattern.captures };
        found.substitute(vm, &replacement, &mut out)?;
    }
    out.push(&text[copied..])?;
    Ok(vec![out.into(), count.into()])
}

impl PatternMatch<'_> {
    /// The captures, or the whole match if there is none.
    fn values(&self, vm: &LuaVm<'_>) -> LuaReturnValues {
        (0..self.captures.len().max(1)).map(|index| self.value(vm, index)).collect()
    }

    fn value(&self, vm: &LuaVm<'_>, index: usize) -> LuaResult<LuaValue> {
        match self.captures.get(index) {
            Some(PatternCapture::Text(range)) => vm.string(&self.text[range.clone()]),
            Some(PatternCapture::Position(at)) => Ok((at + 1).into()),
            None if index == 0 => vm.string(self.whole()),
            None => Err(vm.error("invalid capture index")),
        }
    }

    fn whole(&self) -> &[u8] {
        &self.text[self.range.clone()]
    }

    fn substitute(
        &self,
        vm: &mut LuaVm<'_>,
        with: &LuaValue,
        out: &mut MeteredBuffer,
    ) -> LuaResult<()> {
        let value = match with {
            LuaValue::Text(template) => return self.expand(vm, template, out),
            LuaValue::Table(_) => vm.index(with.clone(), &self.value(vm, 0)?, None)?,
            _ => vm.call(with, self.values(vm)?)?.into_iter().next().unwrap_or_default(),
        };
        match vm.to_text(&value)? {
            Some(text) => Ok(out.push(&text)?),
            None if !value.is_true() => Ok(out.push(self.whole())?),
            None => Err(vm.error(format!("invalid replacement value (a {})", value.type_name()))),
        }
    }

    fn expand(
        &self,
        vm: &LuaVm<'_>,
        mut template: &[u8],
        out: &mut MeteredBuffer,
    ) -> LuaResult<()> {
        vm.charge(template.len() / 8)?;
        while let Some(at) = template.iter().position(|it| *it == b'%') {
            out.push(&template[..at])?;
            match template.get(at + 1).copied().unwrap_or(0) {
                b'0' => out.push(self.whole())?,
                digit @ b'1'..=b'9' => {
                    let value = self.value(vm, usize::from(digit - b'1'))?;
                    out.push(&vm.to_text(&value)?.expect("a string or a number"))?;
                }
                other => out.push(&[other])?,
            }
            template = template.get(at + 2..).unwrap_or_default();
        }
        Ok(out.push(template)?)
    }
}

//! Glob patterns of Redis: `*`, `?`, `[a-z]`, `[^a]`, and `\` before a byte that is meant as it is.

use crate::stores::partition::tx::Tx;

/// Whether a pattern matches, and how many steps that took; it gives up above `steps_max`. It backtracks to the last star
/// only, so it takes at most the product of both lengths.
pub fn matches(mut pattern: &[u8], mut text: &[u8], steps_max: u64) -> (bool, u64) {
    let (mut star, mut steps) = (None, 0);
    while steps <= steps_max {
        steps += 1;
        if let [b'*', rest @ ..] = pattern {
            if rest.is_empty() {
                return (true, steps);
            }
            (pattern, star) = (rest, Some((rest, text)));
            continue;
        }
        let Some((byte, rest)) = text.split_first() else { return (pattern.is_empty(), steps) };
        let (is_match, behind) = first(pattern, *byte);
        steps += (pattern.len() - behind.len()) as u64;
        (pattern, text) = match star {
            _ if is_match => (behind, rest),
            Some((pattern, [_, text @ ..])) => *star.insert((pattern, text)),
            Some((_, [])) | None => break,
        };
    }
    (false, steps)
}

/// Whether the first element of a pattern matches a byte, and what follows the element.
fn first(pattern: &[u8], byte: u8) -> (bool, &[u8]) {
    match pattern {
        [] => (false, pattern),
        [b'?', rest @ ..] => (true, rest),
        [b'[', b'^', rest @ ..] => {
            let (is_in, rest) = class(rest, byte);
            (!is_in, rest)
        }
        [b'[', rest @ ..] => class(rest, byte),
        [b'\\', it, rest @ ..] | [it, rest @ ..] => (*it == byte, rest),
    }
}

fn class(mut pattern: &[u8], byte: u8) -> (bool, &[u8]) {
    let mut is_in = false;
    loop {
        let (low, high, rest) = match pattern {
            [] => return (is_in, pattern),
            [b']', rest @ ..] => return (is_in, rest),
            [b'\\', it, rest @ ..] => (it, it, rest),
            [one, b'-', other, rest @ ..] => (one.min(other), one.max(other), rest),
            [it, rest @ ..] => (it, it, rest),
        };
        is_in |= (low..=high).contains(&&byte);
        pattern = rest;
    }
}

/// The literal prefix that every match of a pattern has.
pub(super) fn prefix(pattern: &[u8]) -> &[u8] {
    pattern.split(|it| b"*?[\\".contains(it)).next().unwrap_or_default()
}

impl Tx<'_> {
    /// [`matches()`], within the steps of the unit.
    pub(crate) fn matches(&mut self, pattern: &[u8], text: &[u8]) -> bool {
        let (is_match, steps) = matches(pattern, text, self.steps);
        self.spend(steps);
        is_match
    }
}

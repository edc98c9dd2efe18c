//! Delta compression in the format of Fossil: a patch copies ranges of the text before, and inserts the rest.
//!
//! Patches never split a character: clients that speak JSON get them as strings.

use std::collections::BTreeMap;

/// Length of the blocks of the source that are looked for, in bytes. Copying less would hardly save anything.
const BLOCK_BYTES: usize = 16;

const DIGITS: &[u8; 64] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz~";

/// The patch that makes `target` of `source`; none if it is no shorter than the target.
pub(super) fn patch(source: &str, target: &str) -> Option<String> {
    let (old, new) = (source.as_bytes(), target.as_bytes());
    // Of equal blocks the first one is kept: it has the most behind it.
    let mut blocks = BTreeMap::new();
    for (number, block) in old.chunks(BLOCK_BYTES).enumerate() {
        blocks.entry(block).or_insert(number * BLOCK_BYTES);
    }
    let mut patch = String::new();
    write(&mut patch, new.len(), '\n');
    let (mut written, mut at) = (0, 0);
    while let Some(block) = new.get(at..at + BLOCK_BYTES) {
        let Some(&found) = blocks.get(block) else {
            at += 1;
            continue;
        };
        let before = common(old[..found].iter().rev(), new[written..at].iter().rev());
        let behind = common(old[found..].iter(), new[at..].iter());
        let (begin, end) =
            (target.ceil_char_boundary(at - before), target.floor_char_boundary(at + behind));
        insert(&mut patch, &target[written..begin]);
        write(&mut patch, end - begin, '@');
        write(&mut patch, found + begin - at, ',');
        (written, at) = (end, end);
    }
    insert(&mut patch, &target[written..]);
    write(&mut patch, checksum(new) as usize, ';');
    (patch.len() < target.len()).then_some(patch)
}

fn common<'a>(one: impl Iterator<Item = &'a u8>, other: impl Iterator<Item = &'a u8>) -> usize {
    one.zip(other).take_while(|(one, other)| one == other).count()
}

fn insert(patch: &mut String, text: &str) {
    if !text.is_empty() {
        write(patch, text.len(), ':');
        patch.push_str(text);
    }
}

/// Writes a number in base 64, and the sign that says what it means.
fn write(patch: &mut String, number: usize, sign: char) {
    let places = (0..=number.max(1).ilog(64)).rev();
    patch.extend(places.map(|place| char::from(DIGITS[(number >> (6 * place)) % 64])));
    patch.push(sign);
}

/// The sum of all big-endian words of 32 bits.
fn checksum(bytes: &[u8]) -> u32 {
    let shifted =
        bytes.iter().enumerate().map(|(at, byte)| u32::from(*byte) << (24 - 8 * (at % 4)));
    shifted.fold(0, u32::wrapping_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(source: &str, mut patch: &str) -> String {
        let (mut target, mut count) = (String::new(), 0);
        loop {
            let (digits, rest) = patch.split_at(patch.find(['\n', '@', ',', ':', ';']).unwrap());
            let value = |digit| DIGITS.iter().position(|it| *it == digit).unwrap();
            let number = digits.bytes().fold(0, |sum, it| sum * 64 + value(it));
            patch = &rest[1..];
            match &rest[..1] {
                "," => target.push_str(&source[number..number + count]),
                ":" => {
                    target.push_str(&patch[..number]);
                    patch = &patch[number..];
                }
                ";" => return target,
                _ => count = number,
            }
        }
    }

    #[test]
    fn patches_are_short_and_split_no_character() {
        // These begin or end with the same bytes.
        let [source, target] = [["é", "ä"], ["è", "Ĥ"]]
            .map(|[a, b]| format!("{0}{a}{0}{b}{0}", "日本語のテキスト".repeat(9)));
        let made = patch(&source, &target).unwrap();
        assert!(made.len() < target.len() / 4, "{made}");
        assert_eq!(apply(&source, &made), target);
        assert_eq!(patch(&source, "something else entirely"), None);
    }

    #[test]
    fn arbitrary_texts_are_restored() {
        let seed = "a text that is long enough to be worth a patch, with 日本語 and é in it";
        fuzz::target("fossil").seeds([seed]).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            for (source, target) in [(seed, &*text), (&*text, seed)] {
                assert!(patch(source, target).is_none_or(|it| apply(source, &it) == target));
            }
        });
    }
}

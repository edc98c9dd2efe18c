//! The operators `sem_ver` and `fractional`, which flagd adds to `JsonLogic`. Each yields nothing for unfit arguments.

use crate::flags::operand::{Operand, satisfies};

/// A semantic version. The order of its fields gives the precedence of semver.org, item 11.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
struct Version {
    numbers: [u64; 3],
    is_release: bool,
    prerelease: Vec<Identifier>,
}

#[derive(Eq, Ord, PartialEq, PartialOrd)]
enum Identifier {
    Number(u64),
    Word(String),
}

/// Compares two versions. `^` asks for the same major version, and `~` for the same minor version too.
pub(super) fn sem_ver(left: &Operand, operator: &Operand, right: &Operand) -> Option<bool> {
    let (left, right) = (Version::parse(&left.to_text())?, Version::parse(&right.to_text())?);
    match operator.as_text()? {
        "^" => Some(left.numbers[0] == right.numbers[0]),
        "~" => Some(left.numbers[..2] == right.numbers[..2]),
        other => satisfies(left.cmp(&right), other),
    }
}

/// Chooses among pairs of a variant and its weight. A subject gets the same one as in flagd.
pub(super) fn fractional(subject: &str, shares: &[Operand]) -> Option<Operand> {
    let (mut ends, mut total) = (Vec::new(), 0_i32);
    for share in shares {
        let Operand::List(share) = share else { return None };
        let (variant, weight) = match &share[..] {
            [variant] => (variant, 1),
            [variant, weight @ Operand::Number(_)] => (variant, weight.to_integer()?.max(0)),
            _ => return None,
        };
        total = total.checked_add(i32::try_from(weight).ok()?)?;
        ends.push((i64::from(total), variant));
    }
    let bucket = (i64::from(murmur3(subject.as_bytes())) * i64::from(total)) >> 32;
    ends.into_iter().find(|it| bucket < it.0).map(|it| it.1.clone())
}

impl Version {
    /// Also takes a `v` in front, and `1` or `1.2` for `1.0.0` or `1.2.0`.
    fn parse(text: &str) -> Option<Self> {
        let whole = text.strip_prefix(['v', 'V']).unwrap_or(text);
        let text = whole.split_once('+').map_or(whole, |it| it.0);
        let (core, suffix) = text.split_once('-').map_or((text, None), |it| (it.0, Some(it.1)));
        let mut numbers = core.split('.').map(number).collect::<Option<Vec<_>>>()?;
        if core == whole && numbers.len() < 3 {
            numbers.resize(3, 0);
        }
        let identifiers = suffix.into_iter().flat_map(|it| it.split('.')).map(|text| {
            if text.bytes().all(|it| it.is_ascii_digit()) {
                return number(text).map(Identifier::Number);
            }
            let is_word = text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
            is_word.then(|| Identifier::Word(text.to_owned()))
        });
        let prerelease = identifiers.collect::<Option<_>>()?;
        Some(Self { numbers: numbers.try_into().ok()?, is_release: suffix.is_none(), prerelease })
    }
}

/// Reads a number without leading zeros.
fn number(text: &str) -> Option<u64> {
    text.parse::<u64>().ok().filter(|_| text == "0" || !text.starts_with('0'))
}

/// Austin Appleby's `MurmurHash3` with 32 bits and the seed 0.
fn murmur3(bytes: &[u8]) -> u32 {
    let mut hash = 0_u32;
    for chunk in bytes.chunks(4) {
        let word = chunk.iter().rfold(0_u32, |word, byte| (word << 8) | u32::from(*byte));
        hash ^= word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
        if chunk.len() == 4 {
            hash = hash.rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64);
        }
    }
    hash ^= u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    hash = (hash ^ (hash >> 16)).wrapping_mul(0x85eb_ca6b);
    hash = (hash ^ (hash >> 13)).wrapping_mul(0xc2b2_ae35);
    hash ^ (hash >> 16)
}

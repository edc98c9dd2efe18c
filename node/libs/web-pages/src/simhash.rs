//! Charikar's simhash over shingles of three tokens. The hash is a stored format.

use xxhash_rust::xxh3::xxh3_64;

use crate::text::composed;

/// Fewest distinct shingles of a text that is fingerprinted.
const SHINGLES_MIN: usize = 32;

/// Parameters of FNV-1a, which hashes the characters of a token.
const FNV_BASIS: u64 = 0xCBF2_9CE4_8422_2325;
const FNV_PRIME: u64 = 0x0100_0000_01B3;

pub(crate) fn simhash(text: &str) -> Option<u64> {
    let mut shingles: Vec<_> =
        tokens(&composed(text)).windows(3).map(|it| xxh3_64(it.as_flattened())).collect();
    // Each counts once, or a repeated phrase would outvote the rest of the text.
    shingles.sort_unstable();
    shingles.dedup();

    let is_set = |bit: &u32| {
        let votes: u64 = shingles.iter().map(|it| it >> bit & 1).sum();
        2 * votes > shingles.len() as u64
    };
    (shingles.len() >= SHINGLES_MIN).then(|| (0..64).filter(is_set).map(|bit| 1_u64 << bit).sum())
}

/// Hashes each word, and each character of scripts without spaces. All runs of digits are equal.
fn tokens(text: &str) -> Vec<[u8; 8]> {
    let (mut tokens, mut token, mut previous) = (Vec::new(), None, ' ');
    for character in text.chars().chain([' ']) {
        let character =
            if character.is_ascii_digit() { '0' } else { character.to_ascii_lowercase() };
        let is_in_word = character.is_alphanumeric();
        if !is_in_word || is_unspaced(character) || is_unspaced(previous) {
            tokens.extend(token.take().map(u64::to_le_bytes));
        }
        if is_in_word && (previous, character) != ('0', '0') {
            token =
                Some((token.unwrap_or(FNV_BASIS) ^ u64::from(character)).wrapping_mul(FNV_PRIME));
        }
        previous = character;
    }
    tokens
}

/// Matches Thai, Lao, Tibetan, Burmese, Khmer, kana and Han.
fn is_unspaced(character: char) -> bool {
    matches!(character, '\u{E00}'..='\u{109F}' | '\u{1780}'..='\u{17FF}' | '\u{3040}'..='\u{9FFF}' | '\u{20000}'..)
}

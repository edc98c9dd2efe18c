//! Normalisation: NFKC, lower case, one variant of each letter and digit, and no accents or invisible characters.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

use base::text::is_ignorable;
use hanconv::RawDictionary;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use crate::search::text::hangul::{is_letter, is_syllable};

/// The zeros of Arabic, Persian, the scripts of India, Thai, Lao, Tibetan, Burmese and Khmer.
const ZEROS: [u32; 16] = [
    0x660, 0x6F0, 0x966, 0x9E6, 0xA66, 0xAE6, 0xB66, 0xBE6, 0xC66, 0xCE6, 0xD66, 0xE50, 0xED0,
    0xF20, 0x1040, 0x17E0,
];

/// The simplified form of each traditional Chinese character.
static SIMPLIFIED: LazyLock<BTreeMap<char, char>> = LazyLock::new(|| {
    let first = |it: &str| it.chars().next();
    RawDictionary::TSCharacters.iter().filter_map(|it| first(it.0).zip(first(it.1))).collect()
});

/// The normal form of a text.
pub(in crate::search) fn folded(text: &str) -> String {
    let mut normal = String::with_capacity(text.len());
    fold(text, |it, _| normal.push(it));
    normal
}

/// Calls `emit` with each character of the normal form, and the bytes of the text that it comes from.
pub fn fold(text: &str, mut emit: impl FnMut(char, Range<usize>)) {
    let mut chars = text.char_indices().peekable();
    while let Some((start, first)) = chars.next() {
        while chars.next_if(|it| continues_cluster(it.1)).is_some() {}
        let span = start..chars.peek().map_or(text.len(), |it| it.0);
        let is_plain = span.len() == first.len_utf8() && (first.is_ascii() || is_syllable(first));
        // NFKC would join typed Korean letters to syllables, and make punctuation of two emoji.
        if is_plain || is_letter(first) || matches!(first, '‼' | '⁉') {
            emit(first.to_ascii_lowercase(), span);
            continue;
        }
        if first == '™' {
            emit(' ', span);
            continue;
        }
        // In Cyrillic the marks make other letters.
        let has_accents = !matches!(first, '\u{400}'..='\u{52F}') || matches!(first, 'ё' | 'Ё');
        let is_accent = |it: char| has_accents && matches!(it, '\u{300}'..='\u{36F}');
        let parts = text[span.clone()].nfkd().flat_map(char::to_lowercase);
        for it in parts.filter(|it| !is_accent(*it) && !is_optional(*it)).nfc() {
            match it {
                'ß' => "ss".chars().for_each(|it| emit(it, span.clone())),
                'æ' => "ae".chars().for_each(|it| emit(it, span.clone())),
                'œ' => "oe".chars().for_each(|it| emit(it, span.clone())),
                _ => emit(plain_letter(it), span.clone()),
            }
        }
    }
}

/// Marks, the voicing marks of half-width kana, and the vowels and finals of decomposed Korean.
fn continues_cluster(it: char) -> bool {
    !it.is_ascii()
        && (is_combining_mark(it)
            || matches!(it, '\u{FF9E}' | '\u{FF9F}' | '\u{1161}'..='\u{11FF}'))
}

/// Whether writers may leave a character out: the vowel points of Hebrew and Arabic, the tatweel, and skin tones.
fn is_optional(it: char) -> bool {
    is_ignorable(it)
        || matches!(it, '\u{591}'..='\u{5C7}' | '\u{610}'..='\u{670}') && is_combining_mark(it)
        || matches!(it, '\u{640}' | '\u{1F3FB}'..='\u{1F3FF}')
}

/// Letters that Unicode does not decompose, katakana as hiragana, Persian letters as Arabic ones, and digits as ASCII.
fn plain_letter(it: char) -> char {
    match it {
        'ァ'..='ヶ' => char::from_u32(it as u32 - ('ァ' as u32 - 'ぁ' as u32)).unwrap_or(it),
        'ς' => 'σ',
        'ø' => 'o',
        'ł' => 'l',
        'đ' => 'd',
        'ı' => 'i',
        'ی' | 'ى' => 'ي',
        'ک' => 'ك',
        'ة' | 'ہ' => 'ه',
        'ٱ' => 'ا',
        '\u{3400}'.. => SIMPLIFIED.get(&it).copied().unwrap_or(it),
        _ if it.is_numeric() => {
            let digit = |zero: &u32| char::from_digit((it as u32).checked_sub(*zero)?, 10);
            ZEROS.iter().find_map(digit).unwrap_or(it)
        }
        _ => it,
    }
}

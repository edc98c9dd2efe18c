//! Korean: syllables as the letters (jamo) that are typed for them, particles, verbs, and the two-set keyboard layout.

const INITIALS: [char; 19] = [
    'ㄱ', 'ㄲ', 'ㄴ', 'ㄷ', 'ㄸ', 'ㄹ', 'ㅁ', 'ㅂ', 'ㅃ', 'ㅅ', 'ㅆ', 'ㅇ', 'ㅈ', 'ㅉ', 'ㅊ', 'ㅋ',
    'ㅌ', 'ㅍ', 'ㅎ',
];

const FINALS: [char; 27] = [
    'ㄱ', 'ㄲ', 'ㄳ', 'ㄴ', 'ㄵ', 'ㄶ', 'ㄷ', 'ㄹ', 'ㄺ', 'ㄻ', 'ㄼ', 'ㄽ', 'ㄾ', 'ㄿ', 'ㅀ', 'ㅁ',
    'ㅂ', 'ㅄ', 'ㅅ', 'ㅆ', 'ㅇ', 'ㅈ', 'ㅊ', 'ㅋ', 'ㅌ', 'ㅍ', 'ㅎ',
];

/// The keys of the two-set layout (KS X 5002) on a QWERTY keyboard, and the letters on them.
const KEYS: &str = "QWERTOPqwertyuiopasdfghjklzxcvbnm";
const LETTERS: &str = "ㅃㅉㄸㄲㅆㅒㅖㅂㅈㄷㄱㅅㅛㅕㅑㅐㅔㅁㄴㅇㄹㅎㅗㅓㅏㅣㅋㅌㅊㅍㅠㅜㅡ";

/// Particles that follow nouns, the longer ones first.
const PARTICLES: [&str; 36] = [
    "에게서",
    "에서는",
    "에서도",
    "으로는",
    "으로도",
    "한테서",
    "에게",
    "에는",
    "에도",
    "에서",
    "으로",
    "이나",
    "이랑",
    "까지",
    "부터",
    "보다",
    "처럼",
    "한테",
    "마다",
    "밖에",
    "조차",
    "께서",
    "은",
    "는",
    "을",
    "를",
    "에",
    "이",
    "가",
    "의",
    "도",
    "만",
    "와",
    "과",
    "로",
    "랑",
];

/// Particles that are too often the end of a noun of two syllables, as in 나이 and 사랑.
const AMBIGUOUS: [&str; 9] = ["이", "가", "의", "도", "만", "와", "과", "로", "랑"];

/// Endings of verbs whose stem ends with a consonant.
const ENDINGS: [&str; 14] = [
    "습니다",
    "는다",
    "는데",
    "어요",
    "아요",
    "어서",
    "아서",
    "으면",
    "지만",
    "는",
    "고",
    "어",
    "아",
    "다",
];

/// Forms of 하다 behind a noun, but for the past.
const HADA_FORMS: [&str; 10] =
    ["합니다", "한다", "해요", "해서", "하면", "하지만", "하는", "하고", "하게", "하세요"];

pub(in crate::search) fn is_syllable(it: char) -> bool {
    matches!(it, '가'..='힣')
}

/// Whether it is a letter that stands alone, as while a syllable is typed.
pub(in crate::search) fn is_letter(it: char) -> bool {
    matches!(it, 'ㄱ'..='ㅣ')
}

pub(in crate::search) fn is_consonant(it: char) -> bool {
    matches!(it, 'ㄱ'..='ㅎ')
}

/// Initial, vowel and final of a syllable.
fn parts(it: char) -> Option<(char, char, Option<char>)> {
    let number = is_syllable(it).then(|| it as u32 - '가' as u32)?;
    let vowel = char::from_u32('ㅏ' as u32 + number / 28 % 21)?;
    let last = (number % 28).checked_sub(1).map(|it| FINALS[it as usize]);
    Some((INITIALS[number as usize / 588], vowel, last))
}

/// A text with a letter for each keystroke: 닭과 is ㄷㅏㄹㄱㄱㅗㅏ. Partial input is always a prefix of that.
pub fn keystrokes(text: &str) -> String {
    let mut typed = String::with_capacity(3 * text.len());
    for it in text.chars() {
        let letters = parts(it).map_or([Some(it), None, None], |it| [Some(it.0), Some(it.1), it.2]);
        for letter in letters.into_iter().flatten() {
            match two_keys(letter) {
                Some(both) => typed.push_str(both),
                None => typed.push(letter),
            }
        }
    }
    typed
}

fn two_keys(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ㄳ' => "ㄱㅅ",
        'ㄵ' => "ㄴㅈ",
        'ㄶ' => "ㄴㅎ",
        'ㄺ' => "ㄹㄱ",
        'ㄻ' => "ㄹㅁ",
        'ㄼ' => "ㄹㅂ",
        'ㄽ' => "ㄹㅅ",
        'ㄾ' => "ㄹㅌ",
        'ㄿ' => "ㄹㅍ",
        'ㅀ' => "ㄹㅎ",
        'ㅄ' => "ㅂㅅ",
        'ㅘ' => "ㅗㅏ",
        'ㅙ' => "ㅗㅐ",
        'ㅚ' => "ㅗㅣ",
        'ㅝ' => "ㅜㅓ",
        'ㅞ' => "ㅜㅔ",
        'ㅟ' => "ㅜㅣ",
        'ㅢ' => "ㅡㅣ",
        _ => return None,
    })
}

/// A text with the initial consonant for each syllable: 학교 is ㅎㄱ.
pub fn initials(text: &str) -> String {
    text.chars().map(|it| parts(it).map_or(it, |it| it.0)).collect()
}

/// A word without its particle, if it seems to have one.
pub fn without_particle(word: &str) -> Option<&str> {
    PARTICLES.iter().find_map(|particle| {
        let stem = word.strip_suffix(particle)?;
        let syllables_min = if may_end_noun(particle) { 2 } else { 1 };
        (stem.chars().count() >= syllables_min).then_some(stem)
    })
}

/// Whether what looks like a particle is often the last syllable of a noun.
pub(in crate::search) fn may_end_noun(particle: &str) -> bool {
    AMBIGUOUS.contains(&particle)
}

/// The dictionary form of a word that seems to be a regular verb, partly in letters: 먹다 for 먹었다, ㄱㅏ다 for 갔어요.
pub(in crate::search) fn dictionary_form(word: &str) -> Option<String> {
    let final_of = |it: char| parts(it)?.2;
    // Only the past, the future and 있다 have this final.
    if let Some((at, marked)) = word.char_indices().find(|it| final_of(it.1) == Some('ㅆ')) {
        let (before, (initial, vowel, _)) = (&word[..at], parts(marked)?);
        let vowel = match (marked, vowel) {
            ('었' | '았' | '였' | '겠', _) => return (at > 0).then(|| format!("{before}다")),
            ('있', _) => return Some(format!("{before}있다")),
            ('했', _) => 'ㅏ',
            (_, 'ㅘ') => 'ㅗ',
            (_, 'ㅝ') => 'ㅜ',
            (_, 'ㅙ') => 'ㅚ',
            (_, 'ㅕ') => 'ㅣ',
            _ => vowel,
        };
        return Some(format!("{before}{initial}{vowel}다"));
    }
    if let Some(noun) = HADA_FORMS.iter().find_map(|it| word.strip_suffix(it)) {
        return Some(format!("{noun}하다"));
    }
    let stem = ENDINGS.iter().find_map(|it| word.strip_suffix(it))?;
    let is_closed = final_of(stem.chars().next_back()?).is_some_and(|it| it != 'ㅇ');
    (is_closed || word.ends_with('다')).then(|| format!("{stem}다"))
}

/// The [`keystrokes`] that a text would have been in the other layout: Korean for Latin letters, and Latin for Korean ones.
/// White space is left out. None if it has other characters.
pub fn in_other_layout(text: &str) -> Option<String> {
    let layout = || KEYS.chars().zip(LETTERS.chars());
    let on_key = |key| layout().find(|it| it.0 == key).map(|it| it.1);
    let other = |it: char| match layout().find(|(_, letter)| *letter == it) {
        Some((key, _)) => Some(key.to_ascii_lowercase()),
        None => on_key(it).or_else(|| on_key(it.to_ascii_lowercase())),
    };
    let other: Option<String> =
        keystrokes(text).chars().filter(|it| !it.is_whitespace()).map(other).collect();
    other.filter(|it| !it.is_empty())
}

//! Detection of an encoding that is not marked, from a sample of the bytes.
//!
//! Valid UTF-8 is UTF-8. Otherwise it is a code page of Windows, as spreadsheets save, and `chardetng`
//! detects which one. It answers always, and may be wrong about a few letters: below some number of
//! them the encoding counts as unclear.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{
    BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS, UTF_8, WINDOWS_874, WINDOWS_1250, WINDOWS_1251,
    WINDOWS_1252, WINDOWS_1253, WINDOWS_1254, WINDOWS_1255, WINDOWS_1256, WINDOWS_1257,
    WINDOWS_1258,
};

use crate::error::Problem;

/// Code pages, each with the number of bytes above ASCII from which on a guess is trusted: it is right then
/// for 99 of 100 texts and more, measured with one to six translated messages of programs at a time.
const CODE_PAGES: [(&Encoding, usize); 14] = [
    (WINDOWS_1252, 4),
    (BIG5, 10),
    (EUC_KR, 10),
    (GBK, 10),
    (SHIFT_JIS, 10),
    (WINDOWS_1250, 12),
    (WINDOWS_1254, 12),
    (WINDOWS_1257, 12),
    (WINDOWS_1258, 12),
    (WINDOWS_874, 24),
    (WINDOWS_1251, 24),
    (WINDOWS_1253, 24),
    (WINDOWS_1255, 24),
    (WINDOWS_1256, 24),
];

/// Code pages of Latin letters: many bytes above ASCII stand alone between others.
const LATIN: [&Encoding; 5] =
    [WINDOWS_1252, WINDOWS_1250, WINDOWS_1254, WINDOWS_1257, WINDOWS_1258];

/// Those of most languages: many letters, such as é and ü, are the same byte in all of them.
const LATIN_USUAL: [&Encoding; 3] = [WINDOWS_1252, WINDOWS_1250, WINDOWS_1254];

/// Countries whose code pages an unclear text is compared with.
const COUNTRIES: [&[u8]; 6] = [b"kr", b"jp", b"cn", b"tw", b"fr", b"ru"];

/// Detects the encoding of a text that is not all ASCII. `is_whole` says that nothing follows the sample.
pub(crate) fn detect(sample: &[u8], is_whole: bool) -> Result<&'static Encoding, Problem> {
    if is_utf_8(sample) {
        return Ok(UTF_8);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(sample, is_whole);
    let guess = |country| detector.guess(country, Utf8Detection::Deny);
    let likely = guess(None);
    let (lone, joined) = count(sample);
    let is_latin = 2 * lone >= joined;
    if is_latin && is_same_in(&LATIN_USUAL, sample) {
        return Ok(WINDOWS_1252);
    }
    let trusted = CODE_PAGES.iter().find(|it| it.0 == likely);
    let is_clear =
        trusted.is_some_and(|it| lone + joined >= it.1) && (is_latin || !LATIN.contains(&likely));
    if is_clear {
        return Ok(likely);
    }
    if sample.contains(&0) {
        return Err(Problem::Nul);
    }
    let mut candidates = Vec::new();
    for encoding in [likely].into_iter().chain(COUNTRIES.iter().map(|it| guess(Some(*it)))) {
        if !candidates.contains(&encoding.name()) {
            candidates.push(encoding.name());
        }
    }
    Err(Problem::EncodingUnclear { candidates })
}

/// Whether it is UTF-8, up to some damage: then the decoder names the line.
fn is_utf_8(sample: &[u8]) -> bool {
    let (mut valid, mut invalid) = (0, 0);
    for chunk in sample.utf8_chunks() {
        valid += chunk.valid().bytes().filter(|it| !it.is_ascii()).count();
        invalid += chunk.invalid().len();
    }
    // In other encodings, few pairs of bytes are valid by chance.
    valid >= 2 * invalid
}

/// How many bytes above ASCII stand alone, and how many beside others.
fn count(sample: &[u8]) -> (usize, usize) {
    let runs = sample.split(u8::is_ascii).map(<[u8]>::len);
    runs.fold((0, 0), |(lone, joined), run| match run {
        1 => (lone + 1, joined),
        _ => (lone, joined + run),
    })
}

/// Whether a text is the same in all `encodings`.
fn is_same_in(encodings: &[&'static Encoding], sample: &[u8]) -> bool {
    let mut texts = encodings.iter().map(|it| it.decode_without_bom_handling(sample).0);
    let first = texts.next();
    texts.all(|it| Some(it) == first)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Detects the encoding of `text`, saved as `saved`.
    fn detected(text: &str, saved: &'static Encoding) -> Result<&'static str, &'static str> {
        let (bytes, _, is_lossy) = saved.encode(text);
        assert!(!is_lossy, "{text} cannot be saved as {saved:?}");
        detect(&bytes, true).map(Encoding::name).map_err(|it| it.code())
    }

    #[test]
    fn a_few_words_are_enough() {
        for (text, saved) in [
            ("안녕, 세상\n오늘은 맑음\n", EUC_KR),
            ("こんにちは、世界\n今日は晴れです\n", SHIFT_JIS),
            ("你好，世界\n今天天气很好\n", GBK),
            ("你好，世界\n今天天氣很好\n", BIG5),
            ("Voilà un café très léger\n", WINDOWS_1252),
            ("El niño comió en la estación de Málaga\n", WINDOWS_1252),
            ("Grüße aus Köln\n", WINDOWS_1252),
            ("Сегодня хорошая погода, пойдём гулять\n", WINDOWS_1251),
            ("é\n", UTF_8),
        ] {
            assert_eq!(detected(text, saved), Ok(saved.name()), "{text}");
        }
    }

    #[test]
    fn too_few_letters_are_unclear() {
        for (text, saved) in [("네\n", EUC_KR), ("好的\n", GBK), ("да\n", WINDOWS_1251)] {
            assert_eq!(detected(text, saved), Err("table_encoding_unclear"), "{text}");
        }
    }

    #[test]
    fn a_damaged_letter_does_not_change_the_encoding() {
        let cut = [&"café, 안녕".as_bytes()[..12], b"\n"].concat();
        assert_eq!(detect(&cut, true).map(Encoding::name).ok(), Some("UTF-8"));
        assert_eq!(detect(&"안녕".as_bytes()[..4], false).map(Encoding::name).ok(), Some("UTF-8"));
    }
}

//! Inline calls: a line of words, as people type it.

/// Splits a line into words. Double quotes take escapes such as `\n` and `\x41`, single quotes only `\'`. None if a quote
/// is not closed, or is followed by more than a space.
pub(crate) fn split(mut line: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut words = Vec::new();
    loop {
        line = line.trim_ascii_start();
        if line.is_empty() {
            return Some(words);
        }
        let plain = line.iter().take_while(|it| !it.is_ascii_whitespace() && !b"\"'".contains(it));
        let mut word: Vec<u8> = plain.copied().collect();
        line = &line[word.len()..];
        if let [quote @ (b'"' | b'\''), rest @ ..] = line {
            line = quoted(*quote, rest, &mut word)?;
        }
        if line.first().is_some_and(|it| !it.is_ascii_whitespace()) {
            return None;
        }
        words.push(word);
    }
}

/// Appends what stands before the closing quote, and yields what follows it.
fn quoted<'a>(quote: u8, mut line: &'a [u8], word: &mut Vec<u8>) -> Option<&'a [u8]> {
    let hex = |digits: [u8; 2]| u8::from_str_radix(str::from_utf8(&digits).ok()?, 16).ok();
    loop {
        let (byte, rest) = match (quote, line) {
            (_, []) => return None,
            (_, [first, rest @ ..]) if *first == quote => return Some(rest),
            (b'"', [b'\\', b'x', high, low, rest @ ..])
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                (hex([*high, *low])?, rest)
            }
            (b'"', [b'\\', escaped, rest @ ..]) => {
                let at = b"nrtba".iter().position(|it| it == escaped);
                (at.map_or(*escaped, |at| b"\n\r\t\x08\x07"[at]), rest)
            }
            (_, [b'\\', b'\'', rest @ ..]) => (b'\'', rest),
            (_, [byte, rest @ ..]) => (*byte, rest),
        };
        word.push(byte);
        line = rest;
    }
}

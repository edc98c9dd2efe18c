//! Numbers as Redis reads and writes them.

/// Significant digits of a double in a reply.
const DIGITS: i32 = 17;

/// Reads an integer in its only form: no plus sign, no leading zero, no space.
pub fn parse_integer(text: &[u8]) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let is_canonical = text == b"0" || matches!(digits, [b'1'..=b'9', ..]);
    is_canonical.then(|| str::from_utf8(text).ok()?.parse().ok())?
}

/// Reads a double. Infinity has to be spelled out, and `nan` is refused.
pub fn parse_double(text: &[u8]) -> Option<f64> {
    let number: f64 = str::from_utf8(text).ok()?.parse().ok()?;
    let has_overflowed = number.is_infinite() && text.iter().any(u8::is_ascii_digit);
    (!number.is_nan() && !has_overflowed).then_some(number)
}

/// Writes a double as `%.17g` does in C.
pub fn format_double(number: f64) -> String {
    if !number.is_finite() {
        return number.to_string().to_lowercase();
    }
    if number.fract() == 0.0 && number.abs() < 1e15 {
        return number.to_string();
    }
    let scientific = format!("{number:.16e}");
    let (mantissa, exponent) = scientific.split_once('e').expect("formatted with an exponent");
    let exponent: i32 = exponent.parse().expect("an exponent is a number");
    match usize::try_from(DIGITS - 1 - exponent) {
        Ok(decimals) if exponent >= -4 => trim_zeros(&format!("{number:.decimals$}")).to_owned(),
        Ok(_) | Err(_) => format!("{}e{exponent:+03}", trim_zeros(mantissa)),
    }
}

/// A decimal number without the zeros at the end of its fraction.
pub fn trim_zeros(number: &str) -> &str {
    if number.contains('.') { number.trim_end_matches('0').trim_end_matches('.') } else { number }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_have_one_form() {
        let cases = [
            ("0", Some(0)),
            ("-12", Some(-12)),
            ("-9223372036854775808", Some(i64::MIN)),
            ("9223372036854775808", None),
            ("+1", None),
            ("01", None),
            ("-0", None),
            (" 1", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_integer(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn doubles_are_written_with_seventeen_digits() {
        let cases = [
            ("1", Some("1")),
            ("0.1", Some("0.10000000000000001")),
            ("-2.5", Some("-2.5")),
            ("1e16", Some("10000000000000000")),
            ("1e17", Some("1e+17")),
            ("0.00001", Some("1.0000000000000001e-05")),
            ("+inf", Some("inf")),
            ("-inf", Some("-inf")),
            ("1e999", None),
            ("nan", None),
            ("1 ", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_double(text.as_bytes()).map(format_double).as_deref(), expected);
        }
    }
}

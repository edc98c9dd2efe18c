//! Numbers as Redis reads and writes them.

/// Highest whole double that is written with its exact digits: 2 to the 62nd.
const WHOLE_MAX: f64 = 4_611_686_018_427_387_904.0;

/// Reads an integer in its only form: no plus sign, no leading zero, no space.
pub fn parse_integer(text: &[u8]) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let is_canonical = text == b"0" || matches!(digits, [b'1'..=b'9', ..]);
    // Each argument of a call has a length, so this spares the check for UTF-8 that `parse` needs.
    let magnitude = is_canonical.then_some(digits)?.iter().try_fold(0_u64, |sum, it| {
        sum.checked_mul(10)?.checked_add(u64::from(char::from(*it).to_digit(10)?))
    })?;
    if digits.len() < text.len() {
        0_i64.checked_sub_unsigned(magnitude)
    } else {
        i64::try_from(magnitude).ok()
    }
}

/// Reads a double. Infinity has to be spelled out, and `nan` is refused.
pub fn parse_double(text: &[u8]) -> Option<f64> {
    let number: f64 = str::from_utf8(text).ok()?.parse().ok()?;
    let has_overflowed = number.is_infinite() && text.iter().any(u8::is_ascii_digit);
    let mut mantissa = text.iter().take_while(|it| !it.eq_ignore_ascii_case(&b'e'));
    let has_underflowed = number == 0.0 && mantissa.any(|it| matches!(it, b'1'..=b'9'));
    (!number.is_nan() && !has_overflowed && !has_underflowed).then_some(number)
}

/// Writes a double with the fewest digits that are read as the same number, and with an exponent where Redis 7.2 has one.
pub fn format_double(number: f64) -> String {
    if !number.is_finite() {
        return number.to_string().to_lowercase();
    }
    if number.fract() == 0.0 && number.abs() <= WHOLE_MAX {
        return if number.abs() < 1e15 { number.to_string() } else { format!("{number:.0}") };
    }
    let scientific = format!("{number:e}");
    let (mantissa, exponent) = scientific.split_once('e').expect("formatted with an exponent");
    let exponent: isize = exponent.parse().expect("an exponent is a number");
    let last_exponent =
        exponent - mantissa.split_once('.').map_or(0, |it| it.1.len().cast_signed());
    if (-6..=7).contains(&last_exponent) || exponent.abs() < 4 {
        number.to_string()
    } else {
        format!("{mantissa}e{exponent:+}")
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
            ("-9223372036854775809", None),
            ("18446744073709551617", None),
            ("1a", None),
            ("-", None),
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
    fn doubles_are_written_as_by_redis() {
        let cases = [
            ("1", Some("1")),
            ("0.1", Some("0.1")),
            ("-2.5", Some("-2.5")),
            ("1e16", Some("10000000000000000")),
            ("1234567890123456789", Some("1234567890123456768")),
            ("12345678901234567890", Some("12345678901234567000")),
            ("4.7e18", Some("4.7e+18")),
            ("1e-6", Some("0.000001")),
            ("1.5e-6", Some("1.5e-6")),
            ("1234.123456789", Some("1234.123456789")),
            ("12345.123456789", Some("1.2345123456789e+4")),
            ("1e-400", None),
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

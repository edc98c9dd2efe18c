//! Numbers as text, in the forms of C.

use resp::number::trim_zeros;

use crate::meter::BudgetMeter;

/// Significant digits of `tostring`.
pub(crate) const DIGITS: usize = 14;

/// Reads a decimal number or a hexadecimal integer, with space around it.
pub(crate) fn parse(text: &[u8], meter: &BudgetMeter) -> Option<f64> {
    meter.spend(4 + text.len() / 2);
    let text = str::from_utf8(text.trim_ascii()).ok()?;
    let (sign, digits) = split_sign(text);
    match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(digits) => Some(sign * parse_digits(digits, 16)?),
        None => text.parse().ok().inspect(|_| {
            // Rounding can be slow if there are more significant digits than 64 bits hold.
            let mantissa = digits.trim_start_matches(['0', '.']).bytes();
            if mantissa.take_while(|it| *it <= b'9').filter(u8::is_ascii_digit).count() > 19 {
                meter.spend(2_000);
            }
        }),
    }
}

pub(crate) fn split_sign(text: &str) -> (f64, &str) {
    match text.strip_prefix('-') {
        Some(digits) => (-1.0, digits),
        None => (1.0, text.strip_prefix('+').unwrap_or(text)),
    }
}

pub(crate) fn parse_digits(digits: &str, base: u32) -> Option<f64> {
    let add = |sum, it: char| Some(sum * f64::from(base) + f64::from(it.to_digit(base)?));
    digits.chars().try_fold(0.0, add).filter(|_| !digits.is_empty())
}

/// `%.{digits}g`, for 1 or more digits.
pub(crate) fn general(number: f64, digits: usize, meter: &BudgetMeter) -> String {
    let integer = number as i64;
    let is_short = integer.unsigned_abs().checked_ilog10().unwrap_or(0) < digits as u32;
    if (integer as f64).to_bits() == number.to_bits() && is_short && integer < i64::MAX {
        meter.spend(8);
        return integer.to_string();
    }
    let long = scientific(number, digits - 1, meter);
    let Some((mantissa, exponent)) = long.split_once('e') else { return long };
    let power: i64 = exponent.parse().expect("an exponent is a number");
    match usize::try_from(digits as i64 - 1 - power) {
        Ok(decimals) if power >= -4 => trim_zeros(&fixed(number, decimals, meter)).to_owned(),
        _ => format!("{}e{exponent}", trim_zeros(mantissa)),
    }
}

/// `%.{decimals}e`
pub(crate) fn scientific(number: f64, decimals: usize, meter: &BudgetMeter) -> String {
    spend(number, decimals, meter);
    let text = format!("{number:.decimals$e}");
    let Some((mantissa, exponent)) = text.split_once('e') else { return text.to_lowercase() };
    format!("{mantissa}e{:+03}", exponent.parse::<i32>().expect("an exponent is a number"))
}

/// `%.{decimals}f`
pub(crate) fn fixed(number: f64, decimals: usize, meter: &BudgetMeter) -> String {
    let whole_digits = magnitude(number) / 3;
    spend(number, decimals + whole_digits, meter);
    format!("{number:.decimals$}").to_lowercase()
}

/// Each exact digit takes arithmetic on an integer as long as the binary exponent.
fn spend(number: f64, digits: usize, meter: &BudgetMeter) {
    meter.spend(30 + (digits + 2) * (3 + magnitude(number) / 64));
}

fn magnitude(number: f64) -> usize {
    if number == 0.0 { 0 } else { (number.to_bits() >> 52 & 0x7ff).abs_diff(1023) as usize }
}

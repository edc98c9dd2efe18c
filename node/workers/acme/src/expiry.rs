//! Reads when a certificate expires. Source: RFC 5280, 4.1.

use entity::Time;

/// Fields of a certificate of version 3 before its validity: version, serial number, algorithm, issuer.
const FIELDS_BEFORE: usize = 4;

/// The `notAfter` of a certificate in DER.
pub(crate) fn expiry(certificate: &[u8]) -> Option<Time> {
    let mut fields = split(split(certificate)?.0)?.0;
    for _ in 0..FIELDS_BEFORE {
        fields = split(fields)?.1;
    }
    let text = str::from_utf8(split(split(split(fields)?.0)?.1)?.0).ok()?;
    // Until 2049 a year has two digits.
    let text = if text.len() == "YYMMDDhhmmssZ".len() { format!("20{text}") } else { text.into() };
    let two = |at: usize| text.get(at..at + 2);
    let (date, clock) = ([text.get(..4)?, two(4)?, two(6)?], [two(8)?, two(10)?, two(12)?]);
    format!("{}T{}Z", date.join("-"), clock.join(":")).parse().ok()
}

/// The contents of the first value, and what follows it.
fn split(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let ([_tag, first], rest) = der.split_first_chunk()?;
    if *first < 0x80 {
        return rest.split_at_checked((*first).into());
    }
    let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7f).min(4))?;
    rest.split_at_checked(digits.iter().fold(0, |length, it| length << 8 | usize::from(*it)))
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn both_forms_of_time_are_read() {
        for year in [2031, 2051] {
            let mut params = CertificateParams::new(["a".to_owned()]).unwrap();
            params.not_after = date_time_ymd(year, 2, 3);
            let made = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
            assert_eq!(expiry(made.der()), format!("{year}-02-03T00:00:00Z").parse().ok());
            assert!((0..made.der().len()).all(|cut| expiry(&made.der()[..cut]).is_none()));
        }
    }
}

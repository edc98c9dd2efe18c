//! Parses the leaf certificate of a chain.

use std::time::Duration;

use entity::Time;
use instant_acme::CertificateIdentifier;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

#[derive(Clone)]
pub(crate) struct LeafCertificate {
    /// Its DNS names in lower case.
    pub(crate) names: Vec<String>,
    pub(crate) expires_at: Time,
    pub(crate) lifetime: Duration,
    /// Its name in renewal information. Source: RFC 9773, 4.1.
    pub(crate) id: Option<CertificateIdentifier<'static>>,
    /// A byte of the signature: a random number on which all nodes agree.
    jitter: u8,
}

impl LeafCertificate {
    /// Reads a chain in DER.
    pub(crate) fn of(chain: &[impl AsRef<[u8]>]) -> Option<Self> {
        let der = chain.first()?.as_ref();
        let (_, parsed) = parse_x509_certificate(der).ok()?;
        let (mut names, mut id) = (Vec::new(), None);
        for extension in parsed.extensions() {
            if let ParsedExtension::SubjectAlternativeName(all) = extension.parsed_extension() {
                names.extend(all.general_names.iter().filter_map(|it| {
                    let GeneralName::DNSName(name) = it else { return None };
                    Some(name.to_ascii_lowercase())
                }));
            }
            if let ParsedExtension::AuthorityKeyIdentifier(issuer) = extension.parsed_extension()
                && let Some(key) = &issuer.key_identifier
            {
                id = Some(CertificateIdentifier::new(key.0.into(), parsed.raw_serial().into()));
            }
        }
        let time =
            |it: ASN1Time| Time(0) + Duration::from_secs(it.timestamp().max(0).unsigned_abs());
        let expires_at = time(parsed.validity().not_after);
        let lifetime = expires_at.since(time(parsed.validity().not_before));
        Some(Self { names, expires_at, lifetime, id, jitter: *der.last()? })
    }

    /// Picks a time in a window, but leaves an eighth of the lifetime for failures.
    pub(crate) fn renewal_within(&self, start: Time, end: Time) -> Time {
        let picked = start + end.since(start) / 256 * u32::from(self.jitter);
        picked.min(self.expires_at - self.lifetime / 8)
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyIdMethod, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn names_identifier_and_both_forms_of_time_are_read() {
        for year in [2031, 2051] {
            let mut params = CertificateParams::new(["*.A.example".to_owned()]).unwrap();
            params.not_before = date_time_ymd(year, 2, 3);
            params.not_after = date_time_ymd(year, 2, 11);
            params.serial_number = Some(vec![0x87_u8, 0x65, 0x43, 0x21].into());
            params.key_identifier_method = KeyIdMethod::PreSpecified(vec![1, 2, 3]);
            params.use_authority_key_identifier_extension = true;
            let made = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
            let day = |it: u8| format!("{year}-02-{it:02}T00:00:00Z").parse::<Time>().unwrap();
            let leaf = LeafCertificate::of(&[made.der()]).unwrap();
            assert_eq!(leaf.expires_at, day(11));
            assert!((day(5)..day(6)).contains(&leaf.renewal_within(day(5), day(6))));
            assert_eq!(leaf.renewal_within(day(20), day(21)), day(10));
            assert_eq!(leaf.names, ["*.a.example"]);
            assert_eq!(leaf.id.unwrap().to_string(), "AQID.AIdlQyE");
            assert!(
                (0..made.der().len())
                    .all(|cut| LeafCertificate::of(&[&made.der()[..cut]]).is_none())
            );
        }
    }
}

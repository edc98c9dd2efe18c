//! Settings of the blob store: the section `[blobs]` of the configuration.

use std::fs;
use std::num::NonZero;
use std::path::Path;
use std::time::Duration;

use config::{Config, Section, SettingError};
use serde::Deserialize;

use crate::store::{BlobStore, ColdStorage};

pub const SECTION: Section = Section::table("blobs");

/// How a place on S3 begins.
const S3: &str = "s3://";

/// After how many days blobs are cold, unless it is set.
const COLD_AFTER_DAYS: u32 = 90;

/// Fewest days after which blobs may be cold. Reads are noted once in a seventh of that time.
const COLD_AFTER_DAYS_MIN: u32 = 7;

/// The rate of repairs and moves, unless it is set: about half of a gigabit link.
const REPAIR_MIB_PER_SECOND: u32 = 50;

const DAY: Duration = Duration::from_hours(24);

/// The resolved section `[blobs]`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct BlobSettings {
    /// Where blobs are.
    pub place: BlobStoreLocation,
    /// Cold storage. Its settings begin with `cold_`.
    pub cold: BlobStoreLocation,
    /// Blobs that were not read for this long move to cold storage: `cold_after_days`.
    pub cold_after: Duration,
    /// Most bytes that a node repairs or moves in a second: `repair_mib_per_second`.
    pub repair_bytes_per_second: u64,
}

/// Where blobs are. Empty texts are not set.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct BlobStoreLocation {
    /// A folder, or `s3://bucket/prefix`.
    pub place: String,
    /// The URL of the S3 service, if it is not that of Amazon.
    pub endpoint: String,
    pub region: String,
    /// The access key id of the S3 service. Without one, the credentials of the environment or of a role are used.
    pub access_key_id: String,
    /// The file with the secret access key.
    pub secret_access_key_file: String,
    /// Further options that the service requires.
    pub s3: S3Options,
}

/// Headers and addresses that a bucket may demand: the setting `s3`. Empty texts are not set.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq)]
#[serde(default, deny_unknown_fields)]
pub struct S3Options {
    pub(crate) checksum: Option<S3ChecksumMode>,
    pub(crate) encryption: Option<S3EncryptionMode>,
    pub(crate) kms_key_id: String,
    pub(crate) virtual_host: bool,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq)]
#[serde(rename_all = "lowercase")]
pub(crate) enum S3ChecksumMode {
    Crc64Nvme,
    None,
    Sha256,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq)]
pub(crate) enum S3EncryptionMode {
    #[serde(rename = "AES256")]
    Aes256,
    #[serde(rename = "aws:kms")]
    Kms,
    #[serde(rename = "aws:kms:dsse")]
    KmsTwice,
    #[serde(rename = "none")]
    None,
}

/// The section as it is written.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct BlobsSection {
    place: String,
    endpoint: String,
    region: String,
    access_key_id: String,
    secret_access_key_file: String,
    s3: S3Options,
    cold_place: String,
    cold_endpoint: String,
    cold_region: String,
    cold_access_key_id: String,
    cold_secret_access_key_file: String,
    cold_s3: S3Options,
    cold_after_days: Option<u32>,
    repair_mib_per_second: Option<NonZero<u32>>,
}

impl BlobSettings {
    /// Reads the section.
    pub fn read(config: &Config) -> Result<Self, SettingError> {
        let it: BlobsSection = SECTION.read(config)?;
        let days = it.cold_after_days.unwrap_or(COLD_AFTER_DAYS);
        if days < COLD_AFTER_DAYS_MIN {
            return Err(
                SECTION.refuse(format!("cold_after_days: {COLD_AFTER_DAYS_MIN} days at least"))
            );
        }
        let rate = it.repair_mib_per_second.map_or(REPAIR_MIB_PER_SECOND, NonZero::get);
        let cold = BlobStoreLocation {
            place: it.cold_place,
            endpoint: it.cold_endpoint,
            region: it.cold_region,
            access_key_id: it.cold_access_key_id,
            secret_access_key_file: it.cold_secret_access_key_file,
            s3: it.cold_s3,
        };
        let BlobsSection {
            place, endpoint, region, access_key_id, secret_access_key_file, s3, ..
        } = it;
        let place = BlobStoreLocation {
            place,
            endpoint,
            region,
            access_key_id,
            secret_access_key_file,
            s3,
        };
        Ok(Self {
            place,
            cold,
            cold_after: DAY * days,
            repair_bytes_per_second: u64::from(rate) << 20,
        })
    }

    /// Whether a place was chosen by an operator, who then wants it to be used.
    pub fn is_chosen(&self) -> bool {
        self.place.is_set() || self.cold.is_set()
    }

    /// Opens the store at `place`, or else in `folder`; and the cold storage.
    pub fn open(&self, folder: &Path) -> Result<(BlobStore, Option<ColdStorage>), SettingError> {
        let open = |it: &BlobStoreLocation| {
            it.open(folder).map_err(|why| SECTION.refuse(format!("place: {why}")))
        };
        let cold = self.cold.is_set().then(|| open(&self.cold)).transpose()?;
        Ok((open(&self.place)?, cold.map(|store| ColdStorage { store, after: self.cold_after })))
    }
}

impl BlobStoreLocation {
    /// Whether an operator has named it.
    pub fn is_set(&self) -> bool {
        !self.place.is_empty()
    }

    /// Opens a store at this place, or in `folder` if none is set.
    pub fn open(&self, folder: &Path) -> Result<BlobStore, String> {
        check_supported(&self.place)?;
        #[cfg(feature = "s3")]
        if let Some(place) = self.place.strip_prefix(S3) {
            return self.open_s3(place, &object_store::aws::AmazonS3Builder::from_env());
        }
        let folder = if self.is_set() { Path::new(&self.place) } else { folder };
        let open = || {
            fs::create_dir_all(folder)?;
            BlobStore::in_folder(folder)
        };
        open().map_err(|error| format!("{}: {error}", folder.display()))
    }
}

/// Checks that this program can open such a place.
///
/// # Errors
///
/// The place is on S3, and the program has no S3 client.
pub fn check_supported(place: &str) -> Result<(), &'static str> {
    if place.starts_with(S3) && !cfg!(feature = "s3") {
        return Err(
            "this program has no S3 client; build it with the feature `s3-backups` of roost",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_checked() {
        let read = |name: &str, value: &str| {
            BlobSettings::read(&Config::default().with("blobs", name, value))
        };
        let place =
            |it: &str| BlobStoreLocation { place: it.to_owned(), ..BlobStoreLocation::default() };
        assert_eq!(read("place", "x").unwrap().place, place("x"));
        assert_eq!(read("cold_place", "x").unwrap().cold, place("x"));
        assert_eq!(read("cold_after_days", "8").unwrap().cold_after, DAY * 8);
        assert_eq!(read("cold_after_days", "").unwrap().cold_after, DAY * COLD_AFTER_DAYS);
        let wrong =
            [("plaice", "x"), ("cold_plaice", "x"), ("cold_after_days", "6"), ("after_days", "9")];
        for (name, value) in wrong {
            assert!(read(name, value).is_err(), "{name}");
        }
    }
}

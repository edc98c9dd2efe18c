//! Settings of backups: the section `[backup]` of the configuration.

use std::num::NonZero;
use std::path::{self, Path, PathBuf};

use blob_store::S3Options;
use blob_store::settings::{BlobStoreLocation, check_supported};
use boot::assembly::LOCAL_BACKUPS;
use boot::secret::ClusterSecret;
use config::{Config, Section, SettingError};
use serde::Deserialize;

use crate::encryption::{KeyPair, Recipients};

pub(crate) const SECTION: Section = Section::table("backup");

/// The value of the setting `target` that selects that folder.
pub const LOCAL: &str = "local";

/// Whether this program can encrypt backups.
pub const HAS_ENCRYPTION: bool = cfg!(feature = "encryption");

/// The section `[backup]`; `config/roost.toml` explains each setting.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BackupSettings {
    pub(crate) target: String,
    pub(crate) every_seconds: NonZero<u32>,
    pub(crate) keep_days: u32,
    pub(crate) mib_per_second: NonZero<u32>,
    pub(crate) verify_every_seconds: u32,
    pub(crate) recipients: Recipients,
    encrypt_with_secret: bool,
    endpoint: String,
    region: String,
    access_key_id: String,
    secret_access_key_file: String,
    s3: S3Options,
}

impl Default for BackupSettings {
    fn default() -> Self {
        let (target, endpoint, region, access_key_id, secret_access_key_file) = Default::default();
        Self {
            target,
            every_seconds: NonZero::new(60).expect("not zero"),
            keep_days: 7,
            mib_per_second: NonZero::new(50).expect("not zero"),
            verify_every_seconds: 30 * 24 * 60 * 60,
            recipients: Recipients::default(),
            encrypt_with_secret: false,
            endpoint,
            region,
            access_key_id,
            secret_access_key_file,
            s3: S3Options::default(),
        }
    }
}

impl BackupSettings {
    pub fn read(config: &Config) -> Result<Self, SettingError> {
        let mut it: Self = SECTION.read(config)?;
        if it.target == LOCAL {
            it.target = local_folder(&config.data).display().to_string();
        }
        if !it.target.is_empty() {
            check_target(&it.target).map_err(|why| SECTION.refuse(format!("target: {why}")))?;
        }
        Ok(it)
    }

    /// Makes the key of the cluster secret the recipient, if that is configured and there is no other.
    pub(crate) fn with_secret(mut self, secret: &ClusterSecret) -> Result<Self, SettingError> {
        if self.encrypt_with_secret && self.recipients.is_empty() {
            let pair = KeyPair::of(secret)
                .map_err(|why| SECTION.refuse(format!("encrypt_with_secret: {why}")))?;
            self.recipients = vec![pair.recipient].try_into().expect("it is a key of age");
        }
        Ok(self)
    }

    /// A target, with the S3 service of these settings.
    pub fn place(&self, target: &str) -> BlobStoreLocation {
        let Self { endpoint, region, access_key_id, secret_access_key_file, s3, .. } = self.clone();
        BlobStoreLocation {
            place: target.to_owned(),
            endpoint,
            region,
            access_key_id,
            secret_access_key_file,
            s3,
        }
    }
}

/// The folder of the local backups in a data folder.
pub(crate) fn local_folder(data: &Path) -> PathBuf {
    path::absolute(data).unwrap_or_else(|_| data.to_owned()).join(LOCAL_BACKUPS)
}

/// Refuses a relative path, whose meaning depends on the working directory, and a target that this program cannot open.
pub fn check_target(target: &str) -> Result<(), &'static str> {
    check_supported(target)?;
    let is_bucket =
        target.strip_prefix("s3://").is_some_and(|it| !it.is_empty() && !it.starts_with('/'));
    let is_sound = is_bucket || Path::new(target).is_absolute();
    is_sound.then_some(()).ok_or("name an absolute folder, or s3://bucket/prefix")
}

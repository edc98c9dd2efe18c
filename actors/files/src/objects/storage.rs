//! Storage entity: buckets, objects, and uploads of one account.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Never, Setting, Time, data};

use crate::objects::api::{ReadUsage, Storages, Usage};
use crate::objects::import::Imports;
use crate::objects::kinds::Kinds;
use crate::objects::options::Options;
use crate::objects::tables::{
    Abandoned, AccessKeys, Blobs, Buckets, Closing, Hashes, Inline, Joined, Objects, Parts,
    Retained, Unreferenced, Uploads, Versions,
};

/// What handlers of a storage get.
pub(super) type Cx<'a> = Context<'a, Storage>;

/// An object storage.
#[data]
#[derive(Default)]
pub struct Storage {
    /// Bytes of all contents and parts. Equal blobs count once.
    pub(super) used_bytes: u64,
    /// Objects, without earlier versions.
    pub(super) objects: u64,
    /// Buckets that there were so far.
    pub(super) buckets: u32,
    /// Access keys that there were so far.
    pub(super) access_keys: u32,
    /// When the last blob lost its last reference.
    pub(super) forgotten_at: Time,
    /// Whether a wake-up will have unreferenced blobs removed.
    pub(super) collects: bool,
    /// Whether parts are being removed.
    pub(super) removes_parts: bool,
    /// When objects and uploads that have expired are looked for next, if that is set.
    pub(super) expires_at: Option<Time>,
}

impl Entity for Storage {
    type Kind = Storages;
    type Tables = (
        Rows<Buckets>,
        Rows<Objects>,
        Rows<Versions>,
        Rows<Inline>,
        Rows<Blobs>,
        Rows<Hashes>,
        Rows<Unreferenced>,
        Rows<Uploads>,
        Rows<Parts>,
        Rows<Joined>,
        Rows<AccessKeys>,
        Rows<Abandoned>,
        Rows<Kinds>,
        Rows<Options>,
        Rows<Imports>,
        Rows<Retained>,
        Rows<Closing>,
    );
}

/// How much each account may store, in MiB.
#[derive(Debug)]
pub enum QuotaMib {}

impl Setting for QuotaMib {
    const NAME: &'static str = "objects.quota_mib";
    const DEFAULT: u64 = 10_240;
    const MIN: u64 = 0;
    const MAX: u64 = 1 << 40;
}

/// After how many minutes an upload is aborted to which nothing comes.
#[derive(Debug)]
pub enum UploadMinutes {}

impl Setting for UploadMinutes {
    const NAME: &'static str = "objects.upload_minutes";
    const DEFAULT: u64 = 7 * 24 * 60;
    const MIN: u64 = 1;
    const MAX: u64 = 366 * 24 * 60;
}

/// The quota, when `more` bytes would exceed it.
#[derive(Clone, Copy, Debug)]
pub(super) struct OverQuota {
    pub(super) quota_mib: u64,
}

impl Storage {
    /// Checks whether there is room for `more` bytes.
    pub(super) fn check_room(&self, more: u64, cx: &Cx<'_>) -> Result<(), OverQuota> {
        let quota_mib = cx.setting::<QuotaMib>();
        let is_over = self.used_bytes.saturating_add(more) > quota_mib << 20;
        if is_over { Err(OverQuota { quota_mib }) } else { Ok(()) }
    }
}

impl Answer<ReadUsage> for Storage {
    fn answer(&self, _: ReadUsage, view: &Cx<'_>) -> Result<Usage, Never> {
        let Self { used_bytes, objects, .. } = *self;
        Ok(Usage { used_bytes, quota_bytes: view.setting::<QuotaMib>() << 20, objects })
    }
}

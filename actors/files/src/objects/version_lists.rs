//! Storage entity: lists of versions.

use entity::{Answer, data};

use crate::objects::api::{
    BucketError, ListVersions, ListedObject, ListedVersion, VersionList, VersionName,
};
use crate::objects::buckets::find_bucket;
use crate::objects::listing::first_key;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{ObjectKey, Objects, Version, VersionKey, Versions};
use crate::objects::versions::{ResolvedVersion, find_version};

/// Most versions in one answer: it has to hold them with the longest keys.
const PAGE_MAX: u32 = 750;

/// Asks for versions and delete markers: by key, the latest first. A page may end within the versions of a key.
#[data]
pub struct PageVersions {
    /// Which ones; its limit counts versions.
    pub list: ListVersions,
    /// Lists the versions of the key [`ListVersions::after`] too, those before this one.
    pub after_version: Option<VersionName>,
}

impl Answer<PageVersions> for Storage {
    fn answer(&self, page: PageVersions, view: &Cx<'_>) -> Result<VersionList, BucketError> {
        let bucket = find_bucket(&page.list.bucket, view).ok_or(BucketError::Unknown)?.number;
        let limit = page.list.limit.clamp(1, PAGE_MAX) as usize;
        let from = page.start(bucket, view);
        let present = view.scan::<Objects>(&from.object, limit + 2).into_iter();
        let present = present.map(|(key, it)| (VersionKey::new(key, it.version), it));
        let present = present.map(|(key, it)| (key, Version::Object(it), true));
        let earlier = view.scan::<Versions>(&from, limit + 1).into_iter();
        let mut rows: Vec<_> = present.chain(earlier.map(|(key, it)| (key, it, false))).collect();
        rows.retain(|(key, ..)| {
            let object = &key.object;
            *key >= from && object.bucket == bucket && object.key.starts_with(&page.list.prefix)
        });
        rows.sort_by(|one, other| one.0.cmp(&other.0));
        let has_more = rows.len() > limit;

        let mut versions: Vec<ListedVersion> = Vec::new();
        for (key, version, is_present) in rows.into_iter().take(limit) {
            let is_latest = match versions.last() {
                Some(before) => before.object.key != key.object.key,
                None => is_present || is_latest_marker(&key, view),
            };
            versions.push(listed(key, &version, is_latest));
        }
        let next = versions.last().filter(|_| has_more).map(|it| it.object.key.clone());
        Ok(VersionList { versions, next })
    }
}

impl PageVersions {
    /// The first version that may be listed.
    fn start(&self, bucket: u32, view: &Cx<'_>) -> VersionKey {
        let ListVersions { prefix, after, .. } = &self.list;
        let within = after.clone().filter(|it| it >= prefix).zip(self.after_version);
        let Some((key, name)) = within else {
            return VersionKey::first(first_key(bucket, prefix, after.as_deref()));
        };
        let object = ObjectKey { bucket, key };
        match name {
            VersionName::Id(id) => VersionKey::behind(object, id),
            VersionName::Null => match find_version(&object, Some(name), view) {
                Some(ResolvedVersion::Present(it)) => VersionKey::behind(object, it.version),
                Some(ResolvedVersion::Earlier { key, .. }) => {
                    VersionKey::behind(object, key.version())
                }
                // It was deleted, and its place with it. To repeat a version is better than to leave one out.
                None => VersionKey::first(object),
            },
        }
    }
}

/// Whether a row of [`Versions`] is the delete marker that stands for its object.
pub(super) fn is_latest_marker(marker: &VersionKey, view: &Cx<'_>) -> bool {
    let latest = find_version(&marker.object, None, view);
    matches!(latest, Some(ResolvedVersion::Earlier { key, .. }) if key == *marker)
}

fn listed(key: VersionKey, version: &Version, is_latest: bool) -> ListedVersion {
    let (name, key) = (version.name(&key), key.object.key);
    let (object, is_marker) = match *version {
        Version::Object(ref object) => (ListedObject::new(key, object), false),
        Version::Marker(modified_at) | Version::NullMarker(modified_at) => {
            (ListedObject { key, size: 0, etag: String::new(), modified_at }, true)
        }
    };
    ListedVersion { object, version: name, is_latest, is_marker }
}

//! Storage entity: removal of everything, because the account was deleted.

use base::closing::go_on;
use entity::{Handle, Never, data};

use crate::objects::api::{BUCKETS_MAX, DeleteAllKeys};
use crate::objects::import::Imports;
use crate::objects::options::remove_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{Buckets, Objects, Uploads, Version, Versions};

/// Most objects, versions and uploads removed by one command.
const PAGE: usize = 250;

/// Removes buckets, objects, uploads and access keys, page by page.
#[data]
#[derive(Copy)]
pub struct CloseStorage {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

impl Handle<CloseStorage> for Storage {
    fn handle(&mut self, close: CloseStorage, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.handle(DeleteAllKeys {}, cx)?;
        for (name, _) in cx.scan_all::<Buckets>(BUCKETS_MAX) {
            remove_bucket(&name, cx);
        }
        for (import, _) in cx.scan_all::<Imports>(PAGE) {
            cx.remove::<Imports>(&import);
        }
        let uploads = cx.scan_all::<Uploads>(PAGE);
        for (upload, _) in &uploads {
            self.abort(*upload, cx);
        }
        let objects = cx.scan_all::<Objects>(PAGE);
        for (key, object) in &objects {
            cx.remove::<Objects>(key);
            self.objects -= 1;
            self.release(object.content, cx);
        }
        let versions = cx.scan_all::<Versions>(PAGE);
        for (key, version) in &versions {
            cx.remove::<Versions>(key);
            if let Version::Object(object) = version {
                self.release(object.content, cx);
            }
        }

        let had_some = uploads.len() + objects.len() + versions.len() > 0;
        go_on(had_some, close.is_last, |is_last| CloseStorage { is_last }, cx);
        Ok(())
    }
}

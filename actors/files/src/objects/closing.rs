//! Storage entity: removal of everything, because the account was deleted. Retained files go when their retention ends.

use base::closing::go_on;
use entity::{Handle, Never, data};

use crate::media::api::{BUCKET, FileId};
use crate::objects::api::{BUCKETS_MAX, DeleteAllKeys, Object};
use crate::objects::buckets::find_bucket;
use crate::objects::import::Imports;
use crate::objects::options::remove_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{
    Buckets, Closing, ObjectKey, Objects, Retained, Uploads, Version, Versions,
};

/// Most objects, versions and uploads removed by one command.
const PAGE: usize = 250;

/// Removes buckets, objects, uploads and access keys, page by page.
#[data]
#[derive(Copy)]
pub struct CloseStorage {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}

/// Exempts the objects of files from [`CloseStorage`], or ends that. A repeat changes nothing.
#[data]
pub struct RetainObjects {
    /// At most as many as a post or message has.
    pub files: Vec<FileId>,
    /// Whether they are exempt from now on.
    pub is_retained: bool,
}

impl Handle<RetainObjects> for Storage {
    fn handle(&mut self, retain: RetainObjects, cx: &mut Cx<'_>) -> Result<(), Never> {
        for file in &retain.files {
            if retain.is_retained {
                cx.put::<Retained>(file, &());
            } else {
                cx.remove::<Retained>(file);
            }
        }
        if !retain.is_retained && cx.get::<Closing>(&()).is_some() {
            cx.remove::<Closing>(&());
            cx.wake_at(cx.now(), &CloseStorage { is_last: false });
        }
        Ok(())
    }
}

impl Handle<CloseStorage> for Storage {
    fn handle(&mut self, close: CloseStorage, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.handle(DeleteAllKeys {}, cx)?;
        let has_retained = !cx.scan_all::<Retained>(1).is_empty();
        if has_retained {
            cx.put::<Closing>(&(), &());
        }
        for (name, _) in cx.scan_all::<Buckets>(BUCKETS_MAX) {
            if !has_retained || name != BUCKET {
                remove_bucket(&name, cx);
            }
        }
        for (import, _) in cx.scan_all::<Imports>(PAGE) {
            cx.remove::<Imports>(&import);
        }
        let uploads = cx.scan_all::<Uploads>(PAGE);
        for (upload, _) in &uploads {
            self.abort(*upload, cx);
        }
        let objects = removable_objects(cx);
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

/// The first page of the objects that belong to no retained file. The keys of a file begin with its id and a slash.
fn removable_objects(cx: &Cx<'_>) -> Vec<(ObjectKey, Object)> {
    let Some(media) = find_bucket(BUCKET, cx) else { return cx.scan_all::<Objects>(PAGE) };
    let (mut page, mut from) = (Vec::new(), ObjectKey { bucket: 0, key: String::new() });
    while page.len() < PAGE
        && let Some((key, object)) =
            cx.scan::<Objects>(&from, 2).into_iter().find(|it| it.0 != from)
    {
        from.clone_from(&key);
        if key.bucket == media.number
            && let Some((id, _)) = key.key.split_once('/')
            && id.parse().is_ok_and(|it| cx.get::<Retained>(&FileId(it)).is_some())
        {
            from.key = format!("{id}/{}", char::MAX);
        } else {
            page.push((key, object));
        }
    }
    page
}

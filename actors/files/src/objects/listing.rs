//! Storage entity: lists of objects.

use std::mem::take;

use entity::{Answer, Context};

use crate::objects::api::{BucketError, LISTED_MAX, ListObjects, ListedObject, Object, ObjectList};
use crate::objects::buckets::find_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{ObjectKey, Objects};

/// Most scans for one page. Each folder that has more objects than a scan reads costs one.
const SCANS_MAX: usize = 16;

/// Rows of a scan when there are folders: most of them may be skipped.
const FOLDER_ROWS: usize = 200;

/// Most bytes of keys in one page: an answer has to hold them, whatever they consist of.
const PAGE_BYTES_MAX: usize = 500_000;

impl ListedObject {
    pub(super) fn new(key: String, object: &Object) -> Self {
        let Object { size, modified_at, .. } = *object;
        Self { key, size, etag: object.etag.clone(), modified_at }
    }
}

/// Where a list begins: with the first key that has the prefix, or behind `after`.
pub(super) fn first_key(bucket: u32, prefix: &str, after: Option<&str>) -> ObjectKey {
    // No key is between a text and the same with a zero byte behind it.
    let behind = after.filter(|it| *it >= prefix).map(|it| format!("{it}\0"));
    ObjectKey { bucket, key: behind.unwrap_or_else(|| prefix.to_owned()) }
}

/// The smallest text above all that begin with `folder`; `None` if there is none.
pub fn above(folder: &str) -> Option<String> {
    let mut text = folder.to_owned();
    while let Some(last) = text.pop() {
        let next = (last..=char::MAX).nth(1);
        if let Some(next) = next {
            text.push(next);
            return Some(text);
        }
    }
    None
}

/// The folder that a key belongs to: up to the first delimiter behind the prefix.
pub fn folder<'a>(key: &'a str, list: &ListObjects) -> Option<&'a str> {
    let delimiter = list.delimiter.as_deref().filter(|it| !it.is_empty())?;
    let found = key[list.prefix.len()..].find(delimiter)?;
    Some(&key[..list.prefix.len() + found + delimiter.len()])
}

/// A page as it fills.
struct ObjectPageBuilder {
    list: ObjectList,
    left: usize,
    bytes: usize,
    /// The last entry.
    last: Option<String>,
}

impl ObjectPageBuilder {
    fn is_full(&self) -> bool {
        self.left == 0 || self.bytes >= PAGE_BYTES_MAX
    }

    fn count(&mut self, entry: &str) {
        self.left -= 1;
        self.bytes += entry.len();
        self.last = Some(entry.to_owned());
    }
}

impl Answer<ListObjects> for Storage {
    fn answer(&self, list: ListObjects, view: &Cx<'_>) -> Result<ObjectList, BucketError> {
        let bucket = find_bucket(&list.bucket, view).ok_or(BucketError::Unknown)?;
        let empty = ObjectList { objects: Vec::new(), folders: Vec::new(), next: None };
        let left = list.limit.clamp(1, LISTED_MAX) as usize;
        let mut page = ObjectPageBuilder { list: empty, left, bytes: 0, last: None };
        let mut from = Some(first_key(bucket.number, &list.prefix, list.after.as_deref()));
        // What comes behind a folder is not in it.
        let listed = list.after.as_deref().filter(|it| it.starts_with(&list.prefix));
        if let Some(folder) = listed.and_then(|it| folder(it, &list).filter(|found| *found == it)) {
            from = above(folder).map(|key| ObjectKey { bucket: bucket.number, key });
        }
        for _ in 0..SCANS_MAX {
            let Some(key) = take(&mut from) else { break };
            from = fill(&mut page, &list, &key, view);
            if page.is_full() {
                break;
            }
        }
        // A page without entries cannot say where it ends. It has looked at whole folders only, so it had some.
        page.list.next = page.last.filter(|_| from.is_some());
        Ok(page.list)
    }
}

/// Reads some rows, and yields where to go on.
fn fill(
    page: &mut ObjectPageBuilder,
    list: &ListObjects,
    from: &ObjectKey,
    view: &Context<'_, Storage>,
) -> Option<ObjectKey> {
    let limit = if list.delimiter.is_some() { FOLDER_ROWS } else { page.left + 1 };
    let rows = view.scan::<Objects>(from, limit);
    let (is_end, mut skipped) = (rows.len() < limit.min(LISTED_MAX as usize), None::<String>);
    let mut reached = None;
    for (key, object) in rows {
        if key.bucket != from.bucket || !key.key.starts_with(&list.prefix) {
            return None;
        }
        if skipped.as_ref().is_some_and(|it| key.key.starts_with(it)) {
            reached = Some(key);
            continue;
        }
        if page.is_full() {
            return Some(key);
        }
        skipped = folder(&key.key, list).map(str::to_owned);
        if let Some(folder) = &skipped {
            page.count(folder);
            page.list.folders.push(folder.clone());
        } else {
            page.count(&key.key);
            page.list.objects.push(ListedObject::new(key.key.clone(), &object));
        }
        reached = Some(key);
    }
    if is_end {
        return None;
    }
    let ObjectKey { bucket, key } = reached?;
    // The rest of a folder that has begun is not read.
    let key = match skipped.filter(|it| key.starts_with(it)) {
        Some(folder) => above(&folder)?,
        None => format!("{key}\0"),
    };
    Some(ObjectKey { bucket, key })
}

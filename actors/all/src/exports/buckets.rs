//! The end of an export: buckets with their objects. A position in it is `BUCKET`, or `BUCKET/KEY` for what follows that key.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Problem, RequestContext};
use files::objects::api::{ListBuckets, ListObjects, StorageId};

use crate::exports::types::{ExportItem, OwnObject};

/// Reads one page of one bucket, and returns the position behind it.
pub(super) async fn read(
    owner: UserId,
    position: &str,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<(Vec<ExportItem>, Option<String>), Problem> {
    let (from, key) = position.split_once('/').map_or((position, None), |it| (it.0, Some(it.1)));
    let buckets = cx.ask(&StorageId(owner), &ListBuckets {}).await?.buckets;
    let mut buckets = buckets.into_iter().filter(|it| it.name.as_str() >= from);
    let Some(view) = buckets.next() else { return Ok((Vec::new(), None)) };
    let (bucket, key) = (view.name.clone(), key.filter(|_| view.name == from));

    let mut items = Vec::from_iter(key.is_none().then_some(ExportItem::Bucket(view)));
    let Some(limit) = limit.left(items.len()) else {
        return Ok((items, Some(format!("{bucket}/"))));
    };
    let list = ListObjects {
        bucket: bucket.clone(),
        prefix: String::new(),
        delimiter: None,
        after: key.filter(|it| !it.is_empty()).map(str::to_owned),
        limit: limit.items().try_into().expect("a page is small"),
    };
    // One that was deleted a moment ago is not there any more.
    let page = cx.try_ask(&StorageId(owner), &list).await?.ok();
    let (objects, next) = page.map_or_default(|it| (it.objects, it.next));
    let own = objects.into_iter().map(|object| OwnObject { bucket: bucket.clone(), object });
    items.extend(own.map(ExportItem::Object));
    Ok((items, next.map(|key| format!("{bucket}/{key}")).or(buckets.next().map(|it| it.name))))
}

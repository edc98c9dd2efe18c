//! The WARC file of a batch, as an object of a bucket. Another attempt replaces it, so no page is in two.

use blobs::{ObjectClient, Received};
use bytes::Bytes;
use crawler::crawls::api::{CrawlArchive, CrawlId};
use entity::digest::hex;
use entity::{Id, Problem, Time};
use files::objects::api::{Condition, ObjectHeaders, ObjectPlace, PutObject, StorageId};
use futures::stream;
use md5::{Digest, Md5};
use web_pages::Warc;

use crate::fetcher::Fetch;

/// The responses of a batch.
pub(crate) struct Archive {
    to: CrawlArchive,
    key: String,
    file: Warc,
    is_empty: bool,
}

impl Archive {
    pub(crate) fn new(to: CrawlArchive, crawl: CrawlId, batch: Id, now: Time) -> Self {
        let file = Warc::new(&format!("{batch}.warc.gz"), &now.to_string());
        Self { to, key: format!("{crawl}/{batch}.warc.gz"), file, is_empty: true }
    }

    pub(crate) fn add(&mut self, fetch: &Fetch, now: Time) {
        self.file.add(&fetch.url, &now.to_string(), &fetch.head, &fetch.body, fetch.is_truncated);
        self.is_empty = false;
    }

    pub(crate) async fn store(self, objects: &ObjectClient) -> Result<(), Problem> {
        if self.is_empty {
            return Ok(());
        }
        let (owner, bytes) = (StorageId(self.to.owner), Bytes::from(self.file.finish()));
        let etag = hex(&Md5::digest(&bytes));
        let Received { body, .. } =
            objects.receive(owner, &mut stream::iter([Ok(bytes)]), &mut |_| {}).await?;
        let put = PutObject {
            place: ObjectPlace { bucket: self.to.bucket, key: self.key },
            body,
            etag,
            headers: ObjectHeaders::default(),
            metadata: Vec::new(),
            tags: Vec::new(),
            checksum: None,
            condition: Condition::Any,
        };
        objects.put(owner, &put).await.map(drop)
    }
}

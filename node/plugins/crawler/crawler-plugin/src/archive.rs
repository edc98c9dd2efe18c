//! The WARC file of a batch, as an object of a bucket. Another attempt replaces it, so no page is in two.

use base::accounts::api::{ReadStanding, Standing};
use blobs::{ObjectClient, StoredContent};
use bytes::Bytes;
use crawler::crawls::api::{CrawlArchive, CrawlId, CrawlSettings};
use entity::digest::hex;
use entity::{Id, Problem, Time};
use files::objects::api::{Condition, ObjectHeaders, ObjectPlace, PutObject, StorageId};
use futures::stream;
use gateway::job_runner::Failure;
use md5::{Digest, Md5};
use runtime::client::Client;
use web_pages::Warc;

use crate::batch::ask;
use crate::fetcher::FetchedResponse;

/// The responses of a batch.
pub(crate) struct WarcBatch {
    to: CrawlArchive,
    key: String,
    file: Warc,
    is_empty: bool,
}

impl WarcBatch {
    pub(crate) fn new(to: CrawlArchive, crawl: CrawlId, batch: Id, now: Time) -> Self {
        let file = Warc::new(&format!("{batch}.warc.gz"), &now.to_string());
        Self { to, key: format!("{crawl}/{batch}.warc.gz"), file, is_empty: true }
    }

    pub(crate) fn add(&mut self, fetch: &FetchedResponse, now: Time) {
        self.file.add(&fetch.url, &now.to_string(), &fetch.head, &fetch.body, fetch.is_truncated);
        self.is_empty = false;
    }

    pub(crate) async fn store(self, objects: &ObjectClient) -> Result<(), Problem> {
        if self.is_empty {
            return Ok(());
        }
        let (owner, bytes) = (StorageId(self.to.owner), Bytes::from(self.file.finish()));
        let etag = hex(&Md5::digest(&bytes));
        let StoredContent { body, .. } =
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

/// Why the owner of a crawl's archive may store nothing, if so. Storage does not ask: the job acts as the operator.
pub(crate) async fn owner_refusal(
    client: &Client,
    settings: &CrawlSettings,
) -> Result<Option<&'static str>, Failure> {
    let Some(archive) = &settings.archive else { return Ok(None) };
    Ok(match ask(client, &archive.owner, &ReadStanding {}).await? {
        Ok(Standing::Active) => None,
        Ok(Standing::Pending | Standing::Suspended) => Some(
            "The owner of the archive is suspended; resume the crawl once the account is active.",
        ),
        Err(_) => Some("The owner of the archive is deleted; start a crawl with another archive."),
    })
}

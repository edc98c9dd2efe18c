//! Operations that start a crawl, and list all of them.

use base::accounts::api::{ReadStanding, Standing};
use base::dated::Dated;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use files::objects::api::{ReadBucket, StorageId, is_service_bucket};

use crate::crawls::api::{
    CRAWLS_MAX, CrawlArchive, CrawlId, CrawlListId, CrawlSettings, CrawlView, OpenCrawlError,
    OpenCrawlWith, ReadCrawl, ReadCrawlIds,
};
use crate::crawls::settings::invalid;

/// Asks for all crawls.
#[data]
pub(super) struct ListCrawls {}

/// Crawls.
#[data]
pub(super) struct CrawlList {
    /// At most 100, newest first.
    items: Vec<CrawlView>,
}

impl Operation for CrawlSettings {
    type Reply = Dated<CrawlView>;

    fn problems() -> Vec<ProblemClass> {
        OpenCrawlError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Self::Reply, Stop> {
        self.check()?;
        if let Some(CrawlArchive { owner, bucket }) = self.archive.clone() {
            if cx.ask(&owner, &ReadStanding {})? != Ok(Standing::Active) {
                return Err(invalid("archive", "an owner whose account is active").into());
            }
            if is_service_bucket(&bucket)
                || cx.ask(&StorageId(owner), &ReadBucket { bucket })?.is_err()
            {
                return Err(invalid("archive", "a bucket that this account has").into());
            }
        }
        let crawl = CrawlId(cx.request()?);
        let others = cx.ask(&CrawlListId(0), &ReadCrawlIds {})??.0;
        if others.len() == CRAWLS_MAX && !others.contains(&crawl) {
            return Err(OpenCrawlError::Full.into());
        }
        let thing = cx.call(&crawl, &OpenCrawlWith(self.clone()))??;
        Ok(Dated { created_at: crawl.0.time(), thing })
    }
}

impl Operation for ListCrawls {
    type Reply = CrawlList;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<CrawlList, Stop> {
        let ids = cx.ask(&CrawlListId(0), &ReadCrawlIds {})??.0.into_iter().rev();
        let crawls = cx.ask_many(ids.map(|it| (it, ReadCrawl {})))?;
        Ok(CrawlList { items: crawls.into_iter().flatten().collect() })
    }
}

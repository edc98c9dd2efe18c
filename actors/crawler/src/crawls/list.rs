//! List entity: the ids of all crawls.

use entity::{Answer, Context, Entity, Handle, Never};

use crate::crawls::api::{
    CRAWLS_MAX, CrawlIds, CrawlLists, ForgetCrawl, NoteCrawl, OpenCrawlError, ReadCrawlIds,
};

impl Entity for CrawlIds {
    type Kind = CrawlLists;
    type Tables = ();
}

impl Handle<NoteCrawl> for CrawlIds {
    fn handle(&mut self, note: NoteCrawl, _: &mut Context<'_, Self>) -> Result<(), OpenCrawlError> {
        match self.0.binary_search(&note.0) {
            Ok(_) => {}
            Err(_) if self.0.len() == CRAWLS_MAX => return Err(OpenCrawlError::Full),
            Err(at) => self.0.insert(at, note.0),
        }
        Ok(())
    }
}

impl Handle<ForgetCrawl> for CrawlIds {
    fn handle(&mut self, forget: ForgetCrawl, _: &mut Context<'_, Self>) -> Result<(), Never> {
        self.0.retain(|it| *it != forget.0);
        Ok(())
    }
}

impl Answer<ReadCrawlIds> for CrawlIds {
    fn answer(&self, _: ReadCrawlIds, _: &Context<'_, Self>) -> Result<Self, Never> {
        Ok(self.clone())
    }
}

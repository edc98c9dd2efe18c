//! Host entity: the texts of pages for search. A long one spans several rows, and is one document.

use entity::search::{Document, Related};
use entity::transaction::Order;
use entity::{Answer, Handle, Id, Never};

use crate::crawls::api::{
    CrawlId, HostName, PageText, ReadPageText, StoreTextPart, StoreTexts, UnknownCrawlError,
    fingerprint,
};
use crate::crawls::site::{Cx, Site};
use crate::crawls::tables::{ALL, TextParts, Texts};

/// Further parts that fit into an answer. Snippets come from these.
const ANSWER_PARTS_MAX: usize = 19;

/// Most parts that one command removes of a deleted crawl.
const REMOVED_PARTS_MAX: usize = 32;

impl Handle<StoreTexts> for Site {
    fn handle(&mut self, it: StoreTexts, cx: &mut Cx<'_>) -> Result<(), Never> {
        for part in it.texts {
            self.handle(StoreTextPart { batch: it.batch, index: 0, count: 1, part }, cx)?;
        }
        Ok(())
    }
}

impl Handle<StoreTextPart> for Site {
    fn handle(&mut self, it: StoreTextPart, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Some(key) = self.key_in(it.batch, fingerprint(it.part.url.as_bytes())) else {
            return Ok(());
        };
        if it.index == 0 {
            remove_parts(key, it.count, cx);
            cx.put::<Texts>(&key, &it.part);
        } else {
            cx.put::<TextParts>(&(key, it.index), &it.part.text);
        }
        Ok(())
    }
}

impl Answer<ReadPageText> for Site {
    fn answer(&self, it: ReadPageText, cx: &Cx<'_>) -> Result<PageText, UnknownCrawlError> {
        let key = (it.0, it.1);
        let mut page = cx.get::<Texts>(&key).ok_or(UnknownCrawlError::Unknown)?;
        let parts =
            cx.scan_range::<TextParts>((&(key, 1), &(key, u8::MAX)), Order::Up, ANSWER_PARTS_MAX);
        page.text.extend(parts.into_iter().map(|it| it.1));
        Ok(page)
    }
}

/// Takes a page out of search. Removing a text that is not there would be work for the index of each replica too.
pub(super) fn remove_text(key: (CrawlId, Id), cx: &mut Cx<'_>) {
    if cx.get::<Texts>(&key).is_some() {
        cx.remove::<Texts>(&key);
        remove_parts(key, 1, cx);
    }
}

/// Removes some parts of a crawl, and says whether there were any.
pub(super) fn remove_some_parts(crawl: CrawlId, cx: &mut Cx<'_>) -> bool {
    let (from, to) = (((crawl, ALL.0), 0), ((crawl, ALL.1), u8::MAX));
    let parts = cx.scan_range::<TextParts>((&from, &to), Order::Up, REMOVED_PARTS_MAX);
    for (key, _) in &parts {
        cx.remove::<TextParts>(key);
    }
    !parts.is_empty()
}

fn remove_parts(page: (CrawlId, Id), from: u8, cx: &mut Cx<'_>) {
    let parts =
        cx.scan_range::<TextParts>((&(page, from), &(page, u8::MAX)), Order::Up, u8::MAX.into());
    for (key, _) in parts {
        cx.remove::<TextParts>(&key);
    }
}

/// A page in the search index.
#[expect(clippy::unnecessary_wraps, reason = "it is the mapping of a searchable table")]
pub(super) fn document(
    _: HostName,
    _: (CrawlId, Id),
    page: PageText,
    _: &Related,
) -> Option<Document> {
    let PageText { title, text, at, .. } = page;
    Some(Document { kind: "page", at, text: [title, text].join("\n"), ..Document::default() })
}

//! Host entity: the list of addresses, with the reasons why something is left out.

use entity::{Answer, Handle, Id, Never};

use crate::crawls::api::{
    Canonicity, CrawlId, CrawledPage, CrawledPages, ListCrawledPages, PageNote, PageOutcome,
    StoreNotes,
};
use crate::crawls::site::{Cx, Site};
use crate::crawls::tables::{
    ALL, Bodies, KnownPage, Notes, Pages, SeedError, SiteTotals, StoredNote, Totals, range,
};

const TRAP: &str = "Too many addresses like it had nothing new; follows_traps fetches it.";

/// The start of an error that names a link which is not followed.
const CUT_LINKS: &str = "links such as ";

impl SiteTotals {
    /// Whether it has no error, or only a link that is not followed, which any other error replaces.
    pub(super) fn takes_error(&self) -> bool {
        self.seed_error.as_ref().is_none_or(|it| it.why.starts_with(CUT_LINKS))
    }
}

impl Handle<StoreNotes> for Site {
    fn handle(&mut self, it: StoreNotes, cx: &mut Cx<'_>) -> Result<(), Never> {
        for PageNote { page, text } in it.notes {
            if let Some(key) = self.key_in(it.batch, page) {
                cx.put::<Notes>(&key, &StoredNote { batch: it.batch, text });
            }
        }
        let Some(batch) = self.batch.as_ref().filter(|own| own.id == it.batch) else {
            return Ok(());
        };
        let crawl = batch.turn.crawl;
        let totals = cx.get::<Totals>(&(crawl, Id::MIN)).filter(|it| it.seed_error.is_none());
        let Some(mut totals) = totals else { return Ok(()) };
        cx.prefetch::<Pages>(it.cut_links.iter().map(|it| (crawl, it.page)));
        // A link back to a known page leaves nothing out.
        let cut = it.cut_links.into_iter().find(|it| cx.get::<Pages>(&(crawl, it.page)).is_none());
        if let Some(PageNote { page, text }) = cut {
            totals.seed_error = Some(SeedError { page, why: format!("{CUT_LINKS}{text}") });
            cx.put::<Totals>(&(crawl, Id::MIN), &totals);
        }
        Ok(())
    }
}

impl Answer<ListCrawledPages> for Site {
    fn answer(&self, list: ListCrawledPages, cx: &Cx<'_>) -> Result<CrawledPages, Never> {
        let (crawl, from, items) = (list.crawl, list.cursor.unwrap_or(Id::MIN), list.limit.items());
        let mut rows = range::<Pages>(crawl, (from, ALL.1), items + 1, cx);
        let next = rows.drain(items.min(rows.len())..).next().map(|it| it.0);
        cx.prefetch::<Notes>(rows.iter().map(|it| (crawl, it.0)));
        let show = |(id, page): (Id, KnownPage)| {
            let note = cx.get::<Notes>(&(crawl, id)).map(|it| it.text);
            let reason =
                explain(crawl, &page, cx).into_iter().chain(note).reduce(|a, b| format!("{a} {b}"));
            let (outcome, fetched_at) = page.outcome.unzip();
            CrawledPage { url: page.link.url, depth: page.link.depth, outcome, fetched_at, reason }
        };
        Ok(CrawledPages { items: rows.into_iter().map(show).collect(), next })
    }
}

/// Puts an outcome that leaves a page out into words.
fn explain(crawl: CrawlId, page: &KnownPage, cx: &Cx<'_>) -> Option<String> {
    Some(match &page.outcome.as_ref()?.0 {
        PageOutcome::Stored | PageOutcome::Redirect | PageOutcome::Sitemap => return None,
        PageOutcome::Duplicate if page.canonicity == Canonicity::Alias => {
            "Its canonical page is stored instead.".to_owned()
        }
        PageOutcome::Duplicate => {
            let original = cx.get::<Bodies>(&(crawl, page.digest?))?;
            format!("It has the content of {}.", cx.get::<Pages>(&(crawl, original))?.link.url)
        }
        PageOutcome::Disallowed => "robots.txt forbids it.".to_owned(),
        PageOutcome::Trap => TRAP.to_owned(),
        PageOutcome::Failed(why) => format!("It has failed: {why}."),
    })
}

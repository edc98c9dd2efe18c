//! Host entity: canonical addresses. A page is stored as itself until the page that it names is stored and indexable.
//!
//! So an address that fails, redirects, names another or is never fetched hides nothing. The two pages may be of two hosts.

use entity::{Answer, Handle, Never};

use crate::crawls::api::{
    AwaitCanonical, Canonicity, CountAlias, IsCanonical, MarkAlias, PageOutcome, ResolveAliases,
    Validators,
};
use crate::crawls::site::{Cx, Site};
use crate::crawls::tables::{Aliases, KnownPage, Pages, halves, number, range};
use crate::crawls::texts::remove_text;

/// Most aliases that one command resolves.
const RESOLVED_MAX: usize = 200;

impl Answer<IsCanonical> for Site {
    fn answer(&self, it: IsCanonical, cx: &Cx<'_>) -> Result<bool, Never> {
        Ok(cx.get::<Pages>(&(it.0, it.1)).is_some_and(|it| it.is_canonical()))
    }
}

impl Handle<AwaitCanonical> for Site {
    fn handle(&mut self, it: AwaitCanonical, cx: &mut Cx<'_>) -> Result<(), Never> {
        let AwaitCanonical { crawl, canonical, alias } = it;
        // Links arrive before their batch ends. An unknown one is beyond a budget, or its crawl is deleted.
        let Some(page) = cx.get::<Pages>(&(crawl, canonical)) else { return Ok(()) };
        if page.is_canonical() {
            cx.send(&alias.host, &MarkAlias { crawl, alias: alias.page, canonical });
        } else {
            cx.put::<Aliases>(&(crawl, number(halves(canonical).0, halves(alias.page).0)), &alias);
            cx.put::<Pages>(&(crawl, canonical), &KnownPage { is_awaited: true, ..page });
        }
        Ok(())
    }
}

impl Handle<ResolveAliases> for Site {
    fn handle(&mut self, it: ResolveAliases, cx: &mut Cx<'_>) -> Result<(), Never> {
        let (ResolveAliases(crawl, canonical), high) = (&it, halves(it.1).0);
        let all = (number(high, 0), number(high, u64::MAX));
        let aliases = range::<Aliases>(*crawl, all, RESOLVED_MAX, cx);
        if aliases.len() == RESOLVED_MAX {
            cx.send(&cx.key(), &it);
        }
        for (place, alias) in aliases {
            cx.remove::<Aliases>(&(*crawl, place));
            let mark = MarkAlias { crawl: *crawl, alias: alias.page, canonical: *canonical };
            cx.send(&alias.host, &mark);
        }
        Ok(())
    }
}

impl Handle<MarkAlias> for Site {
    fn handle(&mut self, it: MarkAlias, cx: &mut Cx<'_>) -> Result<(), Never> {
        let key = (it.crawl, it.alias);
        let page =
            cx.get::<Pages>(&key).filter(|page| page.is_stored() && page.claims(it.canonical));
        let Some(mut page) = page else { return Ok(()) };
        page.outcome = page.outcome.map(|(_, at)| (PageOutcome::Duplicate, at));
        (page.canonicity, page.validators) = (Canonicity::Alias, Validators::default());
        cx.put::<Pages>(&key, &page);
        remove_text(key, cx);
        cx.send(&it.crawl, &CountAlias {});
        Ok(())
    }
}

//! Rows of a host. All but its robots.txt belong to one crawl, and have that and a number as their key.

use entity::{Context, Id, Table, Time, data};

use crate::crawls::api::{Canonicity, CrawlId, Link, PageName, PageOutcome, PageText, Validators};
use crate::crawls::site::Site;

macro_rules! tables {
    ($($(#[$about:meta])* $table:ident $name:literal $tag:literal: $row:ty;)+) => {
        $(
            $(#[$about])*
            pub(super) enum $table {}

            impl Table for $table {
                const NAME: &'static str = $name;
                const TAG: u8 = $tag;
                type Key = (CrawlId, Id);
                type Row = $row;
            }
        )+

        /// Removes some rows of a crawl, and says whether there were any.
        pub(super) fn remove_some(crawl: CrawlId, cx: &mut Context<'_, Site>) -> bool {
            [$(remove_of::<$table>(crawl, cx)),+].contains(&true)
        }
    };
}

tables! {
    /// Every address that was seen, by its fingerprint.
    Pages "pages" 1: KnownPage;
    /// The addresses that wait, by depth and number.
    Queue "queue" 2: Id;
    /// The pages that are fetched again, by time and number.
    Due "due" 3: Id;
    /// The texts for search, or their first parts, by the fingerprint of their address.
    Texts "texts" 4: PageText;
    /// The first page with each content, by the fingerprint of that.
    Bodies "bodies" 5: Id;
    /// The first page with each vocabulary, by its pattern and the hash of that.
    Simhashes "simhashes" 6: Id;
    /// How the pages of each pattern have turned out.
    Patterns "patterns" 7: PatternCounts;
    /// One row, with the number 0.
    Totals "totals" 8: SiteTotals;
    /// The pages that wait for their canonical address, by half of its fingerprint and half of their own.
    Aliases "aliases" 10: PageName;
    /// What is left out of a page, by its fingerprint.
    Notes "notes" 12: StoredNote;
}

/// The further parts of long [`Texts`], from 1 on.
pub(super) enum TextParts {}

impl Table for TextParts {
    const NAME: &'static str = "text_parts";
    const TAG: u8 = 11;
    type Key = ((CrawlId, Id), u8);
    type Row = String;
}

/// The robots.txt of each origin.
pub(super) enum RobotsFiles {}

impl Table for RobotsFiles {
    const NAME: &'static str = "robots";
    const TAG: u8 = 9;
    type Key = String;
    type Row = StoredRobots;
}

/// Most rows of a table that one command removes.
const REMOVED_MAX: usize = 200;

#[data]
pub(super) struct KnownPage {
    pub(super) link: Link,
    /// With its time.
    pub(super) outcome: Option<(PageOutcome, Time)>,
    pub(super) validators: Validators,
    pub(super) digest: Option<Id>,
    pub(super) canonicity: Canonicity,
    /// Whether it has rows in [`Aliases`].
    pub(super) is_awaited: bool,
    /// Requests without a response since the last one with.
    pub(super) failures: u8,
    /// How often the time between its revisits has doubled.
    pub(super) doublings: u8,
}

#[data]
#[derive(Default)]
pub(super) struct PatternCounts {
    pub(super) distinct: u32,
    pub(super) duplicates: u32,
}

#[data]
#[derive(Default)]
pub(super) struct SiteTotals {
    pub(super) seen: u64,
    pub(super) queued: u64,
    /// The time of the latest wake-up for a revisit.
    pub(super) wakes_at: Option<Time>,
    pub(super) has_stored: bool,
    /// The latest seed that has failed, until a revisit of it succeeds; or else why addresses are left out.
    pub(super) seed_error: Option<SeedError>,
}

#[data]
pub(super) struct SeedError {
    pub(super) page: Id,
    pub(super) why: String,
}

#[data]
pub(super) struct StoredNote {
    pub(super) batch: Id,
    pub(super) text: String,
}

#[data]
pub(super) struct StoredRobots {
    pub(super) rules: String,
    pub(super) at: Time,
}

impl KnownPage {
    /// Whether it is a page, and no duplicate.
    pub(super) fn is_stored(&self) -> bool {
        matches!(self.outcome, Some((PageOutcome::Stored, _)))
    }

    /// Whether it stands for the pages that name it.
    pub(super) fn is_canonical(&self) -> bool {
        self.is_stored() && self.canonicity == Canonicity::Canonical
    }

    /// Whether it names this page as canonical, and is no alias of it yet.
    pub(super) fn claims(&self, canonical: Id) -> bool {
        matches!(&self.canonicity, Canonicity::Claimed(it) if it.page == canonical)
    }
}

/// A key that sorts by `high`, then by `low`.
pub(super) fn number(high: u64, low: u64) -> Id {
    Id(u128::from(high) << 64 | u128::from(low))
}

/// Both halves of a [`number`].
pub(super) fn halves(number: Id) -> (u64, u64) {
    let half = |it: u128| u64::try_from(it).expect("it has 64 bits");
    (half(number.0 >> 64), half(number.0 & u128::from(u64::MAX)))
}

/// The rows of a crawl with numbers from `from` to before `to`.
pub(super) fn range<T: Table<Key = (CrawlId, Id)>>(
    crawl: CrawlId,
    (from, to): (Id, Id),
    limit: usize,
    cx: &Context<'_, Site>,
) -> Vec<(Id, T::Row)> {
    let rows =
        cx.scan_range::<T>((&(crawl, from), &(crawl, to)), entity::transaction::Order::Up, limit);
    rows.into_iter().map(|(key, row)| (key.1, row)).collect()
}

/// All numbers.
pub(super) const ALL: (Id, Id) = (Id::MIN, Id(u128::MAX));

fn remove_of<T: Table<Key = (CrawlId, Id)>>(crawl: CrawlId, cx: &mut Context<'_, Site>) -> bool {
    let rows = range::<T>(crawl, ALL, REMOVED_MAX, cx);
    for (number, _) in &rows {
        cx.remove::<T>(&(crawl, *number));
    }
    !rows.is_empty()
}

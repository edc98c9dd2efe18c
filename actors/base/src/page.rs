//! Pagination: number of items per page.

use std::fmt;

use entity::{Problem, data};

/// Most items of one page. It bounds an answer; readers request further pages.
pub const PAGE_ITEMS_MAX: u32 = 100;

/// Items of a page when the reader does not say: about two screens.
pub const PAGE_ITEMS_DEFAULT: u32 = 20;

/// Most items wanted in one page: 1 to [`PAGE_ITEMS_MAX`], [`PAGE_ITEMS_DEFAULT`] when not given.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "u32", into = "u32")]
#[schemars(inline, extend("minimum" = 1, "maximum" = PAGE_ITEMS_MAX))]
pub struct PageLimit(u32);

impl PageLimit {
    pub const MAX: Self = Self(PAGE_ITEMS_MAX);

    pub fn items(self) -> usize {
        self.0 as usize
    }

    /// The remaining limit of a page that holds `items` already; `None` when it is full.
    pub fn left(self, items: usize) -> Option<Self> {
        let items = u32::try_from(items).ok()?;
        Self::try_from(self.0.checked_sub(items)?).ok()
    }
}

impl Default for PageLimit {
    fn default() -> Self {
        Self(PAGE_ITEMS_DEFAULT)
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoPageLimit;

impl fmt::Display for NoPageLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a limit from 1 to {PAGE_ITEMS_MAX}")
    }
}

impl std::error::Error for NoPageLimit {}

impl TryFrom<u32> for PageLimit {
    type Error = NoPageLimit;

    fn try_from(items: u32) -> Result<Self, NoPageLimit> {
        (1..=PAGE_ITEMS_MAX).contains(&items).then_some(Self(items)).ok_or(NoPageLimit)
    }
}

impl From<PageLimit> for u32 {
    fn from(limit: PageLimit) -> Self {
        limit.0
    }
}

/// Most reads for one page of a list that leaves out some of its items. Bounds the steps of an operation.
pub const READS_MAX: usize = 5;

/// Fills a page of a list that leaves out some of its items, such as those of hidden users: reads on until the page is
/// full. It may still have fewer items than wanted after [`READS_MAX`] reads; `next` shows whether more follow.
///
/// `read` gets the cursor and how many items are still wanted, and returns those that pass its filter with the next cursor.
pub async fn fill<K, T, F: Future<Output = Result<(Vec<T>, Option<K>), Problem>>>(
    mut cursor: Option<K>,
    limit: PageLimit,
    read: impl Fn(Option<K>, PageLimit) -> F,
) -> Result<(Vec<T>, Option<K>), Problem> {
    let mut items = Vec::new();
    for _ in 0..READS_MAX {
        let Some(left) = limit.left(items.len()) else { break };
        let (found, next) = read(cursor.take(), left).await?;
        items.extend(found);
        cursor = next;
        if cursor.is_none() {
            break;
        }
    }
    Ok((items, cursor))
}

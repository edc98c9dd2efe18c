//! Operations that export an account, for its user and for the operator. Buckets with their objects come last.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::{FindOwner, FindOwnerError, HandleName, ReadStanding, UserId};
use base::page::PageLimit;
use base::text::text;
use data_encoding::HEXLOWER;
use entity::builtin::prelude::*;
use files::objects::api::{ListBuckets, ListObjects, StorageId};

use crate::exports::section::{ExportItem, ExportSection, OwnObject};

/// Most items of one page.
pub const ITEMS_MAX: PageLimit = PageLimit::MAX;

/// Asks for one's own data, page by page; files are listed without their content. What is added meanwhile may be left out; nothing comes twice.
#[json]
pub struct Export {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<ExportCursor>,
    /// Most items wanted: 1 to 100, 100 when not given.
    pub limit: Option<PageLimit>,
}

/// Some of what belongs to a user.
#[json]
pub struct ExportPage {
    /// At most as many as wanted. There may be fewer although more follow.
    pub items: Vec<ExportItem>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<ExportCursor>,
}

/// Where a page begins: the name of a section, and what its last item was.
#[json]
#[derive(Default)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend(
    "pattern" = "^(profile|posts|comments|likes|shares|bookmarks|following|followers|blocks|mutes|lists|polls|links|\
        files|conversations|messages|notifications|searches|drive|views|votes|identities|reports)(\\.[0-7][0-9a-hjkmnp-tv-z]{25})?$|\
        ^buckets\\.([0-9a-f]{2})*$",
    "examples" = ["posts.0000000000000g000000000001"],
))]
pub struct ExportCursor {
    /// The section that the next page continues.
    pub section: ExportSection,
    /// The last item read from `section`.
    pub after: Option<Id>,
    /// The position among the buckets, once all sections are read.
    pub buckets: Option<String>,
}

/// The text is no cursor of an export.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoExportCursor;

impl fmt::Display for NoExportCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the `next` of the page before")
    }
}

impl std::error::Error for NoExportCursor {}

impl FromStr for ExportCursor {
    type Err = NoExportCursor;

    fn from_str(text: &str) -> Result<Self, NoExportCursor> {
        if let Some(hex) = text.strip_prefix("buckets.") {
            let bytes = HEXLOWER.decode(hex.as_bytes()).or(Err(NoExportCursor))?;
            return Ok(Self::in_buckets(String::from_utf8_lossy(&bytes).into_owned()));
        }
        let (section, after) = match text.split_once('.') {
            Some((section, after)) => {
                (section, Some(after.parse().map_err(|_no_id| NoExportCursor)?))
            }
            None => (text, None),
        };
        let section = ExportSection::ALL.into_iter().find(|it| it.name() == section);
        Ok(Self { section: section.ok_or(NoExportCursor)?, after, buckets: None })
    }
}

impl fmt::Display for ExportCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(position) = &self.buckets {
            return write!(f, "buckets.{}", HEXLOWER.encode(position.as_bytes()));
        }
        f.write_str(self.section.name())?;
        self.after.map_or(Ok(()), |it| write!(f, ".{it}"))
    }
}

text!(ExportCursor);

impl ExportCursor {
    fn in_buckets(position: String) -> Self {
        Self { buckets: Some(position), ..Self::default() }
    }
}

#[operation]
async fn export(request: &Export, cx: &RequestContext) -> Result<ExportPage, Problem> {
    request.page(UserId(cx.account()?), cx).await
}

/// Exports the data of any account, also a suspended or pending one, in the pages that its user would get.
#[operation(errors(FindOwnerError))]
async fn export_any_account(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<ExportCursor>,
    /// Most items wanted: 1 to 100, 100 when not given.
    limit: Option<PageLimit>,
) -> Result<ExportPage, Problem> {
    let owner = cx.ask(&handle, &FindOwner {}).await?.user;
    // The handle learns of a deletion a moment after the account.
    cx.try_ask(&owner, &ReadStanding {}).await?.or(Err(FindOwnerError::Unknown))?;
    cx.ask_as(owner.0);
    Export { cursor, limit }.page(owner, cx).await
}

impl Export {
    /// Reads each section once at most, so a page takes few steps, however little there is.
    async fn page(&self, owner: UserId, cx: &RequestContext) -> Result<ExportPage, Problem> {
        let (mut items, mut cursor) = (Vec::new(), self.cursor.clone().unwrap_or_default());
        while let Some(limit) = self.limit.unwrap_or(ITEMS_MAX).left(items.len()) {
            if let Some(position) = &cursor.buckets {
                let (found, next) = read_bucket(owner, position, limit, cx).await?;
                items.extend(found);
                return Ok(ExportPage { items, next: next.map(ExportCursor::in_buckets) });
            }
            let Page { items: found, next } =
                cursor.section.read(owner, cursor.after, limit, cx).await?;
            items.extend(found);
            cursor.after = next;
            if next.is_some() {
                break;
            }
            match cursor.section.next() {
                Some(section) => cursor.section = section,
                None => cursor = ExportCursor::in_buckets(String::new()),
            }
        }
        Ok(ExportPage { items, next: Some(cursor) })
    }
}

/// Reads one page of one bucket, and returns the position behind it: `BUCKET`, or `BUCKET/KEY` for what follows that key.
async fn read_bucket(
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
    // A bucket that was just deleted has no objects.
    let page = cx.try_ask(&StorageId(owner), &list).await?.ok();
    let (objects, next) = page.map_or_default(|it| (it.objects, it.next));
    let own = objects.into_iter().map(|object| OwnObject { bucket: bucket.clone(), object });
    items.extend(own.map(ExportItem::Object));
    Ok((items, next.map(|key| format!("{bucket}/{key}")).or(buckets.next().map(|it| it.name))))
}

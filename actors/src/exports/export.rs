//! List operations: the data of an account, for its user and for the operator.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::{FindOwner, FindOwnerError, HandleName, ReadStanding, UserId};
use base::page::PageLimit;
use base::text::text;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::exports::api::{ExportItem, ITEMS_MAX};
use crate::exports::section::{Part, Section};

/// Asks for one's own data, page by page; files are listed without their content. What is added meanwhile may be left out; nothing comes twice.
#[data]
pub struct Export {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<ExportCursor>,
    /// Most items wanted: 1 to 100, 100 when not given.
    pub limit: Option<PageLimit>,
}

/// Exports the data of any account, also a suspended or pending one, in the pages that its user would get.
#[data]
pub(super) struct ExportAnyAccount {
    /// The handle of the account.
    handle: HandleName,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<ExportCursor>,
    /// Most items wanted: 1 to 100, 100 when not given.
    limit: Option<PageLimit>,
}

/// Some of what belongs to a user.
#[data]
pub struct ExportPage {
    /// At most as many as wanted. There may be fewer although more follow.
    pub items: Vec<ExportItem>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<ExportCursor>,
}

/// Where a page begins: the name of a section, and what its last item was.
#[data]
#[derive(Copy, Default)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend(
    "pattern" = "^(profile|posts|comments|likes|shares|bookmarks|following|followers|blocks|mutes|lists|polls|links|\
        files|conversations|messages|notifications|searches|drive|views|votes)(\\.[0-7][0-9a-hjkmnp-tv-z]{25})?$",
    "examples" = ["posts.0000000000000g000000000001"],
))]
pub struct ExportCursor {
    /// The section that goes on.
    pub section: Section,
    /// Its last item so far.
    pub after: Option<Id>,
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
        let (section, after) = match text.split_once('.') {
            Some((section, after)) => {
                (section, Some(after.parse().map_err(|_no_id| NoExportCursor)?))
            }
            None => (text, None),
        };
        let section = Section::ALL.into_iter().find(|it| it.name() == section);
        Ok(Self { section: section.ok_or(NoExportCursor)?, after })
    }
}

impl fmt::Display for ExportCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.section.name())?;
        self.after.map_or(Ok(()), |it| write!(f, ".{it}"))
    }
}

text!(ExportCursor);

impl Operation for Export {
    type Reply = ExportPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ExportPage, Stop> {
        self.page(UserId(cx.account()?), cx)
    }
}

impl Operation for ExportAnyAccount {
    type Reply = ExportPage;

    fn problems() -> Vec<ProblemClass> {
        FindOwnerError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ExportPage, Stop> {
        let owner = cx.ask(&self.handle, &FindOwner {})??.user;
        // The handle learns of a deletion a moment after the account.
        cx.ask(&owner, &ReadStanding {})?.or(Err(FindOwnerError::Unknown))?;
        cx.ask_as(owner.0);
        Export { cursor: self.cursor, limit: self.limit }.page(owner, cx)
    }
}

impl Export {
    /// Reads each section once at most, so a page takes few steps, however little there is.
    fn page(&self, owner: UserId, cx: &mut Operating<'_>) -> Result<ExportPage, Stop> {
        let (mut items, mut next) = (Vec::new(), Some(self.cursor.unwrap_or_default()));
        while let Some((ExportCursor { section, after }, limit)) =
            next.zip(self.limit.unwrap_or(ITEMS_MAX).left(items.len()))
        {
            let Part { items: found, next: last } = section.read(owner, after, limit, cx)?;
            items.extend(found);
            if last.is_some() {
                return Ok(ExportPage { items, next: Some(ExportCursor { section, after: last }) });
            }
            next = section.next().map(|section| ExportCursor { section, after: None });
        }
        Ok(ExportPage { items, next })
    }
}

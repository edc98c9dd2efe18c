//! Keys of shared folders and links.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::UserId;
use base::text::text;
use entity::{Id, data};

use crate::drive::api::EntryId;

/// Leads into the drive of another account: to a folder that is shared with the caller, or to what a link shows. Paths
/// then begin there.
#[data(secret)]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend(
    "pattern" = "^[0-7][0-9a-hjkmnp-tv-z]{25}(\\.[0-7][0-9a-hjkmnp-tv-z]{25}){1,3}$",
    "examples" = ["0000000000000g000000000001.0000000000000g000000000002"],
))]
pub struct ShareKey {
    /// Whose drive.
    pub owner: UserId,
    /// What is shared.
    pub entry: EntryId,
    /// The secret of a link.
    pub link: Option<Id>,
    /// The secret that the password of the link yields.
    pub proof: Option<Id>,
}

/// The text is no key.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoShareKey;

impl ShareKey {
    /// The key of a folder for its members.
    pub fn of(owner: UserId, entry: EntryId) -> Self {
        Self { owner, entry, link: None, proof: None }
    }
}

impl FromStr for ShareKey {
    type Err = NoShareKey;

    fn from_str(text: &str) -> Result<Self, NoShareKey> {
        let ids: Option<Vec<Id>> = text.splitn(4, '.').map(|it| it.parse().ok()).collect();
        let Some([owner, entry, secrets @ ..]) = ids.as_deref() else { return Err(NoShareKey) };
        let (link, proof) = (secrets.first().copied(), secrets.get(1).copied());
        Ok(Self { owner: UserId(*owner), entry: EntryId(*entry), link, proof })
    }
}

impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.owner, self.entry)?;
        self.link.iter().chain(&self.proof).try_for_each(|it| write!(f, ".{it}"))
    }
}

impl fmt::Display for NoShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the `share` of a shared folder or of a link")
    }
}

impl std::error::Error for NoShareKey {}

text!(ShareKey);

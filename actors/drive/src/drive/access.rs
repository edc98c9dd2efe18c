//! Access rule of the drive. Every way to its files passes both halves: [`open_drive`] knows of accounts and blocks, and
//! `DriveScope` of members and links, in the transaction that reads or writes.

use base::accounts::api::{Profile, UserId};
use entity::builtin::prelude::*;
use social::blocks::api::check_blocked;

use crate::drive::path::DrivePath;
use crate::drive::tables::{
    Cx, DriveNode, LinkSecrets, Links, Members, Pins, ROOT, StoredLink, digest_of, locate,
};
use crate::drive::types::{DriveEntry, DriveError, DriveId, Role, ShareKey};

/// [`DriveScope::since`] of callers who get no earlier revisions.
const NEVER: Offset = Offset(u64::MAX);

/// The drive that a request is about: that of a share, or else the caller's own. Refuses a share whose owner is suspended,
/// deleted, or on the other side of a block.
pub async fn open_drive(share: Option<ShareKey>, cx: &RequestContext) -> Result<DriveId, Problem> {
    let Some(ShareKey { owner, .. }) = share else { return Ok(DriveId(UserId(cx.account()?))) };
    if cx.ask_many_recent([(owner, Profile {})]).await?.remove(0).is_err() {
        return Err(DriveError::ShareUnknown.into());
    }
    check_blocked(owner, cx).await.or(Err(DriveError::ShareUnknown))?;
    Ok(DriveId(owner))
}

/// The part of a drive that a caller may use.
#[derive(Clone, Debug)]
pub(super) struct DriveScope {
    /// For a pinned link or member, a file with the pinned revision. They cannot write, so it is never saved.
    pub(super) root: DriveNode,
    /// The path of `root` in the drive.
    pub(super) base: DrivePath,
    pub(super) role: Role,
    /// The last change before the caller got access.
    pub(super) since: Offset,
    /// The caller's account; that of the owner if it has none.
    pub(super) user: UserId,
}

impl DriveScope {
    /// Opens a share, or the whole drive, for a caller who needs a role.
    pub(super) fn open(
        share: Option<ShareKey>,
        needs: Role,
        cx: &Cx<'_>,
    ) -> Result<Self, DriveError> {
        let (owner, account) = (cx.key().0, account(cx));
        let is_owner = account == Some(owner) || *cx.caller() == Caller::Operator;
        let (mut role, mut since, holder) = match share {
            Some(key) if key.owner != owner => return Err(DriveError::ShareUnknown),
            Some(key) if key.link.is_some() => (Role::Visitor, NEVER, Some(admit(key, cx)?)),
            _ if is_owner => (Role::Owner, Offset(0), None),
            _ => {
                let member = share
                    .zip(account)
                    .and_then(|(key, user)| cx.get::<Members>(&(key.entry, user.0)));
                let member = member.ok_or(DriveError::ShareUnknown)?;
                (member.role, member.since, account.map(|it| it.0))
            }
        };
        let (mut root, base) = match share {
            None => (DriveNode::root(), DrivePath::default()),
            Some(ShareKey { entry, .. }) => {
                let found = DriveNode::get(entry, cx).zip(locate(entry, ROOT, cx));
                found.map(|(node, at)| (node, at.path)).ok_or(DriveError::ShareUnknown)?
            }
        };
        let holder = holder.filter(|_| !root.is_folder());
        if let Some(pinned) = holder.and_then(|it| cx.get::<Pins>(&(root.id, it))) {
            (root.entry.file, role, since) = (Some(pinned), role.min(Role::Viewer), NEVER);
        }
        let scope = Self { root, base, role, since, user: account.unwrap_or(owner) };
        (role >= needs).then_some(scope).ok_or(DriveError::Role)
    }

    pub(super) fn find(&self, path: &DrivePath, cx: &Cx<'_>) -> Result<DriveNode, DriveError> {
        self.root.find(path, cx).ok_or(DriveError::Unknown)
    }

    /// The entry at a path, which is not the root.
    pub(super) fn find_below(
        &self,
        path: &DrivePath,
        cx: &Cx<'_>,
    ) -> Result<DriveNode, DriveError> {
        if path.is_root() { Err(DriveError::Root) } else { self.find(path, cx) }
    }

    /// The entry at a path, which may be the root if a single file is shared.
    pub(super) fn find_editable(
        &self,
        path: &DrivePath,
        cx: &Cx<'_>,
    ) -> Result<DriveNode, DriveError> {
        if self.root.is_folder() { self.find_below(path, cx) } else { self.find(path, cx) }
    }

    /// A path from the root of the drive on.
    pub(super) fn absolute(&self, path: &DrivePath) -> Result<DrivePath, DriveError> {
        self.base.concat(path).or(Err(DriveError::PathSize))
    }

    /// Shows an entry of this scope, with the names of its path as they are stored.
    pub(super) fn show(&self, node: &DriveNode, cx: &Cx<'_>) -> DriveEntry {
        self.show_at(node, locate(node.id, self.root.id, cx).expect("it was found here").path)
    }

    pub(super) fn show_at(&self, node: &DriveNode, path: DrivePath) -> DriveEntry {
        DriveEntry {
            entry: node.id,
            path,
            name: node.entry.name.clone(),
            file: node.entry.file,
            created_at: node.id.0.time(),
            is_shared: node.entry.is_shared && self.role == Role::Owner,
            mode: node.entry.mode,
        }
    }
}

fn account(cx: &Cx<'_>) -> Option<UserId> {
    match *cx.caller() {
        Caller::Account(account) => Some(UserId(account)),
        Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => None,
    }
}

/// The digest of a link that is open now.
pub(super) fn admit(key: ShareKey, cx: &Cx<'_>) -> Result<Id, DriveError> {
    let link = find_link(key, cx)?;
    let is_open = link.password.is_none() || key.proof == Some(link.proof);
    key.link.filter(|_| is_open).map(digest_of).ok_or(DriveError::LinkPassword)
}

pub(super) fn find_link(key: ShareKey, cx: &Cx<'_>) -> Result<LinkSecrets, DriveError> {
    let secret = key.link.ok_or(DriveError::ShareUnknown)?;
    let earlier = || cx.get::<Links>(&(key.entry, secret)).filter(|it| it.link.is_none());
    let row = cx.get::<Links>(&(key.entry, digest_of(secret))).or_else(earlier);
    let link = row.and_then(StoredLink::secrets).ok_or(DriveError::ShareUnknown)?;
    link.expires_at.is_none_or(|it| cx.now() < it).then_some(link).ok_or(DriveError::LinkExpired)
}

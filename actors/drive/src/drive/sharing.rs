//! Shared folders and files: their members in the drive of the owner, and a note of each in the drive of the member.

use base::accounts::api::{Profile, UserId};
use base::page::{PageLimit, fill, page};
use entity::{
    Answer, Handle, Id, Never, Offset, Operating, Operation, ProblemClass, Refusal, Stop, Table,
    data,
};
use social::blocks::api::{BlockedError, check_blocked, hidden};
use social::notifications::api::{InboxId, Notice, Notify};

use crate::drive::access::DriveScope;
use crate::drive::api::{
    ChangeLog, DriveError, DriveId, DrivePath, EntryId, LINKS_MAX, MEMBERS_MAX, Role, ShareKey,
};
use crate::drive::links::Links;
use crate::drive::state::{Cx, Drive};
use crate::drive::tree::{DriveNode, rows_of};

/// The members of each shared folder.
pub(super) enum Members {}

impl Table for Members {
    const NAME: &'static str = "members";
    const TAG: u8 = 8;
    type Key = (EntryId, Id);
    type Row = Member;
}

#[data]
#[derive(Copy)]
pub(super) struct Member {
    pub(super) role: Role,
    /// The last change before they joined.
    pub(super) since: Offset,
}

/// The folders of others that the owner of this drive is a member of, each with its owner.
pub(super) enum Shares {}

impl Table for Shares {
    const NAME: &'static str = "shares";
    const TAG: u8 = 9;
    type Key = EntryId;
    type Row = UserId;
}

/// Shares a folder or a file with an account, which is notified, or changes its role.
#[data]
pub struct ShareDriveFolder {
    /// The folder or file.
    pub path: DrivePath,
    /// The account.
    pub user: UserId,
    /// `viewer` or `editor`.
    pub role: Role,
}

/// Ends the access of a member at once. A repeat changes nothing.
#[data]
pub struct UnshareDriveFolder {
    /// The folder or file.
    pub path: DrivePath,
    /// The member.
    pub user: UserId,
}

/// Leaves a shared folder. A repeat changes nothing.
#[data]
#[derive(Copy)]
pub(super) struct LeaveDriveShare {
    /// Which one.
    share: ShareKey,
}

/// Removes a member who has left, or whose account is deleted.
#[data]
#[derive(Copy)]
pub struct ForgetMember {
    /// The folder or file.
    pub entry: EntryId,
    /// The member.
    pub user: UserId,
}

/// Notes that the owner of this drive is a member of a folder, or no longer.
#[data]
#[derive(Copy)]
pub struct NoteShare {
    /// The folder or file.
    pub entry: EntryId,
    /// Its owner; none when the membership has ended.
    pub owner: Option<UserId>,
}

/// Asks for the members of a folder or file of one's own.
#[data]
pub struct ListDriveMembers {
    /// The folder or file.
    pub path: DrivePath,
}

/// The members of a folder or file.
#[data]
pub struct DriveMembers {
    /// At most 100.
    pub items: Vec<DriveMember>,
}

/// A member of a folder.
#[data]
#[derive(Copy)]
pub struct DriveMember {
    /// Who.
    pub user: UserId,
    /// What they may do.
    pub role: Role,
}

/// Asks for the folders and files that others share with the caller.
#[data]
#[derive(Copy)]
pub struct PageShares {
    /// The `next` of the page before.
    pub cursor: Option<EntryId>,
    /// Most folders wanted.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Notes of shared folders. Their owners say whether they still hold.
#[data]
pub struct SharePage {
    /// At most as many as wanted.
    pub shares: Vec<ShareKey>,
    /// Where to go on, when there are more.
    pub next: Option<EntryId>,
}

/// Asks for a shared folder.
#[data]
#[derive(Copy)]
pub struct ReadShare {
    /// Which one.
    pub share: ShareKey,
}

/// A folder or file that another account shares with the caller.
#[data(version = 2)]
pub struct SharedFolder {
    /// What requests for it carry.
    pub share: ShareKey,
    /// Whose it is.
    pub owner: UserId,
    /// Its name, at most 255 characters.
    pub name: String,
    /// What the caller may do.
    pub role: Role,
    /// Whether it is a single file. Its path is then `/`.
    pub is_file: bool,
}

/// Folders and files that others share with the caller.
#[data]
pub(super) struct SharedFolders {
    /// At most as many as wanted.
    items: Vec<SharedFolder>,
    /// Where to go on (`cursor`), when there are more.
    next: Option<EntryId>,
}

/// Asks for the folders and files that others share with the caller.
#[data]
#[serde(transparent)]
pub(super) struct ListDriveShares(PageShares);

impl Operation for ShareDriveFolder {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [DriveError::PROBLEMS, BlockedError::PROBLEMS, <Profile as entity::Query>::Error::PROBLEMS]
            .concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let own = DriveId(UserId(cx.account()?));
        cx.ask(&self.user, &Profile {})??;
        check_blocked(self.user, cx)?;
        Ok(cx.call(&own, self)??)
    }
}

impl Operation for LeaveDriveShare {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let leave = ForgetMember { entry: self.share.entry, user: UserId(cx.account()?) };
        Ok(cx.call(&DriveId(self.share.owner), &leave)??)
    }
}

impl Operation for ListDriveShares {
    type Reply = SharedFolders;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<SharedFolders, Stop> {
        let own = DriveId(UserId(cx.account()?));
        let (shares, next) = fill(self.0.cursor, self.0.limit, |cursor, limit| {
            let SharePage { shares, next } = cx.ask(&own, &PageShares { cursor, limit })??;
            let hidden = hidden(&shares.iter().map(|it| it.owner).collect(), cx)?;
            let owners = cx.ask_many_recent(shares.iter().map(|it| (it.owner, Profile {})))?;
            let shown = shares
                .into_iter()
                .zip(owners)
                .filter(|(it, owner)| owner.is_ok() && !hidden.contains(&it.owner));
            let found =
                cx.ask_many(shown.map(|(share, _)| (DriveId(share.owner), ReadShare { share })))?;
            Ok((found.into_iter().flatten().collect(), next))
        })?;
        Ok(SharedFolders { items: shares, next })
    }
}

impl Handle<ShareDriveFolder> for Drive {
    fn handle(&mut self, share: ShareDriveFolder, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        let (ShareDriveFolder { path, user, role }, owner) = (share, cx.key().0);
        let node = DriveScope::open(None, Role::Owner, cx)?.find_below(&path, cx)?;
        let before = cx.get::<Members>(&(node.id, user.0));
        let is_full =
            before.is_none() && rows_of::<Members>(node.id, MEMBERS_MAX, cx).len() == MEMBERS_MAX;
        if is_full || user == owner || !matches!(role, Role::Viewer | Role::Editor) {
            return Err(DriveError::Member);
        }

        if role == Role::Viewer {
            self.unlock_member(node.id, user, cx);
        }
        let since = before.map_or_else(|| cx.last::<ChangeLog>(), |it| it.since);
        cx.put::<Members>(&(node.id, user.0), &Member { role, since });
        mark_shared(node.id, cx);
        cx.send(&DriveId(user), &NoteShare { entry: node.id, owner: Some(owner) });
        if before.is_none() {
            let notice = Notice { excerpt: node.entry.name, ..notice(owner, node.id) };
            cx.send(&InboxId(user), &Notify { notice });
        }
        Ok(())
    }
}

impl Handle<UnshareDriveFolder> for Drive {
    fn handle(&mut self, it: UnshareDriveFolder, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&it.path, cx)?.id;
        let Ok(()) = self.handle(ForgetMember { entry, user: it.user }, cx);
        Ok(())
    }
}

impl Handle<ForgetMember> for Drive {
    fn handle(
        &mut self,
        ForgetMember { entry, user }: ForgetMember,
        cx: &mut Cx<'_>,
    ) -> Result<(), Never> {
        if cx.get::<Members>(&(entry, user.0)).is_some() {
            remove_member(entry, user, cx);
            self.unpin((entry, user.0), cx);
            self.unlock_member(entry, user, cx);
            mark_shared(entry, cx);
        }
        Ok(())
    }
}

impl Handle<NoteShare> for Drive {
    fn handle(&mut self, note: NoteShare, cx: &mut Cx<'_>) -> Result<(), Never> {
        match note.owner {
            Some(owner) => cx.put::<Shares>(&note.entry, &owner),
            None => cx.remove::<Shares>(&note.entry),
        }
        Ok(())
    }
}

impl Answer<ListDriveMembers> for Drive {
    fn answer(&self, list: ListDriveMembers, cx: &Cx<'_>) -> Result<DriveMembers, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&list.path, cx)?.id;
        let members = rows_of::<Members>(entry, MEMBERS_MAX, cx).into_iter();
        let members = members.map(|(user, it)| DriveMember { user: UserId(user), role: it.role });
        Ok(DriveMembers { items: members.collect() })
    }
}

impl Answer<PageShares> for Drive {
    fn answer(&self, list: PageShares, cx: &Cx<'_>) -> Result<SharePage, Never> {
        let rows = cx
            .scan_back::<Shares>(&list.cursor.unwrap_or(EntryId(Id::MAX)), list.limit.items() + 1);
        let (rows, next) = page(rows, list.limit.items());
        Ok(SharePage {
            shares: rows.into_iter().map(|(entry, owner)| ShareKey::of(owner, entry)).collect(),
            next,
        })
    }
}

impl Answer<ReadShare> for Drive {
    fn answer(
        &self,
        ReadShare { share }: ReadShare,
        cx: &Cx<'_>,
    ) -> Result<SharedFolder, DriveError> {
        let DriveScope { root, role, .. } = DriveScope::open(Some(share), Role::Viewer, cx)?;
        let is_file = !root.is_folder();
        Ok(SharedFolder { share, owner: share.owner, name: root.entry.name, role, is_file })
    }
}

/// Notes in an entry whether it has members or links.
pub(super) fn mark_shared(entry: EntryId, cx: &mut Cx<'_>) {
    let Some(mut node) = DriveNode::get(entry, cx) else { return };
    let was_shared = node.entry.is_shared;
    node.entry.is_shared =
        rows_of::<Members>(entry, 1, cx).len() + rows_of::<Links>(entry, 1, cx).len() > 0;
    // Devices merge no other folder into one that is shared.
    if node.entry.is_shared != was_shared && node.entry.parent.is_some() {
        node.publish(cx);
    } else {
        node.save(cx);
    }
    node.relabel(cx);
}

/// Removes all members and links of an entry that is gone.
pub(super) fn unshare(entry: EntryId, cx: &mut Cx<'_>) {
    for (link, _) in rows_of::<Links>(entry, LINKS_MAX, cx) {
        cx.remove::<Links>(&(entry, link));
    }
    for (user, _) in rows_of::<Members>(entry, MEMBERS_MAX, cx) {
        remove_member(entry, UserId(user), cx);
    }
}

fn remove_member(entry: EntryId, user: UserId, cx: &mut Cx<'_>) {
    cx.remove::<Members>(&(entry, user.0));
    cx.send(&DriveId(user), &NoteShare { entry, owner: None });
    cx.send(&InboxId(user), &notice(cx.key().0, entry).withdrawn());
}

/// The notice for a new member, without the name.
fn notice(owner: UserId, entry: EntryId) -> Notice {
    let link = Some(format!("/drive?share={}", ShareKey::of(owner, entry)));
    Notice { actor: Some(owner), link, ..Notice::new("drive_share", entry.to_string()) }
}

//! Sharing of files and folders: members, links, and the revisions that are pinned for them.

use std::collections::BTreeMap;

use base::accounts::api::{Password, PasswordError, Profile, UserId};
use base::page::{PageLimit, fill};
use entity::builtin::prelude::*;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use social::blocks::api::{BlockedError, check_blocked, hidden};
use social::notifications::api::{InboxId, Notice, Notify};

use crate::drive::access::{DriveScope, find_link, open_drive};
use crate::drive::blocks::refer;
use crate::drive::content::BlockHash;
use crate::drive::path::DrivePath;
use crate::drive::tables::{
    ChangeLog, Cx, Drive, DriveMemberRow, DriveNode, LinkSecrets, Links, Members, Pins, ROOT,
    Replaced, Shares, StoredLink, digest_of, locate, rows_of,
};
use crate::drive::types::{
    COMMITTED_MAX, DriveError, DriveId, EntryId, LINKS_MAX, LockConflictScope, MEMBERS_MAX,
    Revision, RevisionId, Role, ShareKey, check_batch,
};

/// Shares a folder or a file with an account, which is notified, or changes its role.
#[data(json)]
pub struct ShareDriveFolder {
    /// The folder or file.
    pub path: DrivePath,
    /// The account.
    pub user: UserId,
    /// `viewer` or `editor`.
    pub role: Role,
}

/// The members of a folder or file.
#[data(json)]
pub struct DriveMembers {
    /// At most 100.
    pub items: Vec<DriveMember>,
}

/// A member of a folder.
#[data(json)]
#[derive(Copy)]
pub struct DriveMember {
    /// Who.
    pub user: UserId,
    /// What they may do.
    pub role: Role,
}

/// A folder or file that another account shares with the caller.
#[data(json, version = 2)]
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
#[json]
pub(super) struct SharedFolders {
    /// At most as many as wanted.
    items: Vec<SharedFolder>,
    /// Where to go on (`cursor`), when there are more.
    next: Option<EntryId>,
}

/// Asks for the folders and files that others share with the caller.
#[json]
#[serde(transparent)]
pub(super) struct ListDriveShares(PageShares);

#[operation(errors(DriveError, BlockedError, <Profile as entity::Query>::Error::PROBLEMS))]
async fn share_drive_folder(
    request: &ShareDriveFolder,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let own = DriveId(UserId(cx.account()?));
    cx.ask(&request.user, &Profile {}).await?;
    check_blocked(request.user, cx).await?;
    cx.call(&own, request).await
}

/// Leaves a shared folder. A repeat changes nothing.
#[operation]
#[derive(Copy)]
async fn leave_drive_share(
    cx: &RequestContext,
    /// Which one.
    share: ShareKey,
) -> Result<(), Problem> {
    let leave = ForgetMember { entry: share.entry, user: UserId(cx.account()?) };
    cx.call(&DriveId(share.owner), &leave).await
}

#[operation]
async fn list_drive_shares(
    request: &ListDriveShares,
    cx: &RequestContext,
) -> Result<SharedFolders, Problem> {
    let own = DriveId(UserId(cx.account()?));
    let (shares, next) = fill(request.0.cursor, request.0.limit, async |cursor, limit| {
        let Page { items: shares, next } = cx.ask(&own, &PageShares { cursor, limit }).await?;
        let hidden = hidden(&shares.iter().map(|it| it.owner).collect(), cx).await?;
        let owners = cx.ask_many_recent(shares.iter().map(|it| (it.owner, Profile {}))).await?;
        let questions: Vec<_> = shares
            .into_iter()
            .zip(owners)
            .filter(|(it, owner)| owner.is_ok() && !hidden.contains(&it.owner))
            .map(|(share, _)| (DriveId(share.owner), ReadShare { share }))
            .collect();
        let found = cx.ask_many(questions).await?;
        Ok((found.into_iter().flatten().collect(), next))
    })
    .await?;
    Ok(SharedFolders { items: shares, next })
}

#[handlers(sharing)]
impl Drive {
    #[command(18)]
    fn share_drive_folder(
        &mut self,
        share: ShareDriveFolder,
        cx: &mut Context,
    ) -> Result<(), DriveError> {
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
        cx.put::<Members>(&(node.id, user.0), &DriveMemberRow { role, since });
        mark_shared(node.id, cx);
        cx.send(&DriveId(user), &NoteShare { entry: node.id, owner: Some(owner) });
        if before.is_none() {
            let notice = Notice { excerpt: node.entry.name, ..notice(owner, node.id) };
            cx.send(&InboxId(user), &Notify { notice });
        }
        Ok(())
    }

    /// Ends the access of a member at once. A repeat changes nothing.
    #[command(19, frees_space, json)]
    fn unshare_drive_folder(
        &mut self,
        cx: &mut Context,
        /// The folder or file.
        path: DrivePath,
        /// The member.
        user: UserId,
    ) -> Result<(), DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&path, cx)?.id;
        self.forget_member(cx, entry, user);
        Ok(())
    }

    /// Removes a member who has left, or whose account is deleted.
    #[command(20, frees_space)]
    #[derive(Copy)]
    fn forget_member(&mut self, cx: &mut Context, entry: EntryId, user: UserId) {
        if cx.get::<Members>(&(entry, user.0)).is_some() {
            remove_member(entry, user, cx);
            self.unpin((entry, user.0), cx);
            self.unlock_member(entry, user, cx);
            mark_shared(entry, cx);
        }
    }

    /// Notes that the owner of this drive is a member of a folder, or no longer.
    #[command(21)]
    #[derive(Copy)]
    fn note_share(
        &mut self,
        cx: &mut Context,
        entry: EntryId,
        /// Its owner; none when the membership has ended.
        owner: Option<UserId>,
    ) {
        match owner {
            Some(owner) => cx.put::<Shares>(&entry, &owner),
            None => cx.remove::<Shares>(&entry),
        }
    }

    /// Asks for the members of a folder or file of one's own.
    #[query(10, json)]
    fn list_drive_members(
        &self,
        cx: &Context,
        /// The folder or file.
        path: DrivePath,
    ) -> Result<DriveMembers, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&path, cx)?.id;
        let members = rows_of::<Members>(entry, MEMBERS_MAX, cx).into_iter();
        let members = members.map(|(user, it)| DriveMember { user: UserId(user), role: it.role });
        Ok(DriveMembers { items: members.collect() })
    }

    /// Asks for the folders and files that others share with the caller.
    #[query(11, json)]
    #[derive(Copy)]
    fn page_shares(
        &self,
        cx: &Context,
        /// The `next` of the page before.
        cursor: Option<EntryId>,
        /// Most folders wanted.
        #[serde(default)]
        limit: PageLimit,
    ) -> Page<ShareKey, EntryId> {
        let rows = cx.scan_back::<Shares>(&cursor.unwrap_or(EntryId(Id::MAX)), limit.items() + 1);
        Page::of_rows(rows, limit.items()).map(|(entry, owner)| ShareKey::of(owner, entry))
    }

    /// Reads a shared folder.
    #[query(12)]
    #[derive(Copy)]
    fn read_share(&self, cx: &Context, share: ShareKey) -> Result<SharedFolder, DriveError> {
        let DriveScope { root, role, .. } = DriveScope::open(Some(share), Role::Viewer, cx)?;
        let is_file = !root.is_folder();
        Ok(SharedFolder { share, owner: share.owner, name: root.entry.name, role, is_file })
    }

    /// Adds a link.
    #[command(22)]
    #[data(secret)]
    fn add_link(
        &mut self,
        cx: &mut Context,
        path: DrivePath,
        /// The secret of the link.
        link: Id,
        secrets: LinkSecrets,
    ) -> Result<DriveLink, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find_below(&path, cx)?.id;
        if secrets.expires_at.is_some_and(|it| it <= cx.now()) {
            return Err(DriveError::Expiry);
        }
        if rows_of::<Links>(entry, LINKS_MAX, cx).len() == LINKS_MAX {
            return Err(DriveError::LinksFull);
        }

        let mut row = StoredLink::from(secrets.clone());
        let key = Links::conceal_key((entry, link), &mut row);
        cx.put::<Links>(&key, &row);
        mark_shared(entry, cx);
        Ok(secrets.show(ShareKey { link: Some(link), ..ShareKey::of(cx.key().0, entry) }))
    }

    /// Deletes a link of one's own: it stops working at once. A repeat changes nothing.
    #[command(23, frees_space, json)]
    #[derive(Copy)]
    fn delete_drive_link(
        &mut self,
        cx: &mut Context,
        /// Which one.
        share: ShareKey,
    ) {
        if let Some(link) = share.link {
            let keys = link_keys(share.entry, cx);
            for digest in [link, digest_of(link)].into_iter().filter(|it| keys.contains_key(it)) {
                self.unpin((share.entry, digest), cx);
            }
            cx.remove::<Links>(&(share.entry, link));
            cx.remove::<Links>(&(share.entry, digest_of(link)));
            mark_shared(share.entry, cx);
        }
    }

    /// Asks for the links to a file or folder of one's own.
    #[query(13, json)]
    fn list_drive_links(
        &self,
        cx: &Context,
        /// The file or folder.
        path: DrivePath,
    ) -> Result<DriveLinks, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&path, cx)?.id;
        let links = rows_of::<Links>(entry, LINKS_MAX, cx).into_iter();
        let show = |(id, row): (Id, StoredLink)| DriveLink {
            share: row.key((entry, id), cx),
            has_password: row.password.is_some(),
            expires_at: row.expires_at,
        };
        let mut links: Vec<_> = links.map(show).collect();
        links.sort_by_key(|it| it.share.link);
        Ok(DriveLinks { items: links })
    }

    /// Reads the secrets that guard a link that has not expired.
    #[query(14)]
    #[derive(Copy)]
    fn read_link_secrets(&self, cx: &Context, share: ShareKey) -> Result<LinkSecrets, DriveError> {
        find_link(share, cx)
    }

    /// Announces that the next content of some files may be another document. The write that brings it pins their links and
    /// members to the revision before, and notifies the owner. A repeat changes nothing.
    #[command(34)]
    #[data(json, release = 5)]
    fn pin_drive_files(
        &mut self,
        cx: &mut Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// At most 100.
        entries: Vec<EntryId>,
    ) -> Result<(), DriveError> {
        check_batch(entries.len(), COMMITTED_MAX)?;
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        for entry in entries {
            let path = locate(entry, scope.root.id, cx).ok_or(DriveError::Changed)?.path;
            let node = scope.find_editable(&path, cx)?;
            self.check_locks(&scope, &path, LockConflictScope::Content, &[], cx)?;
            node.entry.file.ok_or(DriveError::NotFile)?;
            cx.put::<Replaced>(&entry, &());
        }
        Ok(())
    }

    /// Lets a pinned link or member have the current revision of one's own file, and later ones. A repeat changes nothing.
    #[command(35)]
    #[data(json, release = 5)]
    fn delete_drive_pin(
        &mut self,
        cx: &mut Context,
        /// The file.
        path: DrivePath,
        /// The pin.
        pin: Id,
        /// Refuses unless this is the current revision.
        base: RevisionId,
    ) -> Result<(), DriveError> {
        let node = DriveScope::open(None, Role::Owner, cx)?.find(&path, cx)?;
        let (key, current) = ((node.id, pin), node.entry.file.ok_or(DriveError::NotFile)?);
        if cx.get::<Pins>(&key).is_none() {
            return Ok(());
        }
        if current.revision != base {
            return Err(DriveError::Changed);
        }

        self.unpin(key, cx);
        // The owner has confirmed this revision, and none of those in between.
        if let Some(member) = cx.get::<Members>(&key) {
            let since = cx.last::<ChangeLog>();
            cx.put::<Members>(&key, &DriveMemberRow { since, ..member });
        }
        Ok(())
    }

    /// Asks for the links and members of one's own file that are pinned to a revision.
    #[query(21)]
    #[data(json, release = 5)]
    fn list_drive_pins(
        &self,
        cx: &Context,
        /// The file.
        path: DrivePath,
    ) -> Result<DrivePins, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&path, cx)?.id;
        let links = link_keys(entry, cx);
        let show = |(pin, file)| {
            let share = links.get(&pin).copied();
            DrivePin { pin, share, user: share.is_none().then_some(UserId(pin)), file }
        };
        Ok(DrivePins {
            items: rows_of::<Pins>(entry, PINS_MAX, cx).into_iter().map(show).collect(),
        })
    }
}

/// Notes in an entry whether it has members or links.
fn mark_shared(entry: EntryId, cx: &mut Cx<'_>) {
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

// Links: a secret that lets anyone read a file or folder, perhaps with a password and until some time.

/// A link.
#[data(json)]
pub struct DriveLink {
    /// What visitors send with each request.
    pub share: ShareKey,
    /// Whether they have to unlock it first.
    pub has_password: bool,
    /// When it stops working, if ever.
    pub expires_at: Option<Time>,
}

/// The links to a file or folder.
#[data(json)]
pub struct DriveLinks {
    /// At most 100.
    pub items: Vec<DriveLink>,
}

/// Creates a link by which anyone reads a file, or a folder with all that is in it.
#[operation(errors(DriveError, PasswordError))]
async fn create_drive_link(
    cx: &RequestContext,
    /// The file or folder.
    path: DrivePath,
    /// What visitors have to know as well.
    password: Option<Password>,
    /// When it stops working; never when not given.
    expires_at: Option<Time>,
) -> Result<DriveLink, Problem> {
    let own = DriveId(UserId(cx.account()?));
    password.as_ref().map(Password::check).transpose()?;
    let password = match password {
        Some(password) => Some(password.hash(cx).await?),
        None => None,
    };
    let secret = cx.secret().await?;
    let [link, proof] = [0, 1].map(|at| Id(u128::from_be_bytes(secret.as_chunks().0[at])));
    let secrets = LinkSecrets { password, proof, expires_at };
    cx.call(&own, &AddLink { path, link, secrets }).await
}

/// Exchanges the password of a link for a `share` that works without it.
#[operation(errors(DriveError))]
async fn unlock_drive_link(
    cx: &RequestContext,
    /// The link.
    share: ShareKey,
    /// Its password.
    password: Password,
) -> Result<DriveLink, Problem> {
    let drive = open_drive(Some(share), cx).await?;
    let secrets = cx.ask(&drive, &ReadLinkSecrets { share }).await?;
    if let Some(hash) = &secrets.password
        && !password.matches(hash, cx).await?
    {
        return Err(DriveError::LinkPassword.into());
    }
    Ok(secrets.show(ShareKey { proof: Some(secrets.proof), ..share }))
}

impl LinkSecrets {
    fn show(&self, share: ShareKey) -> DriveLink {
        DriveLink { share, has_password: self.password.is_some(), expires_at: self.expires_at }
    }
}

/// The links of an entry, by the digests of their secrets.
fn link_keys(entry: EntryId, cx: &Cx<'_>) -> BTreeMap<Id, ShareKey> {
    let links = rows_of::<Links>(entry, LINKS_MAX, cx).into_iter();
    let digest = |id, row: &StoredLink| if row.link.is_some() { id } else { digest_of(id) };
    links.map(|(id, row)| (digest(id, &row), row.key((entry, id), cx))).collect()
}

// Pins: when another file takes the place of a shared one, its links and members keep the revision that they had.
//
// Editors save by replacing a file, and people put other documents under old names in the same way. The two are
// indistinguishable, so the owner confirms it for each link and member.

/// Most pins of a file.
const PINS_MAX: usize = LINKS_MAX + MEMBERS_MAX;

/// Effects after which a commit pins no further file. They are about 2,000 pins, half of the rows that a command may write.
const BATCH_BYTES_MAX: usize = 250_000;

/// Longest link of a notification, in bytes.
const NOTICE_LINK_BYTES_MAX: usize = 300;

/// The pins of a file.
#[data(json)]
pub struct DrivePins {
    /// At most 200.
    pub items: Vec<DrivePin>,
}

/// A link or member that gets no later revisions of a file.
#[data(json)]
#[derive(Copy)]
pub struct DrivePin {
    /// Names the pin within its file.
    pub pin: Id,
    /// The link, if it is one.
    pub share: Option<ShareKey>,
    /// The member, if it is one.
    pub user: Option<UserId>,
    /// What they get.
    pub file: Revision,
}

impl Drive {
    /// Removes the pins of a file that is gone.
    pub(super) fn unpin_all(&mut self, entry: EntryId, cx: &mut Cx<'_>) {
        for (holder, _) in rows_of::<Pins>(entry, PINS_MAX, cx) {
            self.unpin((entry, holder), cx);
        }
        take_announcement(entry, cx);
    }

    /// Removes the pin of a link or member, if it has one.
    fn unpin(&mut self, (entry, holder): (EntryId, Id), cx: &mut Cx<'_>) {
        let Some(file) = cx.get::<Pins>(&(entry, holder)) else { return };
        cx.remove::<Pins>(&(entry, holder));
        self.release(file.content, cx);
        if rows_of::<Pins>(entry, PINS_MAX, cx).iter().all(|it| it.1.revision != file.revision) {
            cx.send(&InboxId(cx.key().0), &pinned_notice(entry, file.revision).withdrawn());
        }
    }
}

/// Whether another file may become the next revision of this one. Pins begin with release 5.
pub(super) fn is_replaceable(node: &DriveNode, cx: &Cx<'_>) -> bool {
    !node.entry.is_shared || cx.release().is_finalized()
}

/// Pins the links and members of a file that is about to get the content of another one.
pub(super) fn pin_before(
    node: &DriveNode,
    content: BlockHash,
    cx: &mut Cx<'_>,
) -> Result<(), DriveError> {
    let differs = node.entry.file.is_some_and(|it| it.content != content);
    if differs { pin(node, cx) } else { Ok(()) }
}

/// Pins the links and members of a file that is about to get other content, if [`PinDriveFiles`] has announced that.
pub(super) fn pin_if_announced(node: &DriveNode, cx: &mut Cx<'_>) -> Result<(), DriveError> {
    if cx.get::<Replaced>(&node.id).is_none() {
        return Ok(());
    }
    if cx.effects_bytes() > BATCH_BYTES_MAX {
        return Err(DriveError::Batch { most: 1 });
    }
    pin(node, cx)
}

fn take_announcement(entry: EntryId, cx: &mut Cx<'_>) {
    if cx.get::<Replaced>(&entry).is_some() {
        cx.remove::<Replaced>(&entry);
    }
}

fn pin(node: &DriveNode, cx: &mut Cx<'_>) -> Result<(), DriveError> {
    let file = node.entry.file.ok_or(DriveError::NotFile)?;
    take_announcement(node.id, cx);
    if !node.entry.is_shared {
        return Ok(());
    }
    if !is_replaceable(node, cx) {
        return Err(DriveError::NotFinalized);
    }
    let members = rows_of::<Members>(node.id, MEMBERS_MAX, cx).into_iter().map(|it| it.0);
    let mut holders: Vec<_> = link_keys(node.id, cx).into_keys().chain(members).collect();
    let pinned = rows_of::<Pins>(node.id, PINS_MAX, cx);
    holders.retain(|holder| pinned.iter().all(|it| it.0 != *holder));

    for holder in &holders {
        refer(file.content, cx)?;
        cx.put::<Pins>(&(node.id, *holder), &file);
    }
    if !holders.is_empty() {
        let link = locate(node.id, ROOT, cx).map(|it| page_of(&it.path));
        let excerpt = node.entry.name.clone();
        let notice = Notice { excerpt, link, ..pinned_notice(node.id, file.revision) };
        cx.send(&InboxId(cx.key().0), &Notify { notice });
    }
    Ok(())
}

/// The notice for the owner, without name and link.
fn pinned_notice(entry: EntryId, revision: RevisionId) -> Notice {
    Notice::new("drive_pin", format!("{entry}.{revision}"))
}

/// The app's page of a path, or of the nearest folder above it that a notification can link to.
fn page_of(path: &DrivePath) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.');
    let mut page = "/drive?path=".to_owned();
    for name in path.names() {
        let encoded = utf8_percent_encode(name, ESCAPED).to_string();
        if page.len() + 1 + encoded.len() > NOTICE_LINK_BYTES_MAX {
            break;
        }
        page.extend(["/", &encoded]);
    }
    page
}

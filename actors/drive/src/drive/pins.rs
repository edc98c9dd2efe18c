//! Pins: when another file takes the place of a shared one, its links and members keep the revision that they had.
//!
//! Editors save by replacing a file, and people put other documents under old names in the same way. Nothing tells the two
//! apart, so the owner is asked, for each link and member.

use base::accounts::api::UserId;
use entity::{Answer, Handle, Id, Table, data};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use social::notifications::api::{InboxId, Notice, Notify};

use crate::drive::access::DriveScope;
use crate::drive::api::{
    BlockHash, COMMITTED_MAX, ChangeLog, DriveError, DrivePath, EntryId, LINKS_MAX, MEMBERS_MAX,
    Revision, RevisionId, Role, ShareKey,
};
use crate::drive::blocks::{check_batch, refer};
use crate::drive::links::link_keys;
use crate::drive::locks::LockReach;
use crate::drive::sharing::{Member, Members};
use crate::drive::state::{Cx, Drive, ROOT};
use crate::drive::tree::{DriveNode, locate, rows_of};

/// Most pins of a file.
const PINS_MAX: usize = LINKS_MAX + MEMBERS_MAX;

/// Effects after which a commit pins no further file. They are about 2,000 pins, half of the rows that a command may write.
const BATCH_BYTES_MAX: usize = 250_000;

/// Longest link of a notification, in bytes.
const NOTICE_LINK_BYTES_MAX: usize = 300;

/// The pinned revisions of each file, by the id of a member or the digest of a link. Each has a reference to its content.
pub(super) enum Pins {}

impl Table for Pins {
    const NAME: &'static str = "pins";
    const TAG: u8 = 16;
    type Key = (EntryId, Id);
    type Row = Revision;
}

/// The files whose next content may be another document.
pub(super) enum Replaced {}

impl Table for Replaced {
    const NAME: &'static str = "replaced";
    const TAG: u8 = 17;
    type Key = EntryId;
    type Row = ();
}

/// Announces that the next content of some files may be another document. The write that brings it pins their links and
/// members to the revision before, and notifies the owner. A repeat changes nothing.
#[data(release = 5)]
pub struct PinDriveFiles {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// At most 100.
    pub entries: Vec<EntryId>,
}

/// Asks for the links and members of one's own file that are pinned to a revision.
#[data(release = 5)]
pub struct ListDrivePins {
    /// The file.
    pub path: DrivePath,
}

/// The pins of a file.
#[data]
pub struct DrivePins {
    /// At most 200.
    pub items: Vec<DrivePin>,
}

/// A link or member that gets no later revisions of a file.
#[data]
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

/// Lets a pinned link or member have the current revision of one's own file, and later ones. A repeat changes nothing.
#[data(release = 5)]
pub struct DeleteDrivePin {
    /// The file.
    pub path: DrivePath,
    /// The pin.
    pub pin: Id,
    /// Refuses unless this is the current revision.
    pub base: RevisionId,
}

impl Handle<PinDriveFiles> for Drive {
    fn handle(&mut self, it: PinDriveFiles, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        check_batch(it.entries.len(), COMMITTED_MAX)?;
        let scope = DriveScope::open(it.share, Role::Editor, cx)?;
        for entry in it.entries {
            let path = locate(entry, scope.root.id, cx).ok_or(DriveError::Changed)?.path;
            let node = scope.find_editable(&path, cx)?;
            self.check_locks(&scope, &path, LockReach::Content, &[], cx)?;
            node.entry.file.ok_or(DriveError::NotFile)?;
            cx.put::<Replaced>(&entry, &());
        }
        Ok(())
    }
}

impl Handle<DeleteDrivePin> for Drive {
    fn handle(&mut self, it: DeleteDrivePin, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        let node = DriveScope::open(None, Role::Owner, cx)?.find(&it.path, cx)?;
        let (key, current) = ((node.id, it.pin), node.entry.file.ok_or(DriveError::NotFile)?);
        if cx.get::<Pins>(&key).is_none() {
            return Ok(());
        }
        if current.revision != it.base {
            return Err(DriveError::Changed);
        }

        self.unpin(key, cx);
        // The owner has confirmed this revision, and none of those in between.
        if let Some(member) = cx.get::<Members>(&key) {
            let since = cx.last::<ChangeLog>();
            cx.put::<Members>(&key, &Member { since, ..member });
        }
        Ok(())
    }
}

impl Answer<ListDrivePins> for Drive {
    fn answer(&self, list: ListDrivePins, cx: &Cx<'_>) -> Result<DrivePins, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&list.path, cx)?.id;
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

impl Drive {
    /// Removes the pins of a file that is gone.
    pub(super) fn unpin_all(&mut self, entry: EntryId, cx: &mut Cx<'_>) {
        for (holder, _) in rows_of::<Pins>(entry, PINS_MAX, cx) {
            self.unpin((entry, holder), cx);
        }
        take_announcement(entry, cx);
    }

    /// Removes the pin of a link or member, if it has one.
    pub(super) fn unpin(&mut self, (entry, holder): (EntryId, Id), cx: &mut Cx<'_>) {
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

/// What the owner is told, without name and link.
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

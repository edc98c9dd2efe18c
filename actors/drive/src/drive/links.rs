//! Links: a secret that lets anyone read a file or folder, perhaps with a password and until some time.

use std::collections::BTreeMap;

use base::accounts::api::{Password, PasswordError, PasswordHash, UserId};
use entity::digest::sha256;
use entity::sealing::Credentials;
use entity::{
    Answer, Handle, Id, Never, Operating, Operation, ProblemClass, Refusal, Stop, Table, Time, data,
};

use crate::drive::access::DriveScope;
use crate::drive::api::{
    DriveError, DriveId, DrivePath, EntryId, LINKS_MAX, Role, ShareKey, open_drive,
};
use crate::drive::sharing::mark_shared;
use crate::drive::state::{Cx, Drive};
use crate::drive::tree::rows_of;

/// The links of each entry, by the digest of their secret.
pub(super) enum Links {}

impl Table for Links {
    const NAME: &'static str = "links";
    const TAG: u8 = 10;
    type Key = (EntryId, Id);
    type Row = StoredLink;
    const CREDENTIALS: Credentials<StoredLink> = Some(|row, visit| {
        if let Some(link) = &mut row.link {
            visit("drive link", link);
        }
        visit("its proof of the password", &mut row.proof);
    });

    fn conceal_key((entry, key): (EntryId, Id), row: &mut StoredLink) -> (EntryId, Id) {
        if row.link.is_some() {
            return (entry, key);
        }
        row.link = Some(key.to_string());
        (entry, digest_of(key))
    }
}

/// A link with its [`LinkSecrets`]. Its ids are texts, which do not parse while they are locked.
#[data(secret, version = 2, previous = LinkSecrets)]
pub(super) struct StoredLink {
    /// Its secret. Older rows lack it: there it is in the key.
    link: Option<String>,
    password: Option<PasswordHash>,
    proof: String,
    expires_at: Option<Time>,
}

/// What guards a link.
#[data(secret)]
pub struct LinkSecrets {
    /// The hash of its password, if it has one.
    pub password: Option<PasswordHash>,
    /// What the password yields.
    pub proof: Id,
    /// When it stops working, if ever.
    pub expires_at: Option<Time>,
}

/// Creates a link by which anyone reads a file, or a folder with all that is in it.
#[data]
pub(super) struct CreateDriveLink {
    /// The file or folder.
    path: DrivePath,
    /// What visitors have to know as well.
    password: Option<Password>,
    /// When it stops working; never when not given.
    expires_at: Option<Time>,
}

/// Adds a link.
#[data(secret)]
pub struct AddLink {
    /// The file or folder.
    pub path: DrivePath,
    /// Its secret.
    pub link: Id,
    /// What guards it.
    pub secrets: LinkSecrets,
}

/// A link.
#[data]
pub struct DriveLink {
    /// What visitors send with each request.
    pub share: ShareKey,
    /// Whether they have to unlock it first.
    pub has_password: bool,
    /// When it stops working, if ever.
    pub expires_at: Option<Time>,
}

/// Asks for the links to a file or folder of one's own.
#[data]
pub struct ListDriveLinks {
    /// The file or folder.
    pub path: DrivePath,
}

/// The links to a file or folder.
#[data]
pub struct DriveLinks {
    /// At most 100.
    pub items: Vec<DriveLink>,
}

/// Deletes a link of one's own: it stops working at once. A repeat changes nothing.
#[data]
#[derive(Copy)]
pub struct DeleteDriveLink {
    /// Which one.
    pub share: ShareKey,
}

/// Exchanges the password of a link for a `share` that works without it.
#[data]
pub(super) struct UnlockDriveLink {
    /// The link.
    share: ShareKey,
    /// Its password.
    password: Password,
}

/// Asks what guards a link that has not expired.
#[data]
#[derive(Copy)]
pub struct ReadLinkSecrets {
    /// The link.
    pub share: ShareKey,
}

impl Operation for CreateDriveLink {
    type Reply = DriveLink;

    fn problems() -> Vec<ProblemClass> {
        [DriveError::PROBLEMS, PasswordError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<DriveLink, Stop> {
        let own = DriveId(UserId(cx.account()?));
        self.password.as_ref().map(Password::check).transpose()?;
        let password = self.password.as_ref().map(|it| it.hash(cx)).transpose()?;
        let secret = cx.secret()?;
        let [link, proof] = [0, 1].map(|at| Id(u128::from_be_bytes(secret.as_chunks().0[at])));
        let secrets = LinkSecrets { password, proof, expires_at: self.expires_at };
        Ok(cx.call(&own, &AddLink { path: self.path.clone(), link, secrets })??)
    }
}

impl Operation for UnlockDriveLink {
    type Reply = DriveLink;

    fn problems() -> Vec<ProblemClass> {
        DriveError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<DriveLink, Stop> {
        let drive = open_drive(Some(self.share), cx)?;
        let secrets = cx.ask(&drive, &ReadLinkSecrets { share: self.share })??;
        if let Some(hash) = &secrets.password
            && !self.password.matches(hash, cx)?
        {
            return Err(DriveError::LinkPassword.into());
        }
        Ok(secrets.show(ShareKey { proof: Some(secrets.proof), ..self.share }))
    }
}

impl Handle<AddLink> for Drive {
    fn handle(&mut self, add: AddLink, cx: &mut Cx<'_>) -> Result<DriveLink, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find_below(&add.path, cx)?.id;
        if add.secrets.expires_at.is_some_and(|it| it <= cx.now()) {
            return Err(DriveError::Expiry);
        }
        if rows_of::<Links>(entry, LINKS_MAX, cx).len() == LINKS_MAX {
            return Err(DriveError::LinksFull);
        }

        let mut row = StoredLink::from(add.secrets.clone());
        let key = Links::conceal_key((entry, add.link), &mut row);
        cx.put::<Links>(&key, &row);
        mark_shared(entry, cx);
        Ok(add.secrets.show(ShareKey { link: Some(add.link), ..ShareKey::of(cx.key().0, entry) }))
    }
}

impl Handle<DeleteDriveLink> for Drive {
    fn handle(
        &mut self,
        DeleteDriveLink { share }: DeleteDriveLink,
        cx: &mut Cx<'_>,
    ) -> Result<(), Never> {
        if let Some(link) = share.link {
            let keys = link_keys(share.entry, cx);
            for digest in [link, digest_of(link)].into_iter().filter(|it| keys.contains_key(it)) {
                self.unpin((share.entry, digest), cx);
            }
            cx.remove::<Links>(&(share.entry, link));
            cx.remove::<Links>(&(share.entry, digest_of(link)));
            mark_shared(share.entry, cx);
        }
        Ok(())
    }
}

impl Answer<ListDriveLinks> for Drive {
    fn answer(&self, list: ListDriveLinks, cx: &Cx<'_>) -> Result<DriveLinks, DriveError> {
        let entry = DriveScope::open(None, Role::Owner, cx)?.find(&list.path, cx)?.id;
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
}

impl Answer<ReadLinkSecrets> for Drive {
    fn answer(&self, read: ReadLinkSecrets, cx: &Cx<'_>) -> Result<LinkSecrets, DriveError> {
        find(read.share, cx)
    }
}

impl LinkSecrets {
    fn show(&self, share: ShareKey) -> DriveLink {
        DriveLink { share, has_password: self.password.is_some(), expires_at: self.expires_at }
    }
}

/// The links of an entry, by the digests of their secrets.
pub(super) fn link_keys(entry: EntryId, cx: &Cx<'_>) -> BTreeMap<Id, ShareKey> {
    let links = rows_of::<Links>(entry, LINKS_MAX, cx).into_iter();
    let digest = |id, row: &StoredLink| if row.link.is_some() { id } else { digest_of(id) };
    links.map(|(id, row)| (digest(id, &row), row.key((entry, id), cx))).collect()
}

/// The digest of a link that is open now.
pub(super) fn admit(key: ShareKey, cx: &Cx<'_>) -> Result<Id, DriveError> {
    let link = find(key, cx)?;
    let is_open = link.password.is_none() || key.proof == Some(link.proof);
    key.link.filter(|_| is_open).map(digest_of).ok_or(DriveError::LinkPassword)
}

fn find(key: ShareKey, cx: &Cx<'_>) -> Result<LinkSecrets, DriveError> {
    let secret = key.link.ok_or(DriveError::ShareUnknown)?;
    let earlier = || cx.get::<Links>(&(key.entry, secret)).filter(|it| it.link.is_none());
    let row = cx.get::<Links>(&(key.entry, digest_of(secret))).or_else(earlier);
    let link = row.and_then(StoredLink::secrets).ok_or(DriveError::ShareUnknown)?;
    link.expires_at.is_none_or(|it| cx.now() < it).then_some(link).ok_or(DriveError::LinkExpired)
}

fn digest_of(secret: Id) -> Id {
    Id(u128::from_be_bytes(sha256(&secret.0.to_be_bytes()).as_chunks().0[0]))
}

impl StoredLink {
    /// A locked link has its digest, which opens nothing, but is enough to delete it.
    fn key(&self, (entry, id): (EntryId, Id), cx: &Cx<'_>) -> ShareKey {
        let link = self.link.as_ref().and_then(|it| it.parse().ok()).unwrap_or(id);
        ShareKey { link: Some(link), ..ShareKey::of(cx.key().0, entry) }
    }

    /// None if they are locked.
    fn secrets(self) -> Option<LinkSecrets> {
        let Self { password, proof, expires_at, .. } = self;
        Some(LinkSecrets { password, proof: proof.parse().ok()?, expires_at })
    }
}

impl From<LinkSecrets> for StoredLink {
    fn from(LinkSecrets { password, proof, expires_at }: LinkSecrets) -> Self {
        Self { link: None, password, proof: proof.to_string(), expires_at }
    }
}

//! Keyring entity: adoption of the keys that stores and the warehouse have held themselves.

use entity::{Answer, Handle, Id, Never, Table, data};

use crate::api_keys::api::ClientKey;
use crate::api_keys::keyring::{ClientKeys, Cx, Keyring, put_client_key};

/// How the secret of a store's own key begins. The name of the store, `_` and hexadecimal digits follow.
pub const STORE_SECRET_PREFIX: &str = "roostkey_";

/// Adds keys, at most 50, but none that was deleted. A repeat changes nothing.
#[data(release = 5)]
pub struct AdoptKeys {
    /// Who has held them.
    pub owner: Id,
    /// The keys.
    pub keys: Vec<ClientKey>,
    /// Whether no owner holds any other.
    pub is_last: bool,
}

/// Asks for the keys that an owner has held. One cached answer serves for all secrets.
#[data(release = 5)]
pub struct ReadAdopted(pub Id);

/// The keys of one owner.
#[data]
#[derive(Default)]
pub struct Adopted {
    /// At most 50.
    pub keys: Vec<ClientKey>,
    /// Whether the latest [`AdoptKeys`] was the last.
    pub is_complete: bool,
}

/// Asks whether a key was deleted that its owner may still hold.
#[data(release = 5)]
pub struct IsRevoked(pub Id);

/// The ids of the keys that one owner has held, at most 50.
#[data]
#[derive(Default)]
pub(super) struct KeyIds(Vec<Id>);

/// The adopted keys by their owner.
pub(super) enum Owners {}

impl Table for Owners {
    const NAME: &'static str = "owners";
    const TAG: u8 = 9;
    type Key = Id;
    type Row = KeyIds;
}

/// Has a row after the last [`AdoptKeys`].
pub(super) enum Complete {}

impl Table for Complete {
    const NAME: &'static str = "adoption_complete";
    const TAG: u8 = 10;
    type Key = ();
    type Row = ();
}

/// The deleted keys that an [`AdoptKeys`] may still bring, because it has read them earlier or from a restored backup.
pub(super) enum Revoked {}

impl Table for Revoked {
    const NAME: &'static str = "revoked";
    const TAG: u8 = 8;
    type Key = Id;
    type Row = ();
}

impl Handle<AdoptKeys> for Keyring {
    fn handle(&mut self, adopt: AdoptKeys, cx: &mut Cx<'_>) -> Result<(), Never> {
        let mut ids = cx.get::<Owners>(&adopt.owner).unwrap_or_default();
        for row in adopt.keys {
            if cx.get::<Revoked>(&row.key.id).is_none() && !ids.0.contains(&row.key.id) {
                put_client_key(&row, cx);
                ids.0.push(row.key.id);
            }
        }
        if !ids.0.is_empty() {
            cx.put::<Owners>(&adopt.owner, &ids);
        }
        if adopt.is_last {
            cx.put::<Complete>(&(), &());
        } else {
            cx.remove::<Complete>(&());
        }
        Ok(())
    }
}

impl Answer<ReadAdopted> for Keyring {
    fn answer(&self, read: ReadAdopted, cx: &Cx<'_>) -> Result<Adopted, Never> {
        let ids = cx.get::<Owners>(&read.0).unwrap_or_default();
        let keys = ids.0.iter().filter_map(|it| cx.get::<ClientKeys>(it)).collect();
        Ok(Adopted { keys, is_complete: cx.get::<Complete>(&()).is_some() })
    }
}

impl Answer<IsRevoked> for Keyring {
    fn answer(&self, key: IsRevoked, cx: &Cx<'_>) -> Result<bool, Never> {
        Ok(cx.get::<Revoked>(&key.0).is_some())
    }
}

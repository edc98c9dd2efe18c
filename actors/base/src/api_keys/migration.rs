//! Keyring entity: adoption of the keys that stores and the warehouse have held themselves.

use entity::builtin::prelude::*;

use crate::api_keys::keyring::{ClientKeys, Keyring, put_client_key};
use crate::api_keys::types::ClientKey;

/// How the secret of a store's own key begins. The name of the store, `_` and hexadecimal digits follow.
pub const STORE_SECRET_PREFIX: &str = "roostkey_";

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

tables! {
    /// The adopted keys by their owner.
    9: pub(super) Owners "owners": Id => KeyIds;
    /// Has a row after the last [`AdoptKeys`].
    10: pub(super) Complete "adoption_complete": () => ();
    /// The deleted keys that an [`AdoptKeys`] may still bring, because it has read them earlier or from a restored backup.
    8: pub(super) Revoked "revoked": Id => ();
}

#[handlers(migration)]
impl Keyring {
    /// Adds keys, at most 50, but none that was deleted. A repeat changes nothing.
    #[command(7)]
    #[data(release = 5)]
    fn adopt_keys(
        &mut self,
        cx: &mut Context,
        /// Who has held them.
        owner: Id,
        keys: Vec<ClientKey>,
        /// Whether no owner holds any other.
        is_last: bool,
    ) {
        let mut ids = cx.get::<Owners>(&owner).unwrap_or_default();
        for row in keys {
            if cx.get::<Revoked>(&row.key.id).is_none() && !ids.0.contains(&row.key.id) {
                put_client_key(&row, cx);
                ids.0.push(row.key.id);
            }
        }
        if !ids.0.is_empty() {
            cx.put::<Owners>(&owner, &ids);
        }
        if is_last {
            cx.put::<Complete>(&(), &());
        } else {
            cx.remove::<Complete>(&());
        }
    }

    #[query(7)]
    fn read_adopted(&self, read: ReadAdopted, cx: &Context) -> Adopted {
        let ids = cx.get::<Owners>(&read.0).unwrap_or_default();
        let keys = ids.0.iter().filter_map(|it| cx.get::<ClientKeys>(it)).collect();
        Adopted { keys, is_complete: cx.get::<Complete>(&()).is_some() }
    }

    #[query(8)]
    fn is_revoked(&self, key: IsRevoked, cx: &Context) -> bool {
        cx.get::<Revoked>(&key.0).is_some()
    }
}

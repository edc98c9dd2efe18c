//! Keyring entity: adoption of the keys that stores and the warehouse have held themselves.

use entity::{Handle, Id, Never, Table, data};

use crate::api_keys::api::ClientKey;
use crate::api_keys::keyring::{Cx, Keyring, put_client_key};

/// How the secret of a store's own key begins. The name of the store, `_` and hexadecimal digits follow.
pub const STORE_SECRET_PREFIX: &str = "roostkey_";

/// Adds keys, at most 50, but none that was deleted. A repeat changes nothing.
#[data(release = 5)]
pub struct AdoptKeys(pub Vec<ClientKey>);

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
        for row in adopt.0 {
            if cx.get::<Revoked>(&row.key.id).is_none() {
                put_client_key(&row, cx);
            }
        }
        Ok(())
    }
}

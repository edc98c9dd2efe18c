//! Usage entity: the last use of each key. In the keyring, each report would end the answers that nodes have cached.

use entity::builtin::prelude::*;

use crate::api_keys::types::{ForgetKeyUse, KeyringId, USES_MAX};

type Cx<'a> = Context<'a, KeyUsage>;

/// The uses of all keys; they are in a table.
#[data]
#[derive(Default)]
pub struct KeyUsage {}

tables! {
    /// The last use of each key.
    1: pub(super) Uses "uses": Id => Time;
}

#[actor("api_keys.usage", key = KeyringId, tables(Uses))]
impl KeyUsage {
    /// Records when keys were used. A later time stays.
    #[command(1)]
    fn note_key_uses(
        &mut self,
        cx: &mut Context,
        /// At most [`USES_MAX`].
        uses: Vec<(Id, Time)>,
    ) {
        cx.prefetch::<Uses>(uses.iter().map(|it| it.0));
        for (id, at) in uses {
            if cx.get::<Uses>(&id) < Some(at) {
                cx.put::<Uses>(&id, &at);
            }
        }
    }

    #[command(2, frees_space)]
    fn forget_key_use(&mut self, forget: ForgetKeyUse, cx: &mut Context) {
        cx.remove::<Uses>(&forget.0);
    }

    /// Asks when keys were last used.
    #[query(1)]
    fn read_key_uses(
        &self,
        cx: &Context,
        /// At most [`USES_MAX`].
        ids: Vec<Id>,
    ) -> NoteKeyUses {
        cx.prefetch::<Uses>(ids.iter().copied());
        let uses = ids.into_iter().filter_map(|id| Some((id, cx.get::<Uses>(&id)?)));
        NoteKeyUses { uses: uses.collect() }
    }
}

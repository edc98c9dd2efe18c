//! Usage entity: the last use of each key. In the keyring, each report would end the answers that nodes have cached.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, Time, data};

use crate::api_keys::api::{ForgetKeyUse, KeyUsages, NoteKeyUses, ReadKeyUses};

type Cx<'a> = Context<'a, KeyUsage>;

/// The uses of all keys; they are in a table.
#[data]
#[derive(Default)]
pub(super) struct KeyUsage {}

impl Entity for KeyUsage {
    type Kind = KeyUsages;
    type Tables = (Rows<Uses>,);
}

/// The last use of each key.
pub(super) enum Uses {}

impl Table for Uses {
    const NAME: &'static str = "uses";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = Time;
}

impl Handle<NoteKeyUses> for KeyUsage {
    fn handle(&mut self, note: NoteKeyUses, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.prefetch::<Uses>(note.uses.iter().map(|it| it.0));
        for (id, at) in note.uses {
            if cx.get::<Uses>(&id) < Some(at) {
                cx.put::<Uses>(&id, &at);
            }
        }
        Ok(())
    }
}

impl Handle<ForgetKeyUse> for KeyUsage {
    fn handle(&mut self, forget: ForgetKeyUse, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.remove::<Uses>(&forget.0);
        Ok(())
    }
}

impl Answer<ReadKeyUses> for KeyUsage {
    fn answer(&self, read: ReadKeyUses, cx: &Cx<'_>) -> Result<NoteKeyUses, Never> {
        cx.prefetch::<Uses>(read.ids.iter().copied());
        let uses = read.ids.into_iter().filter_map(|id| Some((id, cx.get::<Uses>(&id)?)));
        Ok(NoteKeyUses { uses: uses.collect() })
    }
}

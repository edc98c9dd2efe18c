//! Warehouse entity: settings, the progress of loads and upkeeps, and the deleted accounts.

use base::accounts::api::UserId;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::warehouse::api::{
    CloseWarehouse, DAYS_MAX, ERASED_MAX, ERROR_BYTES_MAX, ErasedAccounts, LOAD_SECONDS_MAX,
    ListErased, NoteClosed, NoteErased, NoteLoad, NoteOwner, NoteSnapshot, NoteUpkeep,
    ReadLastOwner, ReadWarehouse, RequestUpkeep, Upkeep, WarehouseError, WarehouseSettings,
    WarehouseView, Warehouses,
};
use crate::warehouse::migration::KeysMoved;
use crate::warehouse::reports::{BUILT_IN, Reports, Upgraded, Zones, add_built_in, upgrade};

/// Most shards of a cluster, as the meta group allows them.
const SHARDS_MAX: u32 = 1_024;

/// The warehouse.
#[data]
#[derive(Default)]
pub(super) struct Warehouse {
    pub(super) view: WarehouseView,
    /// Whether the built-in reports were added. Those that were deleted do not come back.
    is_seeded: bool,
}

pub(super) type Cx<'a> = Context<'a, Warehouse>;

impl Entity for Warehouse {
    type Kind = Warehouses;
    type Tables = (
        Rows<Erased>,
        Rows<Reports>,
        Rows<Zones>,
        Rows<Upgraded>,
        Rows<Noted>,
        Rows<LastOwner>,
        Rows<KeysMoved>,
    );
}

/// Deleted accounts, numbered from 0. They stay, since events that name them may come at any time.
pub(super) enum Erased {}

impl Table for Erased {
    const NAME: &'static str = "erased";
    const TAG: u8 = 1;
    type Key = u64;
    type Row = UserId;
}

/// The accounts of all [`NoteClosed`].
pub(super) enum Noted {}

impl Table for Noted {
    const NAME: &'static str = "noted";
    const TAG: u8 = 5;
    type Key = UserId;
    type Row = ();
}

/// The account of the last [`NoteOwner`].
pub(super) enum LastOwner {}

impl Table for LastOwner {
    const NAME: &'static str = "last_owner";
    const TAG: u8 = 6;
    type Key = ();
    type Row = UserId;
}

impl WarehouseSettings {
    pub(super) fn check(&self) -> Result<(), WarehouseError> {
        let numbers = [
            ("kept_days", self.kept_days, DAYS_MAX),
            ("snapshot_days", self.snapshot_days, DAYS_MAX),
            ("load_seconds", self.load_seconds, LOAD_SECONDS_MAX),
        ];
        let wrong = numbers.into_iter().find(|(_, number, most)| !(1..=*most).contains(number));
        wrong.map_or(Ok(()), |(field, _, most)| Err(invalid(field, &format!("1 to {most}"))))
    }

    /// Refuses to follow settings with another bucket, where batches would be left behind.
    pub(super) fn check_after(&self, before: Option<&Self>) -> Result<(), WarehouseError> {
        let is_moved = before.is_some_and(|it| it.owner != self.owner || it.bucket != self.bucket);
        if is_moved { Err(WarehouseError::Moved) } else { Ok(()) }
    }
}

pub(super) fn invalid(field: &str, expected: &str) -> WarehouseError {
    WarehouseError::Invalid { field: field.to_owned(), expected: expected.to_owned() }
}

pub(super) fn shortened(mut error: String) -> String {
    error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
    error
}

impl Handle<WarehouseSettings> for Warehouse {
    fn handle(
        &mut self,
        mut set: WarehouseSettings,
        cx: &mut Cx<'_>,
    ) -> Result<(), WarehouseError> {
        set.check()?;
        set.check_after(self.view.settings.as_ref())?;

        // The sender may have read them before they were moved.
        if cx.get::<KeysMoved>(&()).is_some() {
            set.capture_keys.clear();
        }
        cx.send(&cx.key(), &NoteOwner(set.owner));
        if self.view.settings.replace(set).is_none() {
            self.view.upkeeps.wanted += 1;
        }
        if !std::mem::replace(&mut self.is_seeded, true) {
            add_built_in(&BUILT_IN, cx);
            upgrade(cx);
        }
        Ok(())
    }
}

impl Handle<CloseWarehouse> for Warehouse {
    fn handle(&mut self, _: CloseWarehouse, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(settings) = &self.view.settings {
            cx.send(&cx.key(), &NoteOwner(settings.owner));
        }
        (self.view.settings, self.view.loaded_until, self.view.error) = Default::default();
        Ok(())
    }
}

impl Handle<NoteOwner> for Warehouse {
    fn handle(&mut self, note: NoteOwner, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.put::<LastOwner>(&(), &note.0);
        Ok(())
    }
}

impl Handle<NoteClosed> for Warehouse {
    fn handle(&mut self, NoteClosed(user): NoteClosed, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.handle(NoteErased { users: vec![user] }, cx)?;
        cx.put::<Noted>(&user, &());
        Ok(())
    }
}

impl Handle<NoteErased> for Warehouse {
    fn handle(&mut self, note: NoteErased, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.prefetch::<Noted>(note.users.iter().copied());
        for user in note.users {
            if cx.get::<Noted>(&user).is_some() {
                continue;
            }
            cx.put::<Erased>(&self.view.erasures.wanted, &user);
            self.view.erasures.wanted += 1;
            if self.view.settings.as_ref().is_some_and(|it| it.owner == user) {
                self.handle(CloseWarehouse {}, cx)?;
            }
        }
        Ok(())
    }
}

impl Handle<NoteLoad> for Warehouse {
    fn handle(&mut self, note: NoteLoad, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.is_seeded && upgrade(cx) {
            // It publishes the results that an older warehouse has.
            self.view.upkeeps.wanted += 1;
        }
        self.view.loaded_until = self.view.loaded_until.max(note.until);
        self.view.error = note.error.map(shortened);
        Ok(())
    }
}

impl Handle<RequestUpkeep> for Warehouse {
    fn handle(&mut self, _: RequestUpkeep, _: &mut Cx<'_>) -> Result<(), Never> {
        self.view.upkeeps.wanted += 1;
        Ok(())
    }
}

impl Handle<NoteUpkeep> for Warehouse {
    fn handle(&mut self, note: NoteUpkeep, cx: &mut Cx<'_>) -> Result<(), Never> {
        let WarehouseView { erasures, upkeeps, upkeep, .. } = &mut self.view;
        erasures.done = erasures.done.max(note.erased);
        upkeeps.done = upkeeps.done.max(note.requests);
        *upkeep =
            Some(Upkeep { at: cx.now(), shards_left: (0..note.shards.min(SHARDS_MAX)).collect() });
        Ok(())
    }
}

impl Handle<NoteSnapshot> for Warehouse {
    fn handle(&mut self, note: NoteSnapshot, _: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(upkeep) = self.view.upkeep.as_mut().filter(|it| it.at == note.at) {
            upkeep.shards_left.retain(|it| *it != note.shard);
        }
        Ok(())
    }
}

impl Answer<ReadWarehouse> for Warehouse {
    fn answer(&self, _: ReadWarehouse, _: &Cx<'_>) -> Result<WarehouseView, Never> {
        Ok(self.view.clone())
    }
}

impl Answer<ReadLastOwner> for Warehouse {
    fn answer(&self, _: ReadLastOwner, view: &Cx<'_>) -> Result<Option<UserId>, Never> {
        Ok(view.get::<LastOwner>(&()))
    }
}

impl Answer<ListErased> for Warehouse {
    fn answer(&self, list: ListErased, view: &Cx<'_>) -> Result<ErasedAccounts, Never> {
        let rows = view.scan::<Erased>(&list.from, ERASED_MAX);
        Ok(ErasedAccounts { users: rows.into_iter().map(|it| it.1).collect() })
    }
}

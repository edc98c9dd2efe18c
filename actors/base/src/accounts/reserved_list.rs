//! Reserved list entity: the handles that the operators of a site keep from new accounts.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::accounts::api::{HandleName, ReservedLists};
use crate::page::{PageLimit, page};

/// Names the entity, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ReservedListId(pub u8);

entity::key! { ReservedListId(u8) }

impl ReservedListId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// Keeps a handle from registrations and changes of handles. An account that has it keeps it. A repeat changes nothing.
#[data]
pub struct AddReservedHandle {
    /// Which one. Underscores make no difference.
    pub handle: HandleName,
}

/// Frees a handle that an operator has reserved. Those that roost reserves stay so. A repeat changes nothing.
#[data]
pub struct RemoveReservedHandle {
    /// Which one. Underscores make no difference.
    pub handle: HandleName,
}

/// Asks whether an operator has reserved a handle.
#[data]
pub struct IsReservedHandle {
    /// Which one.
    pub handle: HandleName,
}

/// Asks which handles operators have reserved, in alphabetical order.
#[data]
pub struct ListReservedHandles {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<HandleName>,
    /// Most handles wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some reserved handles.
#[data]
pub struct ReservedHandlesPage {
    /// At most as many as wanted.
    pub items: Vec<HandleName>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<HandleName>,
}

/// The reserved handles; all of it is in a table.
#[data]
#[derive(Default)]
pub(super) struct ReservedList {}

type Cx<'a> = Context<'a, ReservedList>;

impl Entity for ReservedList {
    type Kind = ReservedLists;
    type Tables = (Rows<Reserved>,);
}

/// The handles as operators wrote them, by their form without underscores.
pub(super) enum Reserved {}

impl Table for Reserved {
    const NAME: &'static str = "reserved";
    const TAG: u8 = 1;
    type Key = String;
    type Row = HandleName;
}

impl Handle<AddReservedHandle> for ReservedList {
    fn handle(&mut self, add: AddReservedHandle, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.put::<Reserved>(&add.handle.without_underscores(), &add.handle);
        Ok(())
    }
}

impl Handle<RemoveReservedHandle> for ReservedList {
    fn handle(&mut self, remove: RemoveReservedHandle, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.remove::<Reserved>(&remove.handle.without_underscores());
        Ok(())
    }
}

impl Answer<IsReservedHandle> for ReservedList {
    fn answer(&self, asked: IsReservedHandle, cx: &Cx<'_>) -> Result<bool, Never> {
        Ok(cx.get::<Reserved>(&asked.handle.without_underscores()).is_some())
    }
}

impl Answer<ListReservedHandles> for ReservedList {
    fn answer(
        &self,
        asked: ListReservedHandles,
        cx: &Cx<'_>,
    ) -> Result<ReservedHandlesPage, Never> {
        // A space comes before every character of a handle.
        let from = asked.cursor.map_or_else(String::new, |it| it.without_underscores() + " ");
        let rows = cx.scan::<Reserved>(&from, asked.limit.items() + 1);
        let rows = rows.into_iter().map(|(_, handle)| (handle, ())).collect();
        let (rows, next) = page(rows, asked.limit.items());
        Ok(ReservedHandlesPage { items: rows.into_iter().map(|it| it.0).collect(), next })
    }
}

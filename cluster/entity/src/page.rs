//! Pages of ordered lists.

use crate::data::standard;
use crate::since::{AdditionWriter, Shape};
use crate::storable::{Storable, hash};

/// A part of a list, with the cursor at which the list goes on.
#[derive(
    Clone,
    Debug,
    Eq,
    PartialEq,
    rkyv::Archive,
    rkyv::Deserialize,
    rkyv::Serialize,
    schemars::JsonSchema,
    serde::Deserialize,
    serde::Serialize,
)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "{T}Page")]
pub struct Page<T, C> {
    /// The items, in the order of the list.
    pub items: Vec<T>,
    /// The cursor of the next page, if more items follow.
    pub next: Option<C>,
}

impl<K: Clone, R> Page<(K, R), K> {
    /// Cuts rows that were read with a limit of `items_max + 1`. The cursor is the key of the last row.
    pub fn of_rows(mut items: Vec<(K, R)>, items_max: usize) -> Self {
        let is_cut = items.len() > items_max;
        items.truncate(items_max);
        let next = items.last().filter(|_| is_cut).map(|(key, _)| key.clone());
        Self { items, next }
    }
}

impl<T, C> Page<T, C> {
    /// Converts the items.
    pub fn map<U>(self, convert: impl FnMut(T) -> U) -> Page<U, C> {
        Page { items: self.items.into_iter().map(convert).collect(), next: self.next }
    }

    /// Converts the cursor.
    pub fn map_next<D>(self, convert: impl FnOnce(C) -> D) -> Page<T, D> {
        Page { items: self.items, next: self.next.map(convert) }
    }
}

impl<T, C> Default for Page<T, C> {
    fn default() -> Self {
        Self { items: Vec::new(), next: None }
    }
}

impl<T: Storable, C: Storable> Storable for Page<T, C> {
    const FINGERPRINT: u32 = hash("Page", &[T::FINGERPRINT, C::FINGERPRINT]);
    const SHAPE: Shape = Shape::new("Page", 0, &[T::SHAPE, C::SHAPE]);

    fn visit(&self, to: &mut AdditionWriter) {
        to.part(&self.items);
        to.part(&self.next);
    }
}

standard! { Page<T, C> where [T, C] }

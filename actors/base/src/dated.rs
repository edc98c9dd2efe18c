//! Adds `created_at` to the reply of a creation, where the stored layout of the thing has its time only in its id.

use entity::Time;
use entity::export::schemars::JsonSchema;
use entity::export::serde::{Deserialize, Serialize};

/// What was created, and when.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(crate = "entity::export::serde")]
#[schemars(crate = "entity::export::schemars", rename = "Dated{T}")]
pub struct WithCreationTime<T> {
    /// When it was created.
    pub created_at: Time,
    /// What was created.
    #[serde(flatten)]
    pub thing: T,
}

//! The state and the requests of runs have one layout for all workflows, and a type for each.

use std::marker::PhantomData;

use entity::inspection::{Encode, encode};
use entity::kind::JsonType;
use entity::{Data, DataError, Never, Release};

/// A value that belongs to the runs of the workflow `W`. It is stored and sent as `T`.
///
/// The releases of roost govern its layout, so an application's catalog has only a placeholder for it.
#[derive(
    Clone, Debug, Eq, PartialEq, schemars::JsonSchema, serde::Deserialize, serde::Serialize,
)]
#[serde(transparent)]
#[schemars(inline, bound = "T: schemars::JsonSchema")]
pub struct OfWorkflow<W, T> {
    pub value: T,
    #[serde(skip)]
    workflow: PhantomData<fn(W)>,
}

impl<W, T> OfWorkflow<W, T> {
    pub fn new(value: T) -> Self {
        Self { value, workflow: PhantomData }
    }
}

impl<W, T: Default> Default for OfWorkflow<W, T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<W: Data, T: Data + JsonType> Data for OfWorkflow<W, T> {
    const VERSION: u16 = 1;
    const RELEASE: Release = <() as Data>::RELEASE;
    const IS_APPLICATION: bool = W::IS_APPLICATION;
    const FROM_JSON: Option<Encode> = Some(encode::<T>);
    type Previous = Never;

    fn write(&self, to: &mut Vec<u8>) {
        self.value.write(to);
    }

    fn read(bytes: &[u8]) -> Result<Self, DataError> {
        T::read(bytes).map(Self::new)
    }

    fn up(before: Never) -> Self {
        match before {}
    }

    fn down(&self) -> Option<Never> {
        None
    }

    fn encode(&self, release: Release, to: &mut Vec<u8>) {
        self.value.encode(release, to);
    }

    fn decode(bytes: &[u8]) -> Result<Self, DataError> {
        T::decode(bytes).map(Self::new)
    }
}

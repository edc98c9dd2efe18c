//! The state and the requests of runs have one layout for all workflows, and a type for each.

use std::borrow::Cow;
use std::marker::PhantomData;

use entity::inspection::{Encode, encode};
use entity::kind::JsonType;
use entity::names::request_name;
use entity::{Data, DataError, Never, Release};
use schemars::{JsonSchema, Schema, SchemaGenerator};

/// A value that belongs to the runs of the workflow `W`. It is stored and sent as `T`.
///
/// The releases of roost govern its layout, so an application's catalog has only a placeholder for it.
#[derive(Clone, Debug, Eq, PartialEq, serde::Deserialize, serde::Serialize)]
#[serde(transparent)]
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

/// The schema of `T`, so that a route has its fields. The name is that of the route: `CancelRun` becomes `CancelCheckout`.
impl<W, T: JsonSchema> JsonSchema for OfWorkflow<W, T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name().replace("Run", request_name::<W>()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        T::json_schema(generator)
    }
}

impl<W: Data, T: Data + JsonType> Data for OfWorkflow<W, T> {
    const VERSION: u16 = 1;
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

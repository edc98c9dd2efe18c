//! Live status for the console: figures that parts contribute, and the channel that carries them.

use std::fmt;
use std::sync::Arc;

use entity::Permission;
use futures::stream::BoxStream;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::part::Mount;

/// A field of the console's status, which a part contributes. Its page is in the web app.
#[derive(Clone)]
pub struct StatusField {
    pub name: &'static str,
    pub schema: Value,
    pub read: Arc<dyn Fn() -> Value + Send + Sync>,
}

/// A live channel for operators without a stream behind it: each publication replaces the one before.
#[derive(Clone)]
pub struct StatusChannel {
    /// Its name, with a colon like those of other channels.
    pub name: &'static str,
    /// Its description, in a sentence.
    pub description: &'static str,
    /// The permission that a key needs to subscribe.
    pub permission: Permission,
    /// The JSON schema of a publication.
    pub schema: Value,
    /// Starts the stream of publications. The stream is dropped when the last subscriber on this node has left.
    pub observe: Arc<dyn Fn() -> BoxStream<'static, Value> + Send + Sync>,
}

impl Mount<'_> {
    /// Adds a field to the status that the console gets every second.
    pub fn figures<T: JsonSchema + Serialize>(
        &mut self,
        name: &'static str,
        description: &str,
        read: impl Fn() -> T + Send + Sync + 'static,
    ) {
        let mut schema = self.description.schema::<T>();
        schema["description"] = description.into();
        let read = Arc::new(move || serde_json::to_value(read()).expect("it is plain data"));
        self.figures.push(StatusField { name, schema, read });
    }
}

impl fmt::Debug for StatusChannel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StatusChannel").field("name", &self.name).finish_non_exhaustive()
    }
}

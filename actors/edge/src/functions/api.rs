//! Contract of functions: commands, queries, and limits.

use base::jobs::api::QueueId;
use entity::{Id, Time, contract, data};

pub use crate::functions::definition::{BindingTarget, FunctionBinding, FunctionSettings};
pub use crate::functions::operations::{REFUSED, deploy, read_source};
pub use crate::functions::refusals::FunctionError;
use crate::json::AnyJson;
use crate::upstreams::api::CatalogId;

contract! {
    /// The family of the one entity that has all functions.
    pub FunctionCatalogs(CatalogId) "functions.catalog" {
        commands {
            1: StoreSourceChunk -> () | FunctionError,
            2: AddFunctionVersion -> FunctionView | FunctionError,
            #[frees_space]
            3: ActivateFunction -> FunctionView | FunctionError,
            #[frees_space]
            4: DeleteFunction -> (),
            5: SetFunctionSecret -> () | FunctionError,
            #[frees_space]
            6: DeleteFunctionSecret -> () | FunctionError,
            #[frees_space]
            7: ExpireUpload -> (),
            8: AddUnlessPinned -> VersionAddition | FunctionError,
        }
        queries {
            1: ListFunctions -> FunctionList,
            2: ListFunctionVersions -> FunctionVersions | FunctionError,
            3: LoadFunction -> LoadedFunction | FunctionError,
            4: ReadSourceChunk -> String | FunctionError,
        }
    }
}

/// Most functions.
pub const FUNCTIONS_MAX: usize = 100;

/// Versions of a function that are kept.
pub const VERSIONS_MAX: usize = 10;

/// Longest source code, in bytes. An operation has a step for each chunk.
pub const SOURCE_BYTES_MAX: usize = 3_000_000;

/// Longest chunk of source code, in bytes.
pub const SOURCE_CHUNK_BYTES_MAX: usize = 60_000;

/// Most bytes of the settings of a version, and of all secrets of a function.
pub const SETTINGS_BYTES_MAX: usize = 24_000;

/// The URL at which a function gets a draft to check. Its host is reserved (RFC 2606), and nothing connects to it.
pub const CHECK_URL: &str = "http://roost.invalid/check";

/// The service by which a node forgets calls. Its input is the JSON of a list of deleted [`base::erasure::TextSource`]s.
pub const FORGET_CALLS: &str = "functions.forget";

/// The queue of the calls that no client waits for. A payload is a [`FunctionJob`], or refers to a large event.
pub fn calls_queue() -> QueueId {
    QueueId::system("functions.calls")
}

/// A call of the handler `queue` if it has a body, otherwise of `scheduled`.
#[data]
pub struct FunctionJob {
    /// Which function, at most 63 characters.
    pub function: String,
    /// The name of the event or of the sending function, or the rule of the schedule; at most as long as fits.
    #[serde(default)]
    pub cause: String,
    /// The message.
    pub body: Option<AnyJson>,
}

/// Stores a piece of source code. It is removed unless a version names its upload within ten minutes.
#[data]
pub struct StoreSourceChunk {
    /// Names the source code.
    pub upload: Id,
    /// Which piece, from 0.
    pub index: u32,
    /// At most [`SOURCE_CHUNK_BYTES_MAX`] bytes.
    pub text: String,
}

/// Removes an upload that no version has taken. The catalog sends this to itself.
#[data]
pub struct ExpireUpload(pub Id);

/// Adds a version. The oldest one that is not active goes when there are too many.
#[data]
pub struct AddFunctionVersion {
    /// The function, at most 63 characters.
    pub name: String,
    /// Its source code.
    pub upload: Id,
    /// How many chunks that has.
    pub chunks: u32,
    /// Its settings.
    pub settings: FunctionSettings,
    /// Whether the active version stays the active one.
    pub is_staged: bool,
}

/// Adds a version, unless that would remove a pinned one.
#[data]
pub struct AddUnlessPinned {
    /// The new version.
    pub add: AddFunctionVersion,
    /// The versions that upstreams name: at most one for each of their servers.
    pub pinned: Vec<u32>,
}

/// The result of an [`AddUnlessPinned`].
#[data]
pub enum VersionAddition {
    /// The function has the new version.
    Added(FunctionView),
    /// Nothing has changed, because this version would have been removed.
    Pinned(u32),
}

/// Makes a version the active one: it holds on all nodes within a second.
#[data]
pub struct ActivateFunction {
    /// The function, at most 63 characters.
    pub name: String,
    /// Which version.
    pub version: u32,
}

/// Deletes a function with its versions and secrets. A repeat changes nothing.
#[data]
pub struct DeleteFunction {
    /// Its name, at most 63 characters.
    pub name: String,
}

/// Sets a secret, which all versions of a function find in `env`. No route shows its value.
#[data(secret)]
pub struct SetFunctionSecret {
    /// The function, at most 63 characters.
    pub name: String,
    /// The name of the secret: at most 63 letters, digits and `_`.
    pub secret: String,
    /// Its value. All secrets of a function have at most 24,000 bytes.
    pub value: String,
}

/// Deletes a secret. A repeat changes nothing.
#[data]
pub struct DeleteFunctionSecret {
    /// The function, at most 63 characters.
    pub name: String,
    /// The name of the secret, at most 63 characters.
    pub secret: String,
}

/// Asks for all functions.
#[data]
pub struct ListFunctions {}

/// Functions.
#[data]
pub struct FunctionList {
    /// At most [`FUNCTIONS_MAX`], by name.
    #[serde(rename = "items")]
    pub functions: Vec<FunctionView>,
}

/// A function.
#[data]
pub struct FunctionView {
    /// Its name, at most 63 characters.
    pub name: String,
    /// The version that is called.
    pub active_version: u32,
    /// The newest one.
    pub last_version: u32,
    /// The names of its secrets, at most 50.
    pub secrets: Vec<String>,
    /// The events that the active version gets, at most 50.
    pub events: Vec<Subscribed>,
}

/// A subscription to an event.
#[data]
pub struct Subscribed {
    /// The name of the event, at most 63 characters.
    pub name: String,
    /// Earlier events are not delivered.
    pub since: Time,
}

/// Asks for the versions of a function that are kept.
#[data]
pub struct ListFunctionVersions {
    /// Its name, at most 63 characters.
    pub name: String,
}

/// Versions of a function.
#[data]
pub struct FunctionVersions {
    /// At most [`VERSIONS_MAX`], oldest first.
    pub items: Vec<FunctionVersion>,
}

/// A version of a function. It never changes.
#[data]
pub struct FunctionVersion {
    /// Its number, from 1.
    pub version: u32,
    /// When it was added.
    pub created_at: Time,
    /// Names its source code.
    pub upload: Id,
    /// How many chunks that has.
    pub chunks: u32,
    /// Its settings.
    pub settings: FunctionSettings,
}

/// Asks for all that a node needs to run a function but its source code. Never leaves the cluster.
#[data]
pub struct LoadFunction {
    /// Its name, at most 63 characters.
    pub name: String,
    /// Which version; the active one when not given.
    pub version: Option<u32>,
}

/// A version with the secrets of its function.
#[data(secret)]
pub struct LoadedFunction {
    /// The version.
    pub version: FunctionVersion,
    /// Names and values, at most 50.
    pub secrets: Vec<(String, String)>,
}

/// Asks for a piece of source code.
#[data]
pub struct ReadSourceChunk {
    /// Names the source code.
    pub upload: Id,
    /// Which piece.
    pub index: u32,
}

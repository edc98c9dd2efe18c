//! The attributes `#[data]`, `#[actor]`, `#[handlers]`, `#[operation]`, `#[activity]` and `#[workflow]`.
//!
//! The code for roost's own services names the crate `entity`. The code for applications names the crate `roost`.

mod activity;
mod actor;
mod data;
mod duration;
mod operation;
mod request;
mod since;
mod workflow;

use proc_macro::TokenStream;

use crate::data::DataFlavor;

/// Makes a type storable and transmittable: an rkyv layout with a version, and JSON output.
///
/// - `#[data]`: the type's first layout.
/// - `#[data(release = 5)]`: a command, query or event that is new in this release; see `MaybeNew`.
/// - `#[data(version = 2, release = 5, previous = PostV1)]`: a layout that is new in this release. `Upgrade<PostV1>`
///   converts from the one before, and back until the cluster is finalized.
/// - `#[data(version = 2, previous = PostV1)]`: a later layout that the previous release has too. The one before is
///   only read, through `From<PostV1>`. Leave out `previous` if it was never stored.
/// - `#[data(json)]`, or `json` in front of the others: it is also read from JSON, and has a schema. Routes, channels,
///   events and job payloads need that of all their types. Other types compile faster without. For a
///   request that a handler declares, write `#[command(N, json)]`.
/// - `#[data(secret)]`, or `secret` in front of the others: `Debug` shows the name alone, so that
///   no log can hold the value.
///
/// Unknown JSON fields are refused; enum variants are written in `snake_case`.
///
/// In roost's own source tree, a doc comment's link to a constant that ends in `_DEFAULT`, `_KEPT`, `_MAX`, `_MIN` or
/// `_PAGE` becomes its value in the schema, so that constant must be accessible.
#[proc_macro_attribute]
pub fn data(arguments: TokenStream, item: TokenStream) -> TokenStream {
    data::expand(DataFlavor::Builtin, true, arguments.into(), item.into()).into()
}

/// Makes a struct or enum usable as state, row, command or reply. It derives `Clone`, `Debug`, `PartialEq` and `Eq`,
/// a stored form, JSON and a JSON schema.
///
/// - `#[data]` is the first version of a type.
/// - `#[data(version = 2, release = 2, previous = CartV1)]` is a later version, which release 2 of the application
///   introduces. `Upgrade<CartV1>` converts from the previous version and back.
/// - `#[since(2)]` on a field or an appended variant says that release 2 of the application adds it. Older data gets the
///   field's `Default`, or the value in `#[since(2, default = 7)]`. No type around it needs a new version.
/// - `#[data(key)]` makes an enum without fields, or a newtype, a key. It derives `Ord`, and for an enum `Copy`.
/// - `#[data(secret)]` keeps the value out of logs and out of the view of an entity.
///
/// Unknown JSON fields are refused; enum variants are written in `snake_case`.
#[proc_macro_attribute]
pub fn application_data(arguments: TokenStream, item: TokenStream) -> TokenStream {
    data::expand(DataFlavor::Application, true, arguments.into(), item.into()).into()
}

/// `#[data]` for the refusals of applications.
#[proc_macro_attribute]
pub fn application_refusal(arguments: TokenStream, item: TokenStream) -> TokenStream {
    data::expand(DataFlavor::Refusal, true, arguments.into(), item.into()).into()
}

/// `#[data]` without a stored form, for the requests and replies of operations. It takes `secret`.
#[proc_macro_attribute]
pub fn json(arguments: TokenStream, item: TokenStream) -> TokenStream {
    data::expand(DataFlavor::Builtin, false, arguments.into(), item.into()).into()
}

/// `#[json]` for the operations of applications.
#[proc_macro_attribute]
pub fn application_json(arguments: TokenStream, item: TokenStream) -> TokenStream {
    data::expand(DataFlavor::Application, false, arguments.into(), item.into()).into()
}

/// Makes a `#[data]` struct an actor. It goes on an `impl` block; the module `prelude` has an example.
///
/// | argument | meaning |
/// |---|---|
/// | `"shop.cart"` | the name of the kind, which never changes |
/// | `key = String` | the type that names one actor |
/// | `tables(Lines)`, `streams(Changes)` | its tables and streams, if it has any |
/// | `handlers(coupons)` | the names of its `#[handlers]` blocks |
/// | `id = 61007` | its id, if the one that follows from the name is taken |
/// | `sessions` | clients connect to it; it implements `Sessions` |
/// | `ephemeral`, `volatile = function` | its state is kept in memory only; see `Durability` and `Entity::is_volatile` |
/// | `indexes(ByDay, BySku)` | the indexes of its kind and of its tables |
/// | `expire_after = "30d"` | an actor is deleted when it has accepted no command for so long |
/// | `inspection = Hidden` | whether operators can view and call it |
/// | `long_answers` | see `Entity::HAS_LONG_ANSWERS` |
///
/// A method with `#[command(N)]` takes `&mut self` and `&mut Context`. One with `#[query(N)]` takes `&self` and
/// `&Context`. The numbers are stored, so they never change. `#[command(N, frees_space)]` is accepted on a full disk.
///
/// The parameters after the context are the fields of the request: `fn add_line(&mut self, cx: &mut Context, price: f64)`
/// declares `pub struct AddLine { pub price: f64 }`. That struct gets the doc comments of the method and its parameters,
/// and their attributes `data`, `derive`, `serde` and `schemars`. A request with a `#[data]` struct of its own, as a later
/// version has, is the one parameter before the context. The context may be left out if no parameter follows it.
///
/// A method with `#[reply(N)]` is a command that takes the outcome of `cx.call_then`, `ask_then`, `run_then` or
/// `start_then`. The outcome is its first parameter after the context, and no field.
///
/// A handler returns nothing, a reply, or `Result<Reply, Refusal>`. A reply whose type names `f32` or `f64` is
/// wrapped in a struct with the same JSON, such as `AddReply` for the command `Add`.
#[proc_macro_attribute]
pub fn application_actor(arguments: TokenStream, item: TokenStream) -> TokenStream {
    actor::actor(DataFlavor::Application, arguments.into(), item.into()).into()
}

/// The `#[actor]` of the prelude for roost's own services.
#[proc_macro_attribute]
pub fn actor(arguments: TokenStream, item: TokenStream) -> TokenStream {
    actor::actor(DataFlavor::Builtin, arguments.into(), item.into()).into()
}

/// Adds the handlers of an `impl` block to an actor, so that a large one can have a file for each feature.
/// `#[handlers(coupons)]` needs `handlers(coupons)` among the arguments of `#[actor]`.
#[proc_macro_attribute]
pub fn application_handlers(arguments: TokenStream, item: TokenStream) -> TokenStream {
    actor::handlers(DataFlavor::Application, arguments.into(), item.into()).into()
}

/// The `#[handlers]` of the prelude for roost's own services.
#[proc_macro_attribute]
pub fn handlers(arguments: TokenStream, item: TokenStream) -> TokenStream {
    actor::handlers(DataFlavor::Builtin, arguments.into(), item.into()).into()
}

/// Makes an `async fn` an operation, for `Route::operation`. It takes `&RequestContext` and returns
/// `Result<Reply, Problem>`.
///
/// Its request is declared as that of a handler: by the parameters after the context, or as a struct before it.
/// `errors(OpenError, PARTLY_DONE)` lists the refusals and problems that it can end with, for the API's description.
#[proc_macro_attribute]
pub fn application_operation(arguments: TokenStream, item: TokenStream) -> TokenStream {
    operation::expand(DataFlavor::Application, arguments.into(), item.into()).into()
}

/// The `#[operation]` of the prelude for roost's own services.
#[proc_macro_attribute]
pub fn operation(arguments: TokenStream, item: TokenStream) -> TokenStream {
    operation::expand(DataFlavor::Builtin, arguments.into(), item.into()).into()
}

/// Makes an `async fn` an activity, for `Service::activity`. It takes `&Attempt`, and returns `Result<Output, Failure>`.
///
/// References after the attempt are values that the program provides. The other parameters are the fields of its input,
/// as for a handler. A function without a body is served by a URL that the configuration gives.
///
/// | argument | meaning |
/// |---|---|
/// | `"shop.charge"` | its name, which never changes |
/// | `timeout = "5s"` | how long an attempt may take; a minute by default |
/// | `attempts = 8` | most attempts; 10 by default |
/// | `at_once = 4`, `per_second = 50` | most attempts that run at once, and that begin within a second, on all nodes |
#[proc_macro_attribute]
pub fn activity(arguments: TokenStream, item: TokenStream) -> TokenStream {
    activity::expand(arguments.into(), item.into())
        .unwrap_or_else(syn::Error::into_compile_error)
        .into()
}

/// Makes an `async fn` a workflow, for `Service::workflow`. It takes `&Flow`, and returns `Result<Output, Problem>`. Its
/// input is declared as the request of a handler, and is the command that starts a run.
///
/// | argument | meaning |
/// |---|---|
/// | `"checkout"` | its name, which never changes |
/// | `key = Id` | the type that names one run |
/// | `signals(1: Settled)` | the `#[data]` types of its signals, with numbers that never change |
/// | `keep = "30d"` | how long a run is kept after its end; a week by default |
/// | `errors(PayError)` | its problems, for the API's description |
/// | `id = 61007` | the id of its kind, if the one that follows from the name is taken |
#[proc_macro_attribute]
pub fn workflow(arguments: TokenStream, item: TokenStream) -> TokenStream {
    workflow::expand(arguments.into(), item.into())
        .unwrap_or_else(syn::Error::into_compile_error)
        .into()
}

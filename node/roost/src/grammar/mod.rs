//! The grammar `NOUN VERB`, on top of the commands of plugins and the routes of services.
//!
//! - [`nouns`]: the built-in nouns
//! - [`tree`]: the commands that help and completions show
//! - `groups`: the headings of the help
//! - [`route_verb`]: verbs that call a route
//! - `schema`: flags from JSON schemas
//! - `output`: replies as text

mod groups;
pub(crate) mod nouns;
mod output;
pub(crate) mod route_verb;
mod schema;
pub(crate) mod tree;

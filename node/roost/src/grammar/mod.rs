//! The grammar `NOUN VERB`, on top of the commands of plugins and the routes of services.

pub(crate) mod nouns;
pub(crate) mod route_verb;
pub(crate) mod tree;

//! Web application firewall: inspects HTTP requests with OWASP's Core Rule Set (CRS).
//!
//! - `rules`: loading a rule set, and the verdict on a request
//! - `request`: the variables that rules read, without free text
//! - `body`: the body parsers and their limits
//! - `json`, `multipart`, `xml`: the values of a body in each format
//! - `excerpt`: a streamed body without its files
//! - `evaluation`: the rule loop, with chains, captures and macros
//! - `compatibility`: patterns and transformations with the semantics that CRS is written for

mod body;
mod compatibility;
mod evaluation;
mod excerpt;
mod json;
mod multipart;
mod request;
mod rules;
mod xml;

pub use body::{BODY_BYTES_MAX, inspects_body};
pub use excerpt::Excerpt;
pub use request::{Exceptions, Request};
pub use rules::{LoadError, RuleSetFinding, Rules};

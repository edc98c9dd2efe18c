//! Web application firewall: inspects HTTP requests with OWASP's Core Rule Set (CRS).

mod body;
mod json;
mod multipart;
mod request;
mod rules;
mod xml;

pub use body::{BODY_BYTES_MAX, inspects_body};
pub use request::{Exceptions, Excerpt, Request};
pub use rules::{LoadError, RuleSetFinding, Rules};

//! Web application firewall: inspects HTTP requests with OWASP's Core Rule Set (CRS).

mod body;
mod json;
mod limits;
mod multipart;
mod request;
mod rules;
mod xml;

pub use body::inspects_body;
pub use limits::BODY_BYTES_MAX;
pub use request::{BodyExcerpt, WafExemptions, WafRequest};
pub use rules::{LoadError, RuleSetFinding, WafRuleSet};

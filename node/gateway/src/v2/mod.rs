//! Version 2 of the API: the routes of `/v1` under `/v2`, with uniform replies. No service declares it.
//!
//! - `request`: maps a path to `/v1` before routing, and converts the response
//! - `conversion`: renames the fields of a reply, as its schema says
//! - `documents`: derives the conversions and the second `OpenAPI` document from the first

mod conversion;
mod documents;
mod request;

pub(crate) use conversion::{Conversion, ITEMS, MARK};
pub(crate) use documents::{Derived, Lazy};
pub(crate) use request::{Mapped, Sections, add_page, serve};

//! A whole site under steady load, beside one busy client or after an overload.

mod cases;
mod requests;
mod traffic;

pub(crate) use cases::SiteBench;

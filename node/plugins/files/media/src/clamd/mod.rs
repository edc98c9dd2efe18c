//! Client of the virus scanner `ClamAV`, for uploaded files and the drive.

mod client;

pub use client::{Clamd, ClamdVerdict, NoAddress};

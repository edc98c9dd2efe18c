//! The formats that a web crawler reads and writes, as functions on bytes: no network, clock or randomness.
//! Only `pdf` does I/O: it starts a process.

mod charset;
mod compression;
mod document;
mod fingerprints;
mod html;
mod page;
mod pdf;
mod requisites;
mod robots;
mod sitemaps;
mod urls;
mod warc;

pub use compression::decompress;
pub use document::{DocumentKind, kind, read};
pub use html::oembed;
pub use page::{LINKS_MAX, TEXT_BYTES_MAX, WebPage};
pub use pdf::{PDF_WORKER_ARGUMENT, pdf_text, serve_pdf};
pub use robots::Robots;
pub use sitemaps::{Sitemap, sitemap};
pub use urls::{URL_BYTES_MAX, file_name, is_trap, normalize, pattern};
pub use warc::Warc;

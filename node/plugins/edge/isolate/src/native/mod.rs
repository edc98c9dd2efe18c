//! Native functions for the web APIs. Strings must be well-formed. Most return `undefined` for input that they refuse.

mod ciphers;
mod compression;
mod dates;
mod encodings;
mod html;
mod key_pairs;
mod locales;
mod modules;
mod numbers;
mod urls;
mod values;

pub(crate) use modules::functions;
pub(crate) use values::JsBytes;

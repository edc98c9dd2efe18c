//! Reader for tables that people and spreadsheets save: CSV and its relatives, in any encoding.
//!
//! A [`Table`] is read row by row, so its file may be larger than memory. Texts come out as they were
//! written. What cannot be told for sure is a [`TableError`] that says what to do.
//!
//! In reading order:
//!
//! | module       | does                                                             |
//! |--------------|------------------------------------------------------------------|
//! | [`table`]    | finds header and columns, and checks every row                   |
//! | [`form`]     | takes what the caller knows: encoding and separator              |
//! | `header`     | tells the separator, and the header from a title above it        |
//! | [`row`]      | splits lines into fields                                         |
//! | [`lines`]    | splits text into lines, also for lists that are no tables        |
//! | `decoder`    | decodes bytes, block by block                                    |
//! | `detection`  | detects an encoding that is not marked                           |
//! | [`error`]    | says what is wrong, in which line, and what would help           |

pub mod error;
pub mod form;
pub mod lines;
pub mod row;
pub mod table;

mod decoder;
mod detection;
mod header;

pub use encoding_rs;
pub use error::{Problem, TableError};
pub use form::Form;
pub use lines::Lines;
pub use row::Row;
pub use table::Table;

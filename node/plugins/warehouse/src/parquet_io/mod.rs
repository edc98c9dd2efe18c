//! Tables of numbers and texts, as Parquet and CSV.
//!
//! - `table`: a table in memory, and its CSV
//! - `file`: its Parquet file

mod file;
mod table;

pub use parquet::errors::ParquetError;
pub use table::{Cell, ColumnType, Row, Table};

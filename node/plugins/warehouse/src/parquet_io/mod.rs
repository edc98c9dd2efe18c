//! Tables of numbers and texts, as Parquet and CSV.

mod file;
mod table;

pub use parquet::errors::ParquetError;
pub use table::{ColumnType, ParquetCell, ParquetRow, ParquetTable};

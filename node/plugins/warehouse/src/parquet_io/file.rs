//! The Parquet file of a table: flat, with optional columns, compressed with Snappy.

use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::{Compression, ConvertedType, Repetition, Type as Physical};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::data_type::{ByteArray, ByteArrayType, DataType, DoubleType, Int64Type};
use parquet::errors::{ParquetError, Result};
use parquet::file::properties::WriterProperties;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::types::Type;

use crate::parquet_io::table::{ColumnType, ParquetCell, ParquetRow, ParquetTable};

/// Rows of a row group, the unit that engines give to a thread.
const GROUP_ROWS: usize = 100_000;

impl ParquetTable {
    pub fn to_parquet(&self) -> Result<Vec<u8>> {
        let fields = self.columns.iter().map(|(name, of)| {
            let (physical, converted) = match of {
                ColumnType::Integer => (Physical::INT64, ConvertedType::NONE),
                ColumnType::Real => (Physical::DOUBLE, ConvertedType::NONE),
                ColumnType::Text => (Physical::BYTE_ARRAY, ConvertedType::UTF8),
            };
            let field = Type::primitive_type_builder(name, physical).with_converted_type(converted);
            field.with_repetition(Repetition::OPTIONAL).build().map(Arc::new)
        });
        let schema = Type::group_type_builder("row").with_fields(fields.collect::<Result<_>>()?);
        let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
        let mut file =
            SerializedFileWriter::new(Vec::new(), schema.build()?.into(), properties.into())?;
        for rows in self.rows.chunks(GROUP_ROWS) {
            let mut group = file.next_row_group()?;
            for (at, (_, of)) in self.columns.iter().enumerate() {
                let column = group.next_column()?.expect("the schema has it");
                let cells = rows.iter().map(|it| &it[at]);
                match of {
                    ColumnType::Integer => {
                        write::<Int64Type>(column, cells.map(ParquetCell::integer))
                    }
                    ColumnType::Real => {
                        let real = |it: &ParquetCell| {
                            if let ParquetCell::Real(it) = it { Some(*it) } else { None }
                        };
                        write::<DoubleType>(column, cells.map(real))
                    }
                    ColumnType::Text => {
                        write::<ByteArrayType>(column, cells.map(|it| it.text().map(Into::into)))
                    }
                }?;
            }
            group.close()?;
        }
        file.into_inner()
    }

    /// Reads a file that [`ParquetTable::to_parquet`] has written: the first `columns_max` of its columns.
    pub fn from_parquet(file: Bytes, columns_max: usize) -> Result<Self> {
        let (file, mut table) = (SerializedFileReader::new(file)?, Self::default());
        for column in
            file.metadata().file_metadata().schema_descr().columns().iter().take(columns_max)
        {
            let of = match (column.physical_type(), column.max_def_level(), column.max_rep_level())
            {
                (Physical::INT64, 1, 0) => ColumnType::Integer,
                (Physical::DOUBLE, 1, 0) => ColumnType::Real,
                (Physical::BYTE_ARRAY, 1, 0) => ColumnType::Text,
                _ => return Err(ParquetError::NYI(format!("the type of {}", column.name()))),
            };
            table.columns.push((column.name().to_owned(), of));
        }
        for group in 0..file.num_row_groups() {
            let (group, width) = (file.get_row_group(group)?, table.columns.len());
            let mut rows: Vec<ParquetRow> =
                (0..group.metadata().num_rows()).map(|_| Vec::with_capacity(width)).collect();
            for at in 0..width {
                let column = group.get_column_reader(at)?;
                if let ColumnReader::Int64ColumnReader(column) = column {
                    read(column, &mut rows, |it| Ok(ParquetCell::Integer(it)))?;
                } else if let ColumnReader::DoubleColumnReader(column) = column {
                    read(column, &mut rows, |it| Ok(ParquetCell::Real(it)))?;
                } else if let ColumnReader::ByteArrayColumnReader(column) = column {
                    read(column, &mut rows, |it: ByteArray| it.as_utf8().map(ParquetCell::from))?;
                }
            }
            table.rows.append(&mut rows);
        }
        Ok(table)
    }
}

fn write<T: DataType>(
    mut column: SerializedColumnWriter<'_>,
    cells: impl Iterator<Item = Option<T::T>>,
) -> Result<()> {
    let (mut levels, mut values) = (Vec::new(), Vec::new());
    for cell in cells {
        levels.push(i16::from(cell.is_some()));
        values.extend(cell);
    }
    column.typed::<T>().write_batch(&values, Some(&levels), None)?;
    column.close()
}

/// Adds a cell to each row.
fn read<T: DataType>(
    mut column: ColumnReaderImpl<T>,
    rows: &mut [ParquetRow],
    cell: impl Fn(T::T) -> Result<ParquetCell>,
) -> Result<()> {
    let (mut levels, mut values) = (Vec::new(), Vec::new());
    if column.read_records(rows.len(), Some(&mut levels), None, &mut values)?.0 != rows.len() {
        return Err(ParquetError::EOF("a column is too short".to_owned()));
    }
    let mut values = values.into_iter();
    for (row, level) in rows.iter_mut().zip(levels) {
        let value = if level == 0 { None } else { values.next() };
        row.push(value.map_or(Ok(ParquetCell::Null), &cell)?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_read_as_they_were_written() {
        let columns =
            [("a b", ColumnType::Text), ("n", ColumnType::Integer), ("r", ColumnType::Real)];
        let full = vec!["글".into(), ParquetCell::Integer(i64::MIN), ParquetCell::Real(0.5)];
        let two = [full, vec![ParquetCell::Null; 3]];
        for count in [0, 1, GROUP_ROWS + 2] {
            let table =
                ParquetTable::new(&columns, two.iter().cycle().take(count).cloned().collect());
            let file = Bytes::from(table.to_parquet().unwrap());
            assert!(
                ParquetTable::from_parquet(file.clone(), usize::MAX).unwrap() == table,
                "{count}"
            );
            assert_eq!(
                ParquetTable::from_parquet(file.clone(), 1).unwrap().columns,
                table.columns[..1]
            );
            assert!(ParquetTable::from_parquet(file.slice(..file.len() - 1), 1).is_err());
        }
    }
}

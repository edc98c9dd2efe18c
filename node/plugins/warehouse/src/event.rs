//! The row of an event.

use entity::{Id, Time};
use warehouse::warehouse::api::Day;

use crate::parquet_io::ColumnType::{Integer, Text};
use crate::parquet_io::{ColumnType, ParquetCell, ParquetRow};

/// The columns of `events`. The id comes first, so that it can be read alone.
pub(crate) const COLUMNS: &[(&str, ColumnType)] = &[
    ("id", Text),
    ("at_ms", Integer),
    ("received_ms", Integer),
    ("source", Text),
    ("event", Text),
    ("user_id", Text),
    ("anonymous_id", Text),
    ("properties", Text),
    ("context", Text),
];

/// Prefix of the ids of roost's own events. Products cannot use it, and so cannot displace one.
pub(crate) const OWN_IDS: &str = "roost:";

/// An event. Its fields are the [`COLUMNS`].
#[derive(Debug, Default)]
pub(crate) struct EventRow {
    pub(crate) id: String,
    pub(crate) at: Time,
    pub(crate) received_at: Time,
    pub(crate) source: &'static str,
    pub(crate) name: String,
    pub(crate) user_id: Option<String>,
    pub(crate) anonymous_id: Option<String>,
    pub(crate) properties: String,
    pub(crate) context: Option<String>,
}

impl EventRow {
    /// An event of this node, at the time of an id. Those that share the id have different numbers.
    pub(crate) fn of_node(id: Id, number: usize, name: &str, properties: String) -> Self {
        let (at, id, name) = (id.time(), format!("{OWN_IDS}{id}-{number}"), name.to_owned());
        Self { id, at, received_at: at, source: "node", name, properties, ..Self::default() }
    }
}

impl From<EventRow> for ParquetRow {
    fn from(it: EventRow) -> Self {
        vec![
            ParquetCell::Text(it.id),
            milliseconds(it.at),
            milliseconds(it.received_at),
            it.source.into(),
            ParquetCell::Text(it.name),
            it.user_id.into(),
            it.anonymous_id.into(),
            ParquetCell::Text(it.properties),
            it.context.into(),
        ]
    }
}

pub(crate) fn milliseconds(time: Time) -> ParquetCell {
    ParquetCell::Integer((time.0 / 1_000).cast_signed())
}

/// The id in the row of an event.
pub(crate) fn id_of(row: &[ParquetCell]) -> &str {
    row.first().and_then(ParquetCell::text).unwrap_or_default()
}

/// The day in the row of an event.
pub(crate) fn day_of(row: &[ParquetCell]) -> Day {
    let at_ms = row.get(1).and_then(ParquetCell::integer).expect("every event has a time");
    Day::of(Time(at_ms.cast_unsigned() * 1_000))
}

/// The actor of an event: its `user_id`, or else its `anonymous_id`.
pub(crate) fn actor_of(row: &[ParquetCell]) -> Option<&str> {
    row.get(5..7)?.iter().find_map(ParquetCell::text)
}

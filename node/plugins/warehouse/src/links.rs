//! Versions of the links that results depend on. A product makes links all the time, but each one concerns few days.

use std::collections::BTreeMap;

use entity::Problem;
use warehouse::warehouse::api::Day;

use crate::bucket::{DayFile, WarehouseBucket};
use crate::engine::{PROBLEMS, SqlQuery};
use crate::identity;
use crate::parquet_io::Cell;
use crate::part::WarehouseNode;
use crate::report::written;

/// Days whose links one query counts. It reads less than one day of `active-users` does.
const COUNTED_DAYS: usize = 30;

/// The links as one run of a report sees them.
pub(crate) enum LinkVersions {
    /// Any change of their files outdates all results.
    Files,
    /// The answer of `hops.sql`, for SQL that sees links through `activity` alone.
    Hops(BTreeMap<Day, i64>),
}

impl LinkVersions {
    /// Reads them for the queries of one report, which begin with the newest day.
    pub(crate) async fn read(
        running: &WarehouseNode,
        bucket: &WarehouseBucket<'_>,
        queries: &[SqlQuery<'_>],
    ) -> Result<Self, Problem> {
        let Some(&SqlQuery { sql, files, zone, .. }) = queries.first() else {
            return Ok(Self::Files);
        };
        let sql = sql.to_lowercase();
        if !sql.contains("activity") || sql.contains(identity::TABLE) || sql.contains("person_id") {
            return Ok(Self::Files);
        }
        if !files.iter().any(DayFile::has_links) {
            return Ok(Self::Hops(BTreeMap::new()));
        }
        let mut counts = Vec::new();
        for some in queries.chunks(COUNTED_DAYS) {
            let days = *some[some.len() - 1].days.end()..=*some[0].days.end();
            counts.push(SqlQuery { sql: include_str!("hops.sql"), files, days, zone });
        }
        match running.query(bucket, &counts).await {
            Ok(tables) => Ok(Self::Hops(
                tables.iter().flat_map(|it| &it.rows).filter_map(|it| hops(it)).collect(),
            )),
            // A report of fewer days may still be within the limits.
            Err(problem) if PROBLEMS.contains(&problem.class) => Ok(Self::Files),
            Err(problem) => Err(problem),
        }
    }

    /// A text that changes with the persons of a query. It is `0` for SQL without persons, as for older stored results.
    pub(crate) fn version(&self, query: &SqlQuery<'_>) -> String {
        match self {
            Self::Files => written(query.files.iter().filter(|it| it.has_links())).to_string(),
            Self::Hops(days) => {
                format!("{}-hops", days.range(query.days.clone()).map(|it| it.1).sum::<i64>())
            }
        }
    }
}

fn hops(row: &[Cell]) -> Option<(Day, i64)> {
    Some((row.first()?.text()?.parse().ok()?, row.get(1)?.integer()?))
}

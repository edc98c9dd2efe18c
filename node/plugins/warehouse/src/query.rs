//! The operator's routes that answer with a table, as JSON, CSV or Parquet: a query, and the results of a report.

use std::ops::RangeInclusive;
use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use base::zone::Zone;
use entity::route::{Access, RouteInput};
use entity::{Method, Permission, Problem, Refusal};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::outline::Outline;
use gateway::part::Mount;
use gateway::problem::{INVALID_INPUT, NOT_FOUND, OVERLOADED};
use serde::Deserialize;
use serde_json::{Value, json};
use warehouse::warehouse::api::{Day, ReadSqlReport, ReportError, WarehouseError, WarehouseId};

use crate::bucket::{bytes_of, note};
use crate::engine::{ANSWER_BYTES_MAX, PROBLEMS, ROWS_MAX, SqlQuery, tables, too_large};
use crate::parquet_io::{ColumnType, ParquetCell, ParquetTable};
use crate::part::{FAILED, WarehouseNode, failed, offload};
use crate::report::{REPORT, fingerprint};

const PARQUET: &str = "application/vnd.apache.parquet";

const RUN_SQL: Adapter =
    Adapter { name: "RunSql", method: MethodFilter::POST, path: "/v2/operator/sql" };

const READ_RESULTS: Adapter = Adapter {
    name: "ReadSqlResults",
    method: MethodFilter::GET,
    path: "/v2/operator/reports/{name}/results",
};

const PERMISSION: Permission = Permission::of("warehouse").auditing_access().naming(&["sql"]);

/// Days of results when the first one is not given.
const RESULT_DAYS: u32 = 30;

/// The parameters of both routes.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SqlQueryParams {
    from: Option<String>,
    to: Option<String>,
    #[serde(default)]
    format: SqlResultFormat,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum SqlResultFormat {
    #[default]
    Json,
    Csv,
    /// With a byte order mark, without which Excel does not read UTF-8.
    #[serde(rename = "csv-bom")]
    CsvBom,
    Parquet,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SqlStatementBody {
    sql: String,
}

pub(crate) fn mount(node: &mut Mount<'_>, warehouse: &Arc<WarehouseNode>) {
    let own = [
        PROBLEMS,
        WarehouseError::PROBLEMS,
        ReportError::PROBLEMS,
        &[FAILED, INVALID_INPUT, NOT_FOUND],
    ];
    let outline = |at: Adapter, text: &str, from: &str| {
        Outline::new(at.name, "warehouse", text)
            .secured("operator")
            .optional("query", "from", from)
            .optional("query", "to", "The last day, such as 2026-01-31; today when not given.")
            .optional(
                "query",
                "format",
                "`json`, `csv`, `csv-bom` (for Excel) or `parquet`; `json` when not given.",
            )
            .reply(
                200,
                "A table. JSON has `columns` and `rows`.",
                &["application/json", "text/csv", PARQUET],
            )
            .problems(Method::Post, &own.concat())
    };
    node.permit(PERMISSION, &[READ_RESULTS.name, RUN_SQL.name]);
    let at = RUN_SQL;
    node.adapter(at, warehouse, sql);
    outline(
        at,
        "Runs the `SELECT` in the field `sql` on the warehouse.",
        "The first day of its tables.",
    )
    .body(&["application/json"])
    .add(&mut node.description, "post", at.path);
    let at = READ_RESULTS;
    node.adapter(at, warehouse, results);
    outline(
        at,
        "Shows the results of a report, each row with its day.",
        "The first day; 30 days when not given.",
    )
    .required("path", "name", "Which report.")
    .add(&mut node.description, "get", at.path);
}

async fn sql(
    warehouse: Arc<WarehouseNode>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let pass = request.enter(Access::Operator, Credentials::Headers(&request.head.headers)).await?;
    let body = request.read(body).await?;
    gateway::body::check_type(&request.head.headers)?;
    let input = RouteInput { fields: gateway::json::object(&body)?, ..RouteInput::default() };
    let work = Box::pin(run_sql(&warehouse, &request, &input));
    request.audit(&pass, (RUN_SQL, PERMISSION), &input, work).await
}

async fn run_sql(
    warehouse: &Arc<WarehouseNode>,
    request: &AdapterRequest,
    input: &RouteInput,
) -> Result<Response, Problem> {
    let zone = warehouse.zone().await?;
    let (days, format) = wanted(warehouse, request, &zone, u32::MAX)?;
    let SqlStatementBody { sql } =
        serde_json::from_value(input.fields.clone().into()).map_err(invalid)?;
    let settings = warehouse.settings().await?;
    let busy = |_| OVERLOADED.because("This node runs as many queries as it may. Try again.");
    let _permit = warehouse.queries.try_acquire().map_err(busy)?;

    let bucket = warehouse.bucket(&settings).interactive();
    let files = tables(&bucket, &sql).await?;
    let query = SqlQuery { sql: &sql, files: &files, days, zone: &zone };
    let answer = warehouse.query(&bucket, &[query]).await?.pop().expect("one was asked");
    respond(answer, format).await
}

async fn results(
    warehouse: Arc<WarehouseNode>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let pass = request.enter(Access::Operator, Credentials::Headers(&request.head.headers)).await?;
    let name = request.head.uri.path().rsplit('/').nth(1).unwrap_or_default();
    let input =
        RouteInput { path: [("name".to_owned(), name.to_owned())].into(), ..RouteInput::default() };
    let work = Box::pin(read_results(&warehouse, &request, name));
    request.audit(&pass, (READ_RESULTS, PERMISSION), &input, work).await
}

async fn read_results(
    warehouse: &Arc<WarehouseNode>,
    request: &AdapterRequest,
    name: &str,
) -> Result<Response, Problem> {
    let zone = warehouse.zone().await?;
    let (days, format) = wanted(warehouse, request, &zone, RESULT_DAYS)?;
    let read =
        ReadSqlReport { name: name.parse().ok().ok_or_else(|| ReportError::Unknown.problem())? };
    let own = fingerprint(&warehouse.cx.ask(&WarehouseId::ONLY, &read).await?.report, &zone);
    let settings = warehouse.settings().await?;

    let bucket = warehouse.bucket(&settings).interactive();
    let (mut all, mut bytes) =
        (ParquetTable::new(&[("report_day", ColumnType::Text)], Vec::new()), 0);
    for file in bucket
        .files(&format!("reports/{}/", read.name))
        .await?
        .into_iter()
        .filter(|it| days.contains(&it.day))
    {
        let found = bucket.find(&file.object.key).await?;
        // Results of earlier SQL have other columns.
        if note(&found, REPORT) == Some(&own) {
            let ParquetTable { columns, rows } = bucket.read(&file.object.key, &found).await?;
            bytes += bytes_of(&rows);
            all.columns.splice(1.., columns);
            all.rows.extend(
                rows.into_iter()
                    .map(|it| [vec![ParquetCell::Text(file.day.to_string())], it].concat()),
            );
        }
        if all.rows.len() > ROWS_MAX || bytes > ANSWER_BYTES_MAX {
            return Err(too_large());
        }
    }
    respond(all, format).await
}

fn invalid(why: impl std::fmt::Display) -> Problem {
    INVALID_INPUT.because(format!("The request is refused: {why}."))
}

/// Parses the days and the format of a request. It gets `days` days unless it names the first.
fn wanted(
    warehouse: &WarehouseNode,
    request: &AdapterRequest,
    zone: &Zone,
    days: u32,
) -> Result<(RangeInclusive<Day>, SqlResultFormat), Problem> {
    let parameters = gateway::query::parameters(request.head.uri.query().unwrap_or_default())?;
    let SqlQueryParams { from, to, format } =
        serde_json::from_value(json!(parameters)).map_err(invalid)?;
    let day = |it: Option<String>| {
        it.map(|it| it.parse().or(Err(invalid("write days as 2026-01-31")))).transpose()
    };
    let to: Day = day(to)?.unwrap_or_else(|| Day::in_zone(warehouse.client().now(), zone));
    let from = day(from)?.unwrap_or(to.first_of(days));
    if from > to { Err(invalid("`from` is behind `to`")) } else { Ok((from..=to, format)) }
}

async fn respond(table: ParquetTable, format: SqlResultFormat) -> Result<Response, Problem> {
    let encode = move || match format {
        SqlResultFormat::Csv => Ok(("text/csv; charset=utf-8", table.to_csv())),
        SqlResultFormat::CsvBom => {
            Ok(("text/csv; charset=utf-8", ["\u{FEFF}".as_bytes(), &table.to_csv()[..]].concat()))
        }
        SqlResultFormat::Parquet => Ok((PARQUET, table.to_parquet().map_err(failed)?)),
        SqlResultFormat::Json => Ok(("application/json", to_json(table).to_string().into_bytes())),
    };
    let (of, bytes) = offload(encode).await?;
    Ok(([(header::CONTENT_TYPE, of)], bytes).into_response())
}

fn to_json(ParquetTable { columns, rows }: ParquetTable) -> Value {
    let column = |(name, of): (String, ColumnType)| json!({ "name": name, "type": format!("{of:?}").to_lowercase() });
    let value = |cell| match cell {
        ParquetCell::Null => Value::Null,
        ParquetCell::Integer(number) => number.into(),
        ParquetCell::Real(number) => number.into(),
        ParquetCell::Text(text) => text.into(),
    };
    let rows: Value =
        rows.into_iter().map(|it| it.into_iter().map(value).collect::<Value>()).collect();
    json!({ "columns": columns.into_iter().map(column).collect::<Value>(), "rows": rows })
}

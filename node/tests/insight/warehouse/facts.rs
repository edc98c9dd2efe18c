//! The built-in reports beside a plain computation from generated facts of several weeks, and beside Spark.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use entity::digest::sha256;
use files::objects::api::{NewBody, ObjectPlace, PutObject, StorageId};
use rig::quick;
use serde_json::{Value, json};
use testkit::{TIMEOUT, matching, tool, until_within};
use warehouse::warehouse::api::{BATCH_BUCKET, Day};
use warehouse_plugin::parquet_io::ColumnType::{Integer, Text};
use warehouse_plugin::parquet_io::{ParquetCell, ParquetTable};

use super::lake::Lake;

/// The days with facts, counted back from the last one: both sides of the end of each window.
const DAYS_AGO: [u64; 7] = [0, 1, 6, 7, 29, 30, 31];

/// Events of users, and some that are not theirs.
const NAMES: [&str; 13] = [
    "accounts.opened",
    "follows.followed",
    "posts.published",
    "reactions.liked",
    "reactions.shared",
    "search.searched",
    "views.recorded",
    "$pageview",
    "$identify",
    "purchase",
    "posts.commented",
    "media.ready",
    "requests.timed",
];

/// How many of them show a user as active.
const ACTIVE_NAMES: usize = 10;

/// Those that a product sends.
const PRODUCT: [&str; 3] = ["$pageview", "$identify", "purchase"];

/// A time zone, without a library: its offsets in hours before and after a change on the day before the last one.
#[derive(Clone, Copy)]
struct Calendar {
    zone: &'static str,
    last: Day,
    offsets: [i64; 2],
}

impl Calendar {
    /// Ends after the latest Sunday that was in the week from a date on, such as `10-25`.
    fn after_sunday(lake: &Lake, zone: &'static str, date: &str, offsets: [i64; 2]) -> Self {
        let mut days = (0..Day::of(lake.rig.client.now()).0 - 10).rev();
        let first = days.find(|it| Day(*it).to_string().ends_with(date)).expect("it is a date");
        // Day 3 was a Sunday.
        Self { zone, last: Day((first - 3).next_multiple_of(7) + 4), offsets }
    }

    fn midnight_ms(self, day: u64) -> u64 {
        let offset = self.offsets[usize::from(day >= self.last.0)];
        (day * 24).saturating_add_signed(-offset) * 3_600_000
    }
}

struct Fact {
    day: Day,
    at_ms: u64,
    name: &'static str,
    /// The person, also where the event names only the device.
    user: String,
    device: Option<String>,
    fields: Value,
}

fn facts(calendar: Calendar) -> Vec<Fact> {
    let mut opened = BTreeSet::new();
    let facts = (0..1_500_u64).filter_map(|number| {
        let dice = sha256(&number.to_le_bytes()).map(usize::from);
        let (day, name) = (Day(calendar.last.0 - DAYS_AGO[dice[0] % 7]), NAMES[dice[1] % 13]);
        let (user, thing) = (format!("user{}", dice[2] % 90), format!("thing{}", dice[3] % 30));
        let fields = match name {
            "search.searched" if dice[4] > 99 => json!({ "missed": format!("word{}", dice[3] % 5) }),
            "views.recorded" if dice[4] > 127 => json!({ "item": thing, "kind": "video", "watched_ms": (dice[5] > 50).then_some(dice[5] * 100) }),
            "views.recorded" => json!({ "item": thing, "kind": "post" }),
            "requests.timed" => json!({ "route": format!("Route{}", dice[3] % 3), "within_us": (dice[4] > 20).then_some(1_000 << (dice[4] % 4)), "requests": dice[5] + 1 }),
            _ => json!({ "post": thing }),
        };
        let [start, end] = [day.0, day.0 + 1].map(|it| calendar.midnight_ms(it));
        let at_ms = start + number * (end - start - 1) / 1_499;
        let device = PRODUCT.contains(&name).then(|| format!("device{} of {user}", dice[4] % 2));
        (name != "accounts.opened" || opened.insert(user.clone())).then_some(Fact { day, at_ms, name, user, device, fields })
    });
    let mut facts: Vec<_> = facts.collect();
    let known: BTreeSet<_> = facts
        .iter()
        .filter(|it| it.name == "$identify")
        .filter_map(|it| it.device.clone())
        .collect();
    for fact in &mut facts {
        if let Some(device) = fact.device.clone().filter(|it| !known.contains(it)) {
            fact.user = device;
        }
    }
    facts
}

/// Stores them as batches, as the consumer of events does.
async fn store(lake: &Lake, facts: &[Fact]) {
    let names = [
        "id",
        "at_ms",
        "received_ms",
        "source",
        "event",
        "user_id",
        "anonymous_id",
        "properties",
        "context",
    ];
    let columns = names.map(|it| (it, if it.ends_with("_ms") { Integer } else { Text }));
    let row = |it: &Fact| {
        let at = ParquetCell::Integer(it.at_ms.cast_signed());
        let (source, user) = match it.name {
            "requests.timed" => ("node", None),
            "$pageview" | "purchase" => ("posthog", None),
            "$identify" => ("posthog", Some(it.user.clone())),
            _ => ("service", Some(it.user.clone())),
        };
        let (id, fields) =
            (ParquetCell::Text(it.at_ms.to_string()), ParquetCell::Text(it.fields.to_string()));
        vec![
            id,
            at.clone(),
            at,
            source.into(),
            it.name.into(),
            user.into(),
            it.device.clone().into(),
            fields,
            ParquetCell::Null,
        ]
    };
    let owner = StorageId(lake.owner.id.parse().expect("it is an id"));
    for (number, facts) in facts.chunks(60).enumerate() {
        let file = ParquetTable::new(&columns, facts.iter().map(row).collect())
            .to_parquet()
            .expect("it is a table");
        let place = ObjectPlace { bucket: BATCH_BUCKET.to_owned(), key: number.to_string() };
        let (etag, headers, metadata, tags, checksum, condition) = Default::default();
        let put = PutObject {
            place,
            body: NewBody::Inline(file),
            etag,
            headers,
            metadata,
            tags,
            checksum,
            condition,
        };
        lake.rig.client.context().call(&owner, &put).await.expect("it is stored");
    }
    lake.loaded().await;
}

/// The facts of this many days up to one, with one of these names.
fn within<'a>(facts: &'a [Fact], day: Day, days: u32, names: &[&str]) -> Vec<&'a Fact> {
    facts
        .iter()
        .filter(|it| (day.first_of(days)..=day).contains(&it.day) && names.contains(&it.name))
        .collect()
}

fn users<'a>(facts: &[&'a Fact]) -> BTreeSet<&'a str> {
    facts.iter().map(|it| &*it.user).collect()
}

/// Groups facts by the first of some fields that they have.
fn by<'a>(facts: Vec<&'a Fact>, fields: &[&str]) -> Vec<(&'a str, Vec<&'a Fact>)> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for fact in facts {
        if let Some(key) = fields.iter().find_map(|it| fact.fields[it].as_str()) {
            groups.entry(key).or_default().push(fact);
        }
    }
    groups.into_iter().collect()
}

fn sum(facts: &[&Fact], field: &str) -> u64 {
    facts.iter().filter_map(|it| it.fields[field].as_u64()).sum()
}

/// The first rows by the sums of some columns, the highest first. They are in the order of their names.
fn top(rows: impl Iterator<Item = Value>, order: &[&[usize]], count: usize) -> Vec<Value> {
    let mut rows: Vec<_> = rows.collect();
    let total = |row: &Value, columns: &[usize]| {
        columns.iter().filter_map(|it| row[it].as_u64()).sum::<u64>()
    };
    rows.sort_by_key(|row| Reverse(order.iter().map(|it| total(row, it)).collect::<Vec<_>>()));
    rows.truncate(count);
    rows
}

fn funnel(mut steps: Vec<&Fact>, events: &[&str], names: [&str; 3]) -> Vec<Value> {
    steps.sort_by_key(|it| it.at_ms);
    let mut reached = BTreeMap::<&str, usize>::new();
    for fact in steps {
        let count = reached.entry(&fact.user).or_default();
        *count += usize::from(events.get(*count) == Some(&fact.name));
    }
    names
        .into_iter()
        .enumerate()
        .map(|(step, name)| json!([name, reached.values().filter(|it| **it > step).count()]))
        .collect()
}

fn latency((route, facts): (&str, Vec<&Fact>)) -> Value {
    let each = |it: &&Fact| {
        vec![it.fields["within_us"].as_u64(); sum(&[it], "requests").try_into().expect("few")]
    };
    let mut all: Vec<_> = facts.iter().flat_map(each).collect();
    all.sort_by_key(|it| it.unwrap_or(u64::MAX));
    json!([
        route,
        all.len(),
        all[all.len().div_ceil(2) - 1],
        all[(all.len() * 99).div_ceil(100) - 1]
    ])
}

fn expected(report: &str, facts: &[Fact], day: Day) -> Vec<Value> {
    let active = |days| users(&within(facts, day, days, &NAMES[..ACTIVE_NAMES]));
    let of_day = |names: &[&str]| within(facts, day, 1, names);
    let videos: Vec<_> =
        of_day(&["views.recorded"]).into_iter().filter(|it| it.fields["kind"] == "video").collect();
    match report {
        "active-users" => vec![json!([1, 7, 30].map(|it| active(it).len()))],
        "funnel" => funnel(
            within(facts, day, 7, &NAMES),
            &NAMES[..3],
            ["1 signed up", "2 followed", "3 posted"],
        ),
        "product-funnel" => {
            funnel(within(facts, day, 14, &NAMES), &PRODUCT, ["1 page", "2 identify", "3 purchase"])
        }
        "latency" => {
            top(by(of_day(&["requests.timed"]), &["route"]).into_iter().map(latency), &[&[1]], 100)
        }
        "missed-searches" => {
            let groups = by(of_day(&["search.searched"]), &["missed"]).into_iter();
            top(groups.map(|(word, it)| json!([word, it.len(), users(&it).len()])), &[&[1]], 100)
        }
        "retention" | "product-retention" => {
            let (first, back) = if report == "retention" {
                (&NAMES[..1], active(1))
            } else {
                (&PRODUCT[..], users(&of_day(&PRODUCT)))
            };
            let cohorts =
                (day.0 - 30..day.0).map(Day).map(|it| (it, users(&within(facts, it, 1, first))));
            let cohorts = cohorts.filter(|it| !it.1.is_empty());
            cohorts
                .map(|(day, it)| json!([day.to_string(), it.len(), it.intersection(&back).count()]))
                .collect()
        }
        "top-posts" => {
            let names =
                ["reactions.liked", "reactions.shared", "posts.commented", "views.recorded"];
            let noticed =
                of_day(&names).into_iter().filter(|it| it.fields["kind"] != "video").collect();
            let row = |(post, facts): (&str, Vec<&Fact>)| {
                let [likes, shares, comments, views] =
                    names.map(|name| facts.iter().filter(|it| it.name == name).count());
                json!([post, likes, shares, comments, views])
            };
            top(by(noticed, &["post", "item"]).into_iter().map(row), &[&[1, 2, 3], &[4]], 20)
        }
        "top-videos" => {
            let groups = by(videos, &["item"]).into_iter();
            top(
                groups.map(|(video, it)| json!([video, users(&it).len(), sum(&it, "watched_ms")])),
                &[&[1], &[2]],
                20,
            )
        }
        "watch-time" => vec![json!([sum(&videos, "watched_ms"), users(&videos).len()])],
        other => panic!("{other} has no plain computation"),
    }
}

/// Stores the facts. Returns them. The node's own events are of later days.
async fn fill(lake: &Lake, calendar: Calendar) -> Vec<Fact> {
    lake.set(json!({ "kept_days": 500 })).await;
    lake.loaded().await;
    let facts = facts(calendar);
    store(lake, &facts).await;
    facts
}

/// The built-in reports by name.
async fn built_in(lake: &Lake) -> BTreeMap<String, Value> {
    let listed = lake.operate("GET reports", Value::Null).await.json();
    let reports = listed["items"].as_array().into_iter().flatten().map(|it| &it["report"]);
    let reports: BTreeMap<_, _> =
        reports.filter_map(|it| Some((it["name"].as_str()?.to_owned(), it.clone()))).collect();
    assert_eq!(reports.len(), 10);
    reports
}

/// The first day that a report sees for its result of `day`.
fn first_day(report: &Value, day: Day) -> Day {
    Day(day.0 + 1 - report["days"].as_u64().expect("it is a number"))
}

/// Compares the kept results of a report on all days with facts.
fn check_results(name: &str, rows: &Value, facts: &[Fact], last: Day) {
    for day in DAYS_AGO.map(|it| Day(last.0 - it)) {
        let rows = rows.as_array().expect("it has rows").iter().filter_map(Value::as_array);
        let found: Vec<_> =
            rows.filter(|it| it[0] == day.to_string()).map(|it| json!(it[1..])).collect();
        assert_eq!(found, expected(name, facts, day), "{name} of {day}");
        assert!(day != last || !found.is_empty(), "{name}");
    }
}

/// Compares all reports on the day on which the clocks change, and one on all days.
async fn check_in_zone(lake: &Lake, calendar: Calendar) {
    let (facts, reports) = (fill(lake, calendar).await, built_in(lake).await);
    // Otherwise all would run for all days.
    for name in reports.keys().filter(|it| *it != "active-users") {
        lake.operate(&format!("DELETE reports/{name}"), Value::Null).await;
    }
    assert_eq!(
        lake.operate("PUT warehouse/zone", json!({ "zone": calendar.zone })).await.status,
        204
    );
    let day = Day(calendar.last.0 - 1);
    for (name, report) in reports {
        let first = first_day(&report, day);
        let answer = lake
            .operate(&format!("POST sql?from={first}&to={day}"), json!({ "sql": report["sql"] }))
            .await;
        assert_eq!(
            answer.json()["rows"],
            json!(expected(&name, &facts, day)),
            "{name}: {answer:?}"
        );
    }
    check_results("active-users", &lake.report("active-users").await, &facts, calendar.last);
}

#[tokio::test]
async fn built_in_reports_equal_a_plain_computation() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let last = Day(Day::of(lake.rig.client.now()).0 - 2);
    let facts = fill(&lake, Calendar { zone: "UTC", last, offsets: [0, 0] }).await;
    for name in built_in(&lake).await.into_keys() {
        check_results(&name, &lake.report(&name).await, &facts, last);
    }
}

#[tokio::test]
async fn built_in_reports_are_right_on_days_of_23_and_25_hours() {
    for (zone, date, offsets) in
        [("America/New_York", "03-08", [-5, -4]), ("Europe/Berlin", "10-25", [2, 1])]
    {
        let Some(lake) = Lake::start(&[]).await else { return };
        check_in_zone(&lake, Calendar::after_sunday(&lake, zone, date, offsets)).await;
    }
}

/// Compares all reports of a day with one start of Spark. Each is a subquery whose tables have only its own days.
async fn check_in_one_query(
    lake: &Lake,
    reports: &BTreeMap<String, Value>,
    facts: &[Fact],
    day: Day,
) {
    let (mut selects, mut wanted, mut from) = (Vec::new(), Vec::new(), day);
    for (name, report) in reports {
        let (first, rows) = (first_day(report, day), expected(name, facts, day));
        let width = rows.first().and_then(Value::as_array).expect("it has a row").len();
        let columns: Vec<_> = (0..width).map(|it| format!("c{it}")).collect();
        let tables = ["events", "activity"]
            .map(|it| format!("{it} AS (SELECT * FROM {it} WHERE day >= DATE '{first}')"));
        selects.push(format!(
            "SELECT '{name}' AS name, to_json(struct(*)) AS cells FROM (WITH {} SELECT * FROM ({})) AS own ({})",
            tables.join(", "),
            report["sql"].as_str().expect("it is a text"),
            columns.join(", "),
        ));
        wanted.push((name.as_str(), columns, rows));
        from = from.min(first);
    }
    let query = json!({ "sql": selects.join("\nUNION ALL ") });
    let answer = lake.operate(&format!("POST sql?from={from}&to={day}"), query).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    let lines: Vec<(String, String)> =
        serde_json::from_value(answer.json()["rows"].take()).expect("they are pairs");
    for (name, columns, rows) in wanted {
        let found = lines.iter().filter(|it| it.0 == name).map(|(_, cells)| {
            let cells: Value = serde_json::from_str(cells).expect("it is JSON");
            columns.iter().map(|it| cells[it].clone()).collect::<Value>()
        });
        assert_eq!(found.collect::<Vec<_>>(), rows, "{name}");
    }
}

/// Runs a copy of a report once, and returns the rows of all days. A failure ends the test although its job is retried.
async fn run_once(lake: &Lake, report: &Value) -> Value {
    let copy = json!({ "sql": report["sql"], "days": report["days"] });
    assert_eq!(lake.operate("PUT reports/copy", copy).await.status, 204);
    let ran = until_within(10 * TIMEOUT, "the report has run", async || {
        let state = lake.operate("GET reports/copy", Value::Null).await.json();
        matching(state, |it| it["ran_at"].is_string())
    })
    .await;
    assert_eq!(ran["error"], Value::Null);
    let line = format!("GET reports/copy/results?from={:.10}", lake.ago(500));
    lake.operate(&line, Value::Null).await.json()["rows"].take()
}

#[tokio::test]
async fn spark_gives_the_same_rows_from_the_same_files_and_sql() {
    let Some(python) = tool("ROOST_TEST_SPARK") else { return };
    let (script, access) = (
        concat!(env!("CARGO_MANIFEST_DIR"), "/warehouse/spark.sh"),
        concat!(env!("CARGO_TARGET_TMPDIR"), "/spark-access"),
    );
    std::fs::write(access, "").unwrap();
    let spark = ["bash", script, &python, access].map(str::to_owned);
    let config = quick().with("warehouse", "spark", spark.to_vec());
    let config = config.with("warehouse", "spark_bucket", "s3a://lake");
    let lake = Lake::of(&config.with("warehouse", "timeout_seconds", 600)).await;
    // Each early or hourly run would start Spark. Until the file has the token, the script ends at once.
    let reports = built_in(&lake).await;
    for name in reports.keys() {
        lake.operate(&format!("DELETE reports/{name}"), Value::Null).await;
    }
    std::fs::write(access, format!("{} {}\n", lake.rig.url(), lake.owner.token)).unwrap();
    lake.upkeep().await;
    let calendar = Calendar::after_sunday(&lake, "Europe/Berlin", "10-25", [2, 1]);
    let facts = fill(&lake, calendar).await;
    let zone = json!({ "zone": calendar.zone });
    assert_eq!(lake.operate("PUT warehouse/zone", zone).await.status, 204);
    check_in_one_query(&lake, &reports, &facts, Day(calendar.last.0 - 1)).await;
    let rows = run_once(&lake, &reports["active-users"]).await;
    check_results("active-users", &rows, &facts, calendar.last);

    let sql = "-- ; ${a}\nSELECT '글\n' AS `a\tb`, 1.5 AS r, NULL AS n, COUNT(*) AS c FROM follows WHERE day < '2000';";
    assert_eq!(lake.rows(sql).await, json!([["글\n", 1.5, null, 0]]));
    let other_file = "SELECT * FROM parquet.`s3a://lake/events`";
    for (sql, class) in
        [(other_file, "TABLE_OR_VIEW_NOT_FOUND"), ("DROP VIEW events", "PARSE_SYNTAX_ERROR")]
    {
        let answer = lake.sql(sql).await;
        assert!(
            answer.code() == "sql_failed" && answer.field("detail").contains(class),
            "{answer:?}"
        );
    }
}

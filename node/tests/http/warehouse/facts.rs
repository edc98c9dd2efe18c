//! The built-in reports beside a plain computation from generated facts of several weeks, and beside Spark.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use entity::digest::sha256;
use files::objects::api::{NewBody, ObjectPlace, PutObject, StorageId};
use parquet_io::ColumnType::{Integer, Text};
use parquet_io::{Cell, Table};
use rig::quick;
use serde_json::{Value, json};
use testkit::tool;
use warehouse::warehouse::api::{BATCH_BUCKET, Day};

use super::lake::Lake;

/// The days with facts, counted back from the last one: both sides of the end of each window.
const DAYS_AGO: [u64; 7] = [0, 1, 6, 7, 29, 30, 31];

/// Events of users, and some that are not theirs.
const NAMES: [&str; 10] = [
    "accounts.opened",
    "follows.followed",
    "posts.published",
    "reactions.liked",
    "reactions.shared",
    "search.searched",
    "views.recorded",
    "posts.commented",
    "media.ready",
    "requests.timed",
];

/// How many of them show a user as active.
const ACTIVE_NAMES: usize = 7;

struct Fact {
    day: Day,
    at_ms: u64,
    name: &'static str,
    user: String,
    fields: Value,
}

fn facts(last: Day) -> Vec<Fact> {
    let mut opened = BTreeSet::new();
    let facts = (0..1_500_u64).filter_map(|number| {
        let dice = sha256(&number.to_le_bytes()).map(usize::from);
        let (day, name) = (Day(last.0 - DAYS_AGO[dice[0] % 7]), NAMES[dice[1] % 10]);
        let (user, thing) = (format!("user{}", dice[2] % 90), format!("thing{}", dice[3] % 30));
        let fields = match name {
            "search.searched" if dice[4] > 99 => json!({ "missed": format!("word{}", dice[3] % 5) }),
            "views.recorded" if dice[4] > 127 => json!({ "item": thing, "kind": "video", "watched_ms": (dice[5] > 50).then_some(dice[5] * 100) }),
            "views.recorded" => json!({ "item": thing, "kind": "post" }),
            "requests.timed" => json!({ "route": format!("Route{}", dice[3] % 3), "within_us": (dice[4] > 20).then_some(1_000 << (dice[4] % 4)), "requests": dice[5] + 1 }),
            _ => json!({ "post": thing }),
        };
        let at_ms = day.0 * 86_400_000 + number * 57_599;
        (name != "accounts.opened" || opened.insert(user.clone())).then_some(Fact { day, at_ms, name, user, fields })
    });
    facts.collect()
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
        let (at, is_node) = (Cell::Integer(it.at_ms.cast_signed()), it.name == "requests.timed");
        let (source, user) =
            (if is_node { "node" } else { "service" }, (!is_node).then(|| it.user.clone()));
        let (id, fields) = (Cell::Text(it.at_ms.to_string()), Cell::Text(it.fields.to_string()));
        vec![
            id,
            at.clone(),
            at,
            source.into(),
            it.name.into(),
            user.into(),
            Cell::Null,
            fields,
            Cell::Null,
        ]
    };
    let owner = StorageId(lake.owner.id.parse().expect("it is an id"));
    for (number, facts) in facts.chunks(80).enumerate() {
        let file = Table::new(&columns, facts.iter().map(row).collect())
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
        runtime::calls::call(&lake.rig.client, &owner, &put)
            .await
            .expect("it answers")
            .expect("it is stored");
    }
    lake.loaded().await;
}

/// The facts of so many days up to one, with one of these names.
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

fn funnel(facts: &[Fact], day: Day) -> Vec<Value> {
    let mut steps = within(facts, day, 7, &NAMES[..3]);
    steps.sort_by_key(|it| it.at_ms);
    let mut reached = BTreeMap::<&str, usize>::new();
    for fact in steps {
        let count = reached.entry(&fact.user).or_default();
        *count += usize::from(NAMES[*count] == fact.name);
    }
    let names = ["1 signed up", "2 followed", "3 posted"].into_iter().enumerate();
    names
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
        "funnel" => funnel(facts, day),
        "latency" => {
            top(by(of_day(&["requests.timed"]), &["route"]).into_iter().map(latency), &[&[1]], 100)
        }
        "missed-searches" => {
            let groups = by(of_day(&["search.searched"]), &["missed"]).into_iter();
            top(groups.map(|(word, it)| json!([word, it.len(), users(&it).len()])), &[&[1]], 100)
        }
        "retention" => {
            let cohorts = (day.0 - 30..day.0)
                .map(Day)
                .map(|it| (it, users(&within(facts, it, 1, &NAMES[..1]))));
            let cohorts = cohorts.filter(|it| !it.1.is_empty());
            cohorts
                .map(|(day, it)| {
                    json!([day.to_string(), it.len(), it.intersection(&active(1)).count()])
                })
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

/// Stores the facts. Yields them, their last day, and the reports by name. The node's own events are of later days.
async fn fill(lake: &Lake) -> (Vec<Fact>, Day, BTreeMap<String, Value>) {
    let last = Day(Day::of(lake.rig.client.now()).0 - 2);
    let facts = facts(last);
    store(lake, &facts).await;
    let listed = lake.operate("GET reports", Value::Null).await.json();
    let reports = listed["reports"].as_array().into_iter().flatten().map(|it| &it["report"]);
    let reports: BTreeMap<_, _> =
        reports.filter_map(|it| Some((it["name"].as_str()?.to_owned(), it.clone()))).collect();
    assert_eq!(reports.len(), 8);
    (facts, last, reports)
}

#[tokio::test]
async fn built_in_reports_equal_a_plain_computation() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (facts, last, reports) = fill(&lake).await;
    for name in reports.into_keys() {
        let rows = lake.report(&name).await;
        for day in DAYS_AGO.map(|it| Day(last.0 - it)) {
            let of_day = rows.as_array().unwrap().iter().filter(|it| it[0] == day.to_string());
            let found: Vec<_> = of_day.map(|it| json!(it.as_array().unwrap()[1..])).collect();
            assert_eq!(found, expected(&name, &facts, day), "{name} of {day}");
            assert!(day != last || !found.is_empty(), "{name}");
        }
    }
}

#[tokio::test]
async fn spark_gives_the_same_rows_from_the_same_files_and_sql() {
    let Some(python) = tool("ROOST_TEST_SPARK") else { return };
    let folder = format!("{}/spark-bucket", env!("CARGO_TARGET_TMPDIR"));
    let spark = [
        "env",
        &format!("PYSPARK_PYTHON={python}"),
        "SPARK_LOCAL_IP=127.0.0.1",
        "SPARK_LOCAL_HOSTNAME=localhost",
        &Path::new(&python).with_file_name("spark-sql").display().to_string(),
        "--master=local[1]",
        "--conf=spark.ui.enabled=false",
        "--conf=spark.sql.shuffle.partitions=1",
    ]
    .map(str::to_owned);
    let config = quick().with("warehouse", "spark", spark.to_vec());
    let config = config.with("warehouse", "spark_bucket", format!("file://{folder}"));
    let lake = Lake::of(&config.with("warehouse", "timeout_seconds", 600)).await;
    let (facts, last, reports) = fill(&lake).await;
    lake.upkeep().await;
    lake.script(&python, "mirror.py", &[&folder]).await;

    for (name, report) in reports {
        let first = last.first_of(report["days"].as_u64().unwrap().try_into().unwrap());
        let line = format!("POST sql?from={first}&to={last}");
        let answer = lake.operate(&line, json!({ "sql": report["sql"] })).await;
        assert_eq!(
            answer.json()["rows"],
            json!(expected(&name, &facts, last)),
            "{name}: {answer:?}"
        );
    }
    let sql = "-- ; ${a}\nSELECT '글\n' AS `a\tb`, 1.5 AS r, NULL AS n, COUNT(*) AS c FROM follows WHERE day < '2000';";
    assert_eq!(lake.rows(sql).await, json!([["글\n", 1.5, null, 0]]));
    let other_file = format!("SELECT * FROM parquet.`{folder}/events`");
    for (sql, class) in
        [(&*other_file, "TABLE_OR_VIEW_NOT_FOUND"), ("DROP VIEW events", "PARSE_SYNTAX_ERROR")]
    {
        let answer = lake.sql(sql).await;
        assert!(
            answer.code() == "sql_failed" && answer.field("detail").contains(class),
            "{answer:?}"
        );
    }
}

//! `roost-bench recommend`: recall@10 of people and of posts on held-out data, and the latency of recommendations.
//!
//! Recall is the share of a person's held-out items that are among the ten recommended, averaged over people.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use axum::http::Method;
use clap::Args;
use entity::Time;
use entity::digest::sha256;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::load::{PreparedRequest, all, during};
use super::operator::ServedError;
use super::spawned::SpawnedCluster;
use super::target::TargetOptions;
use crate::figure::{BenchFigure, as_float};
use crate::import::input;
use crate::progress::BenchProgress;

/// A friendship is held out if the first byte of its digest is below this: a fifth of them.
const HELD_OUT_BELOW: u8 = 51;

/// Requests that are sent at once.
const IN_FLIGHT: usize = 64;

/// Registrations that are sent at once: nodes queue few passwords for hashing.
const REGISTRATIONS_IN_FLIGHT: usize = 8;

/// Most views in one report, as the route has it.
const VIEWS_MAX: usize = 100;

/// Poll interval while views are still being counted, the most polls, and the answers that each compares.
const POLL: (Duration, u32, usize) = (Duration::from_secs(1), 600, 50);

/// Starts a temporary cluster for each file, loads a part of it, and asks for the rest.
#[derive(Args, Clone, Debug)]
pub(crate) struct RecommendBench {
    #[command(flatten)]
    target: TargetOptions,
    /// Friendships, two numbers in each line. Each is a follow in both directions; a fifth is held out.
    #[arg(long, value_name = "FILE", required_unless_present = "ratings")]
    follows: Option<PathBuf>,
    /// A CSV file with numbers in its columns `user`, `item` and `at` (seconds since 1970). Each row is a view of a post.
    #[arg(long, value_name = "FILE")]
    ratings: Option<PathBuf>,
    /// Ratings from this time on are held out. The others have to be of the year before it.
    #[arg(long, value_name = "TIME", default_value = "2013-08-01T00:00:00Z")]
    cut: Time,
    /// Recommendations per second while their latency is measured.
    #[arg(long, value_name = "NUMBER", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    rate: u64,
    /// Duration of each measurement of latency.
    #[arg(long, value_name = "SECONDS", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

/// Numbers of items, by the number of a person.
type ItemsByUser = BTreeMap<u64, BTreeSet<u64>>;

/// A temporary cluster.
struct RecommendCluster {
    spawned: SpawnedCluster,
    operator: String,
}

/// The answers to registrations, by number.
struct RegisteredAccounts(BTreeMap<u64, Value>);

impl RecommendBench {
    pub(crate) async fn run(
        &self,
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let follows = self.follows.as_deref().map(input::edges).transpose()?;
        let ratings = self.ratings.as_deref().map(input::ratings).transpose()?;
        let mut figures = Vec::new();
        if let Some(follows) = follows {
            figures.extend(self.people(&follows, progress).await?);
        }
        if let Some(ratings) = ratings {
            figures.extend(self.posts(&ratings, progress).await?);
        }
        Ok(figures)
    }

    async fn people(
        &self,
        pairs: &[[u64; 2]],
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let site = RecommendCluster::start(&self.target, progress).await?;
        let people = site.register("person", pairs.iter().flatten().copied()).await?;
        let (mut follows, mut held_out) = (Vec::new(), ItemsByUser::new());
        for &[a, b] in pairs {
            let digest = sha256(format!("{} {}", a.min(b), a.max(b)).as_bytes());
            for (from, to) in [(a, b), (b, a)] {
                if digest[0] < HELD_OUT_BELOW {
                    held_out.entry(from).or_default().insert(to);
                } else {
                    let path = format!("/v2/me/following/{}", people.field(to, "user"));
                    follows.push(people.request(from, Method::PUT, &path, "{}"));
                }
            }
        }
        progress.begin(format!("{} follows", follows.len()));
        site.send(&follows).await?;
        progress.begin("recommending people");
        self.measure(&site, &people, ("people", "people"), &held_out).await
    }

    async fn posts(
        &self,
        ratings: &[[u64; 3]],
        progress: &BenchProgress,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        let cut = self.cut.since(Time::default()).as_secs();
        let (known, later): (Vec<[u64; 3]>, Vec<_>) = ratings.iter().partition(|it| it[2] < cut);
        let site = RecommendCluster::start(&self.target, progress).await?;
        let people = site.register("person", ratings.iter().map(|it| it[0])).await?;
        // Items have no authors in common, so each gets its own.
        let authors = site.register("author", known.iter().map(|it| it[1])).await?;
        let publish = |item: &u64| {
            authors.request(
                *item,
                Method::POST,
                "/v2/posts",
                &json!({ "body": format!("item_{item}") }).to_string(),
            )
        };
        let posts = site.send(&authors.0.keys().map(publish).collect::<Vec<_>>()).await?;
        let posts: BTreeMap<_, _> = authors.0.keys().zip(posts).collect();

        progress.begin(format!("{} views", known.len()));
        let mut histories = BTreeMap::<u64, Vec<Value>>::new();
        for [user, item, at] in known {
            let (author, post) = (authors.field(item, "user"), &posts[&item]["post"]);
            let view = json!({ "author": author, "post": post, "age_seconds": cut - at });
            histories.entry(user).or_default().push(view);
        }
        // In rounds, so that the reports of one person keep their order.
        let longest = histories.values().map(Vec::len).max().unwrap_or(0);
        for round in 0..longest.div_ceil(VIEWS_MAX) {
            let reports = histories.iter().filter_map(|(user, views)| {
                let body = json!({ "views": views.chunks(VIEWS_MAX).nth(round)? }).to_string();
                Some(people.request(*user, Method::POST, "/v2/me/views", &body))
            });
            site.send(&reports.collect::<Vec<_>>()).await?;
        }

        progress.begin("recommending posts");
        let (mut old, mut new) = (ItemsByUser::new(), ItemsByUser::new());
        for [user, item, _] in later {
            let held_out = if histories.contains_key(&user) { &mut old } else { &mut new };
            held_out.entry(user).or_default().insert(item);
        }
        let mut figures = self.measure(&site, &people, ("posts", "posts"), &old).await?;
        figures.extend(self.measure(&site, &people, ("posts", "posts, new accounts"), &new).await?);
        Ok(figures)
    }

    /// Requests ten of a kind for each person with held-out items. Latency comes first, while the read cache is cold.
    async fn measure(
        &self,
        site: &RecommendCluster,
        people: &RegisteredAccounts,
        (kind, case): (&str, &str),
        held_out: &ItemsByUser,
    ) -> Result<Vec<BenchFigure>, ServedError> {
        if held_out.is_empty() {
            return Ok(Vec::new());
        }
        let path = format!("/v2/me/recommendations?kind={kind}&limit=10");
        let ask = |person: &u64| people.request(*person, Method::GET, &path, "");
        let requests: Vec<_> = held_out.keys().map(ask).collect();
        site.settle(&requests[..requests.len().min(POLL.2)]).await?;
        let pace = (Some(self.rate), Duration::from_secs(self.seconds));
        let latencies = during((&site.spawned.urls(), IN_FLIGHT), pace, &requests).await?.sorted();

        let (mut recall, mut shown) = (0.0, BTreeSet::new());
        for (wanted, answer) in held_out.values().zip(site.send(&requests).await?) {
            let found: BTreeSet<u64> = numbers(&answer).collect();
            recall += count(wanted.intersection(&found).count()) / count(wanted.len());
            shown.extend(found);
        }
        let figures = [
            ("accounts", count(held_out.len()), ""),
            ("recall_at_10", 100.0 * recall / count(held_out.len()), "%"),
            ("different", count(shown.len()), ""),
            ("p50_ms", latencies.ms(500), "ms"),
            ("p99_ms", latencies.ms(990), "ms"),
        ];
        let figure = |(metric, value, unit)| BenchFigure {
            case: case.to_owned(),
            ..BenchFigure::new("recommend", metric, value, unit)
        };
        Ok(figures.map(figure).into())
    }
}

impl RecommendCluster {
    async fn start(target: &TargetOptions, progress: &BenchProgress) -> Result<Self, ServedError> {
        let (cluster, spawned) = target.spawn("it needs a site without views", progress).await?;
        progress.begin("registering accounts");
        Ok(Self { spawned, operator: cluster.token })
    }

    async fn send(&self, requests: &[PreparedRequest]) -> Result<Vec<Value>, ServedError> {
        self.send_at(IN_FLIGHT, requests).await
    }

    async fn send_at(
        &self,
        in_flight: usize,
        requests: &[PreparedRequest],
    ) -> Result<Vec<Value>, ServedError> {
        let answers = all(&self.spawned.urls(), in_flight, requests).await?;
        let json =
            |it: &[u8]| if it.is_empty() { Ok(Value::Null) } else { serde_json::from_slice(it) };
        answers.iter().map(|it| Ok(json(it)?)).collect()
    }

    /// Registers an account with the handle `ROLE_NUMBER` for each different number.
    async fn register(
        &self,
        role: &str,
        numbers: impl Iterator<Item = u64>,
    ) -> Result<RegisteredAccounts, ServedError> {
        let numbers: BTreeSet<u64> = numbers.collect();
        let register = |number: &u64| PreparedRequest {
            method: Method::POST,
            path: "/v2/operator/accounts".to_owned(),
            token: self.operator.clone(),
            body: json!({ "handle": format!("{role}_{number}"), "password": "only for the bench" })
                .to_string(),
        };
        let requests: Vec<_> = numbers.iter().map(register).collect();
        let accounts = self.send_at(REGISTRATIONS_IN_FLIGHT, &requests).await?;
        Ok(RegisteredAccounts(numbers.into_iter().zip(accounts).collect()))
    }

    /// Waits until some answers no longer change.
    async fn settle(&self, requests: &[PreparedRequest]) -> Result<(), ServedError> {
        let mut before = Vec::new();
        for _ in 0..POLL.1 {
            sleep(POLL.0).await;
            let answers = self.send(requests).await?;
            if std::mem::replace(&mut before, answers) == before {
                return Ok(());
            }
        }
        Err(ServedError::Other("recommendations keep changing".to_owned()))
    }
}

impl RegisteredAccounts {
    fn field(&self, number: u64, name: &str) -> &str {
        self.0[&number][name].as_str().expect("a new account has an id and a token")
    }

    fn request(&self, number: u64, method: Method, path: &str, body: &str) -> PreparedRequest {
        let token = self.field(number, "token").to_owned();
        PreparedRequest { method, path: path.to_owned(), token, body: body.to_owned() }
    }
}

fn count(count: usize) -> f64 {
    as_float(count as u64)
}

/// The numbers of the people or items that an answer recommends: handles and texts end with them.
fn numbers(answer: &Value) -> impl Iterator<Item = u64> {
    answer["items"].as_array().into_iter().flatten().filter_map(|it| {
        let name = it["person"]["handle"].as_str().or(it["post"]["body"].as_str())?;
        name.split_once('_')?.1.parse().ok()
    })
}

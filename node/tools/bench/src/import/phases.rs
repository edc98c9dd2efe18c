//! Executes the phases of an import.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use client::api::{ApiCall, ApiClient, ApiError};
use client::transport::ApiTransport;
use entity::digest::{hex, sha256};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::ImportError;
use super::graph::handle;
use super::lanes::{self, Watermark};
use super::plan::{ImportPhase, ImportPlan};
use super::progress::ImportProgress;
use super::state::{ImportState, ImportedAccount, ImportedSite};
use super::verify::{FeedVerification, verify};

/// Items between writes of the state: at most this many are repeated after a crash.
const WRITE_EVERY: usize = 1_000;

#[derive(Debug)]
pub struct Importer {
    plan: Arc<ImportPlan>,
    api: ApiClient,
    state: ImportState,
    concurrency: usize,
    operator_token: Option<String>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ImportSummary {
    phases: Vec<(ImportPhase, usize, Duration)>,
}

impl ImportSummary {
    pub(crate) fn json(&self) -> Value {
        let mut json = json!({ "type": "summary" });
        for (phase, count, lasted) in &self.phases {
            json[phase.name()] = json!({ "count": count, "seconds": lasted.as_secs_f64() });
        }
        json
    }
}

impl fmt::Display for ImportSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (phase, count, lasted) in &self.phases {
            let seconds = lasted.as_secs_f64();
            #[expect(clippy::cast_precision_loss, reason = "a rate for people")]
            let rate = *count as f64 / seconds.max(0.001);
            let name = phase.name();
            writeln!(f, "{name:8} {count:>8} in {seconds:>8.1} s {rate:>8.0} per second")?;
        }
        Ok(())
    }
}

impl Importer {
    /// Prepares or resumes an import. `authorities` are as for [`ApiTransport::new`].
    pub fn open(
        plan: ImportPlan,
        to: &[String],
        authorities: &str,
        state: &Path,
        concurrency: usize,
    ) -> Result<Self, ImportError> {
        let api = ApiClient::from(ApiTransport::new(to, authorities)?).bulk();
        let state = ImportState::open(state, &plan, &to.join(","))?;
        Ok(Self { plan: Arc::new(plan), api, state, concurrency, operator_token: None })
    }

    /// Has the operator create the accounts, if there is a token.
    #[must_use]
    pub fn with_operator_token(self, operator_token: Option<String>) -> Self {
        Self { operator_token, ..self }
    }

    /// Runs the rest of the import.
    pub async fn run(&mut self) -> Result<ImportSummary, ImportError> {
        let mut phases = Vec::new();
        for phase in ImportPlan::PHASES {
            let begun = Instant::now();
            let count = self.advance(phase).await?;
            phases.push((phase, count, begun.elapsed()));
            let is_left = self.state.done(ImportPhase::Posts) < self.plan.count(ImportPhase::Posts);
            if phase == ImportPhase::Follows && (count > 0 || is_left) {
                settle(&self.site()).await?;
            }
        }
        Ok(ImportSummary { phases })
    }

    /// Reads every feed again.
    pub(crate) async fn verify(&self) -> Result<FeedVerification, ImportError> {
        verify(&self.site()).await
    }

    fn site(&self) -> ImportedSite {
        let (plan, api) = (Arc::clone(&self.plan), self.api.clone());
        let accounts = Arc::new(self.state.accounts.clone());
        ImportedSite { plan, accounts, api, width: self.concurrency }
    }

    pub fn accounts(&self) -> &BTreeMap<usize, ImportedAccount> {
        &self.state.accounts
    }

    /// Runs the rest of one phase, and returns the number of its items that were left.
    async fn advance(&mut self, phase: ImportPhase) -> Result<usize, ImportError> {
        let all = self.plan.count(phase);
        let mut watermark = Watermark::new(self.state.done(phase));
        let (done, left): (Vec<usize>, Vec<usize>) =
            (self.state.done(phase)..all).partition(|item| {
                phase == ImportPhase::Accounts && self.state.accounts.contains_key(item)
            });
        for item in done {
            watermark.add(item);
        }
        let count = left.len();
        let mut progress = ImportProgress::new(phase.name(), all, all - count);
        let requests = Arc::new(ImportRequests::new(self));
        let api = self.api.clone();
        let work = move |item| {
            let (requests, api) = (Arc::clone(&requests), api.clone());
            async move { Ok(api.send(&requests.call(phase, item)).await?) }
        };
        // One person's items stay in their order: they are in one lane.
        let (plan, width, state) = (&self.plan, self.concurrency, &mut self.state);
        let lane_of = |item| plan.person(phase, item) % width;
        lanes::run(left.into_iter(), lane_of, work, |item, reply: Value| {
            progress.advance();
            if phase == ImportPhase::Accounts {
                state.add(item, account(item, &reply)?)?;
            }
            let low = watermark.add(item);
            if low >= state.done(phase) + WRITE_EVERY { state.set_done(phase, low) } else { Ok(()) }
        })
        .await?;
        self.state.set_done(phase, all)?;
        progress.finish();
        Ok(count)
    }
}

/// Builds the request of each item.
struct ImportRequests {
    plan: Arc<ImportPlan>,
    accounts: BTreeMap<usize, ImportedAccount>,
    secret: [u8; 32],
    operator_token: Option<String>,
}

impl ImportRequests {
    fn new(Importer { plan, state, operator_token, .. }: &Importer) -> Self {
        let (accounts, secret) = (state.accounts.clone(), state.header.secret);
        Self { plan: Arc::clone(plan), accounts, secret, operator_token: operator_token.clone() }
    }

    fn call(&self, phase: ImportPhase, item: usize) -> ApiCall {
        let (method, path, body) = match phase {
            ImportPhase::Accounts => {
                let handle = handle(self.plan.graph.people[item]);
                let body = json!({ "handle": handle, "password": self.password(item) });
                let is_operator = self.operator_token.is_some();
                let path = if is_operator { "/v2/operator/accounts" } else { "/v2/accounts" };
                (Method::POST, path.to_owned(), Some(body))
            }
            ImportPhase::Follows => {
                let followed = &self.accounts[&self.plan.graph.follows[item].1];
                (Method::PUT, format!("/v2/me/following/{}", followed.user), None)
            }
            ImportPhase::Posts => {
                let body = json!({ "body": self.plan.posts[item] });
                (Method::POST, "/v2/posts".to_owned(), Some(body))
            }
        };
        let token = match phase {
            ImportPhase::Accounts => self.operator_token.clone(),
            ImportPhase::Follows | ImportPhase::Posts => {
                Some(self.accounts[&self.plan.person(phase, item)].token.clone())
            }
        };
        ApiCall { method, path, token, key: self.plan.key(phase, item), body }
    }

    /// A password that can only be derived from the state file.
    fn password(&self, person: usize) -> String {
        hex(&sha256(&[&self.secret[..], &(person as u64).to_be_bytes()].concat()))
    }
}

/// The account that a registration made.
fn account(person: usize, reply: &Value) -> Result<ImportedAccount, ImportError> {
    let field = |name: &str| reply.get(name).and_then(Value::as_str).map(ToOwned::to_owned);
    match (field("user"), field("token")) {
        (Some(user), Some(token)) => Ok(ImportedAccount { user, token }),
        _ => Err(ImportError::Api(ApiError::Refused {
            what: format!("registering person {person}"),
            status: 201,
            answer: "the answer has no `user` and `token`; is this another release?".to_owned(),
        })),
    }
}

/// How long an author may take to learn of all followers.
const SETTLING_MAX: Duration = Duration::from_mins(1);

/// Poll interval for an author's follower count.
const PAUSE: Duration = Duration::from_millis(100);

/// Waits until every author has registered their followers.
///
/// A follow is acknowledged when the follower has stored it. The author learns of it later, perhaps only when a node is
/// back, and posts published before that do not reach the follower.
pub(crate) async fn settle(site: &ImportedSite) -> Result<(), ImportError> {
    let mut followers: BTreeMap<usize, u64> = BTreeMap::new();
    for (_, author) in &site.plan.graph.follows {
        *followers.entry(*author).or_default() += 1;
    }
    let (authors, followers) = (followers.clone().into_keys(), Arc::new(followers));
    let asked = site.clone();
    let work = move |author| {
        let (site, expected) = (asked.clone(), followers[&author]);
        async move { wait(&site, author, expected).await }
    };
    lanes::run(authors, |it| it % site.width, work, |_, ()| Ok(())).await
}

async fn wait(site: &ImportedSite, author: usize, expected: u64) -> Result<(), ImportError> {
    let account = &site.accounts[&author];
    let call = ApiCall {
        method: Method::GET,
        path: format!("/v2/users/{}/counts", account.user),
        token: Some(account.token.clone()),
        key: String::new(),
        body: None,
    };
    let deadline = Instant::now() + SETTLING_MAX;
    loop {
        let known = site.api.send(&call).await?["followers"].as_u64().unwrap_or_default();
        if known >= expected {
            return Ok(());
        }
        if Instant::now() > deadline {
            let author = handle(site.plan.graph.people[author]);
            return Err(ImportError::Unsettled { author, known, expected });
        }
        sleep(PAUSE).await;
    }
}

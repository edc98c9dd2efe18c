//! Command line of `roost-bench import`.

use std::fmt::Display;
use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use client::access::{AccessError, ClusterAccess, LoginRole, read_authorities, read_token};
use serde_json::Value;

use super::graph::Graph;
use super::phases::{ImportSummary, Importer};
use super::plan::ImportPlan;
use super::{ImportError, input};

/// Arguments of an import.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ImportArgs {
    /// A list of edges: two numbers per line.
    #[arg(long, value_name = "EDGES")]
    pub follows: PathBuf,
    /// A CSV file in UTF-8 with a column `post`.
    #[arg(long, value_name = "TEXT")]
    pub posts: PathBuf,
    /// Addresses of one or more nodes. Failed requests are retried on the next one [default: that of `roost login`, whose
    /// key then creates the accounts]
    #[arg(long, value_name = "URL,...", value_delimiter = ',')]
    pub to: Vec<String>,
    /// PEM file with certificate authorities to trust besides those of the system.
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Seed for the random choice of authors and for the idempotency keys.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Concurrent requests, 1 to 1024.
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub concurrency: u16,
    /// State file: progress of the import, and the tokens of the accounts.
    #[arg(long, value_name = "FILE", default_value = "roost-import.jsonl")]
    pub state: PathBuf,
    /// Maximum number of posts to import, from the beginning.
    #[arg(long, value_name = "NUMBER", default_value_t = usize::MAX, hide_default_value = true)]
    pub posts_max: usize,
    /// Maximum number of people to import, those with the smallest numbers.
    #[arg(long, value_name = "NUMBER", default_value_t = usize::MAX, hide_default_value = true)]
    pub people_max: usize,
    /// Verifies every feed after the import.
    #[arg(long)]
    pub verify: bool,
    /// Prints a line of JSON for the import, and one for --verify.
    #[arg(long)]
    pub json: bool,
    /// File with a key or the operator token, which creates the accounts whatever the site's registration mode and rate limit are.
    #[arg(long, value_name = "FILE", requires = "to")]
    pub token_file: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  roost-bench import --follows follows.txt --posts posts.csv --to http://127.0.0.1:8080
  roost-bench import --follows follows.txt --posts posts.csv --to http://127.0.0.1:8080 \\
    --people-max 100 --posts-max 1000 --state small.jsonl
  roost-bench import --follows follows.txt --posts posts.csv --verify \\
    --to http://10.0.0.1:8080,http://10.0.0.2:8080,http://10.0.0.3:8080";

impl ImportArgs {
    /// Imports, and prints what was done.
    pub async fn run(self) -> Result<(), ImportError> {
        let mut phases = self.open()?;
        let summary = phases.run().await?;
        self.print(&summary, &summary.json());
        if self.verify {
            let verified = phases.verify().await?;
            self.print(&verified, &verified.json());
            verified.check()?;
        }
        Ok(())
    }

    /// Imports all that is not imported yet.
    pub async fn import(self) -> Result<ImportSummary, ImportError> {
        self.open()?.run().await
    }

    fn print(&self, text: &dyn Display, json: &Value) {
        let text = if self.json { format!("{json}\n") } else { text.to_string() };
        // Ignore a closed output.
        write!(std::io::stdout(), "{text}").ok();
    }

    fn open(&self) -> Result<Importer, ImportError> {
        let graph = Graph::read(&self.follows, self.people_max)?;
        let posts = input::posts(&self.posts, self.posts_max)?;
        if graph.people.is_empty() && !posts.is_empty() {
            return Err(ImportError::NoPeople { path: self.follows.clone() });
        }
        let plan = ImportPlan { graph, posts, seed: self.seed };
        let ca_file = self.ca_file.as_deref();
        let (to, authorities, token) = if let Some(login) = self.login()? {
            (login.to, login.authorities, Some(login.token))
        } else {
            let token = self.token_file.as_deref().map(read_token).transpose()?;
            (self.to.clone(), read_authorities(ca_file)?, token)
        };
        let phases = Importer::open(plan, &to, &authorities, &self.state, self.concurrency.into())?;
        Ok(phases.with_operator_token(token))
    }

    /// The login, if it applies. Scripts rely on an import to an `http://` address being anonymous.
    fn login(&self) -> Result<Option<ClusterAccess>, AccessError> {
        if self.token_file.is_some() || !self.to.iter().all(|it| it.starts_with("https://")) {
            return Ok(None);
        }
        match ClusterAccess::find(LoginRole::Operator, &self.to, self.ca_file.as_deref(), None) {
            Err(AccessError::Missing(_) | AccessError::Elsewhere(..)) if !self.to.is_empty() => {
                Ok(None)
            }
            found => found.map(Some),
        }
    }
}

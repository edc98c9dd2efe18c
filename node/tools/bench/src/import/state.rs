//! State file of an import, for resuming it: one JSON value per line.
//!
//! The file holds tokens of accounts, so only its owner may read it.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use boot::world;
use client::api::ApiClient;
use serde::{Deserialize, Serialize};

use super::ImportError;
use super::plan::{ImportPhase, ImportPlan};

/// Only the owner may read and write the file.
const MODE: u32 = 0o600;

/// The imported accounts, and a client for their requests.
#[derive(Clone, Debug)]
pub(crate) struct ImportedSite {
    pub(crate) plan: Arc<ImportPlan>,
    /// By the index of their person.
    pub(crate) accounts: Arc<BTreeMap<usize, ImportedAccount>>,
    pub(crate) api: ApiClient,
    /// Concurrent requests.
    pub(crate) width: usize,
}

/// Identifies an import.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct ImportHeader {
    to: String,
    seed: u64,
    people: usize,
    follows: usize,
    posts: usize,
    /// The secret from which passwords are derived.
    pub(crate) secret: [u8; 32],
}

impl ImportHeader {
    fn new(plan: &ImportPlan, to: &str) -> Self {
        Self {
            to: to.to_owned(),
            seed: plan.seed,
            people: plan.graph.people.len(),
            follows: plan.graph.follows.len(),
            posts: plan.posts.len(),
            secret: world::secret(),
        }
    }

    /// The first difference between two imports, if there is one.
    fn difference(&self, other: &Self) -> Option<&'static str> {
        let differences = [
            (self.to != other.to, "another address"),
            (self.seed != other.seed, "another seed"),
            (self.people != other.people, "another number of people"),
            (self.follows != other.follows, "another number of follows"),
            (self.posts != other.posts, "another number of posts"),
        ];
        differences.into_iter().find(|it| it.0).map(|it| it.1)
    }
}

/// An account that was registered.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct ImportedAccount {
    pub user: String,
    /// The token of its session.
    pub token: String,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum ImportStateLine {
    Import(ImportHeader),
    Account { person: usize, account: ImportedAccount },
    Done { phase: ImportPhase, count: usize },
}

#[derive(Debug)]
pub struct ImportState {
    path: PathBuf,
    file: File,
    pub header: ImportHeader,
    /// Accounts by the index of their person.
    pub accounts: BTreeMap<usize, ImportedAccount>,
    done: BTreeMap<ImportPhase, usize>,
}

impl ImportState {
    /// Opens the file, or makes it.
    pub fn open(path: &Path, plan: &ImportPlan, to: &str) -> Result<Self, ImportError> {
        let failed = |error| ImportError::File { path: path.to_owned(), error };
        let text = match std::fs::read_to_string(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            it => it.map_err(failed)?,
        };
        // A last line without a line break is a torn write, on which nothing relied.
        let whole = text.rfind('\n').map_or(0, |at| at + 1);
        let mut options = OpenOptions::new();
        let file = options.create(true).append(true).mode(MODE).open(path).map_err(failed)?;
        file.set_len(whole as u64).map_err(failed)?;
        let header = ImportHeader::new(plan, to);
        let (accounts, done) = (BTreeMap::new(), BTreeMap::new());
        let mut state = Self { path: path.to_owned(), file, header, accounts, done };
        if whole == 0 {
            state.write(&ImportStateLine::Import(state.header.clone()))?;
        }
        for (line, number) in text[..whole].lines().zip(1..) {
            state.read_line(line, number)?;
        }
        Ok(state)
    }

    fn read_line(&mut self, text: &str, line: u64) -> Result<(), ImportError> {
        let wrong = |error: serde_json::Error| ImportError::Line {
            path: self.path.clone(),
            line,
            problem: format!("expected a state of `roost-bench import`: {error}"),
        };
        match serde_json::from_str(text).map_err(wrong)? {
            ImportStateLine::Import(header) => {
                if let Some(what) = header.difference(&self.header) {
                    return Err(ImportError::OtherImport { path: self.path.clone(), what });
                }
                self.header = header;
            }
            ImportStateLine::Account { person, account } => {
                self.accounts.insert(person, account);
            }
            ImportStateLine::Done { phase, count } => {
                self.done.insert(phase, count);
            }
        }
        Ok(())
    }

    /// How many items of a phase are done: all those before this number.
    pub fn done(&self, phase: ImportPhase) -> usize {
        self.done.get(&phase).copied().unwrap_or(0)
    }

    pub fn add(&mut self, person: usize, account: ImportedAccount) -> Result<(), ImportError> {
        self.write(&ImportStateLine::Account { person, account: account.clone() })?;
        self.accounts.insert(person, account);
        Ok(())
    }

    /// Remembers that all items of a phase before number `count` are done.
    pub fn set_done(&mut self, phase: ImportPhase, count: usize) -> Result<(), ImportError> {
        self.write(&ImportStateLine::Done { phase, count })?;
        self.done.insert(phase, count);
        Ok(())
    }

    fn write(&mut self, line: &ImportStateLine) -> Result<(), ImportError> {
        let text = serde_json::to_string(line).expect("a line is plain data");
        let failed = |error| ImportError::File { path: self.path.clone(), error };
        self.file.write_all(format!("{text}\n").as_bytes()).map_err(failed)
    }
}

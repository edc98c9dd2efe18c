//! Scenarios: restrict a seed to certain workloads and faults, and limit their amounts.
//!
//! A scenario file composes workloads and faults; a shrunk failure has few of both. Removing one
//! never changes the rest, since each fault and each purpose has its own random stream.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::overrides::Overrides;
use crate::world::sabotage::Sabotage;

/// Restrictions of a seed. Unset fields are drawn from the seed.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields, default)]
#[expect(clippy::struct_excessive_bools, reason = "independent options of a file")]
pub struct Scenario {
    /// A one-sentence description.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub what: Option<String>,
    /// The world: executors or nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub world: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The mutant: a deliberate bug in the program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mutant: Option<String>,
    /// A deliberate bug in the environment of executors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sabotage: Option<Sabotage>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards: Option<u32>,
    /// The setting `shards.groups` of nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<u64>,
    /// Whether the ledger of nodes is a model of `FoundationDB`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub foundationdb: bool,
    /// Number of regions that the nodes are spread over, 100 ms apart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub regions: Option<u32>,
    /// Whether clients of nodes also read with session and eventual consistency.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub replica_reads: bool,
    /// Whether the cluster of nodes begins at the previous release, and is upgraded and finalized under load.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub upgrade: bool,
    /// Whether the privacy workload follows its fixed script instead of making random changes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub privacy_script: bool,
    /// Duration of the fault phase, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lasting: Option<u64>,
    /// The workloads that run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workloads: Option<BTreeSet<String>>,
    /// Clients of each workload, at most.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clients: Option<usize>,
    /// Most operations of each workload during the fault phase.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<u64>,
    /// The enabled fault classes. Their strength is drawn from the seed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub faults: Option<BTreeSet<String>>,
    /// The injection points that fire, among those that the seed chooses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub points: Option<BTreeSet<String>>,
    /// The knobs that are changed, among those that the seed chooses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub knobs: Option<BTreeSet<String>>,
    /// For each listed fault class, the only occurrences that are injected, counted from 1. Other
    /// classes are not restricted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub events: BTreeMap<String, BTreeSet<u64>>,
    /// Values that are the same in all seeds.
    #[serde(skip_serializing_if = "Overrides::is_empty")]
    pub fixed: Overrides,
}

impl Scenario {
    /// Reads a file.
    ///
    /// # Errors
    ///
    /// When it cannot be read, or has unknown fields.
    pub fn read(path: &Path) -> io::Result<Self> {
        let describe = |error: &dyn std::fmt::Display| {
            io::Error::other(format!("{}: {error}", path.display()))
        };
        let text = fs::read_to_string(path).map_err(|error| describe(&error))?;
        toml::from_str(&text).map_err(|error| describe(&error))
    }

    /// Writes a file.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        let text = toml::to_string(self).map_err(io::Error::other)?;
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder)?;
        }
        fs::write(path, text)
    }

    /// Restricts the scenario to one workload, if one is given.
    pub fn choose(&mut self, workload: Option<&'static str>) {
        if let Some(name) = workload {
            self.workloads = Some(BTreeSet::from([name.to_owned()]));
        }
    }

    /// Whether a fault class is enabled. `usual` is the seed's choice.
    pub fn has(&self, class: &str, usual: bool) -> bool {
        self.faults.as_ref().map_or(usual, |it| it.contains(class))
    }

    /// Whether an occurrence of a fault class, counted from 1, is injected.
    pub fn happens(&self, class: &str, number: u64) -> bool {
        self.events.get(class).is_none_or(|it| it.contains(&number))
    }

    /// The workloads that run: those that the scenario names, or else the seed's. They keep the
    /// order of `all`, so that spelling out a seed's choices does not change the run.
    pub fn workloads(&self, all: &[&'static str], of_seed: &[&'static str]) -> Vec<&'static str> {
        let runs = |it: &&&'static str| {
            self.workloads.as_ref().map_or(of_seed.contains(it), |named| named.contains(**it))
        };
        all.iter().filter(runs).copied().collect()
    }
}

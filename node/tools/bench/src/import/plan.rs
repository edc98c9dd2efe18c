//! Import plan: phases, whose items are numbered from 0.

use serde::{Deserialize, Serialize};

use super::graph::Graph;

/// One part of an import. Each needs the one before.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ImportPhase {
    /// One account per person.
    Accounts,
    /// Every follow.
    Follows,
    /// Every post, by the author that was drawn for it.
    Posts,
}

impl ImportPhase {
    /// Its name for display.
    pub fn name(self) -> &'static str {
        match self {
            Self::Accounts => "accounts",
            Self::Follows => "follows",
            Self::Posts => "posts",
        }
    }
}

/// Everything that is to be there in the end.
#[derive(Clone, Debug)]
pub struct ImportPlan {
    pub graph: Graph,
    /// The texts of the posts.
    pub posts: Vec<String>,
    /// Chooses the authors.
    pub seed: u64,
}

impl ImportPlan {
    pub const PHASES: [ImportPhase; 3] =
        [ImportPhase::Accounts, ImportPhase::Follows, ImportPhase::Posts];

    pub fn count(&self, phase: ImportPhase) -> usize {
        match phase {
            ImportPhase::Accounts => self.graph.people.len(),
            ImportPhase::Follows => self.graph.follows.len(),
            ImportPhase::Posts => self.posts.len(),
        }
    }

    /// Index of the person that an item registers, lets follow, or lets write.
    pub fn person(&self, phase: ImportPhase, item: usize) -> usize {
        match phase {
            ImportPhase::Accounts => item,
            ImportPhase::Follows => self.graph.follows[item].0,
            ImportPhase::Posts => author(self.seed, item as u64, self.graph.people.len()),
        }
    }

    /// The idempotency key of an item. It is the same in every run, so that a retry has no second effect.
    pub fn key(&self, phase: ImportPhase, item: usize) -> String {
        format!("import-{}-{}-{item}", self.seed, phase.name())
    }
}

/// The number at place `row` (from 0) of the `SplitMix64` sequence that begins with `seed`.
///
/// `SplitMix64` (Steele, Lea, Flood 2014) adds the golden ratio to its state and mixes it, so any
/// place of the sequence can be computed without those before it:
///
/// ```
/// use bench::import::plan::split_mix_64;
/// let first_three = [0, 1, 2].map(|row| split_mix_64(1234567, row));
/// let known = [6457827717110365317, 3203168211198807973, 9817491932198370423];
/// assert_eq!(first_three, known);
/// ```
pub fn split_mix_64(seed: u64, row: u64) -> u64 {
    const GOLDEN: u64 = 0x9E37_79B9_7F4A_7C15;
    let mut bits = seed.wrapping_add(GOLDEN.wrapping_mul(row.wrapping_add(1)));
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    bits ^ (bits >> 31)
}

/// The index among `people` (sorted by their numbers) of the author of the post in row `row` (from 0).
///
/// # Panics
///
/// When there are no people.
pub fn author(seed: u64, row: u64, people: usize) -> usize {
    let people = people as u64;
    usize::try_from(split_mix_64(seed, row) % people).expect("smaller than a count in memory")
}

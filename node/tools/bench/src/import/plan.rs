//! Import plan: phases, whose items are numbered from 0.

use serde::{Deserialize, Serialize};

use super::draw::author;
use super::graph::Graph;

/// One part of an import. Each needs the one before.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// One account per person.
    Accounts,
    /// Every follow.
    Follows,
    /// Every post, by the author that was drawn for it.
    Posts,
}

impl Phase {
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
pub struct Plan {
    /// The follow graph.
    pub graph: Graph,
    /// What is published.
    pub posts: Vec<String>,
    /// Chooses the authors.
    pub seed: u64,
}

impl Plan {
    /// The phases in their order.
    pub const PHASES: [Phase; 3] = [Phase::Accounts, Phase::Follows, Phase::Posts];

    /// How many items a phase has.
    pub fn count(&self, phase: Phase) -> usize {
        match phase {
            Phase::Accounts => self.graph.people.len(),
            Phase::Follows => self.graph.follows.len(),
            Phase::Posts => self.posts.len(),
        }
    }

    /// Index of the person that an item registers, lets follow, or lets write.
    pub fn person(&self, phase: Phase, item: usize) -> usize {
        match phase {
            Phase::Accounts => item,
            Phase::Follows => self.graph.follows[item].0,
            Phase::Posts => author(self.seed, item as u64, self.graph.people.len()),
        }
    }

    /// Names the request of an item: the same in every run, so that a repeat has no second effect.
    pub fn key(&self, phase: Phase, item: usize) -> String {
        format!("import-{}-{}-{item}", self.seed, phase.name())
    }
}

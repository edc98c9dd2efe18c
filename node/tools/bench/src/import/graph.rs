//! Social graph from a list of edges.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::{ImportError, input};

/// People and their follows. A person's place in `people` is their index.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Graph {
    /// The numbers of the people, ascending.
    pub people: Vec<u64>,
    /// Follower and followed by index, in ascending order, each pair once.
    pub follows: Vec<(usize, usize)>,
}

impl Graph {
    /// Reads a file of edges: each line `a b` means that both follow each other. Of more than `people_max`
    /// people, those with the smallest numbers are kept.
    pub fn read(path: &Path, people_max: usize) -> Result<Self, ImportError> {
        Ok(Self::of(&input::edges(path)?, people_max))
    }

    pub fn of(edges: &[[u64; 2]], people_max: usize) -> Self {
        let edges: BTreeSet<_> = edges.iter().flat_map(|&[a, b]| [(a, b), (b, a)]).collect();
        let people: BTreeSet<u64> = edges.iter().map(|it| it.0).collect();
        let people: Vec<u64> = people.into_iter().take(people_max).collect();
        let index: BTreeMap<u64, usize> = people.iter().copied().zip(0..).collect();
        let kept =
            edges.iter().filter_map(|(one, other)| Some((*index.get(one)?, *index.get(other)?)));
        let follows = kept.collect();
        Self { people, follows }
    }
}

/// The handle of a person: `p` and the number, with zeros in front to be long enough.
pub fn handle(number: u64) -> String {
    format!("p{number:04}")
}

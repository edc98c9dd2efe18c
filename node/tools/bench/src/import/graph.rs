//! Social graph from a list of edges.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::{ImportError, input};

/// People and their follows. A person's place in `people` is their index.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Graph {
    /// Their numbers, ascending.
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

    fn of(edges: &[[u64; 2]], people_max: usize) -> Self {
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
pub(crate) fn handle(number: u64) -> String {
    format!("p{number:04}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edges_go_both_ways_and_count_once() {
        let edges = [[7, 2], [2, 7], [2, 9]];
        let graph = Graph::of(&edges, usize::MAX);
        assert_eq!(graph.people, [2, 7, 9]);
        assert_eq!(graph.follows, [(0, 1), (0, 2), (1, 0), (2, 0)]);
        let graph = Graph::of(&edges, 2);
        assert_eq!((graph.people, graph.follows), (vec![2, 7], vec![(0, 1), (1, 0)]));
    }

    #[test]
    fn arbitrary_input_is_a_graph_or_refused() {
        fuzz::target("import-graph").seeds(["12 7\n# none\n\n2\t9\r\n", "3 3"]).run(|bytes| {
            let Ok(edges) = input::parse_edges(bytes) else { return };
            let graph = Graph::of(&edges, 5);
            let count = graph.people.len();
            assert!(count <= 5 && graph.people.is_sorted());
            assert!(graph.follows.iter().all(|(one, other)| one.max(other) < &count));
        });
    }

    #[test]
    fn handles_are_long_enough() {
        assert_eq!([0, 7, 12_345].map(handle), ["p0000", "p0007", "p12345"]);
    }
}

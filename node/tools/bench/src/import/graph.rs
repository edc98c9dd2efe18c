//! Social graph from a list of edges.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::Path;

use csv_import::encoding_rs::WINDOWS_1252;
use csv_import::{Lines, TableError};

use super::ImportError;

/// Separators that spreadsheets write, beside tabs.
const SEPARATORS: [char; 2] = [',', ';'];

/// People and their follows. A person's place in `people` is their index.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Graph {
    /// Their numbers, ascending.
    pub people: Vec<u64>,
    /// Follower and followed by index, in ascending order, each pair once.
    pub follows: Vec<(usize, usize)>,
}

impl Graph {
    /// Reads a file of edges: each line `a b` means that both follow each other. Instead of the space
    /// there may be a tab, a comma or a semicolon. Empty lines and those that begin with `#` are passed
    /// over. Of more than `people_max` people, those with the smallest numbers are kept.
    ///
    /// # Errors
    ///
    /// [`ImportError`]
    pub fn read(path: &Path, people_max: usize) -> Result<Self, ImportError> {
        let read = |encoding| Self::parse(path, Lines::open(path, encoding)?, people_max);
        match read(None) {
            // Only comments have letters: too few to detect their encoding, which does not matter.
            Err(ImportError::Table(TableError { problem, .. })) if problem.is_of_encoding() => {
                read(Some(WINDOWS_1252))
            }
            graph => graph,
        }
    }

    fn parse<R: Read>(
        path: &Path,
        mut lines: Lines<R>,
        people_max: usize,
    ) -> Result<Self, ImportError> {
        let mut edges = BTreeSet::new();
        while let Some(text) = lines.next_line()? {
            let text = text.trim_matches(|it: char| it.is_whitespace() || SEPARATORS.contains(&it));
            if text.is_empty() || text.starts_with('#') {
                continue;
            }
            let (one, other) = edge(text).map_err(|problem| ImportError::Line {
                path: path.to_owned(),
                line: lines.number(),
                problem,
            })?;
            edges.extend([(one, other), (other, one)]);
        }
        Ok(Self::of(&edges, people_max))
    }

    fn of(edges: &BTreeSet<(u64, u64)>, people_max: usize) -> Self {
        let people: BTreeSet<u64> = edges.iter().map(|it| it.0).collect();
        let people: Vec<u64> = people.into_iter().take(people_max).collect();
        let index: BTreeMap<u64, usize> = people.iter().copied().zip(0..).collect();
        let kept =
            edges.iter().filter_map(|(one, other)| Some((*index.get(one)?, *index.get(other)?)));
        let follows = kept.collect();
        Self { people, follows }
    }
}

fn edge(text: &str) -> Result<(u64, u64), String> {
    let wrong = || format!("expected two numbers such as \"12 7\", found {text:?}");
    let words = text.split(|it: char| it.is_whitespace() || SEPARATORS.contains(&it));
    let mut words = words.filter(|it| !it.is_empty()).map(|it| it.trim_matches('"').parse());
    match (words.next(), words.next(), words.next()) {
        (Some(Ok(one)), Some(Ok(other)), None) if one == other => {
            Err(format!("{one} cannot follow {other}: users cannot follow themselves"))
        }
        (Some(Ok(one)), Some(Ok(other)), None) => Ok((one, other)),
        _ => Err(wrong()),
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
        let edges = BTreeSet::from([(7, 2), (2, 7), (2, 9), (9, 2)]);
        let graph = Graph::of(&edges, usize::MAX);
        assert_eq!(graph.people, [2, 7, 9]);
        assert_eq!(graph.follows, [(0, 1), (0, 2), (1, 0), (2, 0)]);
        let graph = Graph::of(&edges, 2);
        assert_eq!((graph.people, graph.follows), (vec![2, 7], vec![(0, 1), (1, 0)]));
    }

    #[test]
    fn arbitrary_input_is_a_graph_or_refused() {
        fuzz::target("import-graph").seeds(["12 7\n# none\n\n2\t9\r\n", "3 3"]).run(|bytes| {
            let Ok(lines) = Lines::new(bytes, "edges", None) else { return };
            let Ok(graph) = Graph::parse(Path::new("edges"), lines, 5) else { return };
            let count = graph.people.len();
            assert!(count <= 5 && graph.people.is_sorted());
            assert!(graph.follows.iter().all(|(one, other)| one.max(other) < &count));
        });
    }

    #[test]
    fn lines_are_two_numbers() {
        assert_eq!(edge("12 7"), Ok((12, 7)));
        for text in ["12\t7", "12,7", "12; 7", "\"12\",\"7\""] {
            assert_eq!(edge(text), Ok((12, 7)), "{text}");
        }
        for text in ["12", "12 7 1", "a b", "1 -2", "1.2", "3 3"] {
            assert!(edge(text).is_err(), "{text}");
        }
    }

    #[test]
    fn lists_are_read_as_they_are_saved() {
        let path = std::env::temp_dir().join(format!("roost-follows-{}.txt", boot::world::id()));
        for bytes in [
            &b"\xef\xbb\xbf0 1\r\n1 2\r\n"[..],
            b"\xff\xfe0\0\t\x001\0\r\0\n\x001\0\t\x002\0",
            b"# \xb3\xd7\n0;1\n;\n1;2\n",
            b"0,1\r1,2,\r",
        ] {
            std::fs::write(&path, bytes).expect("the folder is there");
            let graph = Graph::read(&path, usize::MAX).unwrap_or_else(|it| panic!("{it}"));
            assert_eq!(graph.follows, [(0, 1), (1, 0), (1, 2), (2, 1)], "{}", bytes.escape_ascii());
        }
        std::fs::remove_file(&path).expect("it is there");
    }

    #[test]
    fn handles_are_long_enough() {
        assert_eq!([0, 7, 12_345].map(handle), ["p0000", "p0007", "p12345"]);
    }
}

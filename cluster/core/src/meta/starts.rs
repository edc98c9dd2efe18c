//! Start counts of nodes, kept in their data folders and by the cluster. They reveal an outdated folder
//! and a copied one.

use entity::data;

/// Most starts that a data folder remembers and reports. Starts unknown to the cluster are rare, because a node that
/// reaches no other waits.
pub const STARTS_KEPT: usize = 64;

/// One start of a node.
#[data(json)]
#[derive(Copy)]
pub struct Start {
    /// Counts the starts of a folder from 1.
    pub number: u64,
    /// Random, so that two copies of a data folder diverge.
    pub mark: u64,
}

/// The last starts of a node.
#[data(json)]
#[derive(Default)]
pub struct Starts {
    /// The total number of starts.
    pub count: u64,
    /// The number of the last start that the cluster has confirmed.
    pub heard: u64,
    /// Their marks, the newest last; at most [`STARTS_KEPT`].
    pub marks: Vec<u64>,
}

impl Starts {
    /// Records a start, and may drop the oldest mark.
    pub fn add(&mut self, mark: u64) {
        self.count += 1;
        self.marks.push(mark);
        let forgotten = self.marks.len().saturating_sub(STARTS_KEPT);
        self.marks.drain(..forgotten);
    }

    /// Undoes the last start.
    pub fn take_back(&mut self) {
        if self.marks.pop().is_some() {
            self.count = self.count.saturating_sub(1);
        }
    }

    /// Notes that the cluster has confirmed the last start.
    pub fn hear(&mut self) {
        self.heard = self.count;
    }

    /// The last start.
    pub fn newest(&self) -> Option<Start> {
        self.marks.last().map(|mark| Start { number: self.count, mark: *mark })
    }

    /// Whether this history may include a start. An older folder or a diverged copy does not. A start that is too old
    /// to be remembered is accepted.
    pub fn include(&self, known: Start) -> bool {
        let Some(since) = self.count.checked_sub(known.number) else { return false };
        let since = usize::try_from(since).unwrap_or(usize::MAX);
        self.marks.iter().rev().nth(since).is_none_or(|mark| *mark == known.mark)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A folder that has started with these marks.
    fn started(marks: impl IntoIterator<Item = u64>) -> Starts {
        let mut starts = Starts::default();
        marks.into_iter().for_each(|mark| starts.add(mark));
        starts
    }

    #[test]
    fn a_folder_is_distinguished_from_its_copies() {
        let known = Start { number: 3, mark: 30 };
        let cases = [
            ("it has not started since", vec![10, 20, 30], true),
            ("it has", vec![10, 20, 30, 40, 50], true),
            ("it is older", vec![10, 20], false),
            ("it is new", vec![], false),
            ("it is a copy that went on", vec![10, 20, 31], false),
            ("and went on further", vec![10, 20, 31, 41, 51], false),
        ];
        for (case, marks, expected) in cases {
            assert_eq!(started(marks).include(known), expected, "{case}");
        }
    }

    #[test]
    fn what_is_forgotten_is_believed() {
        let mut starts = started(0..=STARTS_KEPT as u64);
        assert_eq!((starts.count, starts.marks.len()), (STARTS_KEPT as u64 + 1, STARTS_KEPT));
        assert!(starts.include(Start { number: 1, mark: 7 }), "it cannot tell");
        assert!(!starts.include(Start { number: 2, mark: 7 }), "it remembers another mark");
        let newest = starts.newest();
        starts.add(7);
        starts.take_back();
        assert_eq!(starts.newest(), newest);
    }
}

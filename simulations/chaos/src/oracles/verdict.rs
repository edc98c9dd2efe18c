//! Verdicts of oracles.

use std::ops::AddAssign;

/// Most sentences that are kept: the first ones show the cause of the others.
const SENTENCES_MAX: usize = 20;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct OracleVerdict {
    /// Writes that were acknowledged.
    pub(crate) acknowledged: u64,
    /// Acknowledged writes that are missing.
    pub(crate) lost: u64,
    /// Writes that took effect more than once.
    pub(crate) twice: u64,
    /// The violations.
    pub(crate) sentences: Vec<String>,
}

impl OracleVerdict {
    /// Records a violation.
    pub(crate) fn say(&mut self, sentence: String) {
        if self.sentences.len() < SENTENCES_MAX {
            self.sentences.push(sentence);
        }
    }
}

impl AddAssign for OracleVerdict {
    fn add_assign(&mut self, other: Self) {
        self.acknowledged += other.acknowledged;
        self.lost += other.lost;
        self.twice += other.twice;
        for sentence in other.sentences {
            self.say(sentence);
        }
    }
}

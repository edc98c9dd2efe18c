//! Posts and queries that are made of real texts, the same in each run.

use std::path::Path;

use crate::import::input;
use crate::served::ServedError;

/// Texts with one word at least.
pub(super) struct TextCorpus(Vec<String>);

impl TextCorpus {
    /// Reads the column `post` of a table.
    pub(super) fn read(file: &Path) -> Result<Self, ServedError> {
        let mut texts = input::posts(file, usize::MAX)?;
        texts.retain(|it| it.contains(char::is_alphanumeric));
        if texts.is_empty() {
            Err(ServedError::Other("the table has no texts".to_owned()))
        } else {
            Ok(Self(texts))
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// The texts themselves, and then two of them joined.
    pub(super) fn post(&self, number: usize) -> String {
        self.0
            .get(number)
            .cloned()
            .unwrap_or_else(|| format!("{} {}", self.any(2 * number), self.any(2 * number + 1)))
    }

    /// One word of a text, or two.
    pub(super) fn query(&self, number: usize) -> String {
        let words =
            self.any(number).split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty());
        let words: Vec<_> = words.collect();
        let first = mixed(!number) % words.len();
        words[first..words.len().min(first + 1 + number % 2)].join(" ")
    }

    fn any(&self, number: usize) -> &str {
        &self.0[mixed(number) % self.0.len()]
    }
}

fn mixed(number: usize) -> usize {
    usize::from_le_bytes(
        *blake3::hash(&number.to_le_bytes()).as_bytes().first_chunk().expect("a hash is longer"),
    )
}

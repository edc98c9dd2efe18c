//! Bloom filter of a full buffer. Without it, a read of a row that is old or absent would search every buffer.

use xxhash_rust::xxh3::xxh3_64;

/// Keys for each word of 64 bits. With four bits for a key, under 1 % of the other keys pass.
const WORD_KEYS: usize = 4;

/// The hash of a row's key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyHash(u64);

/// A blocked Bloom filter. The bits of a key are in one word, so a query is one access to memory.
#[derive(Debug)]
pub(crate) struct MemtableBloomFilter(Vec<u64>);

impl KeyHash {
    pub(crate) fn of(key: &[u8]) -> Self {
        Self(xxh3_64(key))
    }

    /// Its word among so many, and its bits there.
    fn place(self, words: usize) -> (usize, u64) {
        let bit = |from: u32| 1_u64 << ((self.0 >> from) % 64);
        ((self.0 >> 32) as usize % words, bit(0) | bit(6) | bit(12) | bit(18))
    }
}

impl MemtableBloomFilter {
    pub(crate) fn of(keys: &[KeyHash]) -> Self {
        let mut words = vec![0; keys.len() / WORD_KEYS + 1];
        for key in keys {
            let (word, bits) = key.place(words.len());
            words[word] |= bits;
        }
        Self(words)
    }

    pub(crate) fn may_have(&self, key: KeyHash) -> bool {
        let (word, bits) = key.place(self.0.len());
        self.0[word] & bits == bits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_of_its_keys_pass_and_few_others() {
        let keys: Vec<_> = (0..40_000_u32).map(|it| KeyHash::of(&it.to_be_bytes())).collect();
        for count in [0, 1, 5, 20_000] {
            let (own, others) = keys.split_at(count);
            let filter = MemtableBloomFilter::of(own);
            assert!(own.iter().all(|it| filter.may_have(*it)), "of {count}");
            let passed = others.iter().filter(|it| filter.may_have(**it)).count();
            assert!(passed < others.len() / 100, "{passed} pass a filter of {count}");
        }
    }
}

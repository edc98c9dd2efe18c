//! Test messages between simulated nodes, and the invariants of their delivery.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use cluster::transport::MessageClass;
use tasks::Shared;

/// A message that a node has sent.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct TestMessage {
    pub(super) from: u32,
    /// Rises with each restart of a node.
    pub(super) life: u64,
    pub(super) class: MessageClass,
    /// Rises with every message of a class to the same node.
    pub(super) number: u64,
}

/// Bytes of the shortest message.
const WORD_BYTES: usize = 17;

impl TestMessage {
    /// Encodes it with at least this many bytes.
    pub(super) fn message(self, bytes: usize) -> Bytes {
        let mut message = BytesMut::with_capacity(bytes);
        message.put_u64(self.life);
        message.put_u8(self.class as u8);
        message.put_u64(self.number);
        message.put_bytes(0, bytes.saturating_sub(WORD_BYTES));
        message.freeze()
    }

    fn read(from: u32, mut message: Bytes) -> Self {
        let life = message.get_u64();
        let class = MessageClass::ALL[usize::from(message.get_u8())];
        Self { from, life, class, number: message.get_u64() }
    }
}

/// The messages that a node has received, in order.
#[derive(Default)]
pub(super) struct ReceivedMessages(Shared<Vec<TestMessage>>);

impl ReceivedMessages {
    pub(super) fn hear(&self, from: u32, message: Bytes) -> TestMessage {
        let word = TestMessage::read(from, message);
        self.0.with(|words| words.push(word));
        word
    }

    pub(super) fn has(&self, word: TestMessage) -> bool {
        self.0.with(|words| words.contains(&word))
    }

    /// Whether it has received this message or a later one.
    pub(super) fn has_since(&self, word: TestMessage) -> bool {
        let is_since = |it: &TestMessage| {
            let TestMessage { from, life, class, number } = *it;
            (from, life, class) == (word.from, word.life, word.class) && number >= word.number
        };
        self.0.with(|words| words.iter().rev().any(is_since))
    }

    pub(super) fn has_from(&self, node: u32) -> bool {
        self.0.with(|words| words.iter().any(|word| word.from == node))
    }

    pub(super) fn count(&self) -> usize {
        self.0.with(|words| words.len())
    }

    /// Asserts that no message was duplicated or reordered, and that none of an earlier run followed one of a later
    /// run.
    pub(super) fn check(&self) {
        self.check_each();
        let mut lives = BTreeMap::new();
        for word in self.0.with(|words| words.clone()) {
            let before = lives.insert(word.from, word.life);
            assert!(before.is_none_or(|before| before <= word.life), "{word:?} after {before:?}");
        }
    }

    /// Asserts that no message of any run was duplicated or reordered.
    pub(super) fn check_each(&self) {
        let mut last = BTreeMap::new();
        for word in self.0.with(|words| words.clone()) {
            let before = last.insert((word.from, word.life, word.class), word.number);
            assert!(before.is_none_or(|before| before < word.number), "{word:?} after {before:?}");
        }
    }
}

//! Mailboxes of a node: named queues that take messages from every node. The name is the permission to send.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use entity::data;
use tasks::Shared;
use tokio::sync::mpsc;

/// Capacity of a mailbox, in messages. Further senders wait.
const WAITING_MAX: usize = 16;

/// The mailboxes that are open on this node. Clones share state.
#[derive(Clone, Debug, Default)]
pub struct Mailboxes(Arc<Shared<BTreeMap<String, mpsc::Sender<Bytes>>>>);

/// A mailbox, open until it is dropped.
#[derive(Debug)]
pub struct Mailbox {
    name: String,
    all: Mailboxes,
    messages: mpsc::Receiver<Bytes>,
}

/// Outcome of sending a message.
#[data(json)]
#[derive(Copy)]
pub enum MailboxSendOutcome {
    /// It is in its mailbox.
    Done,
    /// There is no mailbox of this name, or not any more.
    Closed,
    /// It is not known whether it has arrived: its mailbox is full, or the node does not answer.
    Unknown,
}

impl Mailboxes {
    /// Opens a mailbox. Its name must be unique in the cluster, and known only to permitted senders.
    pub fn open(&self, name: String) -> Mailbox {
        let (sender, messages) = mpsc::channel(WAITING_MAX);
        self.0.with(|all| all.insert(name.clone(), sender));
        Mailbox { name, all: self.clone(), messages }
    }

    /// Puts a message into a mailbox, once there is room.
    pub(crate) async fn put(&self, name: &str, message: Bytes) -> MailboxSendOutcome {
        let Some(mailbox) = self.0.with(|all| all.get(name).cloned()) else {
            return MailboxSendOutcome::Closed;
        };
        mailbox
            .send(message)
            .await
            .map_or(MailboxSendOutcome::Closed, |()| MailboxSendOutcome::Done)
    }
}

impl Mailbox {
    /// Waits for a message. It is cancel safe.
    pub async fn next(&mut self) -> Bytes {
        // The sender is dropped with the mailbox.
        self.messages.recv().await.expect("the mailbox is open")
    }
}

impl Drop for Mailbox {
    fn drop(&mut self) {
        self.all.0.with(|all| all.remove(&self.name));
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn messages_wait_while_their_mailbox_is_full_and_are_refused_when_it_is_closed() {
        let all = Mailboxes::default();
        let mut mailbox = all.open("a".to_owned());
        for number in 0..WAITING_MAX {
            assert_eq!(all.put("a", number.to_string().into()).await, MailboxSendOutcome::Done);
        }
        assert_eq!(all.put("a", Bytes::new()).now_or_never(), None);
        assert_eq!(mailbox.next().await, "0");
        assert_eq!(all.put("a", Bytes::new()).now_or_never(), Some(MailboxSendOutcome::Done));
        drop(mailbox);
        assert_eq!(all.put("a", Bytes::new()).await, MailboxSendOutcome::Closed);
        assert_eq!(all.put("b", Bytes::new()).await, MailboxSendOutcome::Closed);
    }
}

//! Connections of this node by user, and orders of the server API for them, which come from any node.

use std::collections::BTreeMap;
use std::sync::{Arc, Once};
use std::time::Duration;

use bytes::Bytes;
use cluster::meta::MetaKey;
use cluster::meta::api::Describe;
use cluster::transport::NodeId;
use entity::Id;
use futures::future::join_all;
use runtime::client::Client;
use runtime::mailboxes::{Mailbox, MailboxSendOutcome};
use serde::{Deserialize, Serialize};
use tasks::Shared;

use crate::channels::hub::{INTERNAL_ERROR, ProtocolErrorCode};
use crate::channels::{ChannelPush, OutboxClosed, SendQueue};

/// The mailbox for orders. `/emulation` reaches only those whose names begin with the number of a node.
const MAILBOX: &str = "orders";

/// A node that has been silent for this long is dead, or has ended the connections of its subscribers by itself, unless
/// it holds every group alone.
const GONE_AFTER: Duration = Duration::from_secs(10);

/// The connections of this node. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionRegistry(Arc<ConnectionRegistryInner>);

#[derive(Debug)]
struct ConnectionRegistryInner {
    client: Client,
    /// By user and client id.
    all: Shared<BTreeMap<(String, Id), RegisteredConnection>>,
    listening: Once,
}

struct RegisteredConnection {
    outbox: Arc<SendQueue>,
    closed: Option<Arc<DisconnectNotice>>,
}

/// A connection takes orders until this is dropped.
#[derive(Debug)]
pub(crate) struct ConnectionRegistration {
    connections: ConnectionRegistry,
    key: (String, Id),
}

/// An order for connections of a user. Nodes send it to each other as JSON.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct ConnectionOrder {
    pub(super) user: String,
    /// Restricts the order to this connection. Empty selects all.
    pub(super) client: String,
    /// Connections that are exempt.
    pub(super) spared: Vec<String>,
    pub(super) effect: OrderEffect,
}

/// The effect of an order on a connection.
#[derive(Debug, Deserialize, Serialize)]
pub(super) enum OrderEffect {
    Disconnect(Arc<DisconnectNotice>),
    Unsubscribe(Arc<str>),
}

/// The notice that a disconnected client gets.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct DisconnectNotice {
    pub(crate) code: u16,
    #[serde(default)]
    pub(crate) reason: String,
}

impl ConnectionRegistry {
    pub(super) fn new(client: Client) -> Self {
        Self(Arc::new(ConnectionRegistryInner {
            client,
            all: Shared::default(),
            listening: Once::new(),
        }))
    }

    /// Registers a connection to receive orders.
    pub(crate) fn register(
        &self,
        user: String,
        client: Id,
        outbox: &Arc<SendQueue>,
    ) -> ConnectionRegistration {
        self.0.listening.call_once(|| {
            let connections = self.clone();
            self.0.client.supervisor().keep("disconnect-orders", move || {
                // Open before the task runs: an order may come at once.
                let mailbox = connections.0.client.node().mailboxes().open(MAILBOX.to_owned());
                connections.clone().listen(mailbox)
            });
        });
        let (key, entry) =
            ((user, client), RegisteredConnection { outbox: Arc::clone(outbox), closed: None });
        self.0.all.with(|all| all.insert(key.clone(), entry));
        ConnectionRegistration { connections: self.clone(), key }
    }

    /// Sends an order to all nodes. Fails if a node may have missed it; the others still apply it.
    pub(super) async fn order(&self, order: &ConnectionOrder) -> Result<(), ProtocolErrorCode> {
        let message = &Bytes::from(serde_json::to_vec(order).expect("it is plain data"));
        let me = self.0.client.node();
        let nodes: Vec<_> = me.router().metadata().nodes.keys().copied().collect();
        let sent = nodes.into_iter().map(|node| async move {
            match me.send_mail(node, MAILBOX, message.clone()).await {
                // A node without the mailbox has had no connection yet.
                MailboxSendOutcome::Done | MailboxSendOutcome::Closed => true,
                MailboxSendOutcome::Unknown => self.is_gone(node).await,
            }
        });
        if join_all(sent).await.contains(&false) { Err(INTERNAL_ERROR) } else { Ok(()) }
    }

    /// Whether a node that has missed an order counts as having no subscribers.
    async fn is_gone(&self, node: NodeId) -> bool {
        let me = self.0.client.node();
        if me.is_alone() || me.silence(node).is_none_or(|it| it < GONE_AFTER) {
            return false;
        }
        // The metadata here may lack the move that has left all groups to that node.
        let Ok(cluster) = self.0.client.context().ask(&MetaKey, &Describe {}).await else {
            return false;
        };
        cluster.assignments.iter().flat_map(|it| &it.1.members).any(|it| it.node != node.0)
    }

    async fn listen(self, mut mailbox: Mailbox) {
        loop {
            match serde_json::from_slice(&mailbox.next().await) {
                Ok(order) => self.carry_out(order),
                Err(error) => tracing::warn!(%error, "unreadable order for client connections"),
            }
        }
    }

    fn carry_out(&self, ConnectionOrder { user, client, spared, effect }: ConnectionOrder) {
        self.0.all.with(|all| {
            for ((_, id), entry) in all.range_mut((user.clone(), Id::MIN)..=(user, Id::MAX)) {
                let id = id.to_string();
                if spared.contains(&id) || !client.is_empty() && client != id {
                    continue;
                }
                match &effect {
                    OrderEffect::Disconnect(close) => {
                        entry.closed = Some(Arc::clone(close));
                        entry.outbox.end(OutboxClosed::Ordered);
                    }
                    OrderEffect::Unsubscribe(channel) => {
                        entry
                            .outbox
                            .push(ChannelPush::Unsubscribed { channel: Arc::clone(channel) });
                    }
                }
            }
        });
    }
}

impl ConnectionRegistration {
    /// The user of the connection; empty if it is anonymous.
    pub(crate) fn user(&self) -> &str {
        &self.key.0
    }

    /// The id of the connection.
    pub(crate) fn client(&self) -> Id {
        self.key.1
    }

    /// The notice for the client, if an order has ended its connection.
    pub(crate) fn closed(&self) -> Option<Arc<DisconnectNotice>> {
        self.connections.0.all.with(|all| all.get(&self.key)?.closed.clone())
    }
}

impl Drop for ConnectionRegistration {
    fn drop(&mut self) {
        self.connections.0.all.with(|all| all.remove(&self.key));
    }
}

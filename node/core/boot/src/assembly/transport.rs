//! Transport setup: QUIC endpoint and node certificate, with renewal.

use std::convert::Infallible;
use std::net::UdpSocket;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use cluster::transport::NodeId;
use quic::endpoint::{
    AddressLookup, MembershipCheck, OneOffHandler, Quic, QuicSetup, system_socket,
};
use quic::identity::ClusterAuthority;
use quic::limits::CERTIFICATE_TTL;
use tasks::NodeContext;

use super::running::ConnectTransport;
use crate::world;

/// Renewals within the lifetime of one certificate, so that the node always has a valid one.
const RENEWALS: u32 = 3;

/// Poll interval for the age of a certificate. A timer would miss a clock that is corrected, or a machine that has slept.
const RENEWAL_POLL: Duration = Duration::from_secs(5);

pub struct TransportConfig {
    pub authority: Arc<ClusterAuthority>,
    pub node: NodeId,
    pub disk: u128,
    /// Checks whether a peer may be a member of the cluster. An unknown one passes: it may have just joined.
    pub is_member: MembershipCheck,
    /// The socket that the node listens on.
    pub socket: UdpSocket,
    pub addresses: AddressLookup,
    /// Handles discovery requests to this address.
    pub answer: OneOffHandler,
}

/// A QUIC transport for a node. Its certificate is renewed as long as it runs.
pub fn over_quic(config: TransportConfig) -> ConnectTransport {
    over_shared_quic(config, Arc::default())
}

/// [`over_quic`], which also leaves its endpoint in `shared`.
pub fn over_shared_quic(config: TransportConfig, shared: Arc<OnceLock<Quic>>) -> ConnectTransport {
    with_certificates(config, CERTIFICATE_TTL, shared)
}

/// A QUIC transport whose certificates are valid for `ttl`.
fn with_certificates(
    config: TransportConfig,
    ttl: Duration,
    shared: Arc<OnceLock<Quic>>,
) -> ConnectTransport {
    Box::new(move |context, deliver| {
        let TransportConfig { authority, node, disk, is_member, socket, addresses, answer } =
            config;
        let issued_at = world::wall();
        let identity = authority.issue_for(node, issued_at, ttl)?;
        let socket = system_socket(socket)?;
        let setup = QuicSetup {
            context: context.clone(),
            identity,
            disk,
            is_member,
            socket,
            addresses,
            deliver,
            answer,
        };
        let quic = Quic::start(setup)?;
        shared.get_or_init(|| quic.clone());
        let (clock, renewed) = (context.clone(), quic.clone());
        context.spawn(async move {
            renew_certificates(&authority, node, ttl, issued_at, &renewed, &clock).await
        });
        Ok(Arc::new(quic))
    })
}

/// Replaces the certificate of an endpoint whenever the time is far from that of its issue, in either direction.
pub(crate) async fn renew_certificates(
    authority: &ClusterAuthority,
    node: NodeId,
    ttl: Duration,
    mut issued_at: SystemTime,
    quic: &Quic,
    context: &NodeContext,
) -> Infallible {
    loop {
        context.tick(RENEWAL_POLL.min(ttl / RENEWALS / 2)).await;
        let now = world::wall();
        if now.duration_since(issued_at).unwrap_or_else(|it| it.duration()) < ttl / RENEWALS {
            continue;
        }
        let identity = authority.issue_for(node, now, ttl).map_err(|error| error.to_string());
        match identity.and_then(|it| quic.renew(&it).map_err(|error| error.to_string())) {
            Ok(()) => issued_at = now,
            Err(error) => tracing::error!(error, "renewing the node certificate failed"),
        }
    }
}

/// A handler that answers no requests, for nodes that need no peer discovery.
pub fn say_nothing() -> OneOffHandler {
    Arc::new(|_, _| Box::pin(async { Bytes::new() }))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use cluster::transport::{Transport, TransportLane};
    use tasks::ClockDrift;
    use testkit::until;
    use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
    use tokio::time::sleep;

    use super::*;

    /// Short, yet long enough for a busy machine to renew in time. Certificates have a resolution of one second.
    const TTL: Duration = Duration::from_secs(3);

    /// Age of a node whose first certificate has expired.
    const OLD_AGE: Duration = TTL.saturating_mul(2);

    /// Addresses of the nodes, starting with node 1.
    type Places = [SocketAddr; 2];

    struct TestNode {
        transport: Arc<dyn Transport>,
        arrived: UnboundedReceiver<NodeId>,
        /// Owns the node's tasks.
        _home: NodeContext,
    }

    impl TestNode {
        fn start(number: u32, socket: UdpSocket, places: Places, ttl: Duration) -> Self {
            let authority = ClusterAuthority::of("here", b"a secret that is long enough").unwrap();
            let addresses = move |node: NodeId| {
                let place = usize::try_from(node.0 - 1).ok()?;
                places.get(place).map(ToString::to_string)
            };
            let config = TransportConfig {
                authority: Arc::new(authority),
                node: NodeId(number),
                disk: 0,
                is_member: Arc::new(|_, _| true),
                socket,
                addresses: Arc::new(addresses),
                answer: say_nothing(),
            };
            let (context, (sender, arrived)) =
                (NodeContext::new(number.into(), ClockDrift::default()), unbounded_channel());
            let deliver = move |from, _| sender.send(from).unwrap_or(());
            let connect = with_certificates(config, ttl, Arc::default());
            let transport = connect(&context, Arc::new(deliver)).unwrap();
            Self { transport, arrived, _home: context }
        }

        /// Sends a message until it arrives: messages are lost while the peer is not up.
        async fn reaches(&self, number: u32, other: &mut Self) {
            until(&format!("node {number} is reached"), async || {
                self.transport.send(
                    NodeId(number),
                    TransportLane::usual(0),
                    Bytes::from_static(b"there?"),
                );
                other.arrived.try_recv()
            })
            .await;
        }
    }

    #[tokio::test]
    async fn node_certificates_are_renewed() {
        let sockets = [(); 2].map(|()| UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap());
        let places = sockets.each_ref().map(|it| it.local_addr().unwrap());
        let [one, two] = sockets;
        let mut old = TestNode::start(1, one, places, TTL);
        sleep(OLD_AGE).await;
        let mut late = TestNode::start(2, two, places, CERTIFICATE_TTL);
        late.reaches(1, &mut old).await;
        old.reaches(2, &mut late).await;
    }
}

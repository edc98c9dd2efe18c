//! Test client that speaks QUIC, with or without a node certificate.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use cluster::transport::NodeId;
use quinn::{Connecting, Connection, ConnectionError, Endpoint, EndpointConfig, TokioRuntime};

use super::identities::identity;
use super::world::World;
use crate::endpoint::{ConnectionPurpose, HandshakeRequest};
use crate::identity::{NodeIdentity, name};
use crate::tls;

pub(super) struct Stranger(Endpoint);

impl Stranger {
    /// On a socket of this machine.
    pub(super) fn real(identity: Option<&NodeIdentity>) -> Self {
        let endpoint = Endpoint::client((Ipv4Addr::LOCALHOST, 0).into());
        Self::with(endpoint.expect("a socket"), identity)
    }

    /// In a simulation.
    pub(super) fn simulated(
        world: &World,
        at: SocketAddr,
        identity: Option<&NodeIdentity>,
    ) -> Self {
        let (socket, runtime) = (world.network.bind(at), Arc::new(TokioRuntime));
        let config = EndpointConfig::default();
        let endpoint = Endpoint::new_with_abstract_socket(config, None, socket, runtime);
        Self::with(endpoint.expect("a socket"), identity)
    }

    fn with(mut endpoint: Endpoint, identity: Option<&NodeIdentity>) -> Self {
        endpoint.set_default_client_config(match identity {
            Some(identity) => tls::configs(identity).expect("it can be used").1,
            None => tls::without_certificate(&self::identity(9)),
        });
        Self(endpoint)
    }

    /// Begins to connect to the node that is there.
    pub(super) fn begin(&self, number: u32, at: SocketAddr) -> Connecting {
        let name = name(NodeId(number), &identity(number).label);
        self.0.connect(at, &name).expect("it can be tried")
    }

    pub(super) async fn dial(
        &self,
        number: u32,
        at: SocketAddr,
    ) -> Result<Connection, ConnectionError> {
        self.begin(number, at).await
    }

    /// Connects to a node, and sends the hello.
    pub(super) async fn meet(
        &self,
        number: u32,
        at: SocketAddr,
        versions: (u16, u16),
    ) -> Connection {
        let connection = self.dial(number, at).await.expect("it answers");
        let (mut send, mut receive) = connection.open_bi().await.expect("it listens");
        let hello = HandshakeRequest { versions, life: 7, purpose: ConnectionPurpose::Messages };
        send.write_all(&hello.encode()).await.expect("it listens");
        let mut version = [0; 2];
        // No version arrives if the node has refused the hello.
        receive.read_exact(&mut version).await.ok();
        connection
    }
}

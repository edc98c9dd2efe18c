//! Plain TCP: a port of the node whose connections go to the servers of an upstream, unread.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use edge::upstreams::api::UpstreamProtocol;
use gateway::own_port::{AcceptedConnection, PortSpec};
use gateway::part::{Mount, OpenError};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::backend::{CONNECT_MAX, seconds};
use crate::balancer::hash;
use crate::forward::ReverseProxy;
use crate::tunnel;

/// Opens the port of an upstream, which need not exist yet.
pub(crate) fn listen(
    node: &mut Mount<'_>,
    proxy: &Arc<ReverseProxy>,
    name: String,
    address: SocketAddr,
) -> Result<(), OpenError> {
    let (proxy, name) = (Arc::clone(proxy), Arc::<str>::from(name));
    let port = PortSpec { name: "proxy.tcp", address, plain_refusal: None };
    node.listen(port, move |accepted| serve(Arc::clone(&proxy), Arc::clone(&name), accepted))?;
    Ok(())
}

pub(crate) async fn connect(url: &str) -> io::Result<TcpStream> {
    let stream = timeout(CONNECT_MAX, TcpStream::connect(&url["tcp://".len()..])).await??;
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn serve(proxy: Arc<ReverseProxy>, name: Arc<str>, accepted: AcceptedConnection) {
    let (began, client) = (Instant::now(), accepted.from.ip());
    let backend = proxy.backend(&name).filter(|it| it.upstream.protocol == UpstreamProtocol::Tcp);
    let Some(backend) = backend else {
        return tracing::warn!(
            upstream = &*name,
            "no upstream with the protocol tcp has this port"
        );
    };
    let server = backend.connect(backend.selection(|_| hash(client.to_string().as_bytes()))).await;
    let status = if server.is_some() { 200 } else { 502 };
    proxy.node.traffic.answered(&name, "tcp", status, began.elapsed());
    if let Some((server, _counted)) = server {
        let idle_max = seconds(backend.upstream.idle_seconds);
        tunnel::join(accepted.stream, server, idle_max, &accepted.connection).await;
    }
    if backend.upstream.is_logged {
        tracing::info!(upstream = &*name, %client, status, took = ?began.elapsed(), "access");
    }
}

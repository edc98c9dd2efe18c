//! Service on this machine that takes requests over HTTP/1.1, HTTP/2 and TLS: tests and benchmarks send to it.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use rcgen::{CertifiedKey, generate_simple_self_signed};
use rustls::ServerConfig;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::PrivateKeyDer;
use tasks::NodeContext;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use outbound::NodeTaskExecutor;

/// A service that listens. It ends with its node.
#[derive(Clone, Debug)]
pub struct MockProvider {
    pub address: SocketAddr,
    /// The certificate as PEM. Clients have to trust it.
    pub certificate: String,
}

/// A request that has arrived.
#[derive(Clone, Debug)]
pub struct MockProviderRequest {
    pub version: Version,
    pub path: String,
    pub headers: HeaderMap,
    pub body: Bytes,
}

#[derive(Clone, Debug)]
pub struct MockProviderReply {
    pub status: u16,
    pub headers: Vec<(&'static str, &'static str)>,
    pub body: String,
}

type MockProviderHandler = dyn Fn(MockProviderRequest) -> Option<MockProviderReply> + Send + Sync;

impl MockProviderReply {
    /// A status alone.
    pub fn status(status: u16) -> Self {
        Self { status, headers: Vec::new(), body: String::new() }
    }
}

impl MockProviderRequest {
    /// A header; empty if there is none.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
    }
}

impl MockProvider {
    /// Listens, and answers requests. One without a reply is never answered.
    pub async fn start(
        context: &NodeContext,
        answer: impl Fn(MockProviderRequest) -> Option<MockProviderReply> + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let names = vec![Ipv4Addr::LOCALHOST.to_string()];
        let made = generate_simple_self_signed(names).map_err(io::Error::other)?;
        let acceptor = acceptor(&made)?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let (tasks, answer): (_, Arc<MockProviderHandler>) = (context.clone(), Arc::new(answer));
        context.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let serving = serve(tasks.clone(), acceptor.clone(), stream, Arc::clone(&answer));
                tasks.spawn(async {
                    if let Err(error) = serving.await {
                        tracing::debug!(error, "connection ended");
                    }
                });
            }
        });
        Ok(Self { address, certificate: made.cert.pem() })
    }

    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }
}

fn acceptor(made: &CertifiedKey<rcgen::KeyPair>) -> io::Result<TlsAcceptor> {
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key);
    let mut config = config.map_err(io::Error::other)?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}

async fn serve(
    context: NodeContext,
    acceptor: TlsAcceptor,
    stream: TcpStream,
    answer: Arc<MockProviderHandler>,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    stream.set_nodelay(true)?;
    let stream = acceptor.accept(stream).await?;
    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    let (stream, answer) =
        (TokioIo::new(stream), move |request| respond(request, Arc::clone(&answer)));
    if is_http2 {
        http2::Builder::new(NodeTaskExecutor(context))
            .serve_connection(stream, service_fn(answer))
            .await?;
    } else {
        http1::Builder::new().serve_connection(stream, service_fn(answer)).await?;
    }
    Ok(())
}

async fn respond(
    request: Request<Incoming>,
    answer: Arc<MockProviderHandler>,
) -> Result<Response<Full<Bytes>>, hyper::Error> {
    let (head, body) = request.into_parts();
    let path = head.uri.path().to_owned();
    let body = body.collect().await?.to_bytes();
    let (version, headers) = (head.version, head.headers);
    let Some(reply) = answer(MockProviderRequest { version, path, headers, body }) else {
        return std::future::pending().await;
    };
    let mut response = Response::new(Full::new(Bytes::from(reply.body)));
    *response.status_mut() = StatusCode::from_u16(reply.status).unwrap_or_default();
    for (name, value) in reply.headers {
        let header = (HeaderName::from_static(name), HeaderValue::from_static(value));
        response.headers_mut().insert(header.0, header.1);
    }
    Ok(response)
}

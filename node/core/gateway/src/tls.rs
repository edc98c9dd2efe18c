//! TLS 1.3 and 1.2 for clients, with reloading of certificates.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use rustls::ServerConfig;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::Acceptor;
use rustls::sign::CertifiedKey;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use crate::certificates::{CertificateSource, HTTP, serving};
use crate::safety::PlainNetworks;

/// The first byte from a TLS client: the record type of a handshake.
const HANDSHAKE: u8 = 0x16;

/// The response to plain HTTP from other machines.
pub(crate) const PLAIN_REFUSED: &[u8] = b"HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\n\
connection: close\r\ncontent-length: 38\r\n\r\nThis port speaks TLS. Try https://...\n";

#[derive(Clone, Default)]
pub(crate) struct TlsTerminator {
    /// The certificate from the configured files.
    certified: Option<Arc<TlsCertificateOrigin>>,
    /// Certificates by host, which take precedence.
    pub(crate) hosts: CertificateSource,
    /// Remote networks that may connect without TLS while there are no certificate files.
    pub(crate) plain_networks: PlainNetworks,
}

/// A certificate with the files that it was loaded from.
struct TlsCertificateOrigin {
    files: TlsFilePaths,
    contents: CertificatePem,
    config: Arc<ServerConfig>,
}

/// Paths of the certificate and its key.
#[derive(Clone)]
struct TlsFilePaths {
    certificates: PathBuf,
    key: PathBuf,
}

/// PEM contents of the certificate and its key.
#[derive(Eq, PartialEq)]
struct CertificatePem {
    certificates: Vec<u8>,
    key: Vec<u8>,
}

pub(crate) enum AcceptedTls {
    /// Plain HTTP, from a client that is allowed to use it.
    Plain(TcpStream),
    Secured(Box<TlsStream<TcpStream>>),
}

impl TlsTerminator {
    /// Loads the certificate files, if any are named. Without them, only certificates by host can serve TLS.
    pub(crate) fn open(certificates: &Path, key: &Path) -> io::Result<Self> {
        if certificates.as_os_str().is_empty() && key.as_os_str().is_empty() {
            return Ok(Self::default());
        }
        let files = TlsFilePaths { certificates: certificates.to_owned(), key: key.to_owned() };
        Ok(Self {
            certified: Some(Arc::new(TlsCertificateOrigin::read(files)?)),
            ..Self::default()
        })
    }

    /// Reloads the files, for new connections. Invalid contents are ignored: perhaps only one of the files has been
    /// replaced so far.
    pub(crate) fn renew(&mut self) {
        let Some(certified) = &self.certified else { return };
        match TlsCertificateOrigin::read(certified.files.clone()) {
            Ok(renewed) if renewed.contents == certified.contents => {}
            Ok(renewed) => {
                tracing::info!("TLS certificate reloaded");
                self.certified = Some(Arc::new(renewed));
            }
            Err(error) => {
                tracing::warn!(%error, "reloading the TLS certificate failed; keeping the previous one");
            }
        }
    }

    /// Detects whether a client uses TLS. With certificate files only local clients may go without it: operator tools,
    /// and a proxy that terminates TLS. Others get the `refusal`.
    pub(crate) async fn greet(
        &self,
        mut stream: TcpStream,
        from: IpAddr,
        refusal: &[u8],
    ) -> io::Result<AcceptedTls> {
        let may_be_plain = from.to_canonical().is_loopback()
            || (self.certified.is_none() && self.plain_networks.contains(from));
        if may_be_plain && self.certified.is_none() && self.hosts.is_empty() {
            return Ok(AcceptedTls::Plain(stream));
        }
        let mut first = [0];
        stream.peek(&mut first).await?;
        if first == [HANDSHAKE] {
            let handshake = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
            let of_files = self.certified.as_ref().map(|it| Arc::clone(&it.config));
            let config = self.hosts.find(&handshake.client_hello()).or(of_files);
            let config = config.ok_or_else(|| io::Error::other("no certificate has this host"))?;
            return Ok(AcceptedTls::Secured(Box::new(handshake.into_stream(config).await?)));
        }
        if may_be_plain {
            return Ok(AcceptedTls::Plain(stream));
        }
        // Unread bytes would reset the connection before the response arrives.
        let mut said = [0; 4_096];
        let _bytes = stream.read(&mut said).await?;
        stream.write_all(refusal).await?;
        Err(io::Error::new(io::ErrorKind::InvalidData, "the client does not speak TLS"))
    }
}

impl TlsCertificateOrigin {
    fn read(files: TlsFilePaths) -> io::Result<Self> {
        let TlsFilePaths { certificates, key } = &files;
        let contents = CertificatePem {
            certificates: read(certificates, "tls_cert_file")?,
            key: read(key, "tls_key_file")?,
        };
        let chain = CertificateDer::pem_slice_iter(&contents.certificates)
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| unusable(certificates, &error))?;
        let secret =
            PrivateKeyDer::from_pem_slice(&contents.key).map_err(|error| unusable(key, &error))?;
        let key = CertifiedKey::from_der(chain, secret, &default_provider());
        let config = serving(key.map_err(|error| unusable(certificates, &error))?, &HTTP);
        Ok(Self { files, contents, config })
    }
}

fn read(path: &Path, setting: &str) -> io::Result<Vec<u8>> {
    let named = |error: io::Error| {
        let what = format!("cannot read {setting} = {:?}: {error}", path.display().to_string());
        io::Error::new(error.kind(), what)
    };
    fs::read(path).map_err(named)
}

fn unusable(path: &Path, error: &dyn std::fmt::Display) -> io::Error {
    let what = format!("{} cannot be used for TLS: {error}", path.display());
    io::Error::new(io::ErrorKind::InvalidInput, what)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::path::PathBuf;

    use rcgen::generate_simple_self_signed;
    use rustls::pki_types::ServerName;
    use rustls::{ClientConfig, RootCertStore};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsConnector;

    use super::*;

    const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn file(name: &str, text: &str) -> PathBuf {
        let file = std::env::temp_dir().join(format!("roost-tls-{}-{name}", std::process::id()));
        fs::write(&file, text).unwrap();
        file
    }

    async fn pair() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (client, listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn only_this_machine_may_speak_plain_where_there_is_a_certificate() {
        let made = generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        let (cert, key) =
            (file("c", &made.cert.pem()), file("k", &made.signing_key.serialize_pem()));
        let tls = TlsTerminator::open(&cert, &key).unwrap();
        let closed = TlsTerminator {
            plain_networks: String::new().try_into().unwrap(),
            ..TlsTerminator::default()
        };
        for (tls, from, expected) in [
            (&TlsTerminator::default(), ELSEWHERE, true),
            (&tls, HERE, true),
            (&tls, ELSEWHERE, false),
            (&closed, HERE, true),
            (&closed, ELSEWHERE, false),
        ] {
            let (mut client, server) = pair().await;
            client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
            let greeted = tls.greet(server, from, PLAIN_REFUSED).await;
            assert_eq!(matches!(greeted, Ok(AcceptedTls::Plain(_))), expected, "{from}");
            drop(greeted);
            let mut received = String::new();
            // A server that closes without having read everything resets the connection.
            client.read_to_string(&mut received).await.ok();
            assert_eq!(received.contains("This port speaks TLS"), !expected, "{received}");
        }
        assert!(trusts(made.cert.der(), &tls).await);
        for it in [cert, key] {
            fs::remove_file(it).unwrap();
        }
    }

    /// Whether a client that trusts only this certificate can connect.
    async fn trusts(certificate: &CertificateDer<'static>, tls: &TlsTerminator) -> bool {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone()).unwrap();
        let client = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let (stream, server) = pair().await;
        let name = ServerName::try_from("localhost").unwrap();
        let connector = TlsConnector::from(Arc::new(client));
        let (client, greeted) = tokio::join!(
            connector.connect(name, stream),
            tls.greet(server, ELSEWHERE, PLAIN_REFUSED)
        );
        let (Ok(mut client), Ok(AcceptedTls::Secured(mut server))) = (client, greeted) else {
            return false;
        };
        client.write_all(b"hello").await.unwrap();
        let mut said = [0; 5];
        server.read_exact(&mut said).await.unwrap();
        said == *b"hello"
    }

    #[tokio::test]
    async fn a_certificate_is_replaced_without_a_restart() {
        let named = || generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        let (old, new) = (named(), named());
        let cert = file("cert-renewed", &old.cert.pem());
        let key = file("key-renewed", &old.signing_key.serialize_pem());
        let mut tls = TlsTerminator::open(&cert, &key).unwrap();
        fs::write(&cert, new.cert.pem()).unwrap();
        tls.renew();
        assert!(trusts(old.cert.der(), &tls).await, "the key is still the old one");
        fs::write(&key, new.signing_key.serialize_pem()).unwrap();
        tls.renew();
        assert!(trusts(new.cert.der(), &tls).await && !trusts(old.cert.der(), &tls).await);
        for it in [cert, key] {
            fs::remove_file(it).unwrap();
        }
    }

    #[test]
    fn files_that_are_of_no_use_are_named() {
        let made = generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        let other = generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        let cert = file("cert", &made.cert.pem());
        let (key, junk) = (file("other", &other.signing_key.serialize_pem()), file("junk", "no"));
        let cases = [
            (cert.clone(), PathBuf::new(), "cannot read tls_key_file = \"\""),
            (PathBuf::from("/nowhere"), key.clone(), "cannot read tls_cert_file = \"/nowhere\""),
            (cert.clone(), key.clone(), "cannot be used for TLS"),
            (cert.clone(), junk.clone(), "cannot be used for TLS"),
            (junk.clone(), key.clone(), "cannot be used for TLS"),
        ];
        for (cert, key, expected) in cases {
            let error = TlsTerminator::open(&cert, &key).err().unwrap().to_string();
            assert!(error.contains(expected), "{error}");
        }
        for it in [cert, key, junk] {
            fs::remove_file(it).unwrap();
        }
    }
}

//! Clients of S3 services, and signatures with their credentials.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::error::Error;
use std::fs;
use std::sync::Arc;

use entity::digest::sha256;
use object_store::aws::{
    AmazonS3Builder, AmazonS3ConfigKey as Key, AwsAuthorizer, AwsCredentialProvider,
};
use object_store::client::{HttpRequest, HttpRequestBody};
use object_store::prefix::PrefixStore;
use object_store::{Certificate, ClientOptions};
use rustls::crypto::ring::default_provider;
use webpki_root_certs::TLS_SERVER_ROOT_CERTS;

use crate::settings::{BlobStoreLocation, S3ChecksumMode, S3EncryptionMode, S3Options};
use crate::store::BlobStore;

impl BlobStoreLocation {
    pub(crate) fn open_s3(
        &self,
        place: &str,
        environment: &AmazonS3Builder,
    ) -> Result<BlobStore, String> {
        let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
        let builder = self.with_credentials(environment)?.with_bucket_name(bucket);
        let builder = self.s3.apply(builder, environment, &self.endpoint, bucket)?;
        let store = builder.build().map_err(|it| with_cause(&it))?;
        let what = format!("{store} {prefix}");
        Ok(BlobStore::new(Arc::new(PrefixStore::new(store, prefix)), &what))
    }

    /// A signer with the region and the credentials of this place.
    pub fn signer(&self) -> Result<SigV4Signer, String> {
        // The library finds and renews credentials only for the client of a bucket.
        let builder = self.with_credentials(&AmazonS3Builder::from_env())?;
        let client = builder.with_bucket_name("unused").build().map_err(|it| with_cause(&it))?;
        Ok(SigV4Signer {
            credentials: Arc::clone(client.credentials()),
            region: self.region.clone(),
        })
    }

    fn with_credentials(&self, environment: &AmazonS3Builder) -> Result<AmazonS3Builder, String> {
        let mut builder = s3_client().with_region("us-east-1");
        if self.access_key_id.is_empty() && self.secret_access_key_file.is_empty() {
            builder = with_credentials_of(environment, builder);
        } else {
            let file = &self.secret_access_key_file;
            let secret = fs::read_to_string(file);
            let secret =
                secret.map_err(|error| format!("secret_access_key_file: {file}: {error}"))?;
            builder = builder
                .with_access_key_id(&self.access_key_id)
                .with_secret_access_key(secret.trim());
        }
        if !self.region.is_empty() {
            builder = builder.with_region(&self.region);
        }
        Ok(builder)
    }
}

/// Signs requests to other services of Amazon with Signature Version 4.
pub struct SigV4Signer {
    credentials: AwsCredentialProvider,
    region: String,
}

impl SigV4Signer {
    /// Adds the headers of the signature to a request whose body is in memory.
    pub async fn sign(&self, service: &str, request: &mut reqwest::Request) -> Result<(), String> {
        let credential = self.credentials.get_credential().await.map_err(|it| with_cause(&it))?;
        let digest = sha256(request.body().and_then(reqwest::Body::as_bytes).unwrap_or_default());
        let mut signed = HttpRequest::new(HttpRequestBody::empty());
        signed.method_mut().clone_from(request.method());
        *signed.uri_mut() = request.url().as_str().parse().ok().ok_or("the address is invalid")?;
        let authorizer = AwsAuthorizer::new(&credential, service, &self.region);
        authorizer.try_authorize(&mut signed, Some(&digest[..])).map_err(|it| it.to_string())?;
        request.headers_mut().extend(signed.into_parts().0.headers);
        Ok(())
    }
}

impl S3Options {
    /// Gives a client these options and its endpoint. Headers that are not set follow the `AWS_` variables of `environment`.
    fn apply(
        &self,
        mut client: AmazonS3Builder,
        environment: &AmazonS3Builder,
        endpoint: &str,
        bucket: &str,
    ) -> Result<AmazonS3Builder, String> {
        let keys = ["aws_checksum_algorithm", "aws_server_side_encryption", "aws_sse_kms_key_id"];
        let keys = keys.map(|it| it.parse::<Key>().expect("the library has this option"));
        let [checksum, encryption, kms_key] = keys.map(|it| environment.get_config_value(&it));
        let checksum = match self.checksum {
            Some(S3ChecksumMode::Crc64Nvme) => Some("crc64nvme"),
            Some(S3ChecksumMode::None) => None,
            Some(S3ChecksumMode::Sha256) => Some("sha256"),
            // Object Lock demands one. Other services than Amazon's may refuse the header.
            None => checksum.as_deref().or(endpoint.is_empty().then_some("sha256")),
        };
        let encryption = match self.encryption {
            Some(S3EncryptionMode::Aes256) => Some("AES256"),
            Some(S3EncryptionMode::Kms) => Some("aws:kms"),
            Some(S3EncryptionMode::KmsTwice) => Some("aws:kms:dsse"),
            Some(S3EncryptionMode::None) => None,
            None => encryption.as_deref(),
        };
        let is_kms = encryption.is_some_and(|it| it.starts_with("aws:kms"));
        let kms_key = match self.kms_key_id.as_str() {
            "" => kms_key.as_deref().filter(|_| is_kms),
            own if is_kms => Some(own),
            _ => return Err("s3: kms_key_id needs encryption = \"aws:kms\"".to_owned()),
        };
        for (key, value) in keys.into_iter().zip([checksum, encryption, kms_key]) {
            if let Some(value) = value {
                client = client.with_config(key, value);
            }
        }
        if !endpoint.is_empty() {
            let host = if self.virtual_host { format!("://{bucket}.") } else { "://".to_owned() };
            let url = endpoint.trim_end_matches('/').replacen("://", &host, 1);
            reqwest::Url::parse(&url).map_err(|why| format!("endpoint: {url}: {why}"))?;
            client = client.with_endpoint(url).with_allow_http(true);
        }
        Ok(client.with_virtual_hosted_style_request(self.virtual_host))
    }
}

/// An error with its root cause: the message of the HTTP client is only "builder error" or the like.
fn with_cause(error: &dyn Error) -> String {
    let root = std::iter::successors(Some(error), |it| (*it).source()).last().unwrap_or(error);
    let (text, root) = (error.to_string(), root.to_string());
    if text.contains(&root) { text } else { format!("{text}: {root}") }
}

/// Begins a client of an S3 service. Build those of `object_store` with it: they panic if the process has no
/// provider of cryptography for TLS, and fail on a system without certificate authorities. This one also trusts
/// the built-in authorities.
pub fn s3_client() -> AmazonS3Builder {
    // An error only means that the process has a provider already.
    default_provider().install_default().ok();
    let roots =
        TLS_SERVER_ROOT_CERTS.iter().map(|it| Certificate::from_der(it).expect("it is DER"));
    let options = roots.fold(ClientOptions::new(), ClientOptions::with_root_certificate);
    // Blobs are deleted one by one, and some services have no `DeleteObjects`.
    AmazonS3Builder::new().with_client_options(options).with_disable_bulk_delete(true)
}

/// Gives a client the region and the credentials that the `AWS_` variables of `environment` name: a key, or a web
/// identity, or the role of a container. With none it requests the role of the instance.
///
/// Other variables, such as the endpoint, are not taken: they may be meant for another of two places.
fn with_credentials_of(environment: &AmazonS3Builder, client: AmazonS3Builder) -> AmazonS3Builder {
    let keys = [
        Key::AccessKeyId,
        Key::ContainerAuthorizationTokenFile,
        Key::ContainerCredentialsFullUri,
        Key::ContainerCredentialsRelativeUri,
        Key::MetadataEndpoint,
        Key::Region,
        Key::RoleArn,
        Key::RoleSessionName,
        Key::SecretAccessKey,
        Key::StsEndpoint,
        Key::Token,
        Key::WebIdentityTokenFile,
    ];
    let given = keys.into_iter().filter_map(|key| Some((key, environment.get_config_value(&key)?)));
    given.fold(client, |client, (key, value)| client.with_config(key, value))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use entity::Id;
    use futures::TryStreamExt;
    use tasks::{ClockDrift, NodeContext, Shared};
    use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::reader::stored;
    use crate::store::BlobName;

    const NAME: BlobName = BlobName { owner: Id(1), blob: Id(2) };

    /// Bytes after which the service breaks off a response.
    const SENT_BYTES_MAX: usize = 30;

    /// An S3 service that ignores conditions, has no `DeleteObjects`, and breaks off long responses.
    #[derive(Default)]
    struct Service {
        objects: BTreeMap<String, Vec<u8>>,
        /// The heads of all requests, in lower case.
        heads: Vec<String>,
    }

    impl Service {
        fn respond(&mut self, head: String, body: Vec<u8>) -> Vec<u8> {
            let [method, path] = [0, 1].map(|it| head.split(' ').nth(it).unwrap().to_owned());
            let from = header(&head, "range: bytes=").unwrap_or(0);
            self.heads.push(head);
            let head = |status: &str, length: usize, more: &str| {
                let usual = "connection: close\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT";
                format!("HTTP/1.1 {status}\r\n{usual}\r\ncontent-length: {length}\r\n{more}\r\n")
                    .into_bytes()
            };
            match (method.as_str(), self.objects.get(&path)) {
                ("put", _) => {
                    self.objects.insert(path, body);
                    head("200 OK", 0, "etag: \"0\"\r\n")
                }
                ("delete", _) => {
                    self.objects.remove(&path);
                    head("204 No Content", 0, "")
                }
                ("get", Some(all)) => {
                    // Another tag each time: the library gives up, as it does when its retries are used up.
                    let (size, tag) = (all.len(), self.heads.len());
                    let more = format!(
                        "etag: \"{tag}\"\r\ncontent-range: bytes {from}-{}/{size}\r\n",
                        size - 1
                    );
                    let sent = &all[from..size.min(from + SENT_BYTES_MAX)];
                    [&head("206 Partial Content", size - from, &more), sent].concat()
                }
                _ => head("404 Not Found", 0, ""),
            }
        }
    }

    /// The number that follows a text in a head.
    fn header(head: &str, text: &str) -> Option<usize> {
        head.split_once(text)?.1.split(['-', '\r']).next()?.parse().ok()
    }

    async fn serve(stream: TcpStream, service: &Shared<Service>) {
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(stream.read_line(&mut head).await.unwrap(), 0);
        }
        let head = head.to_lowercase();
        let mut body = vec![0; header(&head, "content-length: ").unwrap_or(0)];
        stream.read_exact(&mut body).await.unwrap();
        stream.write_all(&service.with(|it| it.respond(head, body))).await.unwrap();
    }

    /// A store without a key in its settings. The environment has one, so that no metadata service is contacted.
    async fn store(context: &NodeContext, s3: S3Options) -> (BlobStore, Arc<Shared<Service>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let service = Arc::new(Shared::new(Service::default()));
        let served = Arc::clone(&service);
        context.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                serve(stream, &served).await;
            }
        });
        let environment = AmazonS3Builder::new()
            .with_access_key_id("key")
            .with_secret_access_key("secret")
            .with_token("session")
            .with_region("eu-north-1")
            .with_sse_kms_encryption("inherited")
            .with_metadata_endpoint(&endpoint);
        let store = BlobStoreLocation { endpoint, s3, ..BlobStoreLocation::default() }
            .open_s3("bucket", &environment);
        (store.unwrap(), service)
    }

    #[tokio::test]
    async fn the_id_of_a_store_stays_where_conditions_are_ignored() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (store, service) = store(&context, S3Options::default()).await;
        assert_eq!(store.identify(Id(7)).await.unwrap(), Id(7));
        assert_eq!(store.identify(Id(8)).await.unwrap(), Id(7));

        let head = service.with(|it| it.heads.remove(0));
        for signed in ["credential=key/", "/eu-north-1/", "x-amz-security-token: session"] {
            assert!(head.contains(signed), "{head}");
        }
    }

    #[tokio::test]
    async fn uploads_have_the_headers_of_the_settings_or_else_of_the_environment() {
        let context = NodeContext::new(1, ClockDrift::default());
        let headers =
            ["checksum-sha256: ", "encryption: aws:kms", "key-id: inherited", "encryption: aes256"];
        let cases = [
            (None, None, [false, true, true, false]),
            (
                Some(S3ChecksumMode::Sha256),
                Some(S3EncryptionMode::Aes256),
                [true, false, false, true],
            ),
            (Some(S3ChecksumMode::None), Some(S3EncryptionMode::None), [false; 4]),
        ];
        for (checksum, encryption, expected) in cases {
            let options = S3Options { checksum, encryption, ..S3Options::default() };
            let (store, service) = store(&context, options).await;
            store.identify(Id(7)).await.unwrap();
            let put = service.with(|it| it.heads.remove(1));
            assert_eq!(headers.map(|it| put.contains(it)), expected, "{put}");
        }
    }

    #[test]
    fn a_client_that_cannot_be_built_says_why() {
        let error =
            s3_client().with_bucket_name("b").with_proxy_url("http://[").build().unwrap_err();
        let text = with_cause(&error);
        assert!(text.ends_with("builder error: invalid IPv6 address"), "{text}");
    }

    #[test]
    fn a_virtual_host_has_the_name_of_the_bucket() {
        let options = S3Options { virtual_host: true, ..S3Options::default() };
        let apply = |endpoint| options.apply(s3_client(), &s3_client(), endpoint, "bucket");
        let value = |endpoint, key| apply(endpoint).unwrap().get_config_value(&key).unwrap();
        assert_eq!(value("http://localhost:9/", Key::Endpoint), "http://bucket.localhost:9");
        assert_eq!(value("", Key::VirtualHostedStyleRequest), "true");
        assert_eq!(value("", Key::Checksum), "sha256");
        assert!(apply("http://127.0.0.1:9").is_err(), "an address has no subdomains");
    }

    #[tokio::test]
    async fn a_read_goes_on_where_it_broke_off_and_a_removal_is_a_plain_delete() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (store, service) = store(&context, S3Options::default()).await;
        let (path, bytes): (_, Vec<u8>) = (format!("/bucket/{}", NAME.path()), (0..70).collect());
        service.with(|it| it.objects.insert(path.to_lowercase(), bytes.clone()));
        let pieces: Vec<_> =
            stored(&store, NAME, 5..70).await.unwrap().try_collect().await.unwrap();
        assert_eq!(pieces.concat(), bytes[5..]);

        store.remove(vec![NAME]).await.unwrap();
        assert!(service.with(|it| it.objects.is_empty()));
    }
}

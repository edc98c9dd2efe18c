//! Clients of S3 services.

use object_store::aws::AmazonS3Builder;
use rustls::crypto::ring::default_provider;

/// Begins a client of an S3 service. Build those of `object_store` with it: they panic if the process has no
/// provider of cryptography for TLS.
pub fn s3_client() -> AmazonS3Builder {
    // An error says that the process has one already.
    default_provider().install_default().ok();
    AmazonS3Builder::new()
}

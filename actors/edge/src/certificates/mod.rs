//! Certificates: TLS certificates that the cluster orders by ACME, and renews.

mod catalog;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::certificates::catalog::{
    CertificateCatalog, DeleteCertificate, ListCertificates, OrderCertificate,
};

pub mod api {
    pub use super::catalog::*;
}

/// Entity and routes of certificates.
pub fn service() -> Service {
    let certificates = Permission::of("certificates").read_only();
    let (path, only) = ("/v2/operator/certificates/{host}", Of::Only("0"));
    let routes = [
        Route::query::<ListCertificates>("/v2/operator/certificates", only),
        Route::command::<OrderCertificate>(Method::Put, path, only),
        Route::command::<DeleteCertificate>(Method::Delete, path, only),
    ];
    let service = Service::new("certificates").entity::<CertificateCatalog>();
    routes.into_iter().map(|it| it.scope(certificates)).fold(service, Service::route)
}

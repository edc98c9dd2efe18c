//! Service definition of certificates: entity and routes.

use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::certificates::api::{DeleteCertificate, ListCertificates, OrderCertificate};
use crate::certificates::catalog::CertificateCatalog;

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

//! Service definition of sagas: entities, and routes for operators.

use entity::{Method, Permission, Route, Service};

use crate::sagas::coordinator::{FindSaga, ListSagas};
use crate::sagas::{Coordinator, Receipt};

/// Entities and routes of sagas.
pub fn service() -> Service {
    let jobs = Permission::of("jobs").read_only();
    Service::new("sagas")
        .entity::<Coordinator>()
        .entity::<Receipt>()
        .route(Route::operation::<ListSagas>(Method::Get, "/v2/operator/sagas").scope(jobs))
        .route(Route::operation::<FindSaga>(Method::Get, "/v2/operator/sagas/{saga}").scope(jobs))
}

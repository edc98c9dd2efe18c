//! Service definition of API keys: entity and routes.

use entity::route::Of;
use entity::{Method, Permission, Route, Service};

use crate::api_keys::api::{DeleteApiKey, ListApiKeys};
use crate::api_keys::keyring::Keyring;
use crate::api_keys::operations::CreateApiKey;
use crate::api_keys::usage::KeyUsage;

/// Entity and routes of API keys.
pub fn service() -> Service {
    let keys = Permission::ALL.read_only().naming(&["key/id", "name", "scopes", "expires_at"]);
    let (all, only) = ("/v2/operator/api-keys", Of::Only("0"));
    let create = Route::operation::<CreateApiKey>(Method::Post, all).creates();
    let routes = [
        Route::query::<ListApiKeys>(all, only),
        Route::command::<DeleteApiKey>(Method::Delete, "/v2/operator/api-keys/{id}", only),
    ];
    let service = Service::new("api_keys").entity::<Keyring>().entity::<KeyUsage>();
    let service = service.route(create.scope(keys.creating_independent_key()));
    routes.into_iter().map(|it| it.scope(keys)).fold(service, Service::route)
}

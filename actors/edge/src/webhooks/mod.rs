//! Webhooks: events that are sent to the operator's servers, and the functions that check writes.

mod catalog;
mod log;
mod operations;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::Method::{Delete, Get, Post, Put};
use entity::builtin::prelude::*;

use crate::webhooks::catalog::{
    DeleteWebhook, DeleteWriteCheck, ListWebhooks, ListWriteChecks, ReadWebhook, ReadWebhookSecret,
    WebhookCatalog,
};
use crate::webhooks::log::WebhookLog;
use crate::webhooks::operations::{
    ListWebhookDeliveries, ReadWebhookDelivery, ReplayWebhook, ReplayWebhookDelivery,
    RotateWebhookSecret, TestWebhook,
};
use crate::webhooks::types::SetWriteCheck;

pub mod api {
    pub use super::catalog::*;
    pub use super::log::*;
    pub use super::operations::*;
    pub use super::types::*;
}

const WEBHOOK: &str = "/v2/operator/webhooks/{name}";
const SECRET: &str = "/v2/operator/webhooks/{name}/secret";
const DELIVERIES: &str = "/v2/operator/webhooks/{name}/deliveries";
const DELIVERY: &str = "/v2/operator/webhooks/{name}/deliveries/{delivery}";
const REPLAY: &str = "/v2/operator/webhooks/{name}/deliveries/{delivery}/replay";
const CHECK: &str = "/v2/operator/write-checks/{subject}";

/// Entities and routes of webhooks.
pub fn service() -> Service {
    let only = Of::Only("0");
    let scope = Permission::of("webhooks").naming(&["state"]);
    // A log shows events, and responses that may quote them. A check hands every draft to a function.
    let (events, all) = (
        Permission::of("events").auditing_access(),
        Permission::ALL.naming(&["function", "on_failure"]),
    );
    let routes = [
        Route::query::<ListWebhooks>("/v2/operator/webhooks", only),
        Route::query::<ReadWebhook>(WEBHOOK, only),
        Route::command::<DeleteWebhook>(Delete, WEBHOOK, only),
        Route::query::<ReadWebhookSecret>(SECRET, only),
        Route::operation::<RotateWebhookSecret>(Post, SECRET),
        Route::operation::<TestWebhook>(Post, "/v2/operator/webhooks/{name}/test").creates(),
        Route::operation::<ReplayWebhookDelivery>(Post, REPLAY),
        Route::operation::<ReplayWebhook>(Post, "/v2/operator/webhooks/{name}/replay"),
        Route::query::<ListWriteChecks>("/v2/operator/write-checks", only),
        Route::command::<DeleteWriteCheck>(Delete, CHECK, only),
    ];
    let service = Service::new("webhooks")
        .needs("jobs")
        .entity::<WebhookCatalog>()
        .entity::<WebhookLog>()
        .route(Route::operation::<ListWebhookDeliveries>(Get, DELIVERIES).scope(events))
        .route(Route::operation::<ReadWebhookDelivery>(Get, DELIVERY).scope(events))
        .route(Route::operation::<SetWriteCheck>(Put, CHECK).scope(all));
    routes.into_iter().map(|it| it.scope(scope)).fold(service, Service::route)
}

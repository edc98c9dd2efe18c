//! Service definition of webhooks: entities and routes. Only a node knows all events, so it has the route that sets a webhook.

use entity::Method::{Delete, Get, Post, Put};
use entity::route::Of;
use entity::{Permission, Route, Service};

use crate::webhooks::api::{
    DeleteWebhook, DeleteWriteCheck, ListWebhooks, ListWriteChecks, ReadWebhook, ReadWebhookSecret,
    SetWriteCheck,
};
use crate::webhooks::catalog::WebhookCatalog;
use crate::webhooks::log::WebhookLog;
use crate::webhooks::operations::{
    ListWebhookDeliveries, ReadWebhookDelivery, ReplayWebhook, ReplayWebhookDelivery,
    RotateWebhookSecret, TestWebhook,
};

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

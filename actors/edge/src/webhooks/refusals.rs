//! Errors of webhooks: HTTP status, stable code, and message.

use entity::refusals;

use crate::syntax::from_invalid;
use crate::webhooks::api::WEBHOOKS_MAX;

refusals! {
    /// Why a request about webhooks is refused.
    pub WebhookError {
        Unknown => 404 "webhook_unknown" "There is no such webhook.",
        DeliveryUnknown => 404 "webhook_delivery_unknown" "The log of this webhook has no such delivery.",
        Invalid { field: String, expected: String } => 422 "webhook_invalid" "The field {field} needs {expected}.",
        Full => 409 "webhooks_full" "There are at most {WEBHOOKS_MAX} webhooks; delete one.",
        Disabled => 409 "webhook_disabled" "The webhook is disabled; enable it first.",
        Locked => 503 "credential_locked" "The secret of the webhook is locked; rotate it.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }
}

from_invalid!(WebhookError);

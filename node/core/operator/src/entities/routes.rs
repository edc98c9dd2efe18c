//! The routes with their scopes, and the list of kinds.

use axum::response::Response;
use entity::Method::Post;
use entity::permission::narrowed;
use entity::registry::{Entry, KindDescriptor};
use entity::route::Access;
use entity::{Inspection, Permission};
use gateway::action::Action;
use gateway::adapter::AdapterRequest;
use gateway::keys::ScopeForm;
use gateway::page::Page;
use gateway::part::Mount;
use gateway::problem::NOT_FOUND;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

use super::access::{CALL, INSPECT, KIND_HIDDEN, KIND_UNKNOWN};
use super::call::{COMMAND_UNKNOWN, call};
use super::view::{TABLE_UNKNOWN, view};

/// A kind of entities.
#[derive(JsonSchema, Serialize)]
struct EntityKind {
    name: &'static str,
    inspection: Inspection,
    commands: Vec<&'static str>,
    queries: Vec<&'static str>,
    /// Its tables and streams.
    tables: Vec<&'static str>,
}

pub(crate) fn add(node: &mut Mount<'_>) {
    let kinds = node.description.schema::<Vec<EntityKind>>();
    let page = Page {
        access: Access::Operator,
        schema: json!({ "type": "object", "required": ["items"], "properties": { "items": kinds } }),
        problems: &[NOT_FOUND],
        list: Some("items"),
        ..Page::json("ListEntityKinds", "/v2/operator/entities", "Lists the kinds of entities.")
    };
    node.page(&page, async |request: AdapterRequest| {
        let mut kinds: Vec<_> =
            request.gateway.client.node().registry().kinds().map(describe).collect();
        kinds.sort_by_key(|it| (it.inspection as u8, it.name));
        Ok(Response::new(json!({ "items": kinds }).to_string().into()))
    });

    let bytes_max = node.gateway.body_bytes_max;
    let action = Action {
        name: "InspectEntity",
        method: Post,
        path: "/v2/operator/entities/{kind}/inspect",
        summary: "Shows the state, timers and dead letters of an entity. It changes nothing, but is audited.",
        problems: &[KIND_HIDDEN, KIND_UNKNOWN, TABLE_UNKNOWN],
    };
    node.add_action(&action, bytes_max, view);
    let action = Action {
        name: "CallEntity",
        method: Post,
        path: "/v2/operator/entities/{kind}/call",
        summary: "Sends a command or query to an entity, as the operator. A refusal has the entity's own status and code.",
        problems: &[COMMAND_UNKNOWN, KIND_HIDDEN, KIND_UNKNOWN],
    };
    node.add_action(&action, bytes_max, call);

    node.permit(Permission { readers: &["call"], ..INSPECT }, &["ListEntityKinds"]);
    node.permit(INSPECT, &["InspectEntity"]);
    node.permit(CALL, &["CallEntity"]);
    node.scope_form(ScopeForm {
        name: "call:KIND",
        fits: |it| names_kind(it, "call"),
        signs: false,
    });
    node.scope_form(ScopeForm {
        name: "inspect:KIND",
        fits: |it| names_kind(it, "inspect"),
        signs: false,
    });
}

fn names_kind(scope: &str, system: &str) -> bool {
    narrowed(scope, system).is_some_and(|(kind, is_read_only)| !kind.is_empty() && !is_read_only)
}

fn describe(family: &KindDescriptor) -> EntityKind {
    let names = |entries: &[Entry]| entries.iter().map(|it| it.name).collect();
    EntityKind {
        name: family.name,
        inspection: family.inspection,
        commands: names(&family.commands),
        queries: names(&family.queries),
        tables: family.tables.iter().map(|it| it.name).collect(),
    }
}

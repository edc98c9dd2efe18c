//! `ETag` and `If-Match` on the routes of versioned resources: see [`base::version`].

use std::collections::BTreeMap;

use axum::http::{HeaderMap, HeaderValue, header};
use base::version::{IF_MATCH, VERSION_OUTDATED, tag};
use entity::{Method, Problem};
use serde_json::value::RawValue;

use crate::endpoint::Endpoint;

/// The fields of a reply that determine its version.
#[derive(Clone, Debug)]
pub(crate) struct VersionFields(Vec<String>);

/// Gives versions to each `PATCH` that takes `If-Match`, and to the `GET` of its path.
pub(crate) fn assign(endpoints: &mut [Endpoint]) {
    let patches = endpoints.iter().filter(|it| it.route.method == Method::Patch && takes(it));
    let of = |patch: &Endpoint| {
        let names = patch.fields.properties.keys().filter(|it| !patch.is_part(it));
        (patch.route.path, VersionFields(names.cloned().collect()))
    };
    let by_path: BTreeMap<_, _> = patches.map(of).collect();
    for endpoint in endpoints {
        if matches!(endpoint.route.method, Method::Get | Method::Patch) {
            endpoint.versioned = by_path.get(endpoint.route.path).cloned();
        }
    }
}

fn takes(endpoint: &Endpoint) -> bool {
    endpoint.route.headers.iter().any(|it| it.0.eq_ignore_ascii_case(IF_MATCH))
}

/// Refuses a conditional write to a route that would ignore the condition.
pub(crate) fn check(endpoint: &Endpoint, headers: &HeaderMap) -> Result<(), Problem> {
    let is_conditional = headers.get(header::IF_MATCH).is_some_and(|it| it != "*");
    if is_conditional && endpoint.route.method != Method::Get && !takes(endpoint) {
        let detail = "This route has no versions. Send If-Match with PATCH, or leave it out.";
        return Err(VERSION_OUTDATED.because(detail));
    }
    Ok(())
}

impl VersionFields {
    /// The `ETag` of a reply, if that is an object.
    pub(crate) fn tag(&self, reply: &str) -> Option<HeaderValue> {
        let reply: BTreeMap<String, &RawValue> = serde_json::from_str(reply).ok()?;
        let fields = self.0.iter().filter_map(|it| Some((&**it, reply.get(it)?.get().to_owned())));
        HeaderValue::from_str(&tag(fields.collect())).ok()
    }
}

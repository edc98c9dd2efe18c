//! Other names of routes. A rule counts a route under `/v1` and `/v2`, and together with its successor or predecessors.

use base::limits::api::{RouteCost, SetLimit};
use base::limits::pattern::RoutePattern;

/// A route as requests reach it, and another name for it. Both are a method and a path, such as `POST /v1/posts`.
#[derive(Clone, Debug)]
pub(crate) struct Alias {
    pub(crate) route: String,
    pub(crate) name: String,
}

/// Adds the routes that a rule names only by an alias.
pub(super) fn widen(rule: &SetLimit, aliases: &[Alias]) -> SetLimit {
    let mut wide = rule.clone();
    for Alias { route, name } in aliases {
        let Ok(pattern) = route.parse::<RoutePattern>() else { continue };
        if rule.routes.iter().any(|it| fits(it, name))
            && !wide.routes.iter().any(|it| fits(it, route))
        {
            wide.routes.push(pattern.clone());
        }
        if let Some(cost) = rule.costs.iter().find(|it| fits(&it.route, name)) {
            wide.costs.push(RouteCost { route: pattern, units: cost.units });
        }
    }
    wide
}

pub(super) fn fits(pattern: &RoutePattern, route: &str) -> bool {
    route.split_once(' ').is_some_and(|(method, path)| pattern.fits(method, path))
}

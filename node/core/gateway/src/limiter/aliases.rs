//! Other names of routes. A rule counts a route under both prefixes, and the successor of a route that is gone.

use base::limits::api::{RouteCost, SetLimit};
use base::limits::defaults::defaults;
use base::limits::pattern::RoutePattern;

use crate::prefix::{Prefixes, stable, to_v2};

/// Routes that are gone, and that stored rules may name, each with its successor.
const SUCCESSORS: [(&str, &str); 10] = [
    ("POST /v2/me/feed", "POST /v2/posts"),
    ("PUT /v2/me/posts/{post}", "PATCH /v2/posts/{post}"),
    ("DELETE /v2/me/posts/{post}", "DELETE /v2/posts/{post}"),
    ("GET /v2/users/{user}/posts", "GET /v2/posts"),
    ("GET /v2/users/{user}/posts/{post}", "GET /v2/posts/{post}"),
    ("GET /v2/users/{user}/comments", "GET /v2/posts"),
    ("GET /v2/users/{user}/pins", "GET /v2/posts"),
    ("PUT /v2/me/profile", "PATCH /v2/me/profile"),
    ("PUT /v2/conversations/{conversation}", "PATCH /v2/conversations/{conversation}"),
    (
        "PUT /v2/conversations/{conversation}/messages/{seq}",
        "PATCH /v2/conversations/{conversation}/messages/{seq}",
    ),
];

/// A route as requests reach it, and a name for it. Both are a method and a path, such as `POST /v2/posts`.
#[derive(Clone, Debug)]
pub(super) struct Alias {
    pub(super) route: String,
    pub(super) name: String,
}

/// Each route under its own name, and under the other prefix if that leads to it.
pub(super) fn names(routes: &[String], prefixes: &Prefixes) -> Vec<Alias> {
    routes.iter().flat_map(|it| spellings(it, it, prefixes)).collect()
}

/// Each successor among the routes under the names of its predecessor, unless an application has a route of that name.
pub(super) fn former_names(routes: &[String], prefixes: &Prefixes) -> Vec<Alias> {
    let has = |route: &str| routes.iter().any(|it| it == route);
    let gone = SUCCESSORS.iter().filter(|(name, route)| has(route) && !has(name));
    gone.flat_map(|(name, route)| spellings(route, name, prefixes)).collect()
}

fn spellings(route: &str, name: &str, prefixes: &Prefixes) -> Vec<Alias> {
    let (method, path) = name.split_once(' ').expect("a route has a method");
    let other = to_v2(path).unwrap_or_else(|| stable(path).into_owned());
    let other =
        (prefixes.rewrite(&other).as_deref() == Some(path)).then(|| format!("{method} {other}"));
    let names = other.into_iter().chain([name.to_owned()]);
    names.map(|name| Alias { route: route.to_owned(), name }).collect()
}

/// A pattern with the prefix `/v2` in place of `/v1`, as the built-in rules have it.
pub(super) fn normalize(pattern: &RoutePattern) -> RoutePattern {
    let text = pattern.to_string();
    let (method, path) = text.split_at(text.find('/').expect("a pattern has a path"));
    let normal = to_v2(path).and_then(|it| format!("{method}{it}").parse().ok());
    normal.unwrap_or_else(|| pattern.clone())
}

/// Whether a rule is one of the defaults, under either prefix.
pub(crate) fn is_default(rule: &SetLimit) -> bool {
    let routes = rule.routes.iter().map(normalize).collect();
    defaults().contains(&SetLimit { routes, ..rule.clone() })
}

/// Adds the routes that a rule names only by an alias.
pub(super) fn widen(rule: &SetLimit, aliases: &[Alias]) -> SetLimit {
    let mut wide = rule.clone();
    for Alias { route, name } in aliases {
        let Ok(pattern) = route.parse::<RoutePattern>() else { continue };
        if rule.routes.iter().any(|it| fits(it, name))
            && !wide.routes.iter().any(|it| fits(it, route))
        {
            wide.routes.push(pattern);
        }
    }
    // The first cost that fits holds, so each keeps its place.
    let with_aliases = |cost: &RouteCost| {
        let named = aliases.iter().filter(|it| fits(&cost.route, &it.name));
        let routes = named.filter_map(|it| it.route.parse().ok()).chain([cost.route.clone()]);
        routes.map(|route| RouteCost { route, units: cost.units }).collect::<Vec<_>>()
    };
    wide.costs = rule.costs.iter().flat_map(with_aliases).collect();
    wide
}

pub(super) fn fits(pattern: &RoutePattern, route: &str) -> bool {
    route.split_once(' ').is_some_and(|(method, path)| pattern.fits(method, path))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::openapi::Description;

    #[test]
    fn a_stored_rule_counts_the_successor_of_its_route_at_the_same_cost() {
        let routes = ["POST /v2/posts", "GET /v2/search", "GET /v2/me"].map(str::to_owned);
        let prefixes = Prefixes::new(&mut Description::new());
        let aliases = [names(&routes, &prefixes), former_names(&routes, &prefixes)].concat();
        let rule = from_value(json!({
            "name": "old", "limit": 100, "window_seconds": 60, "by": ["account"],
            "routes": ["POST /v1/me/feed", "GET /v1/search"],
            "costs": [{ "route": "GET /v1/search", "units": 10 }, { "route": "/*", "units": 2 }],
        }));
        let wide = widen(&rule.expect("a rule"), &aliases);
        let cost = |route: &String| {
            let is_counted = wide.routes.iter().any(|it| fits(it, route));
            wide.costs.iter().find(|it| is_counted && fits(&it.route, route)).map(|it| it.units)
        };
        assert_eq!(routes.each_ref().map(cost), [Some(2), Some(10), None]);
    }
}

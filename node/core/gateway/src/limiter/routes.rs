//! The routes that rules can count. A rule that names others is refused, and none counts the way to correct it.

use std::fmt;
use std::sync::OnceLock;

use base::limits::api::{Mode, Part, SetLimit};
use base::limits::defaults::{defaults, safe_rules};
use base::limits::pattern::RoutePattern;
use config::SettingError;
use config::nearest::nearest;
use entity::Problem;
use entity::route::{Access, Input};

use super::LIMITS;
use super::aliases::{Alias, fits, former_names, is_default, names, normalize};
use crate::endpoint::Endpoint;
use crate::prefix::Prefixes;
use crate::problem::INVALID_INPUT;
use crate::router::Gateway;

/// What is never counted: health checks, and the ways to correct a wrong rule and to revoke the key that set it.
pub(super) const FREE: [&str; 9] = [
    "/livez",
    "/readyz",
    "/metrics",
    "/v2/operator/keys",
    "/v2/operator/keys/{id}",
    "/v2/operator/limits",
    "/v2/operator/limits/{name}",
    "/v2/operator/whoami",
    "/v2/openapi.json",
];

/// The route by which operators set a rule.
const SET_PATH: &str = "/v2/operator/limits/{name}";

/// The routes of a node.
#[derive(Default)]
pub(crate) struct KnownRoutes {
    /// Each route under each of its names, its own included.
    names: OnceLock<Vec<Alias>>,
    /// The successors of routes that are gone, under the names of those.
    former: OnceLock<Vec<Alias>>,
    /// Yields the beginnings of the paths that are served for other hosts.
    foreign: OnceLock<Box<dyn Fn() -> Vec<String> + Send + Sync>>,
}

/// Whether a path of this site without a route is a page or a file of the console.
pub(crate) fn is_of_console(path: &str) -> bool {
    path == "/console" || path.starts_with("/console/") || path.starts_with("/assets/")
}

impl KnownRoutes {
    /// Names the successor if a pattern of a rule stands only for a route that is gone.
    fn check_not_gone(&self, rule: &SetLimit) -> Result<(), String> {
        for pattern in rule.routes.iter().chain(rule.costs.iter().map(|it| &it.route)) {
            let is_named = |it: &&Alias| fits(pattern, &it.name);
            if let Some(Alias { route, .. }) =
                self.former.get().into_iter().flatten().find(is_named)
                && !self.names.get().into_iter().flatten().any(|it| is_named(&it))
            {
                return Err(format!("`{pattern}` no longer exists. Use `{route}`."));
            }
        }
        Ok(())
    }

    /// The routes that a pattern stands for, or a sentence that says why it would count nothing. There are none if it is
    /// for the paths of other protocols or hosts, which have no routes.
    fn resolve(&self, pattern: &RoutePattern) -> Result<Vec<&str>, String> {
        let names = self.names.get().map_or(&[][..], Vec::as_slice);
        let found = names.iter().filter(|it| fits(pattern, &it.name)).map(|it| it.route.as_str());
        let (free, counted): (Vec<_>, Vec<_>) = found.partition(|it| {
            let path = path_of(it);
            FREE.contains(&path) || path == "/console"
        });
        let text = pattern.to_string();
        let (path, stem) = (path_of(&text), path_of(&text).trim_end_matches('*'));
        let mut foreign = self.foreign.get().into_iter().flat_map(|read| read());
        if foreign.any(|it| stem.starts_with(&it) || (stem != path && it.starts_with(stem))) {
            return Ok(Vec::new());
        }
        if !counted.is_empty() {
            return Ok(counted);
        }
        if !free.is_empty() {
            return Err(format!(
                "`{text}` is never limited, so that a wrong rule can be corrected."
            ));
        }

        let method = text.strip_suffix(path).unwrap_or_default();
        let all = || names.iter().map(|it| it.name.as_str());
        let general = all()
            .filter(|it| it.starts_with(method))
            .filter_map(|it| generalize(path, path_of(it)))
            .min_by_key(|it| it.matches('{').count());
        if let Some(general) = general {
            return Err(format!(
                "`{text}` is no route. A rule counts all values of a parameter together: use `{method}{general}`."
            ));
        }
        if !["/v1/", "/v2/"].iter().any(|it| path.starts_with(it)) {
            return Ok(Vec::new());
        }
        let nearest =
            nearest(&text, all().map(|it| if method.is_empty() { path_of(it) } else { it }));
        Err(format!("`{text}` is no route. The nearest one is `{nearest}`."))
    }
}

impl Gateway {
    /// Sets the routes under all their names, before the first request. Refuses settings that name a route that is gone.
    pub(crate) fn set_routes(
        &self,
        routes: &[String],
        prefixes: &Prefixes,
    ) -> Result<(), SettingError> {
        let names = self.known_routes.names.get_or_init(|| names(routes, prefixes));
        let former = self.known_routes.former.get_or_init(|| former_names(routes, prefixes));
        let settings = self.limiter.0.settings.iter();
        for rule in settings.filter(|it| it.mode != Mode::Off && !is_default(it)) {
            let refuse = |why| LIMITS.refuse(format_args!("{}: {why}", rule.name));
            self.known_routes.check_not_gone(rule).map_err(refuse)?;
            // Others cannot be refused: a rule may be for an upstream that this node has not heard of yet.
            if let Err(why) = self.check_routes(rule) {
                tracing::warn!(rule = %rule.name, why, "a rate limit of the settings counts no route");
            }
        }
        let aliases = names.iter().chain(former).filter(|it| it.name != it.route);
        self.limiter.set_aliases(aliases.cloned().collect());
        Ok(())
    }

    /// Lets rules name the paths that a part serves for other hosts. `prefixes` yields their beginnings.
    pub fn limit_foreign_paths(&self, prefixes: impl Fn() -> Vec<String> + Send + Sync + 'static) {
        self.known_routes.foreign.get_or_init(|| Box::new(prefixes));
    }

    /// Refuses a request that sets a rule which would count nothing. The entity of the rules knows no routes.
    pub(crate) fn check_limit(&self, endpoint: &Endpoint, input: &Input) -> Result<(), Problem> {
        if endpoint.route.path != SET_PATH {
            return Ok(());
        }
        let mut fields = input.fields.clone();
        fields.extend(input.path.iter().map(|(name, it)| (name.clone(), it.as_str().into())));
        // The route itself refuses what is no rule. A wrong rule can always be turned off.
        match serde_json::from_value::<SetLimit>(fields.into()) {
            Ok(rule) if rule.mode != Mode::Off => {
                self.check_routes(&rule).map_err(|why| INVALID_INPUT.because(why))
            }
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Says in a sentence which route of a rule would not be counted.
    fn check_routes(&self, rule: &SetLimit) -> Result<(), String> {
        self.known_routes.check_not_gone(rule)?;
        // The default rules can be changed, although they name routes that only some programs count.
        let built_in = [defaults(), safe_rules()].concat();
        let is_built_in = |pattern: &RoutePattern| {
            built_in.iter().any(|it| it.by == rule.by && it.routes.contains(&normalize(pattern)))
        };
        let lacks_subject = |route: &&str| {
            let is_it = |it: &Endpoint| {
                route.split_once(' ') == Some((it.route.method.name(), it.route.path))
            };
            self.endpoints
                .values()
                .any(|it| is_it(it) && rule.by.iter().any(|part| lacks(it, *part)))
        };
        for pattern in rule.routes.iter().filter(|it| !is_built_in(it)) {
            let routes = self.known_routes.resolve(pattern)?;
            if !routes.is_empty() && routes.iter().all(lacks_subject) {
                return Err(format!(
                    "Requests to `{pattern}` lack the account or the field `handle` that `by` names."
                ));
            }
        }
        rule.costs.iter().try_for_each(|it| self.known_routes.resolve(&it.route).map(drop))
    }
}

impl fmt::Debug for KnownRoutes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KnownRoutes(..)")
    }
}

/// Whether no request to an endpoint has this attribute.
fn lacks(endpoint: &Endpoint, part: Part) -> bool {
    match part {
        Part::Account => endpoint.route.access == Access::Operator,
        Part::Handle => {
            endpoint.is_part("handle") || !endpoint.fields.properties.contains_key("handle")
        }
        Part::Address | Part::Token | Part::Route => false,
    }
}

fn path_of(route: &str) -> &str {
    route.split_once(' ').map_or(route, |it| it.1)
}

/// A path with the parameters of a route in place of its values, if it is one of that route. Both begin with the same name.
fn generalize(path: &str, route: &str) -> Option<String> {
    let (mut parts, mut general) = (route.split('/'), Vec::new());
    for (at, given) in path.split('/').enumerate() {
        let part = parts.next()?;
        if given == "*" {
            return Some(format!("{}/*", general.join("/")));
        }
        if given != part && !(at > 1 && part.starts_with('{')) {
            return None;
        }
        general.push(part);
    }
    parts.next().is_none().then(|| general.join("/"))
}

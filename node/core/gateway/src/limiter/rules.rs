//! Rate limit rules: those of the settings and those that operators have set, and the routes that they count.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::ops::BitOr;
use std::sync::{Arc, OnceLock};

use axum::http::HeaderValue;
use base::limits::api::{
    Algorithm, LimitCounts, LimitName, Mode, Part, RouteCost, SetLimit, Source,
};
use base::limits::meter::Quota;
use base::limits::rule::{RoutePattern, defaults, safe_rules};
use config::load::nearest;
use config::{Config, Section, SettingError};
use entity::route::{Access, RouteInput};
use entity::{Problem, Refusal};
use prometheus::{IntCounter, IntCounterVec, Opts};

use super::LimitScope;
use crate::endpoint::Endpoint;
use crate::prefix::{PrefixRewriter, stable, to_v2};
use crate::problem::INVALID_INPUT;
use crate::router::Gateway;

/// The rules in effect, by name.
#[derive(Debug)]
pub(super) struct ActiveRules {
    all: Vec<Arc<CompiledRule>>,
    /// The operators' rules from which this was built.
    of_operators: Vec<SetLimit>,
    pub(super) aliases: Arc<[RouteAlias]>,
}

/// A rule, ready to be applied.
#[derive(Debug)]
pub(super) struct CompiledRule {
    pub(super) rule: SetLimit,
    /// The rule that requests are matched against: it also has the routes that are named by an alias.
    pub(super) wide: SetLimit,
    pub(super) quota: Quota,
    pub(super) source: Source,
    /// Whether it needs more than address and route.
    needs_input: bool,
    /// Its entry in `RateLimit-Policy`.
    pub(super) policy: HeaderValue,
    /// Its entry in `RateLimit`, up to the remaining units.
    pub(super) standing_prefix: String,
    /// Its `X-RateLimit-Limit`.
    pub(super) limit: HeaderValue,
    /// The [`length_bit`] of each path that it may count, which spares most requests the comparison with its routes.
    path_lengths: u128,
    passed: IntCounter,
    refused: IntCounter,
    would_refuse: IntCounter,
}

/// The metric that counts how often rules were applied.
pub(super) fn counters() -> IntCounterVec {
    let help = "Requests by rate limit and outcome: passed, refused, would_refuse (dry run).";
    let opts = Opts::new("roost_limits_requests_total", help);
    IntCounterVec::new(opts, &["limit", "outcome"]).expect("sound names")
}

impl ActiveRules {
    pub(super) fn new(
        settings: &[SetLimit],
        of_operators: Vec<SetLimit>,
        aliases: Arc<[RouteAlias]>,
        requests: &IntCounterVec,
    ) -> Self {
        let settings = settings.iter().map(|it| (&it.name, (it, Source::Settings)));
        let operators = of_operators.iter().map(|it| (&it.name, (it, Source::Operator)));
        let by_name: BTreeMap<_, _> = settings.chain(operators).collect();
        let all = by_name.into_values();
        let all = all.map(|(it, source)| {
            Arc::new(CompiledRule::new(it.clone(), source, &aliases, requests))
        });
        Self { all: all.collect(), of_operators, aliases }
    }

    /// Whether the operators' rules have changed since.
    pub(super) fn is_outdated(&self, of_operators: &[SetLimit]) -> bool {
        self.of_operators != of_operators
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<CompiledRule>> {
        self.all.iter()
    }
}

impl CompiledRule {
    fn new(
        rule: SetLimit,
        source: Source,
        aliases: &[RouteAlias],
        requests: &IntCounterVec,
    ) -> Self {
        let counter = |outcome| requests.with_label_values(&[&rule.name.as_str(), &outcome]);
        let (passed, refused, would_refuse) =
            (counter("passed"), counter("refused"), counter("would_refuse"));
        let needs_input =
            rule.by.iter().any(|it| matches!(it, Part::Account | Part::Token | Part::Handle));
        let SetLimit { name, limit, window_seconds, .. } = &rule;
        let policy = match rule.algorithm {
            Algorithm::Parallel => format!("\"{name}\";q={limit};qu=\"concurrent-requests\""),
            Algorithm::TokenBucket
            | Algorithm::LeakyBucket
            | Algorithm::FixedWindow
            | Algorithm::SlidingLog
            | Algorithm::SlidingCounter => format!("\"{name}\";q={limit};w={window_seconds}"),
        };
        let policy = HeaderValue::from_str(&policy).expect("names are ASCII");
        let (quota, wide) = (rule.quota(), widen(&rule, aliases));
        let (standing_prefix, limit) = (format!("\"{name}\";r="), HeaderValue::from(*limit));
        let path_lengths = path_lengths(&wide.routes);
        Self {
            rule,
            wide,
            quota,
            source,
            needs_input,
            policy,
            standing_prefix,
            limit,
            path_lengths,
            passed,
            refused,
            would_refuse,
        }
    }

    /// Whether requests to a route are counted.
    pub(super) fn concerns(&self, method: &str, path: &str) -> bool {
        self.path_lengths & length_bit(path) != 0 && self.wide.concerns(method, path)
    }

    /// Whether the rule is applied in this scope.
    pub(super) fn is_due(&self, scope: LimitScope) -> bool {
        let is_in_scope = match scope {
            LimitScope::Arrival => !self.needs_input,
            LimitScope::Input => self.needs_input,
            LimitScope::All => true,
        };
        is_in_scope && self.rule.mode != Mode::Off
    }

    /// Whether requests from this address are not counted.
    pub(super) fn exempts(&self, address: IpAddr) -> bool {
        self.rule.exempt.iter().any(|it| it.contains(address))
    }

    pub(super) fn is_parallel(&self) -> bool {
        self.quota.algorithm == Algorithm::Parallel
    }

    pub(super) fn count(&self, is_allowed: bool) {
        match (is_allowed, self.rule.mode) {
            (true, _) => self.passed.inc(),
            (false, Mode::DryRun) => self.would_refuse.inc(),
            (false, Mode::Enforce | Mode::Off) => self.refused.inc(),
        }
    }

    /// Requests since the node started.
    pub(super) fn counts(&self) -> LimitCounts {
        LimitCounts {
            passed: self.passed.get(),
            refused: self.refused.get(),
            would_refuse: self.would_refuse.get(),
        }
    }
}

/// The bit for the length of a path. The longest paths share one.
fn length_bit(path: &str) -> u128 {
    1 << path.len().min(127)
}

fn path_lengths(routes: &[RoutePattern]) -> u128 {
    let lengths = routes.iter().map(|pattern| {
        let text = pattern.to_string();
        if text.ends_with('*') { u128::MAX } else { length_bit(path_of(&text)) }
    });
    lengths.reduce(BitOr::bitor).unwrap_or(u128::MAX)
}

pub const LIMITS: Section = Section::list("limits");

/// The default rules, merged with the configured ones. A configured rule with an existing name overrides only the
/// fields that it sets.
pub fn limits(config: &Config) -> Result<Vec<SetLimit>, SettingError> {
    let rules = defaults().into_iter().map(|it| (it.name.clone(), it));
    let mut rules: BTreeMap<LimitName, SetLimit> = rules.collect();
    for table in LIMITS.tables(config) {
        let wrong = |why: String| LIMITS.refuse_table(table, why);
        let rule = limit(table.clone(), &rules);
        let rule = rule.map_err(|error| wrong(format!("{}.", error.message())))?;
        rule.check().map_err(|error| wrong(error.problem().detail))?;
        rules.insert(rule.name.clone(), rule);
    }
    Ok(rules.into_values().collect())
}

fn limit(
    mut table: toml::Table,
    known: &BTreeMap<LimitName, SetLimit>,
) -> Result<SetLimit, toml::de::Error> {
    let name = table.get("name").and_then(|it| it.as_str()?.parse().ok());
    let safe = safe_rules();
    let find = |name: LimitName| known.get(&name).or(safe.iter().find(|it| it.name == name));
    if let Some(before) = name.and_then(find) {
        let before = toml::Table::try_from(before).expect("a rule has what TOML has");
        for (name, value) in before {
            table.entry(name).or_insert(value);
        }
    }
    table.try_into()
}

// The routes that rules can count. A rule that names others is refused, and the routes for correcting a rule are never
// counted.

/// Never counted: health checks, and the routes to correct a wrong rule and to revoke the key that set it.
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
    names: OnceLock<Vec<RouteAlias>>,
    /// The successors of removed routes, under the old names.
    former: OnceLock<Vec<RouteAlias>>,
    /// Returns the path prefixes that are served for other hosts.
    foreign: OnceLock<Box<dyn Fn() -> Vec<String> + Send + Sync>>,
}

/// Whether a path of this site without a route is a page or a file of the console.
pub(crate) fn is_of_console(path: &str) -> bool {
    path == "/console" || path.starts_with("/console/") || path.starts_with("/assets/")
}

impl KnownRoutes {
    /// Names the successor if a pattern of a rule stands only for a route that was removed.
    fn check_not_gone(&self, rule: &SetLimit) -> Result<(), String> {
        for pattern in rule.routes.iter().chain(rule.costs.iter().map(|it| &it.route)) {
            let is_named = |it: &&RouteAlias| fits(pattern, &it.name);
            if let Some(RouteAlias { route, .. }) =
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
    /// Sets the routes under all their names, before the first request. Refuses settings that name a route that was
    /// removed.
    pub(crate) fn set_routes(
        &self,
        routes: &[String],
        prefixes: &PrefixRewriter,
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

    /// Lets rules name the paths that a part serves for other hosts. `prefixes` returns their prefixes.
    pub fn limit_foreign_paths(&self, prefixes: impl Fn() -> Vec<String> + Send + Sync + 'static) {
        self.known_routes.foreign.get_or_init(|| Box::new(prefixes));
    }

    /// Refuses a request that sets a rule which would count nothing. The entity of the rules knows no routes.
    pub(crate) fn check_limit(
        &self,
        endpoint: &Endpoint,
        input: &RouteInput,
    ) -> Result<(), Problem> {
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

    /// Checks that every route of a rule would be counted. The error is a sentence for the operator.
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

/// A path with the parameters of a route in place of its values, if it is one of that route. Both have the same first
/// segment.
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

// Route aliases. A rule counts a route under both prefixes, and the successor of a removed route.

/// Removed routes that stored rules may name, each with its successor.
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
pub(super) struct RouteAlias {
    pub(super) route: String,
    pub(super) name: String,
}

/// Each route under its own name, and under the other prefix if that leads to it.
pub(super) fn names(routes: &[String], prefixes: &PrefixRewriter) -> Vec<RouteAlias> {
    routes.iter().flat_map(|it| spellings(it, it, prefixes)).collect()
}

/// Each successor among the routes under the names of its predecessor, unless an application has a route of that name.
fn former_names(routes: &[String], prefixes: &PrefixRewriter) -> Vec<RouteAlias> {
    let has = |route: &str| routes.iter().any(|it| it == route);
    let gone = SUCCESSORS.iter().filter(|(name, route)| has(route) && !has(name));
    gone.flat_map(|(name, route)| spellings(route, name, prefixes)).collect()
}

fn spellings(route: &str, name: &str, prefixes: &PrefixRewriter) -> Vec<RouteAlias> {
    let (method, path) = name.split_once(' ').expect("a route has a method");
    let other = to_v2(path).unwrap_or_else(|| stable(path).into_owned());
    let other =
        (prefixes.rewrite(&other).as_deref() == Some(path)).then(|| format!("{method} {other}"));
    let names = other.into_iter().chain([name.to_owned()]);
    names.map(|name| RouteAlias { route: route.to_owned(), name }).collect()
}

/// A pattern with the prefix `/v2` in place of `/v1`, as the built-in rules have it.
fn normalize(pattern: &RoutePattern) -> RoutePattern {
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
fn widen(rule: &SetLimit, aliases: &[RouteAlias]) -> SetLimit {
    let mut wide = rule.clone();
    for RouteAlias { route, name } in aliases {
        let Ok(pattern) = route.parse::<RoutePattern>() else { continue };
        if rule.routes.iter().any(|it| fits(it, name))
            && !wide.routes.iter().any(|it| fits(it, route))
        {
            wide.routes.push(pattern);
        }
    }
    // The first matching cost applies, so the order is preserved.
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
    use std::path::Path;

    use serde_json::{from_value, json};

    use super::*;
    use crate::openapi::OpenApiBuilder;

    #[test]
    fn rules_of_operators_replace_those_of_the_settings() {
        let rule = |name: &str, limit: u32| {
            let text = format!(r#"{{"name": "{name}", "limit": {limit}}}"#);
            serde_json::from_str::<SetLimit>(&text).expect("a rule")
        };
        let of_operators = vec![rule("b", 7), rule("c", 8)];
        let rules = ActiveRules::new(
            &[rule("b", 1), rule("a", 2)],
            of_operators.clone(),
            Arc::default(),
            &counters(),
        );
        let found: Vec<_> = rules.iter().map(|it| (it.rule.limit, it.source)).collect();
        let expected = [(2, Source::Settings), (7, Source::Operator), (8, Source::Operator)];
        assert_eq!(found, expected);
        assert!(!rules.is_outdated(&of_operators));
        assert!(rules.is_outdated(&[]));
    }

    #[test]
    fn the_lengths_of_paths_hide_no_route_of_a_rule() {
        let long = format!("/{}", "a".repeat(127));
        for routes in [vec![], vec!["PUT /a", "/bc"], vec!["/a", "GET /b*"], vec![long.as_str()]] {
            let rule: SetLimit =
                from_value(json!({ "name": "a", "limit": 1, "routes": routes })).expect("a rule");
            let compiled = CompiledRule::new(rule.clone(), Source::Settings, &[], &counters());
            for method in ["GET", "PUT"] {
                for path in ["", "/a", "/b", "/bc", "/bcd", long.as_str()] {
                    let expected = rule.concerns(method, path);
                    assert_eq!(compiled.concerns(method, path), expected, "{routes:?} {path}");
                }
            }
        }
    }

    #[test]
    fn sample_file_has_every_default_rate_limit() {
        let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../config/roost.toml"));
        let config = config::load_common(Some(file)).expect("it is one");
        let whole = |it: &toml::Table| it.clone().try_into::<SetLimit>().expect("it is whole");
        let documented: Vec<_> = LIMITS.tables(&config).iter().map(whole).collect();
        assert_eq!(documented, defaults());
    }

    #[test]
    fn rate_limits_are_checked_and_merged() {
        let one = |text: &str| {
            limits(&Config::default().with_table("limits", text)).map_err(|error| error.to_string())
        };
        let rules = one("name = \"logins\"\nlimit = 7\n").expect("it changes one field");
        let changed = rules.iter().find(|it| it.limit == 7).expect("it is there");
        assert_eq!((changed.window_seconds, changed.by.len()), (300, 2));
        assert_eq!(rules.len(), defaults().len());
        let rules = one("name = \"member_posts\"").expect("the name is enough");
        assert!(rules.contains(&safe_rules()[0]) && rules.len() == defaults().len() + 1);
        let cases = [
            ("name = \"a\"", "missing field `limit`"),
            ("name = \"a\"\nlimit = 0", "The limit is 0"),
            ("name = \"a\"\nlimits = 1", "unknown field `limits`"),
            ("name = \"A\"\nlimit = 1", "expected the name of a rule"),
            ("name = \"a\"\nlimit = 1\nexempt = [\"10.0.0.1/8\"]", "expected a network"),
        ];
        for (text, expected) in cases {
            let error = one(text).expect_err(text);
            assert!(error.contains("[limits] ") && error.contains(expected), "{error}");
        }
    }

    #[test]
    fn a_stored_rule_counts_the_successor_of_its_route_at_the_same_cost() {
        let routes = ["POST /v2/posts", "GET /v2/search", "GET /v2/me"].map(str::to_owned);
        let prefixes = PrefixRewriter::new(&mut OpenApiBuilder::new());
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

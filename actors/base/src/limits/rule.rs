//! Rules of rate limits: fields, validation, route patterns, and the default rules.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use entity::Key;
use entity::builtin::prelude::*;

use crate::limits::meter::{Algorithm, Quota, WINDOW_SECONDS_MAX};
use crate::limits::network::Network;
use crate::text::text;

/// Longest name of a rule, in characters: clients see it in headers.
pub const NAME_CHARS_MAX: usize = 63;

/// Most units for each second of a window. A counter has a resolution of nanoseconds.
pub const RATE_MAX: u32 = 1_000_000;

/// Longest time that a leaky bucket holds a request back, in seconds: shorter than clients wait.
pub const QUEUE_SECONDS_MAX: u32 = 5;

/// Most items of each list of a rule. Bounds what deciding costs.
pub const LIST_ITEMS_MAX: usize = 32;

/// Sets a rule: it holds on all nodes within two seconds, instead of one of the settings with the same name.
#[data(json)]
pub struct SetLimit {
    /// 1 to 63 characters of a-z, 0-9, `_` and `-`. Clients see it in the headers of responses.
    pub name: LimitName,
    /// How requests are counted: `token_bucket` when not given.
    #[serde(default)]
    pub algorithm: Algorithm,
    /// How many units are allowed in a window, or at the same time.
    pub limit: u32,
    /// Length of the window: one minute when not given.
    #[serde(default = "minute")]
    pub window_seconds: u32,
    /// Of a token bucket: units that can be used at once, `limit` when not given. Of a leaky bucket: requests that
    /// wait for their turn, none when not given.
    pub burst: Option<u32>,
    /// The attributes by which requests are grouped; each combination has a counter of its own. Without any there is one for all. At
    /// most [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub by: Vec<Part>,
    /// Which routes are counted, such as `POST /v2/posts` or `/v2/me/*`: all when not given. At most
    /// [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub routes: Vec<RoutePattern>,
    /// Routes that cost more than one unit. The first one that fits counts. At most [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub costs: Vec<RouteCost>,
    /// Networks whose requests are not counted, such as `10.0.0.0/8`. At most [`LIST_ITEMS_MAX`].
    #[serde(default)]
    pub exempt: Vec<Network>,
    /// Whether the rule holds: `enforce` when not given.
    #[serde(default)]
    pub mode: Mode,
}

fn minute() -> u32 {
    60
}

/// An attribute by which requests are grouped.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum Part {
    /// The client's IP address; of IPv6 the /64 network.
    Address,
    /// The account that asks. Requests without one are not counted.
    Account,
    /// The token. Requests without one are not counted.
    Token,
    /// The route.
    Route,
    /// The field `handle` of the request, as for log-ins. Requests without one are not counted.
    Handle,
}

/// Whether a rule holds.
#[data(json)]
#[derive(Copy, Default)]
pub enum Mode {
    /// Requests above the limit are refused.
    #[default]
    Enforce,
    /// They pass, and are counted as refused.
    DryRun,
    /// Nothing is counted.
    Off,
}

/// The cost of a request to a route.
#[data(json)]
pub struct RouteCost {
    /// The route, such as `POST /v2/me/links`.
    pub route: RoutePattern,
    /// Units of each request.
    pub units: u32,
}

/// Names a rule: at least 1 and at most 63 characters of a-z, 0-9, `_` and `-`.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^[a-z0-9_-]{1,63}$", "examples" = ["logins"]))]
pub struct LimitName(String);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoLimitName;

impl fmt::Display for NoLimitName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "expected the name of a rule: 1 to {NAME_CHARS_MAX} characters of a-z, 0-9, _ and -"
        )
    }
}

impl std::error::Error for NoLimitName {}

impl FromStr for LimitName {
    type Err = NoLimitName;

    fn from_str(text: &str) -> Result<Self, NoLimitName> {
        Some(Self(text.to_owned())).filter(Self::is_valid).ok_or(NoLimitName)
    }
}

impl fmt::Display for LimitName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(LimitName);

impl Key for LimitName {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        // Names are checked where people write them.
        String::decode(from).map(Self)
    }
}

impl LimitName {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn is_valid(&self) -> bool {
        let is_allowed = |it: u8| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
        (1..=NAME_CHARS_MAX).contains(&self.0.len()) && self.0.bytes().all(is_allowed)
    }
}

impl SetLimit {
    /// The quota of the rule, as the algorithms need it.
    pub fn quota(&self) -> Quota {
        let burst = match self.algorithm {
            Algorithm::TokenBucket => self.burst.unwrap_or(self.limit),
            Algorithm::LeakyBucket => self.burst.unwrap_or_default(),
            Algorithm::FixedWindow
            | Algorithm::SlidingLog
            | Algorithm::SlidingCounter
            | Algorithm::Parallel => 0,
        };
        let Self { algorithm, limit, window_seconds, .. } = *self;
        Quota { algorithm, limit, window_seconds, burst }
    }

    /// The cost of a request.
    pub fn units(&self, method: &str, path: &str) -> u32 {
        self.costs.iter().find(|it| it.route.fits(method, path)).map_or(1, |it| it.units)
    }

    /// Whether requests to a route are counted.
    pub fn concerns(&self, method: &str, path: &str) -> bool {
        self.routes.is_empty() || self.routes.iter().any(|it| it.fits(method, path))
    }

    pub fn check(&self) -> Result<(), SetLimitError> {
        let Self { limit, window_seconds: seconds, .. } = *self;
        if !(1..=WINDOW_SECONDS_MAX).contains(&seconds) {
            return Err(SetLimitError::Window { seconds });
        }
        if limit == 0 || u64::from(limit) > u64::from(RATE_MAX) * u64::from(seconds) {
            return Err(SetLimitError::Amount { limit });
        }
        self.check_burst()?;
        let capacity = self.quota().capacity();
        let mut costs = self.costs.iter().map(|it| it.units);
        if let Some(units) = costs.find(|it| !(1..=capacity).contains(&u64::from(*it))) {
            return Err(SetLimitError::Cost { units });
        }
        let counts = [self.by.len(), self.routes.len(), self.costs.len(), self.exempt.len()];
        match counts.into_iter().find(|it| *it > LIST_ITEMS_MAX) {
            Some(count) => Err(SetLimitError::Items { count: count as u64 }),
            None => Ok(()),
        }
    }

    fn check_burst(&self) -> Result<(), SetLimitError> {
        let Some(burst) = self.burst else { return Ok(()) };
        match self.algorithm {
            Algorithm::TokenBucket if burst > 0 => Ok(()),
            Algorithm::LeakyBucket => {
                let queue = u64::from(burst) * u64::from(self.window_seconds);
                let seconds = queue.div_ceil(self.limit.into());
                if seconds > QUEUE_SECONDS_MAX.into() {
                    let seconds = u32::try_from(seconds).unwrap_or(u32::MAX);
                    return Err(SetLimitError::Queue { seconds });
                }
                Ok(())
            }
            Algorithm::TokenBucket
            | Algorithm::FixedWindow
            | Algorithm::SlidingLog
            | Algorithm::SlidingCounter
            | Algorithm::Parallel => Err(SetLimitError::Burst { burst }),
        }
    }
}

/// Longest pattern, in bytes.
pub const PATTERN_BYTES_MAX: usize = 128;

/// Methods that a pattern may begin with.
const METHODS: [&str; 5] = ["DELETE", "GET", "PATCH", "POST", "PUT"];

/// Routes: perhaps a method, then a path as `/openapi.json` has it. A `*` at its end stands for any rest.
/// It has at most 128 characters.
#[data(json)]
#[derive(Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(extend("pattern" = "^((DELETE|GET|PATCH|POST|PUT) )?/[!-~]*$", "maxLength" = 128, "examples" = ["POST /v2/sessions"]))]
pub struct RoutePattern(String);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoPattern;

impl fmt::Display for NoPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected a route such as POST /v2/sessions, or /v2/me/*")
    }
}

impl std::error::Error for NoPattern {}

impl FromStr for RoutePattern {
    type Err = NoPattern;

    fn from_str(text: &str) -> Result<Self, NoPattern> {
        let path = text
            .split_once(' ')
            .map_or(text, |(method, path)| if METHODS.contains(&method) { path } else { "" });
        let is_path = path.starts_with('/') && path.bytes().all(|it| it.is_ascii_graphic());
        let is_end = path.find('*').is_none_or(|it| it + 1 == path.len());
        let is_pattern = is_path && is_end && text.len() <= PATTERN_BYTES_MAX;
        is_pattern.then(|| Self(text.to_owned())).ok_or(NoPattern)
    }
}

impl fmt::Display for RoutePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

text!(RoutePattern);

impl RoutePattern {
    /// Whether the pattern matches a route.
    pub fn fits(&self, method: &str, path: &str) -> bool {
        let pattern = match self.0.split_once(' ') {
            Some((only, _)) if only != method => return false,
            Some((_, pattern)) => pattern,
            None => &self.0,
        };
        match pattern.strip_suffix('*') {
            Some(beginning) => path.starts_with(beginning),
            None => path == pattern,
        }
    }
}

/// Networks of this machine: development clusters, benchmarks and imports run there.
const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1/128"];

/// The rules of [`safe_rules`] that limit a member. They do not count the requests that a server makes for its users
/// with a key.
pub const MEMBER_RULES: [&str; 3] = [SAFE_RULES[0], SAFE_RULES[1], SAFE_RULES[2]];

/// The names of [`safe_rules`].
pub const SAFE_RULES: [&str; 4] =
    ["member_posts", "member_messages", "member_follows", "new_accounts"];

/// The rules that apply unless settings or operators replace them. `config/roost.toml` shows them, and a test compares
/// both.
pub fn defaults() -> Vec<SetLimit> {
    vec![
        SetLimit { exempt: loopback(), ..rule("default", 600_000, 60, &[Part::Address]) },
        // Together with the address: a client elsewhere cannot lock the owner out.
        log_ins("logins", 30, 300, &[Part::Handle, Part::Address]),
        log_ins("logins_by_address", 3_000, 300, &[Part::Address]),
        SetLimit {
            routes: routes(&["POST /v2/accounts"]),
            exempt: loopback(),
            ..rule("registrations", 30, 3_600, &[Part::Address])
        },
        // A stolen token must not be enough to find out the password.
        SetLimit {
            routes: routes(&[
                "PUT /v2/me/password",
                "POST /v2/me/deletion",
                "POST /v2/me/identities",
                "PUT /v2/me/mail-address",
                "POST /v2/me/mail-address/removal",
                "POST /v2/me/second-factor",
                "POST /v2/me/second-factor/recovery-codes",
                "POST /v2/me/second-factor/removal",
            ]),
            ..rule("passwords", 30, 300, &[Part::Account])
        },
        SetLimit {
            routes: routes(&["POST /v2/drive/unlock"]),
            ..rule("link_passwords", 30, 300, &[Part::Address])
        },
        SetLimit {
            routes: routes(&["POST /v2/reset-links"]),
            ..rule("reset_links", 30, 3_600, &[Part::Address])
        },
        SetLimit {
            routes: routes(&["POST /v2/previews"]),
            ..rule("previews", 300, 300, &[Part::Account])
        },
    ]
}

/// Rules that hold once the settings name them, as the safe defaults do. No person is that fast.
pub fn safe_rules() -> Vec<SetLimit> {
    let [posts, messages, follows, accounts] = SAFE_RULES;
    let of_member = |name, limit, window_seconds, all: &[&str]| SetLimit {
        routes: routes(all),
        ..rule(name, limit, window_seconds, &[Part::Account])
    };
    vec![
        of_member(posts, 300, 3_600, &["POST /v2/posts", "PATCH /v2/posts/{post}"]),
        of_member(
            messages,
            600,
            600,
            &[
                "POST /v2/conversations/{conversation}/messages",
                "PATCH /v2/conversations/{conversation}/messages/{seq}",
            ],
        ),
        of_member(follows, 2_000, 86_400, &["PUT /v2/me/following/{user}"]),
        // Each account may fill its quota of storage.
        SetLimit {
            burst: Some(10),
            routes: routes(&["POST /v2/accounts"]),
            exempt: loopback(),
            ..rule(accounts, 24, 86_400, &[Part::Address])
        },
    ]
}

fn loopback() -> Vec<Network> {
    LOOPBACK.map(|it| it.parse().expect("a network")).to_vec()
}

fn log_ins(name: &str, limit: u32, window_seconds: u32, by: &[Part]) -> SetLimit {
    let routes = routes(&[
        "POST /v2/sessions",
        "POST /v2/password-resets",
        "POST /v2/reset-links/redemption",
    ]);
    SetLimit { routes, ..rule(name, limit, window_seconds, by) }
}

fn routes(all: &[&str]) -> Vec<RoutePattern> {
    all.iter().map(|it| it.parse().expect("a route")).collect()
}

fn rule(name: &str, limit: u32, window_seconds: u32, by: &[Part]) -> SetLimit {
    let (routes, costs, exempt) = Default::default();
    SetLimit {
        name: name.parse().expect("a name"),
        algorithm: Algorithm::TokenBucket,
        limit,
        window_seconds,
        burst: None,
        by: by.to_vec(),
        routes,
        costs,
        exempt,
        mode: Mode::Enforce,
    }
}

/// Key of the singleton entities.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct LimitSingletonId(pub u8);

entity::key! { LimitSingletonId(u8) }

impl LimitSingletonId {
    pub const ONLY: Self = Self(0);
}

/// Most rules of operators.
pub const RULES_MAX: usize = 64;

/// Most reports in the answer to [`ListReports`]: of all rules on ten nodes.
pub const REPORTS_MAX: usize = 1_000;

#[data]
pub struct RuleList {
    /// By name, at most [`RULES_MAX`].
    pub rules: Vec<SetLimit>,
}

/// Tells how often a node has applied a rule since it started.
#[data(json)]
pub struct Report {
    pub node: u32,
    /// The rule as the node applies it.
    pub rule: SetLimit,
    /// Where the node has it from.
    pub source: Source,
    /// How often.
    pub counts: LimitCounts,
}

/// Where a rule comes from.
#[data(json)]
#[derive(Copy)]
pub enum Source {
    /// The configuration of the nodes, or the defaults.
    Settings,
    /// An operator has set it while the cluster ran.
    Operator,
}

/// How often a rule was applied, by outcome.
#[data(json)]
#[derive(Copy, Default)]
pub struct LimitCounts {
    /// Requests within the limit.
    pub passed: u64,
    /// Requests above it, which were refused.
    pub refused: u64,
    /// Requests above it that passed, since the rule only tries out.
    pub would_refuse: u64,
}

/// How often rules were applied.
#[data]
pub struct ReportList {
    /// By rule and node, at most [`REPORTS_MAX`].
    pub reports: Vec<Report>,
}

impl LimitCounts {
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            passed: self.passed + other.passed,
            refused: self.refused + other.refused,
            would_refuse: self.would_refuse + other.would_refuse,
        }
    }
}

refusals! {
    /// Why a rule is not set.
    pub SetLimitError {
        Amount { limit: u32 } => 422 "limit_amount"
            "The limit is {limit}; use 1 to {RATE_MAX} for each second of the window.",
        Window { seconds: u32 } => 422 "limit_window"
            "The window has {seconds} seconds; use 1 to {WINDOW_SECONDS_MAX}.",
        Burst { burst: u32 } => 422 "limit_burst"
            "The burst is {burst}; only buckets have one, and that of a token bucket is at least 1.",
        Queue { seconds: u32 } => 422 "limit_queue"
            "The last request of a burst would wait for {seconds} seconds; let it be at most {QUEUE_SECONDS_MAX}.",
        Cost { units: u32 } => 422 "limit_cost"
            "A request would cost {units} units; use 1 to as many as can be there at once.",
        Items { count: u64 } => 422 "limit_items"
            "A list has {count} items; each has at most {LIST_ITEMS_MAX}.",
        TooMany => 409 "limit_too_many" "There are {RULES_MAX} rules already; delete one.",
    }

    /// Why no rule is deleted.
    pub DeleteLimitError {
        Unknown => 404 "limit_unknown" "No operator has set a rule of this name; rules of the settings are changed there.",
    }
}

/// The rules that operators have set at run time.
#[data]
#[derive(Default)]
pub struct LimitRuleCatalog {}

tables! {
    1: pub OperatorRules "rules": LimitName => SetLimit;
    /// The last report about a rule of each node.
    1: pub Applied "applied": (LimitName, u32) => Report;
}

#[actor("limits.rules", key = LimitSingletonId, tables(OperatorRules))]
impl LimitRuleCatalog {
    #[command(1, frees_space)]
    fn set_limit(&mut self, rule: SetLimit, cx: &mut Context) -> Result<(), SetLimitError> {
        rule.check()?;
        let is_new = cx.get::<OperatorRules>(&rule.name).is_none();
        if is_new && cx.scan_all::<OperatorRules>(RULES_MAX).len() == RULES_MAX {
            return Err(SetLimitError::TooMany);
        }

        cx.put::<OperatorRules>(&rule.name, &rule);
        Ok(())
    }

    /// Removes a rule. One of the settings with the same name holds again.
    #[command(2, frees_space, json)]
    fn delete_limit(
        &mut self,
        cx: &mut Context,
        /// Which one.
        name: LimitName,
    ) -> Result<(), DeleteLimitError> {
        if cx.get::<OperatorRules>(&name).is_none() {
            return Err(DeleteLimitError::Unknown);
        }

        cx.remove::<OperatorRules>(&name);
        Ok(())
    }

    /// Reads the rules of operators.
    #[query(1)]
    fn list_rules(&self, cx: &Context) -> RuleList {
        let rules = cx.scan_all::<OperatorRules>(RULES_MAX);
        RuleList { rules: rules.into_iter().map(|(_, rule)| rule).collect() }
    }
}

/// Reports of nodes. It is forgotten with its shard's leader; then the nodes report again.
#[data(json)]
#[derive(Default)]
pub struct RuleUsageReports {}

#[actor("limits.tally", key = LimitSingletonId, ephemeral, tables(Applied))]
impl RuleUsageReports {
    #[command(1, frees_space)]
    fn report(&mut self, report: Report, cx: &mut Context) {
        cx.put::<Applied>(&(report.rule.name.clone(), report.node), &report);
    }

    /// Returns how often rules were applied.
    #[query(1)]
    fn list_reports(&self, cx: &Context) -> ReportList {
        let reports = cx.scan_all::<Applied>(REPORTS_MAX);
        ReportList { reports: reports.into_iter().map(|(_, report)| report).collect() }
    }
}

/// The rules of a cluster.
#[json]
pub struct LimitList {
    /// By name, at most 64 of operators and 64 of settings.
    pub items: Vec<Limit>,
}

/// A rule, and how often it was applied.
#[data(json)]
pub struct Limit {
    /// The rule.
    pub rule: SetLimit,
    /// Where it comes from.
    pub source: Source,
    /// Requests since the nodes started, of all nodes together. They report every few seconds.
    pub counts: LimitCounts,
}

/// Lists the rules of rate limits: those of operators, and those of the settings that none of them replaces.
#[operation]
async fn list_limits(cx: &RequestContext) -> Result<LimitList, Problem> {
    let book = cx.ask(&LimitSingletonId::ONLY, &ListRules {}).await?;
    let tally = cx.ask(&LimitSingletonId::ONLY, &ListReports {}).await?;
    let of_operators = book.rules.into_iter().map(|rule| {
        let (source, counts) = (Source::Operator, LimitCounts::default());
        (rule.name.clone(), Limit { rule, source, counts })
    });
    let mut limits: BTreeMap<_, Limit> = of_operators.collect();
    for report in tally.reports {
        match limits.get_mut(&report.rule.name) {
            Some(limit) => limit.counts = limit.counts.and(report.counts),
            // The node has not yet noticed that an operator has deleted the rule.
            None if report.source == Source::Operator => {}
            None => {
                let (name, source) = (report.rule.name.clone(), report.source);
                let limit = Limit { rule: report.rule, source, counts: report.counts };
                limits.insert(name, limit);
            }
        }
    }
    Ok(LimitList { items: limits.into_values().collect() })
}

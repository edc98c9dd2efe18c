//! Rules that hold now: those of the settings, and instead of them those that operators have set.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use axum::http::HeaderValue;
use base::limits::api::{Algorithm, Counts, Mode, Part, SetLimit, Source};
use base::limits::meter::Quota;
use prometheus::{IntCounter, IntCounterVec, Opts};

use super::Scope;
use super::aliases::{Alias, widen};

/// Rules that hold now, by name.
#[derive(Debug)]
pub(super) struct ActiveRules {
    all: Vec<Arc<CompiledRule>>,
    /// What operators had set when it was made.
    of_operators: Vec<SetLimit>,
    pub(super) aliases: Arc<[Alias]>,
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
    /// What `RateLimit-Policy` says of it.
    pub(super) policy: HeaderValue,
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
        aliases: Arc<[Alias]>,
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

    /// Whether operators have set others since.
    pub(super) fn is_outdated(&self, of_operators: &[SetLimit]) -> bool {
        self.of_operators != of_operators
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<CompiledRule>> {
        self.all.iter()
    }
}

impl CompiledRule {
    fn new(rule: SetLimit, source: Source, aliases: &[Alias], requests: &IntCounterVec) -> Self {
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
        Self { rule, wide, quota, source, needs_input, policy, passed, refused, would_refuse }
    }

    /// Whether the rule is applied in this scope.
    pub(super) fn is_due(&self, scope: Scope) -> bool {
        let is_in_scope = match scope {
            Scope::Arrival => !self.needs_input,
            Scope::Input => self.needs_input,
            Scope::All => true,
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

    /// Counts a request.
    pub(super) fn count(&self, is_allowed: bool) {
        match (is_allowed, self.rule.mode) {
            (true, _) => self.passed.inc(),
            (false, Mode::DryRun) => self.would_refuse.inc(),
            (false, Mode::Enforce | Mode::Off) => self.refused.inc(),
        }
    }

    /// Requests since the node started.
    pub(super) fn counts(&self) -> Counts {
        Counts {
            passed: self.passed.get(),
            refused: self.refused.get(),
            would_refuse: self.would_refuse.get(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
}

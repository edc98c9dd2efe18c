//! The rule loop for one request, over the engine's variables, transformations and operators.
//!
//! It replaces the engine's `Transaction`, which runs the actions of a chain's first link only, and has neither
//! captures nor `multiMatch`. CRS scores a chain in its last link, so no chained rule would count.

use std::borrow::Cow;
use std::collections::BTreeSet;

use zentinel_modsec::engine::ruleset::{CompiledRule, RuleEngineMode};
use zentinel_modsec::engine::{CtlDirective, TransactionControls};
use zentinel_modsec::operators::{OperatorResult, create_operator};
use zentinel_modsec::parser::{
    Action, DataAction, DisruptiveAction, FlowAction, MetadataAction, SetVarSpec, SetVarValue,
    VariableName,
};
use zentinel_modsec::variables::{
    Collection, MutableCollection, RequestData, ResponseData, TxCollection, VariableResolver,
};

use crate::waf::compatibility;
use crate::waf::request::Variables;
use crate::waf::rules::RuleSetFinding;

/// The ids of the rules that compare the anomaly score with the threshold.
const BLOCKING_EVALUATION: std::ops::Range<u32> = 949_000..950_000;

/// The state of one inspection.
pub(crate) struct RuleEvaluation<'a> {
    request: &'a RequestData,
    document: &'a RequestData,
    rules_off: &'a [u32],
    tx: TxCollection,
    controls: TransactionControls,
    /// The names and values that the last matching link matched.
    matched: Vec<(String, String)>,
    detections: BTreeSet<u32>,
    is_attack: bool,
}

impl<'a> RuleEvaluation<'a> {
    pub(crate) fn new(variables: &'a Variables, rules_off: &'a [u32]) -> Self {
        Self {
            request: &variables.request,
            document: &variables.document,
            rules_off,
            tx: TxCollection::new(),
            controls: TransactionControls::default(),
            matched: Vec::new(),
            detections: BTreeSet::new(),
            is_attack: false,
        }
    }

    /// Runs the rules of one phase. It goes on after a denial, so that the finding is complete.
    pub(crate) fn run(&mut self, rules: &[CompiledRule], marker: impl Fn(&str) -> Option<usize>) {
        let chains_from = |index: usize| rules[index..].split_inclusive(|it| !it.is_chain);
        let mut chains = chains_from(0);
        let mut index = 0;
        while let Some(chain @ [head, ..]) = chains.next()
            && self.mode() != RuleEngineMode::Off
        {
            index += chain.len();
            let id = head.id.as_deref().and_then(|it| it.parse().ok()).unwrap_or_default();
            if self.rules_off.contains(&id)
                || self.controls.is_rule_removed(head.id.as_deref())
                || !chain.iter().all(|link| self.matches(link))
            {
                continue;
            }
            for action in chain.iter().flat_map(|link| &link.actions) {
                self.apply(id, action);
                if let Action::Flow(FlowAction::SkipAfter(name)) = action {
                    index = marker(name).filter(|it| *it >= index).unwrap_or(rules.len());
                    chains = chains_from(index);
                }
            }
        }
    }

    pub(crate) fn finish(self) -> RuleSetFinding {
        let rules = self.detections.into_iter().filter(|it| !BLOCKING_EVALUATION.contains(it));
        RuleSetFinding { is_attack: self.is_attack, rules: rules.collect() }
    }

    fn mode(&self) -> RuleEngineMode {
        self.controls.engine_mode(RuleEngineMode::On)
    }

    /// Applies an action of a chain that matched completely.
    fn apply(&mut self, id: u32, action: &Action) {
        use DisruptiveAction::{Allow, Deny, Drop, Redirect};
        if let Action::Metadata(MetadataAction::Severity(_)) = action {
            self.detections.insert(id);
        } else if let Action::Disruptive(Deny | Drop | Redirect(_)) = action {
            self.detections.insert(id);
            self.is_attack |= self.mode() == RuleEngineMode::On;
        } else if let Action::Disruptive(Allow) = action {
            self.controls.apply(CtlDirective::RuleEngine(RuleEngineMode::Off));
        } else if let Action::Control(control) = action {
            let directive = CtlDirective::parse(control);
            // The engine would log these for every request.
            if !matches!(directive, CtlDirective::Unsupported { .. }) {
                self.controls.apply(directive);
            }
        }
    }

    /// Tests one link of a chain, and sets its captures and variables for each value that matches.
    fn matches(&mut self, link: &CompiledRule) -> bool {
        let spec = &link.operator_spec;
        let operator = if spec.argument.contains("%{") {
            let Ok(operator) = create_operator(spec.name, &self.expand(&spec.argument)) else {
                return false;
            };
            operator
        } else {
            link.operator.clone()
        };
        let mut is_match = false;
        let (values, mut missed) = (self.values(link), None);
        for (name, value) in &values {
            // The items of a list share their name, and often their value.
            if missed.replace(value) == Some(value) {
                continue;
            }
            let hit = transformed(link, value).into_iter().find_map(|value| {
                let result = operator.execute(&value);
                (result.matched != link.operator_negated).then_some((value, result))
            });
            let Some((value, result)) = hit else { continue };
            if !is_match {
                self.matched.clear();
            }
            (is_match, missed) = (true, None);
            self.matched.push((name.clone(), value.into_owned()));
            self.record(link, result);
        }
        is_match
    }

    fn values(&self, link: &CompiledRule) -> Vec<(String, String)> {
        // `SecAction` has no variables, and matches once.
        if link.variables.is_empty() {
            return vec![Default::default()];
        }
        let response = ResponseData::default();
        let last = self.matched.last().map(|(_, value)| value.as_str());
        let values = link.variables.iter().flat_map(|variable| {
            let is_xml = matches!(variable.name, VariableName::Xml);
            let source = if is_xml { self.document } else { self.request };
            let resolver =
                VariableResolver::new(source, &response, &self.tx, last, &self.matched, &[]);
            let mut values = resolver.resolve(variable);
            values
                .retain(|it| !self.controls.is_target_removed(link.id.as_deref(), variable, &it.0));
            if variable.count_mode {
                vec![(String::new(), values.len().to_string())]
            } else {
                values
            }
        });
        values.collect()
    }

    fn record(&mut self, link: &CompiledRule, result: OperatorResult) {
        if link.actions.iter().any(|it| matches!(it, Action::Data(DataAction::Capture))) {
            for (index, group) in
                result.matched_value.into_iter().chain(result.captures).enumerate()
            {
                self.tx.set(index.to_string(), group);
            }
        }
        for action in &link.actions {
            if let Action::Data(DataAction::SetVar(spec)) = action
                && spec.collection == "tx"
            {
                self.set_variable(spec);
            }
        }
    }

    fn set_variable(&mut self, spec: &SetVarSpec) {
        let key = self.expand(&spec.key);
        match &spec.value {
            SetVarValue::String(text) => self.tx.set(key, text.clone()),
            SetVarValue::Int(number) => self.tx.set(key, number.to_string()),
            SetVarValue::Increment(amount) => self.tx.increment(&key, *amount),
            SetVarValue::Decrement(amount) => self.tx.decrement(&key, *amount),
            SetVarValue::Delete => self.tx.delete(&key),
            SetVarValue::Macro(text) if text.starts_with(['+', '-']) => {
                self.tx.increment(&key, self.expand(text).parse().unwrap_or(0));
            }
            SetVarValue::Macro(text) => self.tx.set(key, self.expand(text)),
        }
    }

    /// Replaces macros such as `%{tx.0}`. An unknown one is empty.
    fn expand(&self, text: &str) -> String {
        let mut pieces = text.split("%{");
        let mut expanded = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let (name, rest) = piece.split_once('}').unwrap_or(("", piece));
            expanded.extend([self.lookup(&name.to_ascii_lowercase()).unwrap_or_default(), rest]);
        }
        expanded
    }

    fn lookup(&self, name: &str) -> Option<&str> {
        match name.split_once('.').unwrap_or((name, "")) {
            ("matched_var", _) => Some(&self.matched.last()?.1),
            ("matched_var_name", _) => Some(&self.matched.last()?.0),
            ("remote_addr", _) => Some(&self.request.client_ip),
            ("request_headers", key) => self.request.headers.get(key)?.first().copied(),
            ("tx", key) => self.tx.get(key)?.first().copied(),
            _ => None,
        }
    }
}

/// Returns the value after all transformations, or with `multiMatch` each form that it takes.
fn transformed<'a>(link: &CompiledRule, value: &'a str) -> Vec<Cow<'a, str>> {
    if !link.actions.iter().any(|it| matches!(it, Action::Flow(FlowAction::MultiMatch))) {
        return vec![link.transformations.apply(value)];
    }
    let mut forms = vec![Cow::Borrowed(value)];
    for step in compatibility::transformations(&link.actions) {
        forms.push(step.transform(&forms[forms.len() - 1]).into_owned().into());
    }
    forms.dedup();
    forms
}

//! A loaded rule set, and its verdict on a request.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::{fs, io};

use http::header::{HOST, HeaderMap, HeaderValue};
use regex::bytes::{Regex, RegexBuilder};
use zentinel_modsec::CompiledRuleset;
use zentinel_modsec::engine::phase::Phase;
use zentinel_modsec::engine::ruleset::{CompiledRule, RuleEngineMode};
use zentinel_modsec::engine::{CtlDirective, TransactionControls};
use zentinel_modsec::operators::{Operator, OperatorResult, create_operator};
use zentinel_modsec::parser::{
    Action, DataAction, DisruptiveAction, FlowAction, MetadataAction, OperatorName, Parser,
    Selection, SetVarSpec, SetVarValue, VariableName,
};
use zentinel_modsec::transformations::{
    Transformation, TransformationPipeline, UrlDecodeUni, create_transformation,
};
use zentinel_modsec::variables::{
    Collection, MutableCollection, RequestData, ResponseData, TxCollection, VariableResolver,
};

use crate::waf::request::{WafExemptions, WafRequest, WafVariables};

/// Paths of the setup file, in order of preference. Debian keeps it apart from
/// `/usr/share/modsecurity-crs`.
const SETUP_PATHS: [&str; 3] =
    ["crs-setup.conf", "crs-setup.conf.example", "../../../etc/modsecurity/crs/crs-setup.conf"];

/// The prefixes of the files with response rules. They are not needed, and the engine cannot parse those of 3.3.
const RESPONSE_FILES: [&str; 2] = ["RESPONSE-95", "RESPONSE-98"];

/// The rule of `defaults.conf` for requests that cannot be parsed.
const UNPARSABLE: u32 = 200_002;

/// Cross-site scripting and SQL injection, which every working rule set detects.
const TEXTBOOK_ATTACK: &str = "/?a=%3Cscript%3Ealert(1)%3C/script%3E&b=1+UNION+SELECT+a+FROM+b--";

/// The request rules of a Core Rule Set, compiled.
pub struct WafRuleSet {
    markers: CompiledRuleset,
    phases: [(Phase, Vec<CompiledRule>); 2],
}

/// The verdict on a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleSetFinding {
    /// Whether the anomaly score reached the threshold, or the request could not be parsed.
    pub is_attack: bool,
    /// The ids of the detection rules that matched, sorted. A request that cannot be parsed has 200002.
    pub rules: Vec<u32>,
}

/// Why a folder is no usable rule set.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The subfolder `rules` cannot be listed.
    #[error("cannot read the WAF rules in {0}: {1}")]
    Unreadable(PathBuf, io::Error),
    /// The subfolder `rules` has no rule files.
    #[error("there are no WAF rules (*.conf) in {0}")]
    NoRules(PathBuf),
    /// The setup file is missing.
    #[error("there is neither crs-setup.conf nor crs-setup.conf.example in {0}")]
    NoSetup(PathBuf),
    /// A file cannot be read, parsed or compiled.
    #[error("the WAF rules are invalid: {0}")]
    Invalid(Box<dyn std::error::Error + Send + Sync>),
    /// The self-test with an attack failed.
    #[error("the WAF rules in {0} do not detect a textbook attack")]
    MissesAttack(PathBuf),
    /// The self-test with a harmless request failed.
    #[error("the WAF rules in {0} block a plain GET request")]
    BlocksEverything(PathBuf),
}

impl WafRuleSet {
    /// Loads a folder as CRS 3.3 or 4 is distributed, compiles every pattern, and tests the result. Blocks.
    ///
    /// A rule whose pattern needs backtracking is logged and never matches.
    pub fn load(folder: &Path) -> Result<Self, LoadError> {
        let files = rule_files(&folder.join("rules"))?;
        let setup = SETUP_PATHS.iter().map(|it| folder.join(it)).find(|it| it.is_file());
        let setup = setup.ok_or_else(|| LoadError::NoSetup(folder.to_owned()))?;
        let rules = Self::compile(&setup, &files).map_err(|it| LoadError::Invalid(it.into()))?;

        if !rules.blocks(TEXTBOOK_ATTACK) {
            return Err(LoadError::MissesAttack(folder.to_owned()));
        }
        if rules.blocks("/") {
            return Err(LoadError::BlocksEverything(folder.to_owned()));
        }
        Ok(rules)
    }

    /// Returns the number of request rules. A chain counts once.
    pub fn count(&self) -> usize {
        self.phases.iter().flat_map(|(_, rules)| rules).filter(|it| !it.is_chain).count()
    }

    /// Evaluates the rules on a request. It only uses the CPU, and never panics.
    pub fn inspect(
        &self,
        request: &WafRequest<'_>,
        exceptions: &WafExemptions<'_>,
    ) -> RuleSetFinding {
        // The engine's parsers and decoders get hostile input, and a failure of theirs must not be a pass.
        let finding = catch_unwind(AssertUnwindSafe(|| {
            let variables = request.variables(exceptions.free_text);
            let mut evaluation = RuleEvaluation::new(&variables, exceptions.rules_off);
            for (phase, rules) in &self.phases {
                evaluation.run(rules, |marker| self.markers.marker(marker, *phase));
            }
            evaluation.finish()
        }));
        finding.unwrap_or_else(|_| RuleSetFinding { is_attack: true, rules: vec![UNPARSABLE] })
    }

    fn compile(setup: &Path, files: &[PathBuf]) -> zentinel_modsec::Result<Self> {
        let mut parser = Parser::new();
        parser.parse_file(setup)?;
        parser.parse(include_str!("defaults.conf"))?;
        files.iter().try_for_each(|file| parser.parse_file(file))?;
        // The engine would report the patterns that `adapt` repairs as rules that never match.
        let compile = || CompiledRuleset::compile(parser.into_directives());
        let markers =
            tracing::subscriber::with_default(tracing::subscriber::NoSubscriber::new(), compile)?;
        let phases = [Phase::RequestHeaders, Phase::RequestBody]
            .map(|phase| (phase, markers.rules_for_phase(phase).iter().map(adapt).collect()));
        Ok(Self { markers, phases })
    }

    fn blocks(&self, target: &str) -> bool {
        let headers = &HeaderMap::from_iter([(HOST, HeaderValue::from_static("example.com"))]);
        let client = Ipv4Addr::new(192, 0, 2, 1).into();
        let request =
            WafRequest { client, method: "GET", target, version: "HTTP/1.1", headers, body: None };
        self.inspect(&request, &WafExemptions::default()).is_attack
    }
}

/// Lists the rule files in load order.
fn rule_files(folder: &Path) -> Result<Vec<PathBuf>, LoadError> {
    let mut files: Vec<PathBuf> = fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
        .map_err(|error| LoadError::Unreadable(folder.to_owned(), error))?;
    files.retain(|file| file.extension().is_some_and(|it| it == "conf"));
    files.retain(|file| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        !RESPONSE_FILES.iter().any(|it| name.starts_with(it))
    });
    files.sort();
    if files.is_empty() {
        return Err(LoadError::NoRules(folder.to_owned()));
    }
    Ok(files)
}

// The rule loop for one request, over the engine's variables, transformations and operators.
//
// It replaces the engine's `Transaction`, which runs the actions of a chain's first link only, and has neither
// captures nor `multiMatch`. CRS scores a chain in its last link, so no chained rule would count.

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
    pub(crate) fn new(variables: &'a WafVariables, rules_off: &'a [u32]) -> Self {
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

    /// Runs the rules of one phase. It continues after a denial, so that the finding is complete.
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
    for step in transformations(&link.actions) {
        forms.push(step.transform(&forms[forms.len() - 1]).into_owned().into());
    }
    forms.dedup();
    forms
}

// Replacements for the operators and transformations in which the engine departs from `ModSecurity`.

/// One token of PCRE: an escape, a counted repetition, a POSIX class, the start of a class, or a character.
static TOKEN: LazyLock<regex::Regex> = LazyLock::new(|| {
    regex::Regex::new(r"(?s)\\x\{\w+\}|\\.|\{\d+(,\d*)?\}|\[:\w+:\]|\[\^?|.")
        .expect("the pattern is valid")
});

/// The operator `@rx` as CRS expects it: on bytes, and with a dot that matches line breaks.
struct RegexOperator(Regex);

/// A detector of libinjection. The engine has heuristics instead, which take much English prose for SQL.
struct InjectionDetector(fn(&[u8]) -> bool);

/// The transformation `urlDecodeUni`, which also decodes plus signs and full-width ASCII.
struct UrlDecode;

/// Returns the rule with the replacements, and with its pattern compiled unless that has macros.
fn adapt(rule: &CompiledRule) -> CompiledRule {
    let mut rule = rule.clone();
    rule.transformations = TransformationPipeline::new();
    for step in transformations(&rule.actions) {
        rule.transformations.add(step);
    }
    for variable in &mut rule.variables {
        if let Some(Selection::Regex(pattern)) = &mut variable.selection {
            pattern.insert_str(0, "(?i)");
        }
    }

    let spec = &rule.operator_spec;
    if spec.name == OperatorName::DetectSqli {
        rule.operator =
            Arc::new(InjectionDetector(|it| libinjectionrs::detect_sqli(it).is_injection()));
    } else if spec.name == OperatorName::DetectXss {
        rule.operator =
            Arc::new(InjectionDetector(|it| libinjectionrs::detect_xss(it).is_injection()));
    } else if spec.name == OperatorName::Rx && !spec.argument.contains("%{") {
        let mut builder = RegexBuilder::new(&from_pcre(&spec.argument));
        let Ok(regex) = builder.unicode(false).dot_matches_new_line(true).build() else {
            tracing::warn!(rule = rule.id, "WAF rule has an unsupported pattern and is skipped");
            return rule;
        };
        rule.operator = Arc::new(RegexOperator(regex));
    }
    // The engine drops the negation of a pattern that it cannot parse, which includes those with macros.
    rule.operator_negated = spec.negated;
    rule
}

/// Returns the transformations of a rule, in order.
fn transformations(actions: &[Action]) -> Vec<Arc<dyn Transformation>> {
    let mut steps: Vec<Arc<dyn Transformation>> = Vec::new();
    for action in actions {
        let Action::Transformation(name) = action else { continue };
        match name.as_str() {
            "none" => steps.clear(),
            "urlDecodeUni" => steps.push(Arc::new(UrlDecode)),
            // The engine's `normalizePathWin` writes backslashes, so that no list of files would match.
            _ => steps.extend(create_transformation(&name.replace("PathWin", "Path"))),
        }
    }
    steps
}

/// Escapes what is a literal in PCRE, but syntax or an error in the crate `regex`.
fn from_pcre(pattern: &str) -> String {
    let mut translated = String::new();
    // The offset of the first member of the open character class.
    let mut class_start = None;
    for found in TOKEN.find_iter(pattern) {
        let token = found.as_str();
        let is_literal = match (token, class_start) {
            ("[" | "[^", None) => {
                class_start = Some(found.end());
                false
            }
            ("]", Some(start)) if start < found.start() => {
                class_start = None;
                false
            }
            ("[" | "[^" | "&" | "~", Some(_)) | ("{" | r"\<" | r"\>", _) => true,
            _ => !token.is_ascii(),
        };
        if is_literal {
            translated
                .extend(token.trim_start_matches('\\').bytes().map(|it| format!(r"\x{it:02x}")));
        } else if token.starts_with(r"\x{") && token.len() == r"\x{00}".len() {
            translated.push_str(&token.replace(['{', '}'], ""));
        } else {
            translated.push_str(token);
        }
    }
    translated
}

impl Operator for RegexOperator {
    fn execute(&self, value: &str) -> OperatorResult {
        let Some(captures) = self.0.captures(value.as_bytes()) else {
            return OperatorResult::no_match();
        };
        let mut groups = captures.iter().map(|group| {
            String::from_utf8_lossy(group.map_or(&[], |it| it.as_bytes())).into_owned()
        });
        OperatorResult::matched_with_captures(groups.next().unwrap_or_default(), groups.collect())
    }

    fn name(&self) -> &'static str {
        "rx"
    }
}

impl Operator for InjectionDetector {
    fn execute(&self, value: &str) -> OperatorResult {
        OperatorResult { matched: self.0(value.as_bytes()), ..OperatorResult::default() }
    }

    fn name(&self) -> &'static str {
        "libinjection"
    }
}

impl Transformation for UrlDecode {
    fn transform<'a>(&self, input: &'a str) -> Cow<'a, str> {
        let narrow = |it: char| match it {
            '！'..='～' => char::from(u32::from(it).to_le_bytes()[0] + 0x20),
            _ => it,
        };
        UrlDecodeUni.transform(&input.replace('+', " ")).chars().map(narrow).collect()
    }

    fn name(&self) -> &'static str {
        "urlDecodeUni"
    }
}

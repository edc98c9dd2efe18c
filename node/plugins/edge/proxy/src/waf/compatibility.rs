//! Replacements for the operators and transformations in which the engine departs from `ModSecurity`.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use regex::bytes::{Regex, RegexBuilder};
use zentinel_modsec::engine::ruleset::CompiledRule;
use zentinel_modsec::operators::{Operator, OperatorResult};
use zentinel_modsec::parser::{Action, OperatorName, Selection};
use zentinel_modsec::transformations::{
    Transformation, TransformationPipeline, UrlDecodeUni, create_transformation,
};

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
pub(crate) fn adapt(rule: &CompiledRule) -> CompiledRule {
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
pub(crate) fn transformations(actions: &[Action]) -> Vec<Arc<dyn Transformation>> {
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
    // Where the members of the open class begin.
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

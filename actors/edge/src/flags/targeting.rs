//! Evaluation of flags: validation and interpreter of targeting, which is `JsonLogic` with the extensions of flagd.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use entity::digest::sha256;
use serde::Deserialize;

use crate::flags::targeting::TargetingOperand::{Bool, List, Null, Number, Object, Text};
use crate::flags::types::{FlagCondition, FlagVariant, SetFlag};
use crate::json::AnyJson;
use crate::syntax::{FieldCheckResult, need};

/// Most bytes in all intermediate values of one evaluation. It bounds time and memory, whatever the context.
const WORK_BYTES_MAX: usize = 2 << 20;

const FIELD: &str = "targeting";

/// One evaluation. Its functions return `None` for values of a wrong type, and when the budget is spent.
struct TargetingInterpreter<'a> {
    flag: &'a str,
    context: &'a EvaluationContext,
    budget_bytes: usize,
}

/// Refuses unknown operators, and arguments that can never work.
pub(super) fn check(targeting: &AnyJson) -> FieldCheckResult {
    let expression: TargetingOperand = serde_json::from_str(targeting.text()).unwrap_or_default();
    need(matches!(expression, Object(_)), FIELD, "an object of JsonLogic")?;
    check_expression(&expression)
}

/// Evaluates the targeting of a flag. `None` if that fails.
pub fn evaluate(
    flag: &str,
    targeting: &AnyJson,
    context: &EvaluationContext,
) -> Option<TargetingOperand> {
    let expression: TargetingOperand = serde_json::from_str(targeting.text()).ok()?;
    TargetingInterpreter { flag, context, budget_bytes: WORK_BYTES_MAX }
        .run(&expression, &context.whole)
}

fn check_expression(expression: &TargetingOperand) -> FieldCheckResult {
    if let List(items) = expression {
        return items.iter().try_for_each(check_expression);
    }
    let Object(fields) = expression else { return Ok(()) };
    need(fields.len() <= 1, FIELD, "one operator in each object")?;
    let Some((operator, arguments)) = fields.first_key_value() else { return Ok(()) };
    let (arguments, counts) = (arguments.items(), arity(operator));
    need(counts.is_some(), FIELD, &format!("an operator of flagd in place of `{operator:.40}`"))?;
    let fits = counts.is_some_and(|it| it.contains(&arguments.len()));
    need(fits, FIELD, &format!("another number of arguments for `{operator}`"))?;
    if let ("sem_ver", [_, comparison @ Text(_), version @ Text(_)]) =
        (operator.as_str(), arguments)
    {
        let is_valid = sem_ver(version, comparison, version).is_some();
        need(is_valid, FIELD, "a comparison and a version for `sem_ver`")?;
    }
    if operator == "fractional" {
        let mut weights = arguments.iter().filter_map(|it| it.items().get(1));
        let is_valid = weights
            .all(|it| matches!((it, it.to_integer()), (Object(_), _) | (Number(_), Some(_))));
        need(is_valid, FIELD, "whole weights for `fractional`, such as 1 and 999 for 0.1 %")?;
    }
    arguments.iter().try_for_each(check_expression)
}

/// Returns how many arguments an operator takes.
fn arity(operator: &str) -> Option<RangeInclusive<usize>> {
    Some(match operator {
        "var" => 0..=2,
        "!" | "!!" => 1..=1,
        "%" | "*" | "+" | "-" | "/" | "and" | "cat" | "fractional" | "if" | "max" | "merge"
        | "min" | "missing" | "or" => 1..=usize::MAX,
        "!=" | "!==" | "==" | "===" | "all" | "ends_with" | "filter" | "in" | "map"
        | "missing_some" | "none" | "some" | "starts_with" => 2..=2,
        "<" | "<=" | ">" | ">=" | "substr" => 2..=3,
        "reduce" | "sem_ver" => 3..=3,
        _ => return None,
    })
}

impl TargetingInterpreter<'_> {
    fn run(
        &mut self,
        expression: &TargetingOperand,
        data: &TargetingOperand,
    ) -> Option<TargetingOperand> {
        let value = if let Object(fields) = expression
            && let Some((operator, arguments)) = fields.first_key_value()
        {
            self.control(operator, arguments.items(), data)?
        } else if let List(items) = expression {
            List(self.run_all(items, data)?)
        } else {
            expression.clone()
        };
        self.budget_bytes = self.budget_bytes.checked_sub(value.bytes())?;
        Some(value)
    }

    fn run_all(
        &mut self,
        expressions: &[TargetingOperand],
        data: &TargetingOperand,
    ) -> Option<Vec<TargetingOperand>> {
        expressions.iter().map(|it| self.run(it, data)).collect()
    }

    /// Applies an operator. Those that are named here decide which of their arguments are evaluated.
    fn control(
        &mut self,
        operator: &str,
        arguments: &[TargetingOperand],
        data: &TargetingOperand,
    ) -> Option<TargetingOperand> {
        match (operator, arguments) {
            ("if", _) => {
                let (branches, otherwise) = arguments.as_chunks::<2>();
                for [condition, then] in branches {
                    if self.run(condition, data)?.is_truthy() {
                        return self.run(then, data);
                    }
                }
                otherwise.first().map_or(Some(Null), |it| self.run(it, data))
            }
            ("and" | "or", [others @ .., last]) => {
                for argument in others {
                    let value = self.run(argument, data)?;
                    if value.is_truthy() == (operator == "or") {
                        return Some(value);
                    }
                }
                self.run(last, data)
            }
            ("reduce", [list, step, first]) => {
                let first = self.run(first, data)?;
                self.list(list, data)?.into_iter().try_fold(first, |sum, item| {
                    let fields = [("accumulator".to_owned(), sum), ("current".to_owned(), item)];
                    self.run(step, &Object(fields.into()))
                })
            }
            ("all" | "filter" | "map" | "none" | "some", [list, step]) => {
                let items = self.list(list, data)?;
                let results: Vec<_> =
                    items.iter().map(|it| self.run(step, it)).collect::<Option<_>>()?;
                let pairs = items.into_iter().zip(&results);
                let kept: Vec<_> = pairs.filter(|it| it.1.is_truthy()).map(|it| it.0).collect();
                Some(match operator {
                    "all" => Bool(!kept.is_empty() && kept.len() == results.len()),
                    "filter" => List(kept),
                    "map" => List(results),
                    _ => Bool(kept.is_empty() == (operator == "none")),
                })
            }
            _ => {
                let values = self.run_all(arguments, data)?;
                self.apply(operator, &values, data)
            }
        }
    }

    fn list(
        &mut self,
        expression: &TargetingOperand,
        data: &TargetingOperand,
    ) -> Option<Vec<TargetingOperand>> {
        let value = self.run(expression, data)?;
        if let List(items) = value { Some(items) } else { (!value.is_truthy()).then(Vec::new) }
    }

    /// Applies an operator to the values of its arguments.
    fn apply(
        &self,
        operator: &str,
        values: &[TargetingOperand],
        data: &TargetingOperand,
    ) -> Option<TargetingOperand> {
        let missing = |paths: &[TargetingOperand]| -> Vec<TargetingOperand> {
            paths.iter().filter(|it| data.at(&it.to_text()).is_none()).cloned().collect()
        };
        Some(match (operator, values) {
            ("var", []) => data.clone(),
            ("var", [path, fallback @ ..]) => match path.to_text().as_str() {
                "$flagd.flagKey" => Text(self.flag.to_owned()),
                "$flagd.timestamp" => Number(self.context.now_seconds.into()),
                path => data.at(path).or(fallback.first()).cloned().unwrap_or_default(),
            },
            ("missing", [List(paths)]) => List(missing(paths)),
            ("missing", _) => List(missing(values)),
            ("missing_some", [least, List(paths)]) => {
                let (absent, least) = (missing(paths), usize::try_from(least.to_integer()?).ok()?);
                List(if paths.len() - absent.len() < least { absent } else { Vec::new() })
            }
            ("!" | "!!", [value]) => Bool(value.is_truthy() == (operator == "!!")),
            ("!=" | "!==" | "<" | "<=" | "==" | "===" | ">" | ">=", [left, right]) => {
                Bool(left.compare(operator, right)?)
            }
            ("<" | "<=" | ">" | ">=", _) => {
                Bool(values.is_sorted_by(|left, right| left.compare(operator, right) == Some(true)))
            }
            ("in", [item, List(items)]) => Bool(items.contains(item)),
            ("in", [part, Text(text)]) => Bool(*part != Null && text.contains(&part.to_text())),
            ("in", [_, other]) if !other.is_truthy() => Bool(false),
            ("cat", _) => {
                let text = |it: &TargetingOperand| {
                    if *it == Null { "null".to_owned() } else { it.to_text() }
                };
                Text(values.iter().map(text).collect())
            }
            ("merge", _) => {
                List(values.iter().flat_map(TargetingOperand::items).cloned().collect())
            }
            ("substr", [Text(text), start, length @ ..]) => {
                let rest = split(text, start)?.1;
                let part = length.first().map_or(Some(rest), |it| Some(split(rest, it)?.0))?;
                Text(part.to_owned())
            }
            ("starts_with", [Text(text), Text(start)]) => Bool(text.starts_with(start.as_str())),
            ("ends_with", [Text(text), Text(end)]) => Bool(text.ends_with(end.as_str())),
            ("ends_with" | "starts_with", _) => Null,
            ("sem_ver", [left, comparison, right]) => {
                sem_ver(left, comparison, right).map_or(Null, Bool)
            }
            ("fractional", [Text(subject), shares @ ..]) => {
                fractional(subject, shares).unwrap_or_default()
            }
            // As in flagd, the targeting key stands in for a subject that is missing.
            ("fractional", [Null, shares @ ..] | shares) => {
                let key = data.at("targetingKey").and_then(TargetingOperand::as_text);
                let subject = key.filter(|it| !it.is_empty()).map(|it| [self.flag, it].concat());
                subject.and_then(|it| fractional(&it, shares)).unwrap_or_default()
            }
            _ => Number(calculate(operator, values)?),
        })
    }
}

fn calculate(operator: &str, values: &[TargetingOperand]) -> Option<f64> {
    let values = if let [only] = values { only.items() } else { values };
    let numbers: Vec<f64> =
        values.iter().map(TargetingOperand::to_number).collect::<Option<_>>()?;
    let step: fn(f64, f64) -> f64 = match (operator, &numbers[..]) {
        ("-", [only]) => return Some(-only),
        ("/", [only]) => return only.is_normal().then(|| only.recip()),
        ("%", _) => |left, right| left % right,
        ("*", _) => |left, right| left * right,
        ("+", _) => |left, right| left + right,
        ("-", _) => |left, right| left - right,
        ("/", _) => |left, right| left / right,
        ("max", _) => f64::max,
        ("min", _) => f64::min,
        _ => return None,
    };
    numbers.into_iter().reduce(step).filter(|it| it.is_finite())
}

/// Splits a text behind this many characters. A negative number counts from the end.
fn split<'a>(text: &'a str, position: &TargetingOperand) -> Option<(&'a str, &'a str)> {
    let position = position.to_integer()?;
    let count = usize::try_from(position.unsigned_abs()).ok()?;
    let count = if position < 0 { text.chars().count().saturating_sub(count) } else { count };
    Some(text.split_at(text.char_indices().nth(count).map_or(text.len(), |it| it.0)))
}

// Evaluation of a flag: the same variant for the same context, on every node.

/// The subject of an evaluation.
#[derive(Clone, Debug, Default)]
pub struct EvaluationContext {
    /// The id of the subject.
    pub targeting_key: Option<String>,
    /// Its attributes, that key among them, each with its value or with the items of its list.
    pub attributes: BTreeMap<String, Vec<AnyJson>>,
    /// The context with its nesting, as targeting reads it.
    pub whole: TargetingOperand,
    /// The time of the evaluation, in seconds since 1970.
    pub now_seconds: u32,
}

/// The result of an evaluation.
#[derive(Clone, Copy, Debug)]
pub struct FlagEvaluation<'a> {
    /// Without a variant the program uses its own default.
    pub variant: Option<&'a FlagVariant>,
    pub reason: EvaluationReason,
}

/// Why a variant was chosen.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum EvaluationReason {
    /// The flag has no rules.
    Static,
    Default,
    /// The targeting has failed, or has named no variant of the flag.
    Error,
    Disabled,
    TargetingMatch,
    /// A rule with a share fits.
    Split,
}

impl SetFlag {
    /// Chooses the variant. A context without a targeting key is in no share.
    pub fn evaluate(&self, context: &EvaluationContext) -> FlagEvaluation<'_> {
        if self.is_disabled {
            return FlagEvaluation {
                variant: self.disabled_variant(),
                reason: EvaluationReason::Disabled,
            };
        }
        let Some(expression) = &self.targeting else { return self.apply_rules(context) };
        match evaluate(&self.key, expression, context) {
            Some(Object(it)) if it.is_empty() => {
                self.choose(&self.default_variant, EvaluationReason::Static)
            }
            Some(Null) => self.choose(&self.default_variant, EvaluationReason::Default),
            Some(name) => self.choose(&name.to_text(), EvaluationReason::TargetingMatch),
            None => FlagEvaluation { variant: None, reason: EvaluationReason::Error },
        }
    }

    /// The variant while the flag is turned off. Its value is never `true`.
    fn disabled_variant(&self) -> Option<&FlagVariant> {
        let default = self.variants.iter().find(|it| it.name == self.default_variant);
        let off = || self.variants.iter().find(|it| it.value.text() == "false");
        default
            .filter(|it| it.value.text() != "true")
            .or_else(off)
            .filter(|_| self.targeting.is_none())
    }

    fn apply_rules(&self, context: &EvaluationContext) -> FlagEvaluation<'_> {
        // Salted by the flag, so that the same users are not the first to get everything.
        let percentile = context.targeting_key.as_ref().map(|subject| {
            let [a, b, c, d, ..] = sha256(format!("{}/{subject}", self.key).as_bytes());
            u32::from_be_bytes([a, b, c, d]) % 100
        });
        let rule = self.rules.iter().find(|rule| {
            rule.when.iter().all(|it| it.holds(context)) && percentile.unwrap_or(99) < rule.percent
        });
        let (name, reason) = match rule {
            None if self.rules.is_empty() => (&self.default_variant, EvaluationReason::Static),
            None => (&self.default_variant, EvaluationReason::Default),
            Some(rule) if rule.percent < 100 => (&rule.variant, EvaluationReason::Split),
            Some(rule) => (&rule.variant, EvaluationReason::TargetingMatch),
        };
        self.choose(name, reason)
    }

    fn choose(&self, name: &str, reason: EvaluationReason) -> FlagEvaluation<'_> {
        let variant = self.variants.iter().find(|it| it.name == name);
        FlagEvaluation {
            variant,
            reason: if variant.is_some() { reason } else { EvaluationReason::Error },
        }
    }
}

impl FlagCondition {
    fn holds(&self, context: &EvaluationContext) -> bool {
        // Values are compared as canonical JSON, which keeps integers of 64 bits exact. There `7.0` is `7` with a suffix.
        fn plain(value: &AnyJson) -> &str {
            value.text().strip_suffix(".0").unwrap_or(value.text())
        }
        let mut values = context.attributes.get(&self.attribute).into_iter().flatten();
        values.any(|value| self.one_of.iter().any(|it| plain(it) == plain(value)))
    }
}

// The operators `sem_ver` and `fractional`, which flagd adds to `JsonLogic`. Each returns nothing for unfit arguments.

/// A semantic version. The order of its fields gives the precedence of semver.org, item 11.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
struct SemanticVersion {
    numbers: [u64; 3],
    is_release: bool,
    prerelease: Vec<PrereleaseIdentifier>,
}

#[derive(Eq, Ord, PartialEq, PartialOrd)]
enum PrereleaseIdentifier {
    Number(u64),
    Word(String),
}

/// Compares two versions. `^` requires the same major version, and `~` for the same minor version too.
fn sem_ver(
    left: &TargetingOperand,
    operator: &TargetingOperand,
    right: &TargetingOperand,
) -> Option<bool> {
    let (left, right) =
        (SemanticVersion::parse(&left.to_text())?, SemanticVersion::parse(&right.to_text())?);
    match operator.as_text()? {
        "^" => Some(left.numbers[0] == right.numbers[0]),
        "~" => Some(left.numbers[..2] == right.numbers[..2]),
        other => satisfies(left.cmp(&right), other),
    }
}

/// Chooses among pairs of a variant and its weight. A subject gets the same one as in flagd.
fn fractional(subject: &str, shares: &[TargetingOperand]) -> Option<TargetingOperand> {
    let (mut ends, mut total) = (Vec::new(), 0_i32);
    for share in shares {
        let List(share) = share else { return None };
        let (variant, weight) = match &share[..] {
            [variant] => (variant, 1),
            [variant, weight @ Number(_)] => (variant, weight.to_integer()?.max(0)),
            _ => return None,
        };
        total = total.checked_add(i32::try_from(weight).ok()?)?;
        ends.push((i64::from(total), variant));
    }
    let bucket = (i64::from(murmur3(subject.as_bytes())) * i64::from(total)) >> 32;
    ends.into_iter().find(|it| bucket < it.0).map(|it| it.1.clone())
}

impl SemanticVersion {
    /// Also takes a `v` in front, and `1` or `1.2` for `1.0.0` or `1.2.0`.
    fn parse(text: &str) -> Option<Self> {
        let whole = text.strip_prefix(['v', 'V']).unwrap_or(text);
        let text = whole.split_once('+').map_or(whole, |it| it.0);
        let (core, suffix) = text.split_once('-').map_or((text, None), |it| (it.0, Some(it.1)));
        let mut numbers = core.split('.').map(number).collect::<Option<Vec<_>>>()?;
        if core == whole && numbers.len() < 3 {
            numbers.resize(3, 0);
        }
        let identifiers = suffix.into_iter().flat_map(|it| it.split('.')).map(|text| {
            if text.bytes().all(|it| it.is_ascii_digit()) {
                return number(text).map(PrereleaseIdentifier::Number);
            }
            let is_word = text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
            is_word.then(|| PrereleaseIdentifier::Word(text.to_owned()))
        });
        let prerelease = identifiers.collect::<Option<_>>()?;
        Some(Self { numbers: numbers.try_into().ok()?, is_release: suffix.is_none(), prerelease })
    }
}

/// Reads a number without leading zeros.
fn number(text: &str) -> Option<u64> {
    text.parse::<u64>().ok().filter(|_| text == "0" || !text.starts_with('0'))
}

/// Austin Appleby's `MurmurHash3` with 32 bits and the seed 0.
fn murmur3(bytes: &[u8]) -> u32 {
    let mut hash = 0_u32;
    for chunk in bytes.chunks(4) {
        let word = chunk.iter().rfold(0_u32, |word, byte| (word << 8) | u32::from(*byte));
        hash ^= word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
        if chunk.len() == 4 {
            hash = hash.rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64);
        }
    }
    hash ^= u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    hash = (hash ^ (hash >> 16)).wrapping_mul(0x85eb_ca6b);
    hash = (hash ^ (hash >> 13)).wrapping_mul(0xc2b2_ae35);
    hash ^ (hash >> 16)
}

// Values of targeting expressions, with the conversions that `JsonLogic` takes from JavaScript.

/// A value or an expression. All numbers are floats, so `7.0` is `7`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(untagged)]
pub enum TargetingOperand {
    /// Also represents a missing value.
    #[default]
    Null,
    Bool(bool),
    Number(f64),
    Text(String),
    List(Vec<TargetingOperand>),
    /// An object. In an expression it is one operator with its arguments.
    Object(BTreeMap<String, TargetingOperand>),
}

impl TargetingOperand {
    fn as_text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// Returns the items of a list, or else the value alone.
    fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { std::slice::from_ref(self) }
    }

    /// Follows a path of keys and indexes, such as `user.groups.0`.
    fn at(&self, path: &str) -> Option<&Self> {
        path.split_terminator('.').try_fold(self, |value, step| match value {
            Self::List(items) => items.get(step.parse::<usize>().ok()?),
            Self::Object(fields) => fields.get(step),
            Self::Null | Self::Bool(_) | Self::Number(_) | Self::Text(_) => None,
        })
    }

    fn is_truthy(&self) -> bool {
        match self {
            Self::Null => false,
            Self::Bool(it) => *it,
            Self::Number(it) => it.abs() > 0.0,
            Self::Text(it) => !it.is_empty(),
            Self::List(it) => !it.is_empty(),
            Self::Object(it) => !it.is_empty(),
        }
    }

    fn to_number(&self) -> Option<f64> {
        match self {
            Self::Null => Some(0.0),
            Self::Bool(it) => Some(f64::from(*it)),
            Self::Number(it) => Some(*it),
            Self::Text(it) if it.trim().is_empty() => Some(0.0),
            Self::Text(it) => it.trim().parse::<f64>().ok().filter(|it| it.is_finite()),
            Self::List(_) | Self::Object(_) => None,
        }
    }

    fn to_integer(&self) -> Option<i64> {
        self.to_text().parse().ok()
    }

    fn to_text(&self) -> String {
        match self {
            Self::Null => String::new(),
            Self::Bool(it) => it.to_string(),
            Self::Number(it) => it.to_string(),
            Self::Text(it) => it.clone(),
            Self::List(it) => it.iter().map(Self::to_text).collect::<Vec<_>>().join(","),
            Self::Object(_) => "[object Object]".to_owned(),
        }
    }

    /// Compares two strings as strings, and other values as numbers. None if they cannot be compared.
    fn compare(&self, operator: &str, other: &Self) -> Option<bool> {
        let order = match (self, other) {
            _ if matches!(operator, "===" | "!==") => {
                return Some((self == other) == (operator == "==="));
            }
            (Self::Text(left), Self::Text(right)) => left.cmp(right),
            (Self::Null, text @ Self::Text(_)) | (text @ Self::Text(_), Self::Null)
                if matches!(operator, "==" | "!=") || text.to_number().is_none() =>
            {
                return Some(operator == "!=");
            }
            _ => self.to_number()?.partial_cmp(&other.to_number()?)?,
        };
        satisfies(order, operator)
    }

    /// Estimates its memory, in bytes.
    fn bytes(&self) -> usize {
        /// Base size of every value, in bytes. It is fixed so that all platforms agree.
        const OWN_BYTES: usize = 32;

        let content: usize = match self {
            Self::Null | Self::Bool(_) | Self::Number(_) => 0,
            Self::Text(it) => it.len(),
            Self::List(it) => it.iter().map(Self::bytes).sum(),
            Self::Object(it) => it.iter().map(|(key, value)| key.len() + value.bytes()).sum(),
        };
        OWN_BYTES + content
    }
}

/// Whether an ordering satisfies a comparison operator.
fn satisfies(order: Ordering, operator: &str) -> Option<bool> {
    Some(match operator {
        "=" | "==" => order.is_eq(),
        "!=" => order.is_ne(),
        "<" => order.is_lt(),
        "<=" => order.is_le(),
        ">" => order.is_gt(),
        ">=" => order.is_ge(),
        _ => return None,
    })
}

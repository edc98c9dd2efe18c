//! Validation and interpreter of targeting: `JsonLogic` with the extensions of flagd.

use std::ops::RangeInclusive;

use crate::flags::evaluation::EvaluationContext;
use crate::flags::extensions::{fractional, sem_ver};
use crate::flags::operand::Operand::{self, Bool, List, Null, Number, Object, Text};
use crate::json::AnyJson;
use crate::syntax::{Checked, need};

/// Most bytes in all intermediate values of one evaluation. It bounds time and memory, whatever the context.
const WORK_BYTES_MAX: usize = 2 << 20;

const FIELD: &str = "targeting";

/// One evaluation. Its functions return `None` for values of a wrong type, and when the budget is spent.
struct Interpreter<'a> {
    flag: &'a str,
    context: &'a EvaluationContext,
    budget_bytes: usize,
}

/// Refuses unknown operators, and arguments that can never work.
pub(super) fn check(targeting: &AnyJson) -> Checked {
    let expression: Operand = serde_json::from_str(targeting.text()).unwrap_or_default();
    need(matches!(expression, Object(_)), FIELD, "an object of JsonLogic")?;
    check_expression(&expression)
}

/// Evaluates the targeting of a flag. `None` if that fails.
pub fn evaluate(flag: &str, targeting: &AnyJson, context: &EvaluationContext) -> Option<Operand> {
    let expression: Operand = serde_json::from_str(targeting.text()).ok()?;
    Interpreter { flag, context, budget_bytes: WORK_BYTES_MAX }.run(&expression, &context.whole)
}

fn check_expression(expression: &Operand) -> Checked {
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

impl Interpreter<'_> {
    fn run(&mut self, expression: &Operand, data: &Operand) -> Option<Operand> {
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

    fn run_all(&mut self, expressions: &[Operand], data: &Operand) -> Option<Vec<Operand>> {
        expressions.iter().map(|it| self.run(it, data)).collect()
    }

    /// Applies an operator. Those that are named here decide which of their arguments are evaluated.
    fn control(
        &mut self,
        operator: &str,
        arguments: &[Operand],
        data: &Operand,
    ) -> Option<Operand> {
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

    fn list(&mut self, expression: &Operand, data: &Operand) -> Option<Vec<Operand>> {
        let value = self.run(expression, data)?;
        if let List(items) = value { Some(items) } else { (!value.is_truthy()).then(Vec::new) }
    }

    /// Applies an operator to the values of its arguments.
    fn apply(&self, operator: &str, values: &[Operand], data: &Operand) -> Option<Operand> {
        let missing = |paths: &[Operand]| -> Vec<Operand> {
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
                let text =
                    |it: &Operand| if *it == Null { "null".to_owned() } else { it.to_text() };
                Text(values.iter().map(text).collect())
            }
            ("merge", _) => List(values.iter().flat_map(Operand::items).cloned().collect()),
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
                let key = data.at("targetingKey").and_then(Operand::as_text);
                let subject = key.filter(|it| !it.is_empty()).map(|it| [self.flag, it].concat());
                subject.and_then(|it| fractional(&it, shares)).unwrap_or_default()
            }
            _ => Number(calculate(operator, values)?),
        })
    }
}

fn calculate(operator: &str, values: &[Operand]) -> Option<f64> {
    let values = if let [only] = values { only.items() } else { values };
    let numbers: Vec<f64> = values.iter().map(Operand::to_number).collect::<Option<_>>()?;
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

/// Splits a text behind so many characters. A negative number counts from the end.
fn split<'a>(text: &'a str, position: &Operand) -> Option<(&'a str, &'a str)> {
    let position = position.to_integer()?;
    let count = usize::try_from(position.unsigned_abs()).ok()?;
    let count = if position < 0 { text.chars().count().saturating_sub(count) } else { count };
    Some(text.split_at(text.char_indices().nth(count).map_or(text.len(), |it| it.0)))
}

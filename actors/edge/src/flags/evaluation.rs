//! Evaluation of a flag: the same variant for the same context, on every node.

use std::collections::BTreeMap;

use entity::digest::sha256;

use crate::flags::api::{FlagCondition, FlagVariant, SetFlag};
use crate::flags::operand::Operand;
use crate::flags::targeting;
use crate::json::AnyJson;

/// The subject of an evaluation.
#[derive(Clone, Debug, Default)]
pub struct EvaluationContext {
    /// Names it.
    pub targeting_key: Option<String>,
    /// Its attributes, that key among them, each with its value or with the items of its list.
    pub attributes: BTreeMap<String, Vec<AnyJson>>,
    /// The context with its nesting, as targeting reads it.
    pub whole: Operand,
    /// The time of the evaluation, in seconds since 1970.
    pub now_seconds: u32,
}

/// The result of an evaluation.
#[derive(Clone, Copy, Debug)]
pub struct Evaluation<'a> {
    /// Which variant. Without one the program uses its own default.
    pub variant: Option<&'a FlagVariant>,
    /// Why.
    pub reason: Reason,
}

/// Why a variant was chosen.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Reason {
    /// The flag has no rules.
    Static,
    /// No rule fits.
    Default,
    /// The targeting has failed, or has named no variant of the flag.
    Error,
    /// The flag is disabled.
    Disabled,
    /// A rule fits.
    TargetingMatch,
    /// A rule with a share fits.
    Split,
}

impl SetFlag {
    /// Chooses the variant. A context without a targeting key is in no share.
    pub fn evaluate(&self, context: &EvaluationContext) -> Evaluation<'_> {
        if self.is_disabled {
            return Evaluation { variant: self.disabled_variant(), reason: Reason::Disabled };
        }
        let Some(expression) = &self.targeting else { return self.apply_rules(context) };
        match targeting::evaluate(&self.key, expression, context) {
            Some(Operand::Object(it)) if it.is_empty() => {
                self.choose(&self.default_variant, Reason::Static)
            }
            Some(Operand::Null) => self.choose(&self.default_variant, Reason::Default),
            Some(name) => self.choose(&name.to_text(), Reason::TargetingMatch),
            None => Evaluation { variant: None, reason: Reason::Error },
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

    fn apply_rules(&self, context: &EvaluationContext) -> Evaluation<'_> {
        // Salted by the flag, so that the same users are not the first to get everything.
        let percentile = context.targeting_key.as_ref().map(|subject| {
            let [a, b, c, d, ..] = sha256(format!("{}/{subject}", self.key).as_bytes());
            u32::from_be_bytes([a, b, c, d]) % 100
        });
        let rule = self.rules.iter().find(|rule| {
            rule.when.iter().all(|it| it.holds(context)) && percentile.unwrap_or(99) < rule.percent
        });
        let (name, reason) = match rule {
            None if self.rules.is_empty() => (&self.default_variant, Reason::Static),
            None => (&self.default_variant, Reason::Default),
            Some(rule) if rule.percent < 100 => (&rule.variant, Reason::Split),
            Some(rule) => (&rule.variant, Reason::TargetingMatch),
        };
        self.choose(name, reason)
    }

    fn choose(&self, name: &str, reason: Reason) -> Evaluation<'_> {
        let variant = self.variants.iter().find(|it| it.name == name);
        Evaluation { variant, reason: if variant.is_some() { reason } else { Reason::Error } }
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

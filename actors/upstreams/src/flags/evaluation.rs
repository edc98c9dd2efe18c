//! Evaluation of a flag: the same variant for the same context, on every node.

use std::collections::BTreeMap;

use entity::digest::sha256;

use crate::flags::api::{FlagCondition, FlagVariant, SetFlag};
use crate::json::AnyJson;

/// The subject of an evaluation.
#[derive(Clone, Debug, Default)]
pub struct EvaluationContext {
    /// Names it.
    pub targeting_key: Option<String>,
    /// Its attributes, that key among them, each with its value or with the items of its list.
    pub attributes: BTreeMap<String, Vec<AnyJson>>,
}

/// The result of an evaluation.
#[derive(Clone, Copy, Debug)]
pub struct Evaluation<'a> {
    /// Which variant.
    pub variant: &'a FlagVariant,
    /// Why.
    pub reason: Reason,
}

/// Why a variant was chosen.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Reason {
    /// No rule fits.
    Static,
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
        // Salted by the flag, so that the same users are not the first to get everything.
        let percentile = context.targeting_key.as_ref().map(|subject| {
            let [a, b, c, d, ..] = sha256(format!("{}/{subject}", self.key).as_bytes());
            u32::from_be_bytes([a, b, c, d]) % 100
        });
        let rule = self.rules.iter().find(|rule| {
            rule.when.iter().all(|it| it.holds(context)) && percentile.unwrap_or(99) < rule.percent
        });
        let (name, reason) = match rule {
            _ if self.is_disabled => (&self.default_variant, Reason::Disabled),
            None => (&self.default_variant, Reason::Static),
            Some(rule) if rule.percent < 100 => (&rule.variant, Reason::Split),
            Some(rule) => (&rule.variant, Reason::TargetingMatch),
        };
        let variant = self.variants.iter().find(|it| it.name == *name);
        Evaluation { variant: variant.expect("the catalog has checked it"), reason }
    }
}

impl FlagCondition {
    fn holds(&self, context: &EvaluationContext) -> bool {
        context
            .attributes
            .get(&self.attribute)
            .is_some_and(|all| all.iter().any(|it| self.one_of.contains(it)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    fn flag(percent: u32) -> SetFlag {
        let when = json!([{ "attribute": "plan", "one_of": ["pro", 7] }]);
        let rules =
            json!([{ "variant": "on", "when": when }, { "variant": "on", "percent": percent }]);
        from_value(json!({ "key": "a", "default_variant": "off", "rules": rules })).unwrap()
    }

    #[test]
    fn the_first_rule_that_fits_counts() {
        let cases = [
            (None, json!({}), Reason::Static),
            (None, json!({ "plan": ["pro"] }), Reason::TargetingMatch),
            (None, json!({ "plan": ["free", 7] }), Reason::TargetingMatch),
            (None, json!({ "plan": ["7"] }), Reason::Static),
            (Some("ann".to_owned()), json!({}), Reason::Split),
        ];
        for (targeting_key, attributes, expected) in cases {
            let context =
                EvaluationContext { targeting_key, attributes: from_value(attributes).unwrap() };
            assert_eq!(flag(99).evaluate(&context).reason, expected, "{context:?}");
        }
    }

    #[test]
    fn a_growing_share_keeps_its_subjects() {
        let chosen = |percent| {
            let flag = flag(percent);
            let context = |it: &u32| EvaluationContext {
                targeting_key: Some(it.to_string()),
                ..Default::default()
            };
            let is_on = |it: &u32| flag.evaluate(&context(it)).variant.name == "on";
            (0..2_000).filter(is_on).collect::<Vec<_>>()
        };
        let (few, more) = (chosen(10), chosen(30));
        assert!((160..240).contains(&few.len()) && (540..660).contains(&more.len()));
        assert!(few.iter().all(|it| more.contains(it)) && chosen(0).is_empty());
    }
}

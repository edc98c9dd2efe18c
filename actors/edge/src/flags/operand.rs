//! Values of targeting expressions, with the conversions that `JsonLogic` takes from JavaScript.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde::Deserialize;

/// A value or an expression. All numbers are floats, so `7.0` is `7`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(untagged)]
pub enum Operand {
    /// Also stands for what is missing.
    #[default]
    Null,
    /// True or false.
    Bool(bool),
    /// A number.
    Number(f64),
    /// A string.
    Text(String),
    /// An array.
    List(Vec<Operand>),
    /// An object. In an expression it is one operator with its arguments.
    Object(BTreeMap<String, Operand>),
}

impl Operand {
    pub(super) fn as_text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// Returns the items of a list, or else the value alone.
    pub(super) fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { std::slice::from_ref(self) }
    }

    /// Follows a path of keys and indexes, such as `user.groups.0`.
    pub(super) fn at(&self, path: &str) -> Option<&Self> {
        path.split_terminator('.').try_fold(self, |value, step| match value {
            Self::List(items) => items.get(step.parse::<usize>().ok()?),
            Self::Object(fields) => fields.get(step),
            Self::Null | Self::Bool(_) | Self::Number(_) | Self::Text(_) => None,
        })
    }

    pub(super) fn is_truthy(&self) -> bool {
        match self {
            Self::Null => false,
            Self::Bool(it) => *it,
            Self::Number(it) => it.abs() > 0.0,
            Self::Text(it) => !it.is_empty(),
            Self::List(it) => !it.is_empty(),
            Self::Object(it) => !it.is_empty(),
        }
    }

    pub(super) fn to_number(&self) -> Option<f64> {
        match self {
            Self::Null => Some(0.0),
            Self::Bool(it) => Some(f64::from(*it)),
            Self::Number(it) => Some(*it),
            Self::Text(it) if it.trim().is_empty() => Some(0.0),
            Self::Text(it) => it.trim().parse::<f64>().ok().filter(|it| it.is_finite()),
            Self::List(_) | Self::Object(_) => None,
        }
    }

    pub(super) fn to_integer(&self) -> Option<i64> {
        self.to_text().parse().ok()
    }

    pub(super) fn to_text(&self) -> String {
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
    pub(super) fn compare(&self, operator: &str, other: &Self) -> Option<bool> {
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
    pub(super) fn bytes(&self) -> usize {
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

/// Tells whether an order is what a comparison operator asks for.
pub(super) fn satisfies(order: Ordering, operator: &str) -> Option<bool> {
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

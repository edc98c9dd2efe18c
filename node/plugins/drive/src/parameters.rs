//! Query strings of the adapters.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use entity::Problem;
use gateway::adapter::AdapterRequest;
use gateway::problem::INVALID_INPUT;
use gateway::query::parameters;

/// The parameters of a request.
pub(crate) struct DriveQuery(BTreeMap<String, String>);

impl DriveQuery {
    /// Reads them, and refuses any but those with these names.
    pub(crate) fn of(request: &AdapterRequest, names: &[&str]) -> Result<Self, Problem> {
        Self::parse(request.head.uri.query().unwrap_or_default(), names)
    }

    /// As [`DriveQuery::of`], from the text of a query string or a form.
    pub(crate) fn parse(text: &str, names: &[&str]) -> Result<Self, Problem> {
        let all = parameters(text)?;
        match all.keys().find(|it| !names.contains(&it.as_str())) {
            None => Ok(Self(all)),
            Some(other) => {
                Err(INVALID_INPUT
                    .because(format!("Unknown parameter {other:?}; there are {names:?}.")))
            }
        }
    }

    pub(crate) fn get<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, Problem> {
        let wrong = |error| INVALID_INPUT.because(format!("Invalid parameter {name:?}: {error}."));
        self.0.get(name).map(|it| it.parse().map_err(wrong)).transpose()
    }

    pub(crate) fn need<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T, Problem> {
        self.get(name)?
            .ok_or_else(|| INVALID_INPUT.because(format!("The parameter {name:?} is missing.")))
    }
}

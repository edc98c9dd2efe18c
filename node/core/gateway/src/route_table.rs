//! Route table: finds the endpoint of a request without axum, whose extensions and boxed layers cost more than most
//! operations.
//!
//! It has every path of the axum router, in the same order and the same matcher, so both choose the same one.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::Method;
use percent_encoding::percent_decode_str;

use crate::serve::PathParts;

/// The values of methods at paths.
pub(crate) struct RouteTable<T> {
    /// Both map a path to its index in `methods`.
    matcher: matchit::Router<usize>,
    indices: BTreeMap<String, usize>,
    methods: Vec<Vec<(&'static str, Arc<T>)>>,
}

impl<T> RouteTable<T> {
    pub(crate) fn new() -> Self {
        Self { matcher: matchit::Router::new(), indices: BTreeMap::new(), methods: Vec::new() }
    }

    /// Adds a path that axum has accepted. Even without a value it takes precedence over less specific ones.
    pub(crate) fn add_path(&mut self, path: &str) {
        if !self.indices.contains_key(path) {
            self.matcher.insert(path, self.methods.len()).expect("axum has accepted the path");
            self.indices.insert(path.to_owned(), self.methods.len());
            self.methods.push(Vec::new());
        }
    }

    /// Sets the value of a method, unless the path was never added.
    pub(crate) fn add_method(&mut self, path: &str, method: &'static str, value: T) {
        if let Some(index) = self.indices.get(path) {
            self.methods[*index].push((method, Arc::new(value)));
        }
    }

    /// The value for a request, and its decoded path parameters.
    pub(crate) fn find(&self, method: &Method, path: &str) -> Option<(&Arc<T>, PathParts)> {
        let found = self.matcher.at(path).ok()?;
        let (_, value) = self.methods[*found.value].iter().find(|it| it.0 == method.as_str())?;
        let parts = found.params.iter().map(|(name, text)| {
            Some((name.to_owned(), percent_decode_str(text).decode_utf8().ok()?.into_owned()))
        });
        Some((value, parts.collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_most_specific_path_answers() {
        let mut table = RouteTable::new();
        for path in ["/a/{id}", "/a/of-part", "/a/{id}"] {
            table.add_path(path);
        }
        table.add_method("/a/{id}", "GET", ());
        let id = |text: &str| Some(Some(vec![("id".to_owned(), text.to_owned())]));
        let cases = [
            (Method::GET, "/a/7", id("7")),
            (Method::GET, "/a/x%2F+%C3%A9", id("x/+é")),
            (Method::GET, "/a/%FF", Some(None)),
            (Method::GET, "/a/of-part", None),
            (Method::GET, "/a/7/b", None),
            (Method::PUT, "/a/7", None),
            (Method::HEAD, "/a/7", None),
        ];
        for (method, path, expected) in cases {
            assert_eq!(table.find(&method, path).map(|it| it.1), expected, "{method} {path}");
        }
    }
}

//! Cross-origin requests: pages of other sites use a bucket as its CORS rules allow.
//!
//! A preflight has no signature. It names the account only if the URL is presigned or public.

use files::objects::api::CorsRule;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method};

/// A request of a page from another site.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CrossOrigin {
    origin: String,
    method: String,
    /// Headers that the page wants to send, in lower case.
    headers: Vec<String>,
    pub(crate) is_preflight: bool,
    /// The bucket in its path.
    pub bucket: String,
}

impl CrossOrigin {
    /// Reads a request. `None` if it is not from another site.
    pub fn of(head: &Parts) -> Option<Self> {
        let text = |name: HeaderName| Some(head.headers.get(name)?.to_str().ok()?.to_owned());
        let wanted = text(ACCESS_CONTROL_REQUEST_METHOD).filter(|_| head.method == Method::OPTIONS);
        let headers = text(ACCESS_CONTROL_REQUEST_HEADERS).unwrap_or_default();
        let headers = headers.split(',').map(|it| it.trim().to_ascii_lowercase());
        Some(Self {
            origin: text(ORIGIN)?,
            is_preflight: wanted.is_some(),
            method: wanted.unwrap_or_else(|| head.method.to_string()),
            headers: headers.filter(|it| !it.is_empty()).collect(),
            bucket: head.uri.path().split('/').nth(1)?.to_owned(),
        })
    }

    /// The first rule that allows the request.
    fn rule<'a>(&self, rules: &'a [CorsRule]) -> Option<&'a CorsRule> {
        rules.iter().find(|rule| {
            let allows = |header: &String| {
                rule.headers.iter().any(|it| fits(&it.to_ascii_lowercase(), header))
            };
            rule.origins.iter().any(|it| fits(it, &self.origin))
                && rule.methods.contains(&self.method)
                && self.headers.iter().all(allows)
        })
    }

    /// Adds the CORS headers, and returns whether the request is allowed.
    pub fn answer(&self, rules: &[CorsRule], headers: &mut HeaderMap) -> bool {
        headers.append(VARY, HeaderValue::from_static("Origin"));
        let Some(rule) = self.rule(rules) else { return false };
        let mut set = |name: HeaderName, text: String| {
            // A stored rule may not be a valid header value.
            if let Ok(value) = HeaderValue::from_bytes(text.as_bytes()) {
                headers.insert(name, value);
            }
        };
        let is_any = rule.origins.iter().any(|it| it == "*");
        set(ACCESS_CONTROL_ALLOW_ORIGIN, if is_any { "*".to_owned() } else { self.origin.clone() });
        set(ACCESS_CONTROL_EXPOSE_HEADERS, rule.exposed.join(", "));
        set(ACCESS_CONTROL_ALLOW_METHODS, rule.methods.join(", "));
        if self.is_preflight {
            set(ACCESS_CONTROL_ALLOW_HEADERS, self.headers.join(", "));
            if let Some(seconds) = rule.max_age_seconds {
                set(ACCESS_CONTROL_MAX_AGE, seconds.to_string());
            }
        }
        true
    }
}

/// Whether a text fits a pattern with at most one `*`, which matches anything.
fn fits(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == text,
        Some((before, behind)) => {
            text.len() >= before.len() + behind.len()
                && text.starts_with(before)
                && text.ends_with(behind)
        }
    }
}

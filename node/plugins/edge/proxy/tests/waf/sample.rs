//! Requests for the firewall and the oracle.

use std::path::Path;

use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use proxy::waf::{RuleSetFinding, WafExemptions, WafRequest, WafRuleSet};
use serde::Serialize;

pub(crate) const FORM: &str = "application/x-www-form-urlencoded";
pub(crate) const JSON: &str = "application/json";
pub(crate) const MULTIPART: &str = "multipart/form-data; boundary=edge";
pub(crate) const XML: &str = "application/xml";

/// The part of a request that carries a text.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum TextLocation {
    Cookie,
    Form,
    Json,
    Multipart,
    Path,
    Query,
    Text,
    Xml,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Sample {
    method: &'static str,
    target: String,
    headers: Vec<(&'static str, String)>,
    body: String,
}

/// Loads the rules of the tool `CRS`, and returns them with their folder.
pub(crate) fn rules() -> Option<(WafRuleSet, String)> {
    let folder = testkit::tool("ROOST_TEST_CRS")?;
    Some((WafRuleSet::load(Path::new(&folder)).expect("the rules load"), folder))
}

/// Returns one part of a multipart form.
pub(crate) fn part(parameters: &str, content: &str) -> String {
    format!("--edge\r\nContent-Disposition: form-data; {parameters}\r\n\r\n{content}\r\n")
}

impl Sample {
    pub(crate) fn get(target: &str) -> Self {
        let headers = [("host", "example.com"), ("user-agent", "Mozilla/5.0"), ("accept", "*/*")];
        let headers = headers.map(|(name, value)| (name, value.to_owned())).into();
        Self { method: "GET", target: target.into(), headers, body: String::new() }
    }

    pub(crate) fn post(content_type: &str, body: &str) -> Self {
        Self { method: "POST", body: body.into(), ..Self::get("/posts") }
            .header("content-type", content_type)
            .header("content-length", &body.len().to_string())
    }

    /// Returns a request with the text in a field named `body`.
    pub(crate) fn with(text: &str, place: TextLocation) -> Self {
        let encoded = utf8_percent_encode(text, NON_ALPHANUMERIC);
        match place {
            TextLocation::Cookie => Self::get("/").header("cookie", &format!("body={encoded}")),
            TextLocation::Form => Self::post(FORM, &format!("body={encoded}")),
            TextLocation::Json => {
                Self::post(JSON, &serde_json::json!({ "body": text }).to_string())
            }
            TextLocation::Multipart => {
                Self::post(MULTIPART, &(part("name=\"body\"", text) + "--edge--\r\n"))
            }
            TextLocation::Path => Self::get(&format!("/posts/{encoded}")),
            TextLocation::Query => Self::get(&format!("/posts?body={encoded}")),
            TextLocation::Text => Self::post("text/plain", text),
            TextLocation::Xml => {
                Self::post(XML, &format!("<a><b/><body><![CDATA[{text}]]></body></a>"))
            }
        }
    }

    pub(crate) fn method(self, method: &'static str) -> Self {
        Self { method, ..self }
    }

    pub(crate) fn header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub(crate) fn inspect(
        &self,
        rules: &WafRuleSet,
        exceptions: &WafExemptions<'_>,
    ) -> RuleSetFinding {
        let headers = self.headers.iter().map(|(name, value)| {
            (HeaderName::from_static(name), HeaderValue::from_str(value).expect("a valid header"))
        });
        let request = WafRequest {
            client: [192, 0, 2, 1].into(),
            method: self.method,
            target: &self.target,
            version: "HTTP/1.1",
            headers: &headers.collect::<HeaderMap>(),
            body: Some(self.body.as_bytes()),
        };
        rules.inspect(&request, exceptions)
    }
}

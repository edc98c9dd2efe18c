//! A request, and the variables that rules read of it.

use std::mem::take;
use std::net::IpAddr;

use http::HeaderMap;
use percent_encoding::percent_decode_str;
use zentinel_modsec::variables::RequestData;

use crate::waf::body::{self, UnparsableRequest};
use crate::waf::xml;

/// A request as the client sent it.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The client's address.
    pub client: IpAddr,
    /// The method, such as `GET`.
    pub method: &'a str,
    /// The path and the query, not decoded.
    pub target: &'a str,
    /// The protocol, such as `HTTP/1.1` or `HTTP/2.0`.
    pub version: &'a str,
    /// The headers. CRS requires `Host`, also for HTTP/2.
    pub headers: &'a HeaderMap,
    /// The [`Excerpt`](crate::waf::Excerpt) of the body, if it was read. One above [`BODY_BYTES_MAX`](crate::waf::BODY_BYTES_MAX) counts as unparsable.
    pub body: Option<&'a [u8]>,
}

/// What is exempt from inspection.
#[derive(Clone, Copy, Debug, Default)]
pub struct Exceptions<'a> {
    /// The query, form or JSON fields whose values are not inspected.
    ///
    /// A JSON field is a dotted path to a string, such as `post.body`. Arrays are transparent.
    pub free_text: &'a [String],
    /// The ids of rules that are not evaluated.
    pub rules_off: &'a [u32],
}

/// What rules read of a request.
pub(crate) struct Variables {
    pub(crate) request: RequestData,
    /// The source of the variable `XML`. It is apart, because the engine would offer its values as arguments too.
    pub(crate) document: RequestData,
}

impl Request<'_> {
    /// Parses the request. Free text is also removed from the raw target and body, which some rules read.
    pub(crate) fn variables(&self, free_text: &[String]) -> Variables {
        let mut data = RequestData::new();
        data.client_ip = self.client.to_canonical().to_string();
        data.set_method(self.method);
        data.set_protocol(self.version);
        match self.target.split_once('?') {
            Some((path, query)) => {
                data.set_uri(&format!("{path}?{}", body::redact_form(query, free_text)));
            }
            None => data.set_uri(self.target),
        }
        // CRS expects these two decoded, and the engine leaves them raw.
        for text in [&mut data.path, &mut data.uri] {
            *text = percent_decode_str(text).decode_utf8_lossy().into_owned();
        }
        for (name, value) in self.headers {
            data.add_header(name.as_str(), &String::from_utf8_lossy(value.as_bytes()));
        }
        if let Err(UnparsableRequest) =
            body::parse(&mut data, self.body.unwrap_or_default(), free_text)
        {
            data.body_error.get_or_insert_default();
        }
        let mut document = RequestData::new();
        if data.body_processor == xml::PROCESSOR {
            document.args_post = take(&mut data.args_post);
        }
        Variables { request: data, document }
    }
}

//! XML of `WebDAV`: bodies of requests, and responses with the status of several resources.

use std::io;

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use entity::Problem;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use roxmltree::{Document, Node, ParsingOptions};

use crate::session::BAD_REQUEST;

pub(super) const DAV: &str = "DAV:";

/// Most elements and texts of a body. It also bounds the recursion of the parser.
const NODES_MAX: u32 = 300;

const PROLOGUE: &str = "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n";

const TYPE: [(header::HeaderName, &str); 1] =
    [(header::CONTENT_TYPE, "application/xml; charset=utf-8")];

/// The name of a property.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct PropertyName {
    pub(super) namespace: String,
    pub(super) local: String,
}

impl PropertyName {
    pub(super) fn of(element: Node<'_, '_>) -> Self {
        let name = element.tag_name();
        Self {
            namespace: name.namespace().unwrap_or_default().to_owned(),
            local: name.name().to_owned(),
        }
    }

    /// An empty element with this name.
    pub(super) fn element(&self) -> String {
        format!("<{} xmlns=\"{}\"/>", self.local, escape(&self.namespace))
    }
}

/// Parses a body whose root has this name. Document types, and with them entities, are refused.
pub(super) fn parse<'a>(body: &'a [u8], root: &str) -> Result<Document<'a>, Problem> {
    let wrong =
        |why: String| BAD_REQUEST.because(format!("The body is no `{root}` of WebDAV: {why}."));
    let text = str::from_utf8(body).map_err(|it| wrong(it.to_string()))?;
    let options = ParsingOptions { nodes_limit: NODES_MAX, ..ParsingOptions::default() };
    let document =
        Document::parse_with_options(text, options).map_err(|it| wrong(it.to_string()))?;
    // Namespaces in XML, 3: a prefix has no empty namespace.
    if document
        .descendants()
        .flat_map(|it| it.namespaces())
        .any(|it| it.name().is_some() && it.uri().is_empty())
    {
        return Err(wrong("a prefix has an empty namespace".to_owned()));
    }
    let is_expected = document.root_element().has_tag_name((DAV, root));
    is_expected.then_some(document).ok_or_else(|| wrong("its root has another name".to_owned()))
}

/// The first element with this name in `parent`.
pub(super) fn child<'a, 'b>(parent: Node<'a, 'b>, name: &str) -> Option<Node<'a, 'b>> {
    parent.children().find(|it| it.has_tag_name((DAV, name)))
}

/// The elements in the `prop` of `parent`.
pub(super) fn properties<'a, 'b>(parent: Node<'a, 'b>) -> impl Iterator<Item = Node<'a, 'b>> {
    child(parent, "prop").into_iter().flat_map(|it| it.children()).filter(Node::is_element)
}

/// An element or a text as XML that needs no declarations around it.
pub(super) fn standalone(node: Node<'_, '_>) -> String {
    if !node.is_element() {
        return escape(node.text().filter(|_| node.is_text()).unwrap_or_default());
    }
    let attribute = |(at, it): (usize, roxmltree::Attribute<'_, '_>)| {
        let (name, value) = (it.name(), escape(it.value()));
        match it.namespace() {
            None => format!(" {name}=\"{value}\""),
            Some(roxmltree::NS_XML_URI) => format!(" xml:{name}=\"{value}\""),
            Some(namespace) => {
                format!(" xmlns:a{at}=\"{}\" a{at}:{name}=\"{value}\"", escape(namespace))
            }
        }
    };
    let attributes: String = node.attributes().enumerate().map(attribute).collect();
    let (PropertyName { namespace, local }, inner) =
        (PropertyName::of(node), node.children().map(standalone).collect::<String>());
    format!("<{local} xmlns=\"{}\"{attributes}>{inner}</{local}>", escape(&namespace))
}

pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
        .replace('\r', "&#13;")
}

/// The entry of one resource in a `multistatus`.
pub(super) fn about(href: &str, inner: &str) -> String {
    format!("<D:response><D:href>{href}</D:href>{inner}</D:response>\n")
}

pub(super) fn status(status: StatusCode) -> String {
    format!("<D:status>HTTP/1.1 {status}</D:status>")
}

/// Properties with one status; nothing if there are none.
pub(super) fn propstat(elements: &str, code: StatusCode) -> String {
    if elements.is_empty() {
        return String::new();
    }
    format!("<D:propstat><D:prop>{elements}</D:prop>{}</D:propstat>", status(code))
}

/// A response whose body is one element.
pub(super) fn document(code: StatusCode, root: &str, inner: &str) -> Response {
    (code, TYPE, format!("{PROLOGUE}<D:{root} xmlns:D=\"DAV:\">{inner}</D:{root}>\n"))
        .into_response()
}

/// A `multistatus` of pages. If the first one fails, that is the response; if a later one does, the response breaks off, so
/// that no client takes it for the whole folder.
pub(super) async fn multistatus(
    pages: impl Stream<Item = Result<(String, bool), Problem>> + Send + 'static,
) -> Result<Response, Problem> {
    let mut pages = pages.boxed();
    let (first, is_last) = pages.try_next().await?.expect("there is a page");
    if is_last {
        return Ok(document(StatusCode::MULTI_STATUS, "multistatus", &first));
    }
    let begin = stream::iter([Ok(format!("{PROLOGUE}<D:multistatus xmlns:D=\"DAV:\">{first}"))]);
    let end = stream::iter([Ok("</D:multistatus>\n".to_owned())]);
    let all =
        begin.chain(pages.map_ok(|it| it.0).map_err(|it| io::Error::other(it.detail))).chain(end);
    Ok((StatusCode::MULTI_STATUS, TYPE, Body::from_stream(all.map_ok(Bytes::from))).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_bodies_are_refused() {
        let deep = format!("<propfind xmlns=\"DAV:\">{}", "<a>".repeat(20_000));
        let entities = "<!DOCTYPE a [<!ENTITY b \"c\">]><propfind xmlns=\"DAV:\">&b;</propfind>";
        for body in [
            &deep,
            entities,
            "<propfind/>",
            "<propfind xmlns=\"DAV:\"><a:b xmlns:a=\"\"/></propfind>",
        ] {
            assert_eq!(
                parse(body.as_bytes(), "propfind").unwrap_err().class,
                BAD_REQUEST,
                "{body:.60}"
            );
        }
    }

    #[test]
    fn elements_take_their_namespaces_along() {
        let body = b"<D:set xmlns:D=\"DAV:\" xmlns:z=\"urn:z\"><z:a z:b=\"&lt;\" xml:lang=\"ko\">&amp;<c/></z:a></D:set>";
        let found = standalone(parse(body, "set").unwrap().root_element().first_child().unwrap());
        assert_eq!(
            found,
            "<a xmlns=\"urn:z\" xmlns:a0=\"urn:z\" a0:b=\"&lt;\" xml:lang=\"ko\">&amp;<c xmlns=\"\"></c></a>"
        );
    }
}

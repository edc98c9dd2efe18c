//! The formats of bodies, and the choice of their parser.

use zentinel_modsec::variables::{Collection as _, RequestData};

use crate::waf::limits::{
    ARGUMENT_BYTES_MAX, ARGUMENTS_MAX, BODY_BYTES_MAX, DOCUMENT_ARGUMENTS_MAX, UnparsableRequest,
    require,
};
use crate::waf::{json, multipart, xml};

pub(crate) enum BodyFormat {
    Form,
    Json,
    Multipart,
    Text,
    Xml,
}

/// Returns whether bodies of this `Content-Type` are inspected: JSON, forms, multipart forms, XML, text, or none given.
pub fn inspects_body(content_type: Option<&str>) -> bool {
    BodyFormat::of(content_type.unwrap_or_default()).is_some()
}

/// Adds the body and its arguments to the variables.
pub(crate) fn parse(
    data: &mut RequestData,
    body: &[u8],
    free_text: &[String],
) -> Result<(), UnparsableRequest> {
    let content_type = match data.headers.get("content-type").as_deref() {
        None => String::new(),
        Some([one]) => (*one).to_owned(),
        Some(_) => return Err(UnparsableRequest),
    };
    require(body.len() <= BODY_BYTES_MAX)?;
    let format = BodyFormat::of(&content_type).filter(|_| !body.is_empty());
    let text = String::from_utf8_lossy(body);
    let parsed = format.map_or(Ok(()), |it| it.parse(data, &content_type, &text, free_text));

    let arguments = data.all_args();
    let bytes: usize = arguments.iter().map(|(name, value)| name.len() + value.len()).sum();
    let is_document = ["JSON", xml::PROCESSOR].contains(&data.body_processor.as_str());
    let count_max = if is_document { DOCUMENT_ARGUMENTS_MAX } else { ARGUMENTS_MAX };
    if arguments.len() > count_max || bytes > ARGUMENT_BYTES_MAX {
        data.args_get.clear();
        data.args_post.clear();
        return Err(UnparsableRequest);
    }
    parsed
}

/// Empties the free text values of a query or form, and leaves the rest as it was sent.
pub(crate) fn redact_form(form: &str, free_text: &[String]) -> String {
    let is_free = |name: &str| {
        form_urlencoded::parse(name.as_bytes())
            .any(|(name, _)| free_text.iter().any(|it| *it == name))
    };
    let pairs = form.split('&').map(|pair| match pair.split_once('=') {
        Some((name, _)) if is_free(name) => &pair[..=name.len()],
        _ => pair,
    });
    pairs.collect::<Vec<_>>().join("&")
}

impl BodyFormat {
    pub(crate) fn of(content_type: &str) -> Option<Self> {
        let lowercase = content_type.trim().to_ascii_lowercase();
        let media = lowercase.split([';', ',', ' ', '\t']).next().unwrap_or_default();
        let has = |word| media.contains(word);
        match media.split_once('/').unwrap_or((media, "")) {
            // These are streams of messages, whatever the encoding of each.
            ("application", _)
                if ["grpc", "connect+", "ndjson", "jsonl", "json-seq"].into_iter().any(has) =>
            {
                None
            }
            ("application", "x-www-form-urlencoded") => Some(Self::Form),
            ("application" | "text", _) if has("json") => Some(Self::Json),
            ("application" | "text", kind) if kind == "xml" || kind.ends_with("+xml") => {
                Some(Self::Xml)
            }
            ("multipart", "form-data") => Some(Self::Multipart),
            ("text" | "", _) => Some(Self::Text),
            _ => None,
        }
    }

    fn parse(
        self,
        data: &mut RequestData,
        content_type: &str,
        text: &str,
        free_text: &[String],
    ) -> Result<(), UnparsableRequest> {
        match self {
            Self::Form => {
                data.body_processor = "URLENCODED".into();
                data.body = redact_form(text, free_text).into();
                data.parse_form_body();
            }
            Self::Json => json::parse(data, text, free_text)?,
            Self::Multipart => multipart::parse(data, content_type, text, free_text)?,
            // Many servers read JSON whatever its declared type.
            Self::Text if json::parse(data, text, free_text).is_ok() => {}
            Self::Text => {
                data.body = text.into();
                // Some servers read a body without a type as a form.
                if !content_type.trim().to_ascii_lowercase().starts_with("text/") {
                    data.args_post.add("text".into(), text.into());
                }
            }
            Self::Xml => xml::parse(data, text)?,
        }
        Ok(())
    }
}

//! The body parsers, and the limits that bound the work for one request.

use std::mem::take;
use std::sync::LazyLock;

use regex::Regex;
use zentinel_modsec::variables::{Collection, RequestData};

use crate::json;

/// Longest body that is inspected, in bytes. CPU time grows with the length.
pub const BODY_BYTES_MAX: usize = 128 * 1024;

/// Most arguments of the query and the body together. Each is tested by about a hundred rules.
const ARGUMENTS_MAX: usize = 4096;

/// Most bytes in all names and values. Nested names repeat their parents, so they can outgrow the body.
pub(crate) const ARGUMENT_BYTES_MAX: usize = 4 * BODY_BYTES_MAX;

/// A part's `Content-Disposition` that all parsers read alike.
static DISPOSITION: LazyLock<Regex> = LazyLock::new(|| {
    let name = r#"name=("[^";\\]*"|[^"'; ]+)"#;
    let file = r#"filename=("[^"]+"|[^"; ]+)(; *filename\*=[^"; ]+)?"#;
    let pattern = format!("(?i)^content-disposition: *form-data; *{name}(; *{file})?$");
    Regex::new(&pattern).expect("the pattern is valid")
});

/// An XML element without content, which the engine takes for an unclosed one.
static EMPTY_ELEMENT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"<([^\s<>/!?]+)([^<>]*)/>").expect("the pattern is valid"));

/// A request that is malformed, ambiguous or above a limit.
pub(crate) struct Unparsable;

enum Format {
    Form,
    Json,
    Multipart,
    Text,
    Xml,
}

/// Tells whether bodies of this `Content-Type` are inspected: JSON, forms, multipart forms, XML, text, or none given.
pub fn inspects_body(content_type: Option<&str>) -> bool {
    Format::of(content_type.unwrap_or_default()).is_some()
}

/// Adds the body and its arguments to the variables.
pub(crate) fn parse(
    data: &mut RequestData,
    body: &[u8],
    free_text: &[String],
) -> Result<(), Unparsable> {
    let content_type = match data.headers.get("content-type").as_deref() {
        None => String::new(),
        Some([one]) => (*one).to_owned(),
        Some(_) => return Err(Unparsable),
    };
    require(body.len() <= BODY_BYTES_MAX)?;
    let format = Format::of(&content_type).filter(|_| !body.is_empty());
    let text = String::from_utf8_lossy(body);
    let parsed = format.map_or(Ok(()), |it| it.parse(data, &content_type, &text, free_text));

    let arguments = data.all_args();
    let bytes: usize = arguments.iter().map(|(name, value)| name.len() + value.len()).sum();
    if arguments.len() > ARGUMENTS_MAX || bytes > ARGUMENT_BYTES_MAX {
        data.args_get.clear();
        data.args_post.clear();
        return Err(Unparsable);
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

pub(crate) fn require(condition: bool) -> Result<(), Unparsable> {
    condition.then_some(()).ok_or(Unparsable)
}

impl Format {
    fn of(content_type: &str) -> Option<Self> {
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
    ) -> Result<(), Unparsable> {
        match self {
            Self::Form => {
                data.body_processor = "URLENCODED".into();
                data.body = redact_form(text, free_text).into();
                data.parse_form_body();
            }
            Self::Json => json::parse(data, text, free_text)?,
            Self::Multipart => parse_multipart(data, content_type, text, free_text)?,
            // Many servers read JSON whatever its declared type.
            Self::Text if json::parse(data, text, free_text).is_ok() => {}
            Self::Text => {
                data.body = text.into();
                data.args_post.add("text".into(), text.into());
            }
            Self::Xml => parse_xml(data, text)?,
        }
        Ok(())
    }
}

/// Parses a multipart form. The engine skips what it does not understand, so the framing is checked here.
fn parse_multipart(
    data: &mut RequestData,
    content_type: &str,
    text: &str,
    free_text: &[String],
) -> Result<(), Unparsable> {
    let parameters = content_type.split(';').filter_map(|it| it.trim().split_once('='));
    let boundaries: Vec<_> =
        parameters.filter(|it| it.0.to_ascii_lowercase().starts_with("boundary")).collect();
    let [(_, boundary)] = boundaries[..] else { return Err(Unparsable) };
    let delimiter = format!("--{}", boundary.trim().trim_matches('"'));
    let sections: Vec<_> = text.split(&delimiter).collect();
    let [_preamble, parts @ .., end] = &sections[..] else { return Err(Unparsable) };
    require(end.trim_end() == "--" && parts.len() <= ARGUMENTS_MAX)?;
    require(parts.iter().all(|it| it.starts_with("\r\n") && it.ends_with("\r\n")))?;

    // Many servers take a part with an empty file name for a field.
    data.body = text.replace("; filename=\"\"\r\n", "\r\n").into();
    let is_parsed = data.parse_multipart_body(content_type);
    // The raw body holds free text and the contents of files, neither of which is inspected.
    data.body.clear();
    for (name, value) in take(&mut data.args_post).all() {
        let value = if free_text.iter().any(|it| it == name) { "" } else { value };
        data.args_post.add(name.into(), value.into());
    }

    let mut dispositions = data.multipart_part_headers.all();
    dispositions.retain(|(_, line)| line.to_ascii_lowercase().contains("content-disposition"));
    require(is_parsed && data.args_post.count() + data.files.count() == parts.len())?;
    require(
        dispositions.len() == parts.len()
            && dispositions.iter().all(|it| DISPOSITION.is_match(it.1)),
    )
}

fn parse_xml(data: &mut RequestData, text: &str) -> Result<(), Unparsable> {
    /// Longest element name, in bytes. The engine copies it into the name of every value below it.
    const NAME_BYTES_MAX: usize = 128;

    let tags = text.split('<').skip(1).filter(|it| !it.starts_with('!'));
    let mut names = tags.filter_map(|it| it.split([' ', '\t', '\r', '\n', '>']).next());
    require(names.all(|it| it.len() <= NAME_BYTES_MAX))?;
    data.body = EMPTY_ELEMENT.replace_all(text, "<$1$2></$1>").into_owned().into();
    require(data.parse_xml_body().is_ok())
}

//! The XML body parser. As in `ModSecurity`, rules read the text of the whole document and the values of attributes.

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use zentinel_modsec::variables::RequestData;

use crate::waf::limits::{UnparsableRequest, require};

/// The value of `REQBODY_PROCESSOR`.
pub(crate) const PROCESSOR: &str = "XML";

/// Adds the values under the names by which the engine finds them. Entities of the document's own are refused.
pub(crate) fn parse(data: &mut RequestData, text: &str) -> Result<(), UnparsableRequest> {
    data.body_processor = PROCESSOR.into();
    data.body = text.into();
    let (mut reader, mut content, mut depth) = (Reader::from_str(text), String::new(), 0_usize);
    loop {
        match reader.read_event().or(Err(UnparsableRequest))? {
            Event::Start(element) => {
                depth += 1;
                add_attributes(data, &element)?;
            }
            Event::Empty(element) => add_attributes(data, &element)?,
            Event::End(_) => depth = depth.checked_sub(1).ok_or(UnparsableRequest)?,
            Event::Text(it) if depth == 0 => require(it.trim_ascii().is_empty())?,
            Event::Text(it) => content.push_str(&it),
            Event::CData(it) => content.push_str(&it),
            Event::GeneralRef(name) => {
                let reference = format!("&{};", &*name);
                content.push_str(&unescape(&reference).or(Err(UnparsableRequest))?);
            }
            Event::Comment(_) | Event::Decl(_) | Event::DocType(_) | Event::PI(_) => {}
            Event::Eof => break,
        }
    }
    data.args_post.add("xml.*".into(), content);
    require(depth == 0)
}

fn add_attributes(
    data: &mut RequestData,
    element: &BytesStart<'_>,
) -> Result<(), UnparsableRequest> {
    // Duplicates are inspected like the others.
    for attribute in element.attributes().with_checks(false) {
        let attribute = attribute.or(Err(UnparsableRequest))?;
        if attribute.key.as_namespace_binding().is_none() {
            let value = unescape(&attribute.value).or(Err(UnparsableRequest))?;
            data.args_post.add("xml..@*".into(), value.into_owned());
        }
    }
    Ok(())
}

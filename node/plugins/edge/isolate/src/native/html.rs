//! HTML rewriting. A rewriter reports each token that has a handler, and applies the next list of edits to it.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use encoding_rs::Encoding;
use lol_html::html_content::{
    Comment, ContentType, Doctype, DocumentEnd, Element, EndTag, TextChunk,
};
use lol_html::{
    AsciiCompatibleEncoding, DocumentContentHandlers, ElementContentHandlers, HandlerResult,
    HtmlRewriter, MemorySettings, Selector, Settings,
};
use rquickjs::convert::List;
use rquickjs::function::MutFn;
use rquickjs::{Ctx, Function, Object, Result};
use serde_json::{Value, json};

use super::values::{JsBytes, ViaJson, define, type_error};

/// Most memory for an unfinished tag and the open elements.
const PARSER_BYTES_MAX: usize = 3 << 20;

/// A selector, or none for the document, and the kind of token.
type RewriteRule = (Option<String>, String);

/// The name of a method, its text, and either a content type or the value of an attribute.
type RewriteEdit = (String, String, String);

pub(super) fn install<'js>(native: &Object<'js>) -> Result<()> {
    define(native, "checkSelector", |ctx: Ctx<'js>, text: String| selector(&ctx, &text).map(drop))?;
    define(
        native,
        "rewriter",
        |ctx: Ctx<'js>, rules: ViaJson<Vec<RewriteRule>>, charset: String| {
            rewriter(ctx, &rules.0, &charset)
        },
    )
}

fn selector(ctx: &Ctx<'_>, text: &str) -> Result<Selector> {
    text.parse().map_err(|it| type_error(ctx, it))
}

/// Returns a function that takes a chunk, or `undefined` at the end, and edits. It returns the tokens and the output.
fn rewriter<'js>(ctx: Ctx<'js>, rules: &[RewriteRule], charset: &str) -> Result<Function<'js>> {
    let encoding = Encoding::for_label(charset.as_bytes()).and_then(AsciiCompatibleEncoding::new);
    let encoding =
        encoding.ok_or_else(|| type_error(&ctx, format!("HTML in {charset} is not supported")))?;
    let memory = MemorySettings::new().with_max_allowed_memory_usage(PARSER_BYTES_MAX);
    let mut settings = Settings::new().with_encoding(encoding).with_memory_settings(memory);
    let pass = Rc::new(RewritePass::default());
    for (rule, (scope, kind)) in rules.iter().enumerate() {
        let on = RewriteHandler { pass: Rc::clone(&pass), rule };
        settings = if let Some(scope) = scope {
            let handlers = ElementContentHandlers::default();
            let handlers = match &**kind {
                "comments" => handlers.comments(move |it: &mut Comment<'_>| on.comment(it)),
                "text" => handlers.text(move |it: &mut TextChunk<'_>| on.text(it)),
                _ => handlers.element(move |it: &mut Element<'_, '_>| on.element(it)),
            };
            settings.append_element_content_handler((Cow::Owned(selector(&ctx, scope)?), handlers))
        } else {
            let handlers = DocumentContentHandlers::default();
            settings.append_document_content_handler(match &**kind {
                "comments" => handlers.comments(move |it: &mut Comment<'_>| on.comment(it)),
                "text" => handlers.text(move |it: &mut TextChunk<'_>| on.text(it)),
                "doctype" => handlers.doctype(move |it: &mut Doctype<'_>| {
                    on.report(json!({ "name": it.name(), "publicId": it.public_id(), "systemId": it.system_id() }));
                    Ok(())
                }),
                _ => handlers.end(move |it: &mut DocumentEnd<'_>| {
                    for edit in on.report(json!({})) {
                        it.append(&edit.1, content_type(&edit));
                    }
                    Ok(())
                }),
            })
        };
    }
    let sink = Rc::clone(&pass);
    let mut rewriter =
        Some(HtmlRewriter::new(settings, move |it: &[u8]| sink.output.borrow_mut().extend(it)));
    let step =
        move |ctx: Ctx<'_>, chunk: Option<JsBytes>, edits: ViaJson<VecDeque<Vec<RewriteEdit>>>| {
            pass.edits.replace(edits.0);
            let mut running =
                rewriter.take().ok_or_else(|| type_error(&ctx, "The document has ended"))?;
            let result = match chunk {
                Some(chunk) => running.write(&chunk).map(|()| rewriter = Some(running)),
                None => running.end(),
            };
            result.map_err(|it| type_error(&ctx, it))?;
            Result::Ok(List((ViaJson(pass.tokens.take()), JsBytes(pass.output.take()))))
        };
    Function::new(ctx, MutFn::new(step))
}

#[derive(Default)]
struct RewritePass {
    edits: RefCell<VecDeque<Vec<RewriteEdit>>>,
    tokens: RefCell<Vec<(usize, Value)>>,
    output: RefCell<Vec<u8>>,
    /// Numbers the reported elements, so that an end tag can name its element.
    element_count: Cell<u64>,
}

#[derive(Clone)]
struct RewriteHandler {
    pass: Rc<RewritePass>,
    rule: usize,
}

/// Applies an edit that all kinds of token have, though through no common trait.
macro_rules! apply {
    ($token:ident, $edit:ident) => {
        match &*$edit.0 {
            "after" => $token.after(&$edit.1, content_type(&$edit)),
            "before" => $token.before(&$edit.1, content_type(&$edit)),
            "remove" => $token.remove(),
            "replace" => $token.replace(&$edit.1, content_type(&$edit)),
            _ => return Err("unknown edit".into()),
        }
    };
}

impl RewriteHandler {
    fn report(&self, token: Value) -> Vec<RewriteEdit> {
        self.pass.tokens.borrow_mut().push((self.rule, token));
        self.pass.edits.borrow_mut().pop_front().unwrap_or_default()
    }

    fn element(&self, element: &mut Element<'_, '_>) -> HandlerResult {
        let id = self.pass.element_count.replace(self.pass.element_count.get() + 1);
        let attributes: Vec<_> =
            element.attributes().iter().map(|it| [it.name(), it.value()]).collect();
        let token = json!({
            "at": element.source_location().bytes().start,
            "attributes": attributes,
            "id": element.can_have_content().then_some(id),
            "name": element.tag_name(),
            "namespace": element.namespace_uri(),
        });
        for edit in self.report(token) {
            match &*edit.0 {
                "append" => element.append(&edit.1, content_type(&edit)),
                "name" => element.set_tag_name(&edit.1)?,
                "prepend" => element.prepend(&edit.1, content_type(&edit)),
                "removeAndKeepContent" => element.remove_and_keep_content(),
                "removeAttribute" => element.remove_attribute(&edit.1),
                "setAttribute" => element.set_attribute(&edit.1, &edit.2)?,
                "setInnerContent" => element.set_inner_content(&edit.1, content_type(&edit)),
                _ => apply!(element, edit),
            }
        }
        if let Some(handlers) = element.end_tag_handlers() {
            let on = self.clone();
            handlers.push(Box::new(move |tag| on.end_tag(tag, id)));
        }
        Ok(())
    }

    fn end_tag(&self, tag: &mut EndTag<'_>, id: u64) -> HandlerResult {
        for edit in self.report(json!({ "closes": id, "name": tag.name() })) {
            match &*edit.0 {
                "name" => tag.set_name(edit.1),
                _ => apply!(tag, edit),
            }
        }
        Ok(())
    }

    fn comment(&self, comment: &mut Comment<'_>) -> HandlerResult {
        let at = comment.source_location().bytes().start;
        for edit in self.report(json!({ "at": at, "text": comment.text() })) {
            match &*edit.0 {
                "text" => comment.set_text(&edit.1)?,
                _ => apply!(comment, edit),
            }
        }
        Ok(())
    }

    fn text(&self, chunk: &mut TextChunk<'_>) -> HandlerResult {
        let (at, is_last) =
            (format!("{:?}", chunk.source_location().bytes()), chunk.last_in_text_node());
        for edit in self.report(json!({ "at": at, "isLast": is_last, "text": chunk.as_str() })) {
            apply!(chunk, edit);
        }
        Ok(())
    }
}

fn content_type(edit: &RewriteEdit) -> ContentType {
    if edit.2 == "html" { ContentType::Html } else { ContentType::Text }
}

//! The text encodings of the Encoding standard.

use encoding_rs::{DecoderResult, Encoding};
use rquickjs::function::MutFn;
use rquickjs::{Ctx, Function, Object, Result};

use super::values::{JsBytes, define, type_error};

pub(super) fn install<'js>(native: &Object<'js>) -> Result<()> {
    define(native, "encode", |it: JsBytes| it)?;
    define(native, "decode", |it: JsBytes| String::from_utf8_lossy(&it).into_owned())?;
    define(native, "encodingName", |label: JsBytes| {
        Encoding::for_label_no_replacement(&label).map(|it| it.name().to_lowercase())
    })?;
    define(native, "decoder", |ctx: Ctx<'js>, options: Object<'js>| decoder(ctx, &options))
}

/// Returns a function that decodes the chunks of one text, with the options of a `TextDecoder`.
fn decoder<'js>(ctx: Ctx<'js>, options: &Object<'js>) -> Result<Function<'js>> {
    let (label, is_fatal): (JsBytes, bool) = (options.get("encoding")?, options.get("fatal")?);
    let encoding =
        Encoding::for_label(&label).ok_or_else(|| type_error(&ctx, "Unknown encoding"))?;
    let mut decoder = if options.get("ignoreBOM")? {
        encoding.new_decoder_without_bom_handling()
    } else {
        encoding.new_decoder_with_bom_removal()
    };
    let decode = move |chunk: JsBytes, is_last: bool| {
        let mut text = String::with_capacity(decoder.max_utf8_buffer_length(chunk.len())?);
        let is_decoded = if is_fatal {
            decoder.decode_to_string_without_replacement(&chunk, &mut text, is_last).0
                == DecoderResult::InputEmpty
        } else {
            decoder.decode_to_string(&chunk, &mut text, is_last).1 == chunk.len()
        };
        is_decoded.then_some(text)
    };
    Function::new(ctx, MutFn::new(decode))
}

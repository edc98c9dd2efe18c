//! The values that pass between JavaScript and native functions.

use std::fmt::Display;
use std::ops::Deref;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rquickjs::function::{IntoJsFunc, This};
use rquickjs::{
    Ctx, Error, Exception, FromJs, Function, IntoJs, Object, Result, TypedArray, Value,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A `Uint8Array`. As an argument it may also be a string, which is taken as its UTF-8.
pub(crate) struct JsBytes(pub(crate) Vec<u8>);

impl<'js> FromJs<'js> for JsBytes {
    fn from_js(ctx: &Ctx<'js>, value: Value<'js>) -> Result<Self> {
        let Some(array) = value.as_object() else {
            return Ok(Self(String::from_js(ctx, value)?.into_bytes()));
        };
        // Safe code cannot borrow the memory of an array, and this is the fastest copy that the engine offers.
        let encode: Function<'js> = array.get("toBase64")?;
        let text: String = encode.call((This(array.clone()),))?;
        STANDARD.decode(text).map(Self).map_err(|it| Exception::throw_type(ctx, &it.to_string()))
    }
}

impl<'js> IntoJs<'js> for JsBytes {
    fn into_js(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        // A copy counts against the memory limit; a vector that is handed over would not.
        TypedArray::<u8>::new_copy(ctx.clone(), self.0).map(TypedArray::into_value)
    }
}

impl JsBytes {
    pub(super) fn of(bytes: impl AsRef<[u8]>) -> Self {
        Self(bytes.as_ref().to_vec())
    }
}

impl Deref for JsBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

/// A value that is converted by way of JSON.
pub(super) struct ViaJson<T>(pub(super) T);

impl<'js, T: DeserializeOwned> FromJs<'js> for ViaJson<T> {
    fn from_js(ctx: &Ctx<'js>, value: Value<'js>) -> Result<Self> {
        let text = ctx.json_stringify(value)?.ok_or_else(|| type_error(ctx, "Expected a value"))?;
        serde_json::from_str(&text.to_string()?).map(Self).map_err(|it| type_error(ctx, it))
    }
}

impl<'js, T: Serialize> IntoJs<'js> for ViaJson<T> {
    fn into_js(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        ctx.json_parse(serde_json::to_vec(&self.0).expect("keys are strings"))
    }
}

pub(super) fn define<'js, P>(
    native: &Object<'js>,
    name: &str,
    function: impl IntoJsFunc<'js, P> + 'js,
) -> Result<()> {
    native.set(name, Function::new(native.ctx().clone(), function)?)
}

pub(super) fn type_error(ctx: &Ctx<'_>, message: impl Display) -> Error {
    Exception::throw_type(ctx, &message.to_string())
}

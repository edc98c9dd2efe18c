//! Native functions for the web APIs: UTF-8, URLs, digests and random bytes. Strings must be well-formed.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::rand::{SecureRandom, SystemRandom};
use ring::{digest, hmac};
use rquickjs::function::This;
use rquickjs::{Ctx, Exception, FromJs, Function, IntoJs, Object, Result, TypedArray, Value};
use url::{Url, form_urlencoded, quirks};

/// A `Uint8Array`. As an argument it may also be a string, which stands for its UTF-8.
pub(crate) struct Bytes(pub(crate) Vec<u8>);

impl<'js> FromJs<'js> for Bytes {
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

impl<'js> IntoJs<'js> for Bytes {
    fn into_js(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        // A copy counts against the memory limit; a vector that is handed over would not.
        TypedArray::<u8>::new_copy(ctx.clone(), self.0).map(TypedArray::into_value)
    }
}

/// Returns an object with the functions. Each returns `undefined` for input that it refuses.
pub(crate) fn functions<'js>(ctx: &Ctx<'js>) -> Result<Object<'js>> {
    let native = Object::new(ctx.clone())?;
    let decode = |it: Bytes| String::from_utf8_lossy(&it.0).into_owned();
    let decode_strictly = |it: Bytes| String::from_utf8(it.0).ok();
    native.set("encode", Function::new(ctx.clone(), |it: Bytes| it)?)?;
    native.set("decode", Function::new(ctx.clone(), decode)?)?;
    native.set("decodeStrictly", Function::new(ctx.clone(), decode_strictly)?)?;
    let parse = |text: String, base: Option<String>| parse_url(&text, base.as_deref());
    native.set("parseUrl", Function::new(ctx.clone(), parse)?)?;
    let change = |href: String, part: String, value: String| change_url(&href, &part, &value);
    native.set("changeUrl", Function::new(ctx.clone(), change)?)?;
    native.set("parseQuery", Function::new(ctx.clone(), |it: Bytes| parse_query(&it.0))?)?;
    let hash = |name: String, data: Bytes| {
        let algorithm = algorithm(&name)?.digest_algorithm();
        Some(Bytes(digest::digest(algorithm, &data.0).as_ref().to_vec()))
    };
    native.set("digest", Function::new(ctx.clone(), hash)?)?;
    let sign = |name: String, key: Bytes, data: Bytes| {
        let key = hmac::Key::new(algorithm(&name)?, &key.0);
        Some(Bytes(hmac::sign(&key, &data.0).as_ref().to_vec()))
    };
    native.set("sign", Function::new(ctx.clone(), sign)?)?;
    native.set("random", Function::new(ctx.clone(), random)?)?;
    Ok(native)
}

/// Returns the parts of a URL, in the order of `PARTS` in `js/url.js`.
fn parse_url(text: &str, base: Option<&str>) -> Option<Vec<String>> {
    let base = base.map(Url::parse).transpose().ok()?;
    let url = Url::options().base_url(base.as_ref()).parse(text).ok()?;
    let parts = [
        quirks::href(&url),
        &quirks::origin(&url),
        quirks::protocol(&url),
        quirks::username(&url),
        quirks::password(&url),
        quirks::host(&url),
        quirks::hostname(&url),
        quirks::port(&url),
        quirks::pathname(&url),
        quirks::search(&url),
        quirks::hash(&url),
    ];
    Some(parts.map(str::to_owned).into())
}

/// Returns a URL with one part replaced.
fn change_url(href: &str, part: &str, value: &str) -> Option<String> {
    let mut url = Url::parse(href).ok()?;
    match part {
        "protocol" => quirks::set_protocol(&mut url, value).ok()?,
        "username" => quirks::set_username(&mut url, value).ok()?,
        "password" => quirks::set_password(&mut url, value).ok()?,
        "host" => quirks::set_host(&mut url, value).ok()?,
        "hostname" => quirks::set_hostname(&mut url, value).ok()?,
        "port" => quirks::set_port(&mut url, value).ok()?,
        "pathname" => quirks::set_pathname(&mut url, value),
        "search" => quirks::set_search(&mut url, value),
        "hash" => quirks::set_hash(&mut url, value),
        _ => return None,
    }
    Some(url.into())
}

fn parse_query(query: &[u8]) -> Vec<Vec<String>> {
    form_urlencoded::parse(query).map(|(name, value)| vec![name.into(), value.into()]).collect()
}

fn algorithm(hash: &str) -> Option<hmac::Algorithm> {
    match hash {
        "SHA-1" => Some(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY),
        "SHA-256" => Some(hmac::HMAC_SHA256),
        "SHA-384" => Some(hmac::HMAC_SHA384),
        "SHA-512" => Some(hmac::HMAC_SHA512),
        _ => None,
    }
}

fn random(count: u32) -> Bytes {
    let mut bytes = vec![0; count as usize];
    SystemRandom::new().fill(&mut bytes).expect("the kernel has random bytes");
    Bytes(bytes)
}

//! URLs, their queries, and URL patterns.

use rquickjs::{Ctx, Object, Result};
use url::{Url, form_urlencoded, quirks};
use urlpattern::quirks::{self as patterns, StringOrInit};
use urlpattern::regexp::RegExp;
use urlpattern::{RegexSyntax, UrlPatternOptions};

use super::values::{JsBytes, ViaJson, define, type_error};

pub(super) fn install(native: &Object<'_>) -> Result<()> {
    type Input = ViaJson<StringOrInit<'static>>;
    define(native, "parseUrl", |text: String, base: Option<String>| {
        parse_url(&text, base.as_deref())
    })?;
    define(native, "changeUrl", |href: String, part: String, value: String| {
        change_url(&href, &part, &value)
    })?;
    define(native, "parseQuery", |it: JsBytes| parse_query(&it))?;
    define(native, "parsePattern", |ctx: Ctx<'_>, input: Input, base: Option<String>| {
        let options =
            UrlPatternOptions { regex_syntax: RegexSyntax::EcmaScript, ignore_case: false };
        let init = patterns::process_construct_pattern_input(input.0, base.as_deref());
        let pattern = init.and_then(|it| patterns::parse_pattern::<RegexSource>(it, options));
        pattern.map(ViaJson).map_err(|it| type_error(&ctx, it))
    })?;
    define(native, "parsePatternInput", |ctx: Ctx<'_>, input: Input, base: Option<String>| {
        let input = patterns::process_match_input(input.0, base.as_deref());
        let input = input.map_err(|it| type_error(&ctx, it))?;
        Result::Ok(ViaJson(input.and_then(|it| patterns::parse_match_input(it.0))))
    })
}

/// A regular expression that the engine compiles, so that it may have lookarounds. Only schemes are matched here.
struct RegexSource(patterns::EcmaRegexp);

impl RegExp for RegexSource {
    fn syntax() -> RegexSyntax {
        RegexSyntax::EcmaScript
    }

    fn parse(pattern: &str, flags: &str, _: bool) -> std::result::Result<Self, ()> {
        patterns::EcmaRegexp::parse(pattern, flags, false).map(Self)
    }

    fn matches<'a>(&self, text: &'a str) -> Option<Vec<Option<&'a str>>> {
        self.0.matches(text)
    }

    fn pattern_string(&self) -> &str {
        self.0.pattern_string()
    }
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

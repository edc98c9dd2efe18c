//! The native functions that every script needs, and the loader of the APIs that are compiled on first use.

use ring::rand::{SecureRandom, SystemRandom};
use rquickjs::function::This;
use rquickjs::{Ctx, Module, Object, Result};

use super::values::{JsBytes, define, type_error};
use super::{ciphers, compression, dates, encodings, html, key_pairs, locales, numbers, urls};

type InstallModuleFn = fn(&Object<'_>) -> Result<()>;

/// Names and sources of modules. A module follows those that it imports.
type ModuleSources = &'static [(&'static str, &'static str)];

macro_rules! sources {
    ($($name:literal),+) => {
        &[$((concat!("runtime/", $name, ".js"), include_str!(concat!("../../js/", $name, ".js")))),+]
    };
}

pub(crate) fn functions<'js>(ctx: &Ctx<'js>) -> Result<Object<'js>> {
    let native = Object::new(ctx.clone())?;
    encodings::install(&native)?;
    urls::install(&native)?;
    define(&native, "load", |native: This<Object<'js>>, api: String| load(&native, &api))?;
    define(&native, "random", |count: u32| {
        let mut bytes = vec![0; count as usize];
        SystemRandom::new().fill(&mut bytes).expect("the kernel has random bytes");
        JsBytes(bytes)
    })?;
    Ok(native)
}

/// Adds the native functions of an API, evaluates its modules, and returns the exports of the last.
fn load<'js>(native: &Object<'js>, api: &str) -> Result<Object<'js>> {
    let (installers, sources): (&[InstallModuleFn], ModuleSources) = match api {
        "compression" => (&[compression::install], sources!("compression")),
        "html" => (&[html::install], sources!("html")),
        "intl" => (
            &[dates::install, locales::install, numbers::install],
            sources!(
                "intl/coverage",
                "intl/corrections",
                "intl/locales",
                "intl/digits",
                "intl/numbers",
                "intl/formats",
                "intl/patterns",
                "intl/dates",
                "intl/texts",
                "intl/index"
            ),
        ),
        "messages" => (&[], sources!("messages")),
        "subtle" => (
            &[ciphers::install, key_pairs::install],
            sources!("subtle/algorithms", "subtle/keys", "subtle/index"),
        ),
        "urlpattern" => (&[], sources!("urlpattern")),
        _ => return Err(type_error(native.ctx(), "Unknown API")),
    };
    installers.iter().try_for_each(|install| install(native))?;
    let mut last = None;
    for &(name, source) in sources {
        last = Some(Module::declare(native.ctx().clone(), name, source)?);
    }
    let (module, evaluated) = last.expect("an API has modules").eval()?;
    evaluated.result::<()>().transpose()?;
    module.namespace()
}

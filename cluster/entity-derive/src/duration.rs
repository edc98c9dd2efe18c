//! Durations in the arguments of attributes, such as `"30d"`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Error, LitStr};

/// The units, each with its milliseconds.
const UNITS: [(&str, u64); 5] =
    [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];

/// The constant expression of a duration.
pub(crate) fn duration(literal: &LitStr) -> syn::Result<TokenStream> {
    let text = literal.value();
    let millis = UNITS.iter().find_map(|(unit, millis)| {
        text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(*millis).filter(|it| *it > 0)
    });
    let why = "a duration is a number above zero with one of the units ms, s, m, h and d, such as \"30d\"";
    let millis = millis.ok_or_else(|| Error::new(literal.span(), why))?;
    Ok(quote!(::std::time::Duration::from_millis(#millis)))
}

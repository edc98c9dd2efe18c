//! The localised layout of numbers, amounts, measures and relative times. `js/intl/digits.js` has rounded them.

use std::cell::RefCell;
use std::collections::BTreeSet;

use intl::number::{
    self, CompactDisplay, CurrencyDisplay, Notation, NumberFormatOptions, NumberStyle, SignDisplay,
    UnitDisplay, UseGrouping,
};
use intl::relative::{
    self, RelativeNumeric, RelativeTimeFormatOptions, RelativeUnit, RelativeWidth,
};
use intl::unit::{Unit, UnitWidth, format_unit_id};
use rquickjs::convert::List;
use rquickjs::{Ctx, Function, Object, Result};

use super::values::define;

pub(super) fn install<'js>(native: &Object<'js>) -> Result<()> {
    define(native, "numberingSystem", |tag: String| number::default_numbering_system(&tag))?;
    define(native, "digits", |text: String, system: String| {
        number::to_numbering_system(&text, &system)
    })?;
    define(native, "isUnit", |name: String| Unit::from_ecma_id(&name).is_some())?;
    let codes = UnitCodes::default();
    define(native, "numberLayout", move |ctx: Ctx<'js>, tag: String, wanted: Object<'js>| {
        let options = options(&wanted, &codes)?;
        Function::new(ctx, move |value: f64, fraction_digits: Option<u8>| {
            let mut options = options;
            options.minimum_fraction_digits = fraction_digits;
            options.maximum_fraction_digits = fraction_digits;
            layout(&tag, value, &options)
        })
    })?;
    define(
        native,
        "relativeTime",
        |tag: String, style: String, numeric: String, value: f64, unit: String| {
            let mut options = RelativeTimeFormatOptions::default();
            options.numeric =
                if numeric == "auto" { RelativeNumeric::Auto } else { RelativeNumeric::Always };
            options.width = match &*style {
                "narrow" => RelativeWidth::Narrow,
                "short" => RelativeWidth::Short,
                _ => RelativeWidth::Long,
            };
            let unit = RelativeUnit::from_ecma_id(&unit)?;
            let parts = relative::format_relative_to_parts(&tag, value, unit, &options).into_iter();
            Some(parts.map(|it| List((it.kind.as_str(), it.value))).collect::<Vec<_>>())
        },
    )
}

/// Returns the type and text of each part.
fn layout(
    tag: &str,
    value: f64,
    options: &NumberFormatOptions,
) -> Vec<List<(&'static str, String)>> {
    let width = match options.unit_display {
        UnitDisplay::Long => UnitWidth::Long,
        UnitDisplay::Narrow => UnitWidth::Narrow,
        UnitDisplay::Short => UnitWidth::Short,
    };
    // Arabic and Hebrew say "two hours" in one word, to which the formatter would add the digit.
    if let (Some(unit), Some(0), 1.0..=2.0) = (options.unit, options.maximum_fraction_digits, value)
        && let Some(word) = format_unit_id(tag, value, unit, width)
        && !word.contains(char::is_numeric)
    {
        return vec![List(("unit", word))];
    }
    // The formatter panics on negative zero, though not on what rounds to it.
    let value = if value == 0.0 && value.is_sign_negative() { -f64::MIN_POSITIVE } else { value };
    let parts = number::format_to_parts(tag, value, options).into_iter();
    parts.map(|it| List((it.kind.as_str(), it.value))).collect()
}

/// Reads the resolved options of an `Intl.NumberFormat`.
fn options(wanted: &Object<'_>, codes: &UnitCodes) -> Result<NumberFormatOptions> {
    let mut options = NumberFormatOptions::default();
    for property in wanted.props::<String, rquickjs::Coerced<String>>() {
        let (name, value) = property?;
        match (&*name, &*value.0) {
            ("compactDisplay", "long") => options.compact_display = CompactDisplay::Long,
            ("currency", code) => options.currency = codes.intern(code),
            ("currencyDisplay", "code") => options.currency_display = CurrencyDisplay::Code,
            ("currencyDisplay", "name") => options.currency_display = CurrencyDisplay::Name,
            ("currencyDisplay", "narrowSymbol") => {
                options.currency_display = CurrencyDisplay::NarrowSymbol;
            }
            ("minimumIntegerDigits", _) => options.minimum_integer_digits = wanted.get(&name)?,
            ("notation", "compact") => options.notation = Notation::Compact,
            ("notation", "engineering") => options.notation = Notation::Engineering,
            ("notation", "scientific") => options.notation = Notation::Scientific,
            ("signDisplay", "always") => options.sign_display = SignDisplay::Always,
            ("signDisplay", "exceptZero") => options.sign_display = SignDisplay::ExceptZero,
            ("signDisplay", "negative") => options.sign_display = SignDisplay::Negative,
            ("signDisplay", "never") => options.sign_display = SignDisplay::Never,
            ("style", "currency") => options.style = NumberStyle::Currency,
            ("style", "percent") => options.style = NumberStyle::Percent,
            ("style", "unit") => options.style = NumberStyle::Unit,
            ("unit", code) => options.unit = codes.intern(code),
            ("unitDisplay", "long") => options.unit_display = UnitDisplay::Long,
            ("unitDisplay", "narrow") => options.unit_display = UnitDisplay::Narrow,
            ("useGrouping", "always") => options.use_grouping = UseGrouping::Always,
            ("useGrouping", "false") => options.use_grouping = UseGrouping::Never,
            ("useGrouping", "min2") => options.use_grouping = UseGrouping::Min2,
            _ => {}
        }
    }
    Ok(options)
}

/// Codes of currencies and units, which the formatter takes only as static strings.
#[derive(Default)]
struct UnitCodes(RefCell<BTreeSet<&'static str>>);

impl UnitCodes {
    /// Leaks each well-formed code once. There are about 20,000.
    fn intern(&self, code: &str) -> Option<&'static str> {
        let is_currency = code.len() == 3 && code.bytes().all(|it| it.is_ascii_uppercase());
        let is_unit = || code.splitn(2, "-per-").all(|it| Unit::from_ecma_id(it).is_some());
        let mut codes = self.0.borrow_mut();
        if !codes.contains(code) && (is_currency || is_unit()) {
            codes.insert(code.to_owned().leak());
        }
        codes.get(code).copied()
    }
}

//! Language tags, collation, plural rules, lists, display names and text segmentation.

use icu_collator::Collator;
use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, Strength};
use icu_collator::preferences::CollationCaseFirst;
use icu_locale::{Locale, LocaleCanonicalizer, LocaleDirectionality, LocaleExpander};
use icu_plurals::{PluralCategory, PluralRules};
use intl::list::{ListFormatOptions, ListType, ListWidth, format_list};
use intl::{display, unicode};
use rquickjs::convert::List;
use rquickjs::{Ctx, Function, Object, Result};

use super::values::{define, type_error};

pub(super) fn install<'js>(native: &Object<'js>) -> Result<()> {
    define(native, "locale", |tag: String, form: String| {
        let mut locale: Locale = tag.parse().ok()?;
        LocaleCanonicalizer::new_extended().canonicalize(&mut locale);
        if form == "maximal" {
            LocaleExpander::new_extended().maximize(&mut locale.id);
        } else if form == "minimal" {
            LocaleExpander::new_extended().minimize(&mut locale.id);
        }
        Some(locale.to_string())
    })?;
    define(native, "isRightToLeft", |tag: String| {
        Some(LocaleDirectionality::new_extended().is_right_to_left(&tag.parse::<Locale>().ok()?.id))
    })?;
    define(native, "collator", |ctx: Ctx<'js>, tag: String, options: Object<'js>| {
        collator(ctx, &tag, &options)
    })?;
    let name = |it: PluralCategory| format!("{it:?}").to_lowercase();
    define(native, "plural", move |tag: String, kind: String, number: String| {
        let number: fixed_decimal::Decimal = number.parse().ok()?;
        Some(name(plural_rules(&tag, &kind)?.category_for(&number)))
    })?;
    define(native, "pluralCategories", move |tag: String, kind: String| {
        Some(plural_rules(&tag, &kind)?.categories().map(name).collect::<Vec<_>>())
    })?;
    define(native, "list", |tag: String, kind: String, style: String, items: Vec<String>| {
        let mut options = ListFormatOptions::default();
        options.list_type = match &*kind {
            "disjunction" => ListType::Disjunction,
            "unit" => ListType::Unit,
            _ => ListType::Conjunction,
        };
        options.width = match &*style {
            "narrow" => ListWidth::Narrow,
            "short" => ListWidth::Short,
            _ => ListWidth::Long,
        };
        format_list(&tag, &items.iter().map(String::as_str).collect::<Vec<_>>(), &options)
    })?;
    define(native, "languageName", |tag: String, code: String| {
        display::language_name(&tag, &code)
    })?;
    define(native, "regionName", |tag: String, code: String| display::region_name(&tag, &code))?;
    define(native, "segmentLengths", |granularity: String, text: String| -> Vec<usize> {
        let length = |it: &str| it.encode_utf16().count();
        match &*granularity {
            "sentence" => unicode::sentences(&text).map(length).collect(),
            "word" => unicode::words(&text).map(length).collect(),
            _ => unicode::graphemes(&text).map(length).collect(),
        }
    })
}

/// Returns the comparison, and the resolved options `ignorePunctuation` and `caseFirst`.
fn collator<'js>(
    ctx: Ctx<'js>,
    tag: &str,
    wanted: &Object<'js>,
) -> Result<List<(Function<'js>, bool, &'static str)>> {
    let locale: Locale = tag.parse().map_err(|it| type_error(&ctx, it))?;
    let sensitivity: String = wanted.get("sensitivity")?;
    let mut options = CollatorOptions::default();
    options.strength = Some(match &*sensitivity {
        "base" | "case" => Strength::Primary,
        "accent" => Strength::Secondary,
        _ => Strength::Tertiary,
    });
    options.case_level = (sensitivity == "case").then_some(CaseLevel::On);
    options.alternate_handling = wanted
        .get::<_, Option<bool>>("ignorePunctuation")?
        .map(|it| if it { AlternateHandling::Shifted } else { AlternateHandling::NonIgnorable });
    let collator = Collator::try_new(locale.into(), options).map_err(|it| type_error(&ctx, it))?;
    let resolved = collator.resolved_options();
    let compare = Function::new(ctx, move |left: String, right: String| {
        collator.compare(&left, &right) as i32
    })?;
    let is_shifted = resolved.alternate_handling == AlternateHandling::Shifted;
    Ok(List((compare, is_shifted, CollationCaseFirst::as_str(&resolved.case_first))))
}

fn plural_rules(tag: &str, kind: &str) -> Option<PluralRules> {
    let preferences = tag.parse::<Locale>().ok()?.into();
    match kind {
        "ordinal" => PluralRules::try_new_ordinal(preferences).ok(),
        _ => PluralRules::try_new_cardinal(preferences).ok(),
    }
}

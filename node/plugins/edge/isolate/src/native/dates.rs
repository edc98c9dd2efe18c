//! Time zones, and the localised patterns and fields of dates. `js/intl/patterns.js` arranges the fields.

use icu_calendar::cal::{Buddhist, Gregorian, Persian};
use icu_calendar::preferences::CalendarPreferences;
use icu_calendar::week::WeekInformation;
use icu_datetime::FixedCalendarDateTimeFormatter;
use icu_datetime::fieldsets::builder::{DateFields, FieldSetBuilder, ZoneStyle};
use icu_datetime::fieldsets::enums::{CompositeFieldSet, DateFieldSet};
use icu_datetime::options::{Length, TimePrecision, YearStyle};
use icu_datetime::pattern::{DateTimePattern, FixedCalendarDateTimeNames};
use icu_locale::Locale;
use icu_time::zone::iana::IanaParserExtended;
use icu_time::zone::{UtcOffset, ZoneNameTimestamp};
use icu_time::{TimeZone, ZonedDateTime};
use intl::datetime::{
    DateStyle, DateTime, DateTimeFormatOptions, DateTimePartType, TimeZoneNameStyle,
    format_skeleton_to_parts, format_to_parts,
};
use jiff::{Timestamp, tz};
use rquickjs::{Object, Result};
use writeable::TryWriteable;

use super::values::define;

/// A time whose numbers show their padding. The `intl` crate reveals its patterns only by formatting.
const SAMPLE: DateTime =
    DateTime { year: 2001, month: 2, day: 7, hour: 4, minute: 5, second: 6, millisecond: 0 };

pub(super) fn install(native: &Object<'_>) -> Result<()> {
    define(native, "calendar", |tag: String| {
        let preferences = CalendarPreferences::from(tag.parse::<Locale>().ok()?);
        #[expect(deprecated, reason = "its successor links every calendar")]
        Some(preferences.resolved_algorithm().as_str())
    })?;
    define(native, "sampleDate", |tag: String, format: String| sample(&tag, &format))?;
    define(native, "fieldSetPattern", |tag: String, calendar: String, set: Vec<i32>| {
        field_set_pattern(tag.parse().ok()?, &calendar, set.try_into().ok()?)
    })?;
    define(native, "offsetName", |tag: String, minutes: i32, is_long: bool| {
        let style =
            if is_long { TimeZoneNameStyle::LongOffset } else { TimeZoneNameStyle::ShortOffset };
        let mut options = DateTimeFormatOptions::default();
        (options.time_zone_name, options.tz_offset_minutes) = (Some(style), Some(minutes));
        let parts = format_to_parts(&tag, &SAMPLE, &options).ok()?;
        Some(parts.into_iter().find(|it| it.kind == DateTimePartType::TimeZoneName)?.value)
    })?;
    define(native, "week", |tag: String| {
        let week = WeekInformation::try_new(tag.parse::<Locale>().ok()?.into()).ok()?;
        Some(
            [week.first_weekday]
                .into_iter()
                .chain(week.weekend())
                .map(|it| it as u8)
                .collect::<Vec<_>>(),
        )
    })?;
    define(native, "zones", || {
        IanaParserExtended::new().iter().map(|it| it.canonical).collect::<Vec<_>>()
    })?;
    define(native, "zoneName", |name: String| {
        tz::db().get(&name).ok()?.iana_name().map(str::to_owned)
    })?;
    define(native, "zoneOffset", |name: String, at_ms: i64| {
        let at = Timestamp::from_second(at_ms.div_euclid(1000)).ok()?;
        Some(tz::db().get(&name).ok()?.to_offset(at).seconds())
    })?;
    define(
        native,
        "dateField",
        |tag: String, calendar: String, letters: String, zone: String, at_ms: i64, offset: i32| {
            let offset = UtcOffset::from_seconds_unchecked(offset);
            field(&tag.parse().ok()?, &calendar, &letters.parse().ok()?, &zone, at_ms, offset)
        },
    )
}

/// Returns the types and texts of the parts of `SAMPLE`, for a skeleton or for the initials of a date style and a time style.
fn sample(tag: &str, format: &str) -> Option<Vec<Vec<String>>> {
    let style = |initial| match initial {
        "f" => Some(DateStyle::Full),
        "l" => Some(DateStyle::Long),
        "m" => Some(DateStyle::Medium),
        "s" => Some(DateStyle::Short),
        _ => None,
    };
    let parts = if let Some((date, time)) = format.split_once('/') {
        let mut options = DateTimeFormatOptions::default();
        (options.date_style, options.time_style) = (style(date), style(time));
        options.tz_offset_minutes = Some(0);
        format_to_parts(tag, &SAMPLE, &options).ok()?
    } else {
        format_skeleton_to_parts(tag, &SAMPLE, format)
    };
    Some(parts.into_iter().map(|it| vec![it.kind.as_str().into(), it.value]).collect())
}

/// Returns the pattern of ICU4X for a set of fields. Each option is an index into its values, or -1.
fn field_set_pattern(
    locale: Locale,
    calendar: &str,
    [length, date, year, time, zone]: [i32; 5],
) -> Option<String> {
    fn pick<T: Copy>(values: &[T], index: i32) -> Option<T> {
        values.get(usize::try_from(index).ok()?).copied()
    }
    let mut set = FieldSetBuilder::new();
    set.length = pick(&[Length::Long, Length::Medium, Length::Short], length);
    set.date_fields = pick(DateFields::VALUES, date);
    set.year_style = pick(&[YearStyle::Full, YearStyle::WithEra], year);
    set.time_precision =
        pick(&[TimePrecision::Hour, TimePrecision::Minute, TimePrecision::Second], time);
    set.zone_style = pick(ZoneStyle::VALUES, zone);
    let set = set.build_composite().ok()?;
    let at = ZonedDateTime::from_epoch_milliseconds_and_utc_offset(0, UtcOffset::zero());
    let zone = TimeZone::UNKNOWN
        .with_offset(None)
        .with_zone_name_timestamp(ZoneNameTimestamp::from_epoch_seconds(0));
    macro_rules! pattern_in {
        ($calendar:ident) => {{
            let date = at.date.to_calendar($calendar);
            let formatter =
                FixedCalendarDateTimeFormatter::<$calendar, _>::try_new(locale.into(), set).ok()?;
            Some(
                formatter
                    .format(&ZonedDateTime { date, time: at.time, zone })
                    .pattern()
                    .to_string(),
            )
        }};
    }
    match calendar {
        "buddhist" => pattern_in!(Buddhist),
        "persian" => pattern_in!(Persian),
        _ => pattern_in!(Gregorian),
    }
}

fn field(
    locale: &Locale,
    calendar: &str,
    pattern: &DateTimePattern,
    zone: &str,
    at_ms: i64,
    offset: UtcOffset,
) -> Option<String> {
    let local = ZonedDateTime::from_epoch_milliseconds_and_utc_offset(at_ms, offset);
    let at = ZoneNameTimestamp::from_epoch_seconds(at_ms.div_euclid(1000));
    let zone = TimeZone::from_iana_id(zone).with_offset(Some(offset)).with_zone_name_timestamp(at);
    macro_rules! format_in {
        ($calendar:ident, $fields:ty) => {{
            let date = local.date.to_calendar($calendar);
            let names = FixedCalendarDateTimeNames::<$calendar, $fields>::try_new(locale.into());
            let mut names = names.ok()?;
            let formatter = names.include_for_pattern(pattern).ok()?;
            let text = formatter.format(&ZonedDateTime { date, time: local.time, zone });
            text.try_write_to_string().ok().map(String::from)
        }};
    }
    match calendar {
        "buddhist" => format_in!(Buddhist, DateFieldSet),
        "gregory" => format_in!(Gregorian, CompositeFieldSet),
        "persian" => format_in!(Persian, DateFieldSet),
        _ => None,
    }
}

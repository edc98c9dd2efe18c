//! Geo commands. A place is a member of a sorted set, whose score is a geohash.

use entity::transaction::ScanOrder;
use resp::RespReply;
use resp::number::trim_zeros;

use crate::stores::commands::dispatch::{Args, RedisCommandError, RespResult, SYNTAX};
use crate::stores::commands::geohash::{self, GeoPoint, GeoShape};
use crate::stores::commands::sorted_sets::{add_pairs, bits_of, score_of, store};
use crate::stores::partition::ordered::{NAME_AT, VisibleRows};
use crate::stores::partition::rows::{Collection, CollectionType};
use crate::stores::partition::tx::Tx;

pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, mut given) = (args.take()?, [false; 3]);
    while let Some(at) = ["nx", "xx", "ch"].iter().position(|it| args.flag(it)) {
        given[at] = true;
    }
    let [nx, xx, counts_changes] = given;
    if nx && xx || args.left() == 0 || !args.left().is_multiple_of(3) {
        return Err(SYNTAX.into());
    }
    let mut pairs = Vec::new();
    while args.left() > 0 {
        pairs.push((geohash::encode(take_point(args)?), args.take()?));
    }
    add_pairs(tx, key, [nx, xx, false, false, counts_changes, false], pairs)
}

pub(super) fn position(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let points = points(tx, args.take()?, args.rest())?.into_iter();
    Ok(RespReply::array(points.map(|it| it.map_or(RespReply::NullArray, show_point))))
}

pub(super) fn hash(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let points = points(tx, args.take()?, args.rest())?.into_iter();
    Ok(RespReply::array(points.map(|it| it.map(geohash::text))))
}

pub(super) fn distance(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, names) = (args.take()?, args.take_many(2)?);
    let unit = if args.left() == 1 { take_unit(args)? } else { 1.0 };
    args.end()?;
    let [Some(from), Some(to)] = points(tx, key, names)?[..] else { return Ok(RespReply::Null) };
    Ok(show_distance(geohash::distance(from, to) / unit))
}

fn points(
    tx: &mut Tx<'_>,
    key: &[u8],
    names: &[&[u8]],
) -> Result<Vec<Option<GeoPoint>>, RedisCommandError> {
    let set = tx.collection(key, CollectionType::SortedSet)?;
    set.inspect(|it| tx.prefetch_members(it, names.iter().copied()));
    Ok(names.iter().map(|name| point_of(tx, &set?, name)).collect())
}

pub(super) fn point_of(tx: &mut Tx<'_>, set: &Collection, name: &[u8]) -> Option<GeoPoint> {
    tx.member(set, name).map(|it| geohash::decode(score_of(it.number)))
}

pub(super) fn take_point(args: &mut Args<'_>) -> Result<GeoPoint, RedisCommandError> {
    let point @ [longitude, latitude] = [args.double()?, args.double()?];
    if !geohash::is_valid(point) {
        return Err(
            format!("ERR invalid longitude,latitude pair {longitude:.6},{latitude:.6}").into()
        );
    }
    Ok(point)
}

/// A unit of length, in metres.
pub(super) fn take_unit(args: &mut Args<'_>) -> Result<f64, RedisCommandError> {
    let units = [("m", 1.0), ("km", 1_000.0), ("ft", 0.3048), ("mi", 1_609.34)];
    let unit = units.iter().find(|it| args.flag(it.0));
    Ok(unit.ok_or("ERR unsupported unit provided. please use M, KM, FT, MI")?.1)
}

pub(super) fn show_point(point: GeoPoint) -> RespReply {
    RespReply::array(
        point.map(|it| RespReply::Decimal(trim_zeros(&format!("{it:.17}")).to_owned())),
    )
}

pub(super) fn show_distance(distance: f64) -> RespReply {
    RespReply::bulk(format!("{distance:.4}"))
}

#[derive(Default)]
struct GeoSearchOptions<'a> {
    member: Option<GeoPoint>,
    point: Option<GeoPoint>,
    /// With the unit of distances, in metres.
    circle: Option<(GeoShape, f64)>,
    rectangle: Option<(GeoShape, f64)>,
    order: Option<ScanOrder>,
    count: Option<usize>,
    /// Whether the first places that are found will do.
    takes_any: bool,
    /// Whether the distance, the hash and the coordinates are shown.
    shown: [bool; 3],
    target: Option<&'a [u8]>,
    stores_distances: bool,
}

struct GeoMatch {
    name: Vec<u8>,
    score: f64,
    meters: f64,
}

pub(super) fn search(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let target = (args.name == "geosearchstore").then(|| args.take()).transpose()?;
    let set = tx.collection(args.take()?, CollectionType::SortedSet)?;
    let options = options(tx, args, set.as_ref(), target)?;
    if options.target.is_some() && options.shown.contains(&true) {
        let what = if target.is_some() { "GEOSEARCHSTORE" } else { "STORE option in GEORADIUS" };
        return Err(format!(
            "ERR {what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
        )
        .into());
    }
    let missing = |both| {
        format!("ERR exactly one of {both} can be specified for {}", args.name.to_uppercase())
    };
    let centre =
        options.member.or(options.point).ok_or_else(|| missing("FROMMEMBER or FROMLONLAT"))?;
    let (shape, unit) =
        options.circle.or(options.rectangle).ok_or_else(|| missing("BYRADIUS and BYBOX"))?;
    if options.takes_any && options.count.is_none() {
        return Err("ERR the ANY argument requires COUNT argument".into());
    }

    let count = options.count.unwrap_or(usize::MAX);
    let enough = if options.takes_any { count } else { usize::MAX };
    let mut places = set.map_or_default(|it| find(tx, &it, shape, centre, enough));
    match options.order.or((count < enough).then_some(ScanOrder::Up)) {
        Some(ScanOrder::Up) => places.sort_by(|one, other| one.meters.total_cmp(&other.meters)),
        Some(ScanOrder::Down) => places.sort_by(|one, other| other.meters.total_cmp(&one.meters)),
        None => {}
    }
    let places = places.into_iter().take(count);
    let Some(target) = options.target else {
        return Ok(RespReply::array(places.map(|it| show(it, options.shown, unit))));
    };
    let member = |it: GeoMatch| {
        (it.name, if options.stores_distances { it.meters / unit } else { it.score })
    };
    Ok(store(tx, target, places.map(member)))
}

fn find(
    tx: &mut Tx<'_>,
    set: &Collection,
    shape: GeoShape,
    centre: GeoPoint,
    enough: usize,
) -> Vec<GeoMatch> {
    let mut places = Vec::new();
    for [low, end] in shape.cover(centre) {
        let mut rows = VisibleRows::new(
            tx,
            set,
            set.scores(bits_of(low), bits_of(end) - 1),
            ScanOrder::Up,
            enough,
        );
        while places.len() < enough
            && let Some(row) = rows.next(tx)
        {
            let score = score_of(row.1.number);
            if let Some(meters) = shape.measure(centre, geohash::decode(score)) {
                places.push(GeoMatch { name: tx.named(row, NAME_AT).name, score, meters });
            }
        }
    }
    places
}

fn show(place: GeoMatch, shown @ [distance, hash, point]: [bool; 3], unit: f64) -> RespReply {
    if !shown.contains(&true) {
        return place.name.into();
    }
    let fields = [
        Some(place.name.into()),
        distance.then(|| show_distance(place.meters / unit)),
        hash.then(|| RespReply::Integer(geohash::hash_of(place.score))),
        point.then(|| show_point(geohash::decode(place.score))),
    ];
    RespReply::array(fields.into_iter().flatten())
}

fn options<'a>(
    tx: &mut Tx<'_>,
    args: &mut Args<'a>,
    set: Option<&Collection>,
    target: Option<&'a [u8]>,
) -> Result<GeoSearchOptions<'a>, RedisCommandError> {
    // In a missing key nothing is found, around whatever centre.
    let mut locate = |name| {
        let point = set.map_or(Some([0.0; 2]), |it| point_of(tx, it, name));
        point.ok_or("ERR could not decode requested zset member")
    };
    let mut it = GeoSearchOptions { target, ..GeoSearchOptions::default() };
    let is_search = args.name.starts_with("geosearch");
    if !is_search {
        let is_by_member = args.name.contains("member");
        it.point = Some(if is_by_member { locate(args.take()?)? } else { take_point(args)? });
        // Without a member to begin at, Redis does not read the radius.
        it.circle = Some(if is_by_member && set.is_none() {
            args.take_many(2).map(|_| (GeoShape::Circle(0.0), 1.0))?
        } else {
            take_circle(args)?
        });
    }
    while let Some(option) = args.option() {
        match (&*option, args.left()) {
            ("withdist", _) => it.shown[0] = true,
            ("withhash", _) => it.shown[1] = true,
            ("withcoord", _) => it.shown[2] = true,
            ("any", _) => it.takes_any = true,
            ("asc", _) => it.order = Some(ScanOrder::Up),
            ("desc", _) => it.order = Some(ScanOrder::Down),
            ("count", _) => {
                let count = usize::try_from(args.integer()?).ok().filter(|count| *count > 0);
                it.count = Some(count.ok_or("ERR COUNT must be > 0")?);
            }
            ("storedist", _) if target.is_some() => it.stores_distances = true,
            ("store" | "storedist", _) if !is_search && !args.name.ends_with("_ro") => {
                (it.target, it.stores_distances) = (Some(args.take()?), option == "storedist");
            }
            _ if !is_search => return Err(SYNTAX.into()),
            ("frommember", _) if it.point.is_none() => it.member = Some(locate(args.take()?)?),
            ("fromlonlat", 2..) if it.member.is_none() => it.point = Some(take_point(args)?),
            ("byradius", 2..) if it.rectangle.is_none() => it.circle = Some(take_circle(args)?),
            ("bybox", 3..) if it.circle.is_none() => it.rectangle = Some(take_box(args)?),
            _ => return Err(SYNTAX.into()),
        }
    }
    Ok(it)
}

fn take_circle(args: &mut Args<'_>) -> Result<(GeoShape, f64), RedisCommandError> {
    let radius = args.double().or(Err("ERR need numeric radius"))?;
    if radius < 0.0 {
        return Err("ERR radius cannot be negative".into());
    }
    take_unit(args).map(|unit| (GeoShape::Circle(radius * unit), unit))
}

fn take_box(args: &mut Args<'_>) -> Result<(GeoShape, f64), RedisCommandError> {
    let width = args.double().or(Err("ERR need numeric width"))?;
    let height = args.double().or(Err("ERR need numeric height"))?;
    if width.min(height) < 0.0 {
        return Err("ERR height or width cannot be negative".into());
    }
    take_unit(args).map(|unit| (GeoShape::Box([width, height].map(|it| it * unit / 2.0)), unit))
}

//! Geo commands that add or look at single places. A place is a member of a sorted set, whose score is a geohash.

use resp::Reply;
use resp::number::trim_zeros;

use crate::stores::commands::dispatch::{Answer, Args, Error, SYNTAX};
use crate::stores::commands::geohash::{self, Point};
use crate::stores::commands::sorted_sets::{add_pairs, score_of};
use crate::stores::partition::rows::{Collection, Type};
use crate::stores::partition::tx::Tx;

pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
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

pub(super) fn position(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let points = points(tx, args.take()?, args.rest())?.into_iter();
    Ok(Reply::array(points.map(|it| it.map_or(Reply::NullArray, show_point))))
}

pub(super) fn hash(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let points = points(tx, args.take()?, args.rest())?.into_iter();
    Ok(Reply::array(points.map(|it| it.map(geohash::text))))
}

pub(super) fn distance(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, names) = (args.take()?, args.take_many(2)?);
    let unit = if args.left() == 1 { take_unit(args)? } else { 1.0 };
    args.end()?;
    let [Some(from), Some(to)] = points(tx, key, names)?[..] else { return Ok(Reply::Null) };
    Ok(show_distance(geohash::distance(from, to) / unit))
}

fn points(tx: &mut Tx<'_>, key: &[u8], names: &[&[u8]]) -> Result<Vec<Option<Point>>, Error> {
    let set = tx.collection(key, Type::SortedSet)?;
    set.inspect(|it| tx.prefetch_members(it, names.iter().copied()));
    Ok(names.iter().map(|name| point_of(tx, &set?, name)).collect())
}

pub(super) fn point_of(tx: &mut Tx<'_>, set: &Collection, name: &[u8]) -> Option<Point> {
    tx.member(set, name).map(|it| geohash::decode(score_of(it.number)))
}

pub(super) fn take_point(args: &mut Args<'_>) -> Result<Point, Error> {
    let point @ [longitude, latitude] = [args.double()?, args.double()?];
    if !geohash::is_valid(point) {
        return Err(
            format!("ERR invalid longitude,latitude pair {longitude:.6},{latitude:.6}").into()
        );
    }
    Ok(point)
}

/// A unit of length, in metres.
pub(super) fn take_unit(args: &mut Args<'_>) -> Result<f64, Error> {
    let units = [("m", 1.0), ("km", 1_000.0), ("ft", 0.3048), ("mi", 1_609.34)];
    let unit = units.iter().find(|it| args.flag(it.0));
    Ok(unit.ok_or("ERR unsupported unit provided. please use M, KM, FT, MI")?.1)
}

pub(super) fn show_point(point: Point) -> Reply {
    Reply::array(point.map(|it| Reply::Decimal(trim_zeros(&format!("{it:.17}")).to_owned())))
}

pub(super) fn show_distance(distance: f64) -> Reply {
    Reply::bulk(format!("{distance:.4}"))
}

//! Unions, intersections and differences of sets and sorted sets.

use std::collections::BTreeMap;

use resp::RespReply;
use resp::number::parse_double;

use crate::stores::commands::dispatch::{Args, RedisCommandError, RespResult, SYNTAX};
use crate::stores::commands::hashes::show_members;
use crate::stores::commands::sets;
use crate::stores::commands::sorted_sets::{bits_of, score_of, show_score, store};
use crate::stores::partition::keyspace::WRONG_TYPE;
use crate::stores::partition::members::CollectionMember;
use crate::stores::partition::rows::{Collection, CollectionType, Element};
use crate::stores::partition::tx::Tx;

/// A collection, with the factor for its scores.
type WeightedCollection = (Collection, f64);

struct CombineOptions {
    weights: Vec<f64>,
    aggregate: fn(f64, f64) -> f64,
    with_scores: bool,
    /// Most members that are counted; 0 is all.
    limit: usize,
}

/// Runs any of these commands. The name gives the type, the operation, and what is done with the result.
pub(super) fn combine(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (is_sorted, is_counted) = (args.name.starts_with('z'), args.name.ends_with("card"));
    let target = args.name.ends_with("store").then(|| args.take()).transpose()?;
    let keys = keys(args)?;
    let mut inputs = Vec::new();
    for key in keys {
        let entry = tx.entry(key);
        let input = entry.collection().filter(|it| {
            it.kind == CollectionType::Set || is_sorted && it.kind == CollectionType::SortedSet
        });
        let missing = entry.record.is_none().then(|| Collection::new(0, CollectionType::Set));
        inputs.push(input.or(missing).ok_or(WRONG_TYPE)?);
    }
    let options = options(args, keys.len())?;
    let inputs = inputs.into_iter().zip(options.weights).collect();
    let result = compute(tx, args.name, inputs, options.aggregate);

    Ok(match target {
        None if is_counted && options.limit > 0 => result.len().min(options.limit).into(),
        None if is_counted => result.len().into(),
        None if is_sorted => {
            let element = |score| Element { number: bits_of(score), ..Element::default() };
            let mut members: Vec<_> = result
                .into_iter()
                .map(|(name, it)| CollectionMember { name, element: element(it) })
                .collect();
            members.sort_by_key(|it| it.element.number);
            show_members(tx, members, options.with_scores.then_some(show_score))
        }
        None => sets::show(result.into_keys()),
        Some(target) if is_sorted => store(tx, target, result),
        Some(target) => {
            let mut set = tx.open_anew(target, CollectionType::Set);
            for name in result.keys() {
                tx.put_member(&mut set.it, name, b"");
            }
            RespReply::from(tx.save(set))
        }
    })
}

fn keys<'a>(args: &mut Args<'a>) -> Result<&'a [&'a [u8]], RedisCommandError> {
    if args.name == "sintercard" {
        let count = args.at_least(1, "ERR numkeys should be greater than 0")?;
        return args
            .take_many(count)
            .or(Err("ERR Number of keys can't be greater than number of args".into()));
    }
    if args.name.starts_with('s') {
        return Ok(args.rest());
    }
    let count = usize::try_from(args.integer()?).ok().filter(|it| *it > 0);
    args.take_many(
        count.ok_or_else(|| {
            format!("ERR at least 1 input key is needed for '{}' command", args.name)
        })?,
    )
}

fn options(args: &mut Args<'_>, keys: usize) -> Result<CombineOptions, RedisCommandError> {
    let sum = |one: f64, other: f64| one + other;
    let mut options =
        CombineOptions { weights: vec![1.0; keys], aggregate: sum, with_scores: false, limit: 0 };
    let is_counted = args.name.ends_with("card");
    let has_weights = !is_counted && !args.name.contains("diff");
    while let Some(option) = args.option() {
        match &*option {
            "weights" if has_weights => {
                let weights = args.take_many(keys)?.iter().map(|it| parse_double(it));
                options.weights =
                    weights.collect::<Option<_>>().ok_or("ERR weight value is not a float")?;
            }
            "aggregate" if has_weights => {
                options.aggregate = match args.option().as_deref() {
                    Some("sum") => sum,
                    Some("min") => f64::min,
                    Some("max") => f64::max,
                    _ => return Err(SYNTAX.into()),
                };
            }
            "withscores" if !is_counted && !args.name.ends_with("store") => {
                options.with_scores = true;
            }
            "limit" if is_counted => {
                options.limit = args.at_least(0, "ERR LIMIT can't be negative")?;
            }
            _ => return Err(SYNTAX.into()),
        }
    }
    Ok(options)
}

fn compute(
    tx: &mut Tx<'_>,
    command: &str,
    mut inputs: Vec<WeightedCollection>,
    aggregate: fn(f64, f64) -> f64,
) -> BTreeMap<Vec<u8>, f64> {
    // Infinities that cancel each other count as 0.
    let number = |it: f64| if it.is_nan() { 0.0 } else { it };
    let score = |(of, weight): &WeightedCollection, element: &Element| {
        number(weight * if of.kind == CollectionType::Set { 1.0 } else { score_of(element.number) })
    };
    let (is_union, is_intersection) = (command.contains("union"), command.contains("inter"));
    // Redis adds the scores in this order, which decides how a sum is rounded.
    if is_union || is_intersection {
        inputs.sort_by_key(|it| it.0.count);
    }
    let (read, probed) = inputs.split_at(if is_union { inputs.len() } else { 1 });
    let mut result = BTreeMap::new();
    for input in read {
        for member in tx.members(&input.0) {
            let new = score(input, &member.element);
            result
                .entry(member.name)
                .and_modify(|it| *it = number(aggregate(*it, new)))
                .or_insert(new);
        }
    }
    for input in probed.iter().filter(|it| it.0.count > 0) {
        result.retain(|name, so_far| {
            let found = tx.member(&input.0, name);
            found.inspect(|it| *so_far = number(aggregate(*so_far, score(input, it)))).is_some()
                == is_intersection
        });
    }
    result
}

//! Linearizability of probes. A probe counts its writes and keeps the last value, so each answer states its position in
//! one total order. That order must agree with real time wherever one operation ended before another began, which needs
//! no search.

use std::collections::{BTreeMap, BTreeSet};

use super::verdict::OracleVerdict;
use crate::load::{ProbeAction, ProbeOperation, ProbeOperationOutcome};

/// Checks all operations on one probe. The last one is a read that began after all others had ended.
pub(crate) fn judge(operations: &[&ProbeOperation]) -> OracleVerdict {
    let mut verdict = OracleVerdict::default();
    let Some(end) = operations.last().and_then(|it| it.writes()) else {
        verdict.say("nobody could tell in the end what a probe holds".to_owned());
        return verdict;
    };
    let mut known: BTreeMap<u64, &str> = BTreeMap::new();
    for (operation, place, value) in writes(operations) {
        verdict.acknowledged += 1;
        if place > end {
            verdict.lost += 1;
            verdict
                .say(format!("write {place} was acknowledged, and there are {end}: {operation:?}"));
        }
        if let Some(other) = known.insert(place, value) {
            verdict.lost += 1;
            verdict.say(format!("write {place} is {other} and {value}"));
        }
    }
    let places = known.len() as u64;
    let unknown: BTreeSet<&str> = unknown(operations).collect();
    let more = end.saturating_sub(places).saturating_sub(unknown.len() as u64);
    if more > 0 {
        verdict.twice += more;
        verdict.say(format!("{places} writes were acknowledged, and there are {end}"));
    }
    check_values(operations, known, &unknown, &mut verdict);
    check_order(operations, &mut verdict);
    verdict
}

/// Writes that were acknowledged, with their places and values.
fn writes<'a>(
    operations: &[&'a ProbeOperation],
) -> impl Iterator<Item = (&'a ProbeOperation, u64, &'a str)> {
    operations.iter().filter_map(|it| match &it.act {
        ProbeAction::Write(value) => Some((*it, it.writes()?, value.as_str())),
        ProbeAction::Read => None,
    })
}

/// Values whose writes have an unknown outcome.
fn unknown<'a>(operations: &[&'a ProbeOperation]) -> impl Iterator<Item = &'a str> {
    operations.iter().filter_map(|it| match (&it.act, &it.outcome) {
        (ProbeAction::Write(value), ProbeOperationOutcome::Unknown) => Some(value.as_str()),
        (
            ProbeAction::Write(_),
            ProbeOperationOutcome::Done { .. } | ProbeOperationOutcome::Refused(_),
        )
        | (ProbeAction::Read, _) => None,
    })
}

/// Checks that a read after N writes returns the value of the Nth.
fn check_values<'a>(
    operations: &[&'a ProbeOperation],
    mut known: BTreeMap<u64, &'a str>,
    unknown: &BTreeSet<&str>,
    verdict: &mut OracleVerdict,
) {
    for operation in operations.iter().filter(|it| !it.is_write()) {
        let ProbeOperationOutcome::Done { writes, value } = &operation.outcome else { continue };
        if *writes == 0 && value.is_empty() {
            continue;
        }
        let is_new = !known.contains_key(writes) && unknown.contains(value.as_str());
        let expected = *known.entry(*writes).or_insert(if is_new { value } else { "" });
        if expected != value {
            verdict.say(format!("write {writes} was {expected:?}, and {value:?} is read"));
        }
    }
}

/// Checks that no operation returns a state older than one that was observed before it began.
fn check_order(operations: &[&ProbeOperation], verdict: &mut OracleVerdict) {
    let counted = operations.iter().filter_map(|it| Some((*it, it.writes()?)));
    let mut by_begin: Vec<_> = counted.collect();
    let mut by_end = by_begin.clone();
    by_begin.sort_by_key(|(it, _)| it.began);
    by_end.sort_by_key(|(it, _)| it.ended);
    let (mut ended, mut floor) = (by_end.into_iter().peekable(), 0);
    for (operation, place) in by_begin {
        while let Some((_, before)) = ended.next_if(|(it, _)| it.ended < operation.began) {
            floor = floor.max(before);
        }
        let least = floor + u64::from(operation.is_write());
        if place < least {
            verdict.say(format!("old: {floor} was known before this began: {operation:?}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn operation(text: &str) -> ProbeOperation {
        let words: Vec<_> = text.split(' ').collect();
        let ms = |at: usize| Duration::from_millis(words[at].parse().unwrap());
        let act = if words[2] == "read" {
            ProbeAction::Read
        } else {
            ProbeAction::Write(words[2].to_owned())
        };
        let outcome = match words[3] {
            "?" => ProbeOperationOutcome::Unknown,
            "refused" => ProbeOperationOutcome::Refused("overloaded".to_owned()),
            writes => ProbeOperationOutcome::Done {
                writes: writes.parse().unwrap(),
                value: words.get(4).unwrap_or(&words[2]).to_string(),
            },
        };
        let (began, ended) = (ms(0), ms(1));
        ProbeOperation { client: 0, probe: 1, shard: 1, act, began, ended, outcome }
    }

    /// Each line has: start, end, the written value or `read`, the outcome, and the value read.
    #[track_caller]
    fn check(lines: &[&str], lost: u64, twice: u64, expected: &str) {
        let operations: Vec<_> = lines.iter().map(|it| operation(it)).collect();
        let verdict = judge(&operations.iter().collect::<Vec<_>>());
        assert_eq!((verdict.lost, verdict.twice), (lost, twice), "{lines:?}: {verdict:?}");
        let said = verdict.sentences.join("; ");
        assert!(said.contains(expected), "{lines:?}: {said}");
        assert_eq!(said.is_empty(), expected.is_empty(), "{lines:?}: {said}");
    }

    #[test]
    fn what_is_sound_passes() {
        check(&["0 1 a 1", "2 3 read 1 a", "4 5 b 2", "9 9 read 2 b"], 0, 0, "");
        // At the same time either may be first.
        check(&["0 5 a 2", "0 5 b 1", "1 4 read 1 b", "9 9 read 2 a"], 0, 0, "");
        check(&["0 5 a ?", "1 4 read 0 ", "9 9 read 0 "], 0, 0, "");
        check(&["0 5 a ?", "6 7 read 1 a", "9 9 read 1 a"], 0, 0, "");
        check(&["0 5 a refused", "9 9 read 0 "], 0, 0, "");
    }

    #[test]
    fn what_is_not_is_found() {
        check(&["0 1 a 1", "9 9 read 0 "], 1, 0, "was acknowledged, and there are 0");
        check(&["0 1 a 1", "2 3 b 1", "9 9 read 1 b"], 1, 0, "write 1 is a and b");
        check(&["0 1 a 1", "9 9 read 2 a"], 0, 1, "1 writes were acknowledged, and there are 2");
        check(&["0 1 a 1", "2 3 read 0 ", "9 9 read 1 a"], 0, 0, "old: 1 was known");
        check(&["0 1 a 1", "0 1 b 2", "2 3 read 1 a", "9 9 read 2 b"], 0, 0, "old: 2 was known");
        check(&["0 1 a 2", "2 3 b 1", "9 9 read 2 a"], 0, 0, "old: 2 was known");
        check(&["0 1 a 1", "2 3 read 1 b", "9 9 read 1 a"], 0, 0, "and \"b\" is read");
        check(&["0 1 a ?", "2 3 read 1 c", "9 9 read 1 a"], 0, 0, "and \"c\" is read");
        check(&["0 1 a 1", "9 9 read ?"], 0, 0, "nobody could tell");
    }
}

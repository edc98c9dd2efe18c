//! `LCS`: the longest common subsequence of two strings.

use resp::Reply;

use crate::stores::commands::dispatch::{Answer, Args, SYNTAX};
use crate::stores::commands::strings::read;
use crate::stores::partition::tx::Tx;

pub(super) fn lcs(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let keys = args.take_many(2)?;
    let ([mut is_length, mut is_indexes, mut with_lengths], mut least) = ([false; 3], 0);
    while let Some(option) = args.option() {
        match &*option {
            "len" => is_length = true,
            "idx" => is_indexes = true,
            "withmatchlen" => with_lengths = true,
            "minmatchlen" => least = args.integer()?.try_into().unwrap_or(0),
            _ => return Err(SYNTAX.into()),
        }
    }
    if is_length && is_indexes {
        return Err("ERR If you want both the length and indexes, please just use IDX.".into());
    }
    let mut load = |key| {
        let entry = tx.entry(key);
        read(tx, &entry)
            .map(Option::unwrap_or_default)
            .or(Err("ERR The specified keys must contain string values"))
    };
    let (one, other) = (load(keys[0])?, load(keys[1])?);
    tx.spend((one.len() as u64 + 1) * (other.len() as u64 + 1));
    tx.reserve(size_of::<u16>() * (one.len() + 1) * (other.len() + 1));
    let pairs = common(&one, &other);

    if !is_indexes {
        let bytes: Vec<u8> = pairs.iter().rev().map(|it| one[it.0]).collect();
        return Ok(if is_length { bytes.len().into() } else { bytes.into() });
    }
    let runs = pairs.chunk_by(|later, earlier| *later == (earlier.0 + 1, earlier.1 + 1));
    let found = runs.filter(|it| it.len() >= least).map(|run| {
        let (start, end) = (run[run.len() - 1], run[0]);
        let ranges = [Reply::array([start.0, end.0]), Reply::array([start.1, end.1])];
        Reply::array(ranges.into_iter().chain(with_lengths.then(|| run.len().into())))
    });
    Ok(Reply::fields([("matches", Reply::array(found)), ("len", pairs.len().into())]))
}

/// The indexes of the common bytes in both strings, the last ones first.
fn common(one: &[u8], other: &[u8]) -> Vec<(usize, usize)> {
    // The steps of a unit bound the product of the lengths, so the shorter one fits into 16 bits.
    let mut lengths = vec![0_u16; (one.len() + 1) * (other.len() + 1)];
    let at = |row: usize, column: usize| row * (other.len() + 1) + column;
    for (row, byte) in one.iter().enumerate() {
        for (column, against) in other.iter().enumerate() {
            let skipping = lengths[at(row, column + 1)].max(lengths[at(row + 1, column)]);
            lengths[at(row + 1, column + 1)] =
                if byte == against { lengths[at(row, column)] + 1 } else { skipping };
        }
    }
    let (mut row, mut column, mut pairs) = (one.len(), other.len(), Vec::new());
    while row > 0 && column > 0 {
        if one[row - 1] == other[column - 1] {
            (row, column) = (row - 1, column - 1);
            pairs.push((row, column));
        } else if lengths[at(row - 1, column)] > lengths[at(row, column - 1)] {
            row -= 1;
        } else {
            column -= 1;
        }
    }
    pairs
}

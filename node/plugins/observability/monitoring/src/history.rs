//! History file: rings of slots, one ring for each resolution. It never grows beyond them.
//!
//! A slot has the number of its step since 1970, sum and count of the samples of each column, and a checksum, all little
//! endian. A slot with another number or a wrong checksum is a gap, so the file needs no repair and is never synced.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Columns of a slot, with room for figures to come.
pub(crate) const COLUMNS: usize = 20;

/// Seconds of a step, and slots, of each ring: a little more than 6 hours, 2 days and 30 days.
const RINGS: [(u64, u64); 3] = [(30, 740), (300, 590), (3_600, 730)];

/// The file, with `N` columns.
#[derive(Debug)]
pub(crate) struct HistoryFile<const N: usize = COLUMNS>(pub(crate) PathBuf);

/// Consecutive steps of one ring.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct HistorySteps {
    /// Length of a step.
    pub(crate) seconds: u64,
    /// Number of the first step.
    pub(crate) first: u64,
    /// Number of the last step.
    pub(crate) last: u64,
}

/// Sum and count for each column.
type HistorySlot<const N: usize> = [[f32; 2]; N];

impl HistorySteps {
    /// The finest steps that are kept of a range, in seconds since 1970.
    pub(crate) fn covering(from: u64, to: u64, now: u64) -> Self {
        let oldest = |(seconds, slots): (u64, u64)| (now / seconds + 1).saturating_sub(slots);
        let ring = RINGS.into_iter().find(|it| oldest(*it) <= from / it.0).unwrap_or(RINGS[2]);
        let seconds = ring.0;
        Self { seconds, first: oldest(ring).max(from / seconds), last: to.min(now) / seconds }
    }
}

impl<const N: usize> HistoryFile<N> {
    /// Adds a sample of each column that has one, at a second since 1970.
    pub(crate) fn add(&self, now: u64, values: &[Option<f32>]) -> io::Result<()> {
        let file = self.open()?;
        for (seconds, _) in RINGS {
            let step = now / seconds;
            let mut slot = read_slot::<N>(&file, seconds, step)?;
            for ([sum, count], value) in slot.iter_mut().zip(values) {
                if let Some(value) = value {
                    (*sum, *count) = (*sum + value, *count + 1.0);
                }
            }
            let mut bytes = step.to_le_bytes().to_vec();
            bytes.extend(slot.as_flattened().iter().flat_map(|it| it.to_le_bytes()));
            bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
            file.write_all_at(&bytes, offset(N, seconds, step))?;
        }
        Ok(())
    }

    /// The mean of each step, by column.
    pub(crate) fn read(&self, steps: HistorySteps) -> io::Result<Vec<Vec<Option<f32>>>> {
        let file = self.open()?;
        let slots = (steps.first..=steps.last).map(|it| read_slot::<N>(&file, steps.seconds, it));
        let slots = slots.collect::<io::Result<Vec<_>>>()?;
        let mean = |[sum, count]: [f32; 2]| (count > 0.0).then(|| sum / count);
        Ok((0..N).map(|column| slots.iter().map(|it| mean(it[column])).collect()).collect())
    }

    fn open(&self) -> io::Result<File> {
        File::options().read(true).write(true).create(true).truncate(false).open(&self.0)
    }
}

fn slot_bytes(columns: usize) -> usize {
    8 + columns * 8 + 4
}

fn offset(columns: usize, seconds: u64, step: u64) -> u64 {
    let rings = RINGS.into_iter().filter(|it| it.0 <= seconds);
    let slots = rings.map(|(of, slots)| if of == seconds { step % slots } else { slots });
    slots.sum::<u64>() * slot_bytes(columns) as u64
}

fn read_slot<const N: usize>(file: &File, seconds: u64, step: u64) -> io::Result<HistorySlot<N>> {
    let (mut bytes, mut slot) = (vec![0; slot_bytes(N)], [[0.0; 2]; N]);
    match file.read_exact_at(&mut bytes, offset(N, seconds, step)) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(slot),
        read => read?,
    }
    let (body, checksum) = bytes.split_at(bytes.len() - 4);
    let is_sound = checksum == crc32c::crc32c(body).to_le_bytes();
    if let Some(numbers) = body.strip_prefix(&step.to_le_bytes()).filter(|_| is_sound) {
        for (number, bytes) in slot.as_flattened_mut().iter_mut().zip(numbers.as_chunks().0) {
            *number = f32::from_le_bytes(*bytes);
        }
    }
    Ok(slot)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const HOUR: u64 = 3_600;
    const DAY: u64 = 24 * HOUR;
    const NOW: u64 = 20_000 * DAY;

    fn history(name: &str) -> HistoryFile {
        HistoryFile(std::env::temp_dir().join(format!("roost-{name}-{}", std::process::id())))
    }

    #[test]
    fn older_ranges_have_longer_steps() {
        let cases = [(HOUR, 30, 121), (6 * HOUR, 30, 721), (DAY, 300, 289), (30 * DAY, HOUR, 721)];
        for (age, seconds, count) in cases.into_iter().chain([(NOW, HOUR, 730)]) {
            let steps = HistorySteps::covering(NOW - age, u64::MAX, NOW);
            assert_eq!((steps.seconds, steps.last - steps.first + 1), (seconds, count), "{age}");
        }
    }

    #[test]
    fn thirty_days_are_kept_in_a_file_of_fixed_size() {
        let history = history("month");
        for hour in 0..=40 * 24_u16 {
            let at = NOW - u64::from(hour).abs_diff(40 * 24) * HOUR;
            history.add(at, &[Some(hour.into()), None]).unwrap();
            history.add(at + 600, &[Some(f32::from(hour) + 1.0), Some(7.0)]).unwrap();
        }
        let month = history.read(HistorySteps::covering(NOW - 30 * DAY, NOW, NOW)).unwrap();
        assert!(month[0].iter().copied().eq((240..=960_u16).map(|it| Some(f32::from(it) + 0.5))));
        assert_eq!((&month[1], &month[2]), (&vec![Some(7.0); 721], &vec![None; 721]));
        let hour = history.read(HistorySteps::covering(NOW - HOUR, NOW, NOW)).unwrap();
        let known = hour[0].iter().enumerate().filter_map(|(at, it)| Some((at, (*it)?)));
        assert_eq!(known.collect::<Vec<_>>(), [(0, 959.0), (20, 960.0), (120, 960.0)]);
        assert_eq!(fs::metadata(&history.0).unwrap().len(), 354_320);
        fs::remove_file(history.0).unwrap();
    }

    #[test]
    fn damage_is_a_gap() {
        let (history, steps) = (history("damage"), HistorySteps::covering(NOW, NOW, NOW));
        for byte in 0..slot_bytes(COLUMNS) as u64 {
            history.add(NOW, &[Some(1.0)]).unwrap();
            assert_eq!(history.read(steps).unwrap()[0], [Some(1.0)]);
            let (file, at) = (history.open().unwrap(), offset(COLUMNS, 30, steps.first) + byte);
            let mut found = [0];
            file.read_exact_at(&mut found, at).unwrap();
            file.write_all_at(&[!found[0]], at).unwrap();
            assert_eq!(history.read(steps).unwrap()[0], [None], "{byte}");
        }
        fs::remove_file(history.0).unwrap();
    }
}

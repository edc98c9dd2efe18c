//! Verification: reads all of a target, and finds out up to which moment each chain can be restored.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use entity::{Problem, Time, data};
use futures::{StreamExt, TryStreamExt, stream};
use tasks::Shared;

use crate::archive::{Archive, CHUNKS_AT_ONCE, unless_damaged};
use crate::chain::increments;
use crate::manifest::{BLOBS, BackupObject};
use crate::problems::DAMAGED;

/// Damaged or missing objects, by their paths in the target.
pub(crate) type DamagedObjects = BTreeMap<String, BackupObject>;

/// The result of a verification.
#[derive(Default)]
pub(crate) struct VerificationResult {
    /// The last sound moment of each chain, keyed by the chain's first moment.
    pub(crate) sound_until: BTreeMap<Time, Option<Time>>,
    pub(crate) damage: DamagedObjects,
}

/// Verifies checksums, and decrypts what the identities of the archive open. `on_read` gets the size of each object. It changes
/// nothing, and backups and retention may run meanwhile.
pub(crate) async fn verify(
    archive: &Archive,
    on_read: impl AsyncFn(u64),
) -> Result<VerificationResult, Problem> {
    let (mut found, mut reader) =
        (VerificationResult::default(), VerifyingReader { on_read, sound: BTreeMap::new() });
    for (from, untils) in archive.chains().await?.into_iter().rev() {
        let (mut damage, mut sound_until) = (DamagedObjects::new(), None);
        for it in increments(archive, from, &untils).await? {
            damage.extend(archive.for_recipients(&[]).locate(it.damaged));
            let Some(manifest) = it.manifest else { continue };
            let archive = archive
                .unlock(&manifest)
                .unwrap_or_else(|_| archive.for_recipients(&manifest.recipients));
            damage.extend(reader.read(&archive, it.objects.into_keys().collect()).await?);
            if damage.is_empty() {
                sound_until = Some(manifest.until);
            }
        }
        // Retention begins with the last manifest. Objects that it has removed do not count as damage.
        let until = *untils.last().expect("a chain has a manifest");
        if archive.has(&BackupObject::Manifest { from, until }).await? {
            found.sound_until.insert(from, sound_until);
            found.damage.extend(damage);
        }
    }
    found.damage.extend(archive.locate(lost_ends(archive).await?));
    // These include the blobs that only a damaged manifest names.
    for archive in archive.for_all_recipients().await? {
        let blobs = archive.list(BLOBS).map_ok(|(it, _)| it).try_collect().await?;
        for (path, blob) in reader.read(&archive, blobs).await? {
            if archive.has(&blob).await? {
                found.damage.insert(path, blob);
            }
        }
    }
    Ok(found)
}

/// The last manifests of the chains that were cut. A chain that is gone altogether counts only if it is the newest.
pub(crate) async fn lost_ends(archive: &Archive) -> Result<Vec<BackupObject>, Problem> {
    // An end is noted after its manifest is written, and forgotten before that is removed.
    let (ends, chains) = (archive.ends().await?, archive.chains().await?);
    let (still_noted, newest) = (archive.ends().await?, ends.keys().chain(chains.keys()).max());
    let lost = ends.iter().filter(|(from, until)| {
        still_noted.contains_key(from)
            && chains.get(from).map_or(Some(*from) == newest, |it| !it.contains(until))
    });
    Ok(lost.map(|(&from, &until)| BackupObject::Manifest { from, until }).collect())
}

/// Reads sound objects only once, however many chains have them.
struct VerifyingReader<F> {
    on_read: F,
    /// Undamaged objects, by [`Archive::prefix`].
    sound: BTreeMap<String, BTreeSet<BackupObject>>,
}

impl<F: AsyncFn(u64)> VerifyingReader<F> {
    async fn read(
        &mut self,
        archive: &Archive,
        mut objects: Vec<BackupObject>,
    ) -> Result<DamagedObjects, Problem> {
        let (sound, on_read) =
            (self.sound.entry(archive.prefix().to_owned()).or_default(), &self.on_read);
        objects.retain(|it| !sound.contains(it));
        let read = |object| async move {
            let found = unless_damaged(archive.verify(&object).await)?;
            on_read(found.map_or(0, |(_, bytes)| bytes)).await;
            Ok::<_, Problem>((object, found.is_some()))
        };
        let mut reads = stream::iter(objects).map(read).buffer_unordered(CHUNKS_AT_ONCE);
        let mut damaged = Vec::new();
        while let Some((object, is_sound)) = reads.try_next().await? {
            if is_sound {
                sound.insert(object);
            } else {
                damaged.push(object);
            }
        }
        Ok(archive.locate(damaged))
    }
}

/// Extends the error about a damaged chain with a moment that can be restored instead.
pub(crate) async fn with_alternative(archive: &Archive, at: Time, damage: Problem) -> Problem {
    let advice = match earlier_sound_chain(archive, at).await {
        Ok(Some(until)) => format!("The rows of an earlier chain are sound: try --until {until}."),
        Ok(None) => "The target has no earlier chain that is sound.".to_owned(),
        Err(problem) => problem.detail,
    };
    DAMAGED.because(format!(
        "{} {advice} `roost backups verify` shows up to which moment each chain can be restored.",
        damage.detail
    ))
}

/// The end of the latest chain before that of a moment whose rows are sound. Chains share chunks, so these are read.
async fn earlier_sound_chain(archive: &Archive, at: Time) -> Result<Option<Time>, Problem> {
    let chains = archive.chains().await?;
    'chains: for (from, untils) in chains.range(..=at).rev().skip(1) {
        for it in increments(archive, *from, untils).await? {
            let Some(manifest) = it.manifest.filter(|_| it.damaged.is_empty()) else {
                continue 'chains;
            };
            let archive = archive.for_recipients(&manifest.recipients);
            for object in it.objects.keys() {
                if matches!(object, BackupObject::Chunk(_))
                    && unless_damaged(archive.verify(object).await)?.is_none()
                {
                    continue 'chains;
                }
            }
        }
        return Ok(untils.last().copied());
    }
    Ok(None)
}

/// A scheduled backup that is so late is overdue, as for the alert `BackupOverdue`.
const LATE_MAX: Duration = Duration::from_mins(10);

/// Without a schedule, a backup is recent for this long: a daily one may take an hour more than the one before.
const RECENT_MAX: Duration = Duration::from_hours(25);

/// Lifetime of a finding, unless it is reported again.
const SHOWN_FOR: Duration = Duration::from_hours(24);

/// Most damaged objects that the log names at a time.
const LOGGED_MAX: usize = 100;

/// Something about backups that an operator should look at.
#[data(json)]
pub(crate) struct BackupWarning {
    /// A stable code.
    pub(crate) code: String,
    /// The cause and the remedy, in sentences.
    pub(crate) detail: String,
}

/// The latest start or failure of a manual backup on one node.
#[data]
pub(crate) struct ManualBackup {
    pub(crate) at: Time,
    /// The error message; none for a start.
    pub(crate) failure: Option<String>,
}

/// This node's findings in targets, by target and code.
#[derive(Default)]
pub(crate) struct BackupFindings(Shared<BTreeMap<(String, &'static str), BackupFinding>>);

struct BackupFinding {
    at: Time,
    detail: String,
    damaged: usize,
}

impl BackupFindings {
    /// Notes a finding, or ends it if there is no detail.
    pub(crate) fn set(&self, target: &str, code: &'static str, at: Time, detail: Option<String>) {
        let key = (target.to_owned(), code);
        if let Some(detail) = detail {
            tracing::warn!(code, detail, "a backup target needs attention");
            self.0.with(|it| it.insert(key, BackupFinding { at, detail, damaged: 0 }));
        } else {
            self.0.with(|it| it.remove(&key));
        }
    }

    pub(crate) fn has(&self, target: &str, code: &'static str) -> bool {
        self.0.with(|it| it.contains_key(&(target.to_owned(), code)))
    }

    /// Notes damage, if there is any. A new chain does not end this finding: the cause may still be at work.
    pub(crate) fn note_damage(&self, target: &str, at: Time, damage: &DamagedObjects) {
        let (Some(first), damaged) = (damage.keys().next(), damage.len()) else { return };
        for path in damage.keys().take(LOGGED_MAX) {
            tracing::error!(place = target, path, "an object of a backup is damaged or missing");
        }
        let detail = format!(
            "Objects of {target} were found damaged or missing at {at}: {damaged}, such as {first}. Later backups do not build on them; `roost backups verify` shows which earlier ones are lost. Check the disk, and look for a clean-up job or a lifecycle rule."
        );
        let key = (target.to_owned(), DAMAGED.code);
        self.0.with(|it| it.insert(key, BackupFinding { at, detail, damaged }));
    }

    /// The warnings, and how many damaged objects they are about.
    pub(crate) fn current(&self, now: Time) -> (Vec<BackupWarning>, usize) {
        self.0.with(|all| {
            all.retain(|_, it| now.since(it.at) < SHOWN_FOR);
            let warnings = all.iter().map(|((_, code), it)| warning(code, it.detail.clone()));
            (warnings.collect(), all.values().map(|it| it.damaged).sum())
        })
    }
}

/// The warning of a cluster without a recent backup. `every` is the interval of its schedule.
pub(crate) fn unless_recent(
    newest: Option<Time>,
    every: Option<Duration>,
    now: Time,
) -> Option<BackupWarning> {
    let advice = match every {
        Some(_) => "`roost backups status` shows how the schedule is doing.",
        None => {
            "Set a `target` in the section [backup], or run `roost backups create TARGET`; see docs/backup.md."
        }
    };
    let Some(newest) = newest else {
        return Some(warning("backup_missing", format!("This cluster has no backup. {advice}")));
    };
    let detail = format!("This cluster has no recent backup: the newest is of {newest}. {advice}");
    (now.since(newest) > every.map_or(RECENT_MAX, |it| it + LATE_MAX))
        .then(|| warning("backup_overdue", detail))
}

/// The warning of a failed manual backup. It ends when any node starts another one.
pub(crate) fn manual_failure(
    nodes: impl IntoIterator<Item = ManualBackup>,
    now: Time,
) -> Option<BackupWarning> {
    let last =
        nodes.into_iter().max_by_key(|it| it.at).filter(|it| now.since(it.at) < SHOWN_FOR)?;
    last.failure.map(|it| warning("backup_manual_failed", it))
}

pub(crate) fn warning(code: &str, detail: String) -> BackupWarning {
    BackupWarning { code: code.to_owned(), detail }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manual_failure_is_shown_for_a_day_or_until_any_node_starts_again() {
        let ago = |hours| Time::MAX - Duration::from_hours(hours);
        // Hours since the failure on one node, and since the start on another.
        for (failed, started, is_shown) in [(1, 2, true), (2, 1, false), (24, 25, false)] {
            let nodes = [
                ManualBackup { at: ago(failed), failure: Some("No folder.".to_owned()) },
                ManualBackup { at: ago(started), failure: None },
            ];
            assert_eq!(manual_failure(nodes, Time::MAX).is_some(), is_shown, "{failed} {started}");
        }
    }

    #[test]
    fn the_schedule_decides_what_is_recent() {
        // Age and interval, in minutes.
        let cases = [
            (None, None, Some("backup_missing")),
            (None, Some(1), Some("backup_missing")),
            (Some(11), Some(1), None),
            (Some(12), Some(1), Some("backup_overdue")),
            (Some(1_500), None, None),
            (Some(1_501), None, Some("backup_overdue")),
            (Some(9_000), Some(10_000), None),
        ];
        for (age, every, expected) in cases {
            let newest = age.map(|it| Time::MAX - Duration::from_mins(it));
            let found = unless_recent(newest, every.map(Duration::from_mins), Time::MAX);
            assert_eq!(found.map(|it| it.code).as_deref(), expected, "{age:?} {every:?}");
        }
    }
}

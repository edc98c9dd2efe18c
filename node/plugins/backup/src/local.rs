//! Local backups: the target `local` is a folder in the data folder of the node that runs the schedule.

use std::fs;
use std::path::Path;
use std::time::Duration;

use entity::{Problem, Time};
use runtime::disk::DiskMonitor;
use tokio::time::sleep;

use crate::archive::Archive;
use crate::problems::{DISK_LOW, TARGET_FAILED};
use crate::settings::BackupSettings;

/// Interval at which a backup checks the free space.
const ROOM_PERIOD: Duration = Duration::from_secs(1);

/// Resolves when a backup that runs has to stop. It may be larger than the node's data: blobs may be elsewhere.
pub(crate) async fn out_of_room(disk: &DiskMonitor) -> Problem {
    loop {
        sleep(ROOM_PERIOD).await;
        if let Err(problem) = check_room(disk) {
            return problem;
        }
    }
}

/// Local backups leave the node room to double its data.
pub(crate) fn check_room(disk: &DiskMonitor) -> Result<(), Problem> {
    let needed = disk.used_bytes().saturating_add(2 * disk.reserve_bytes());
    if disk.free_bytes() < needed {
        return Err(DISK_LOW.because(format!(
            "Local backups need {} MiB of free disk space. Enlarge the disk, or set a `target` elsewhere in the section [backup].",
            needed >> 20
        )));
    }
    Ok(())
}

/// Removes local backups that no schedule continues, once they end `keep_days` before the `newest` one of the cluster.
pub(crate) async fn expire(
    folder: &Path,
    settings: &BackupSettings,
    newest: Time,
) -> Result<(), Problem> {
    if !folder.is_dir() {
        return Ok(());
    }
    let archive = Archive::read(&settings.place(&folder.display().to_string()), None)?;
    let until = archive.chains().await?.into_values().flatten().max();
    if until.is_some_and(|it| newest.since(it) <= Duration::from_hours(24) * settings.keep_days) {
        return Ok(());
    }
    fs::remove_dir_all(folder)
        .map_err(|error| TARGET_FAILED.because(format!("{}: {error}", folder.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_backups_leave_room_for_the_data() {
        let disk = DiskMonitor::default();
        disk.set_used(100);
        disk.set_reserve(10);
        disk.set_free(119);
        assert_eq!(check_room(&disk).unwrap_err().class, DISK_LOW);
        disk.set_free(120);
        check_room(&disk).unwrap();
    }
}

//! Memory limit of this process: the lowest of its cgroups' limits and the memory of the machine.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};

/// A limit on the memory of this process.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MemoryLimit {
    pub mib: u64,
    /// The file that states it.
    pub source: PathBuf,
}

impl MemoryLimit {
    /// Finds the lowest limit in `proc` and `sys` below `root`. Files that are missing or have no number set none.
    pub fn detect(root: &Path) -> Option<Self> {
        let cgroups = read_to_string(root.join("proc/self/cgroup")).ok();
        let lines = cgroups.iter().flat_map(|it| it.lines());
        let files = lines.filter_map(|it| limit_files(root, it)).flatten();
        let machine = Self::of_machine(root.join("proc/meminfo"));
        files.filter_map(Self::of_cgroup).chain(machine).min_by_key(|it| it.mib)
    }

    fn of_cgroup(source: PathBuf) -> Option<Self> {
        let bytes: u64 = read_to_string(&source).ok()?.trim().parse().ok()?;
        Some(Self { mib: bytes >> 20, source })
    }

    fn of_machine(source: PathBuf) -> Option<Self> {
        let text = read_to_string(&source).ok()?;
        let total = text.lines().find_map(|it| it.strip_prefix("MemTotal:"))?;
        let kib: u64 = total.split_whitespace().next()?.parse().ok()?;
        Some(Self { mib: kib >> 10, source })
    }
}

/// Lists the files with the limits of a cgroup and its ancestors, from a line `id:controllers:path`.
fn limit_files(root: &Path, line: &str) -> Option<Vec<PathBuf>> {
    let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
    let (mount, names): (&str, &[&str]) = if controllers.is_empty() {
        ("sys/fs/cgroup", &["memory.max", "memory.high"])
    } else if controllers.split(',').any(|it| it == "memory") {
        ("sys/fs/cgroup/memory", &["memory.limit_in_bytes"])
    } else {
        return None;
    };
    // The last ancestor is the mount itself, where a container has its own cgroup whatever the path says.
    let ancestors = Path::new(path.trim_start_matches('/')).ancestors();
    let folders = ancestors.map(|it| root.join(mount).join(it));
    Some(folders.flat_map(|folder| names.iter().map(move |it| folder.join(it))).collect())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn lowest_limit_is_found() {
        let root = testkit::folder("memory-limit");
        assert_eq!(MemoryLimit::detect(&root), None);
        // Each step writes one more file, and gives the expected limit.
        let steps = [
            ("proc/meminfo", "MemTotal:  8388608 kB\nMemFree: 1 kB\n", 8_192),
            ("proc/self/cgroup", "damaged\n5:cpu:/other\n4:memory:/pod/c\n0::/a/b\n", 8_192),
            ("sys/fs/cgroup/a/b/memory.max", "max\n", 8_192),
            ("sys/fs/cgroup/memory/pod/memory.limit_in_bytes", "9223372036854771712\n", 8_192),
            ("sys/fs/cgroup/memory/other/memory.limit_in_bytes", "1048576\n", 8_192),
            ("sys/fs/cgroup/a/b/memory.high", "4294967296\n", 4_096),
            ("sys/fs/cgroup/a/memory.max", "2147483648\n", 2_048),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n", 1_024),
        ];
        for (name, text, mib) in steps {
            let file = root.join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
            assert_eq!(MemoryLimit::detect(&root).unwrap().mib, mib, "{name}");
        }
    }
}

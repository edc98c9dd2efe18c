//! The files that every service must have.

use std::collections::BTreeSet;

use crate::fault::Fault;
use crate::file::SourceFile;

/// The file that documents every setting.
const SETTINGS: &str = "config/roost.toml";

/// The lists of all services and workloads.
const ALL: &str = "actors/all/src/services.rs";

const PARTS: [&str; 2] = ["mod.rs", "workload.rs"];

/// Finds services without one of `PARTS`, or without a golden transcript.
pub fn incomplete_services(files: &[SourceFile]) -> Vec<Fault> {
    let paths: BTreeSet<&str> = files.iter().map(|it| it.path.as_str()).collect();
    let mut faults = Vec::new();
    for folder in folders(files) {
        let mut miss = |what: String| faults.push(Fault::new(folder, 1, "service", what));
        for path in PARTS.map(|it| format!("{folder}/{it}")) {
            if !paths.contains(path.as_str()) {
                miss(format!("{path} is missing"));
            }
        }
        let golden = format!("{folder}/golden/");
        if !files.iter().any(|it| it.path.starts_with(&golden) && it.has_extension("txt")) {
            miss(format!("{golden} holds no transcript (.txt)"));
        }
    }
    faults
}

/// Finds services that the list of all services or that of their crate lacks. `base` has no list.
pub fn unlisted_services(files: &[SourceFile]) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (source, name) in folders(files).into_iter().filter_map(|it| it.rsplit_once('/')) {
        let (own, definition) =
            (format!("{source}/services.rs"), format!("crate::{name}::service"));
        let workload = format!("name: \"{name}\", make: crate::{name}::workload::workload");
        for (list, entry) in [(ALL, &definition), (ALL, &workload), (own.as_str(), &definition)] {
            if files.iter().any(|it| it.path == list && !it.text.contains(entry)) {
                faults.push(Fault::new(list, 1, "service", format!("`{entry}` is missing")));
            }
        }
    }
    faults
}

/// Finds settings of services that are not documented for operators.
pub fn undocumented_settings(files: &[SourceFile]) -> Vec<Fault> {
    let documented = files.iter().find(|it| it.path == SETTINGS).map_or("", |it| &it.text);
    let mut faults = Vec::new();
    for file in files.iter().filter(|it| it.service().is_some()) {
        let declared = file.text.split("impl Setting for ").skip(1);
        // The first string literal is the setting's name.
        for name in declared.filter_map(|it| it.split('"').nth(1)) {
            if !documented.contains(&format!("\n\"{name}\" = ")) {
                let what = format!("{SETTINGS} does not have {name}");
                faults.push(Fault::new(&file.path, 1, "setting", what));
            }
        }
    }
    faults
}

/// The folders of all services, as every check sees them.
pub fn folders(files: &[SourceFile]) -> BTreeSet<&str> {
    files.iter().filter_map(SourceFile::service).map(|(_, folder)| folder).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WHOLE: [&str; 3] = [
        "actors/chat/src/chat/golden/hold.txt",
        "actors/chat/src/chat/mod.rs",
        "actors/chat/src/chat/workload.rs",
    ];

    #[test]
    fn whole_service_passes() {
        let paths = WHOLE.iter().chain(["actors/all/src/lib.rs"].iter());
        let files: Vec<SourceFile> = paths.map(|it| SourceFile::new(it, "")).collect();
        assert_eq!(incomplete_services(&files), []);
    }

    #[test]
    fn unlisted_service_is_found() {
        let both = "crate::chat::service(), name: \"chat\", make: crate::chat::workload::workload";
        let one = "crate::chat::service";
        for (all, own, expected) in [(both, one, 0), (both, "", 1), (one, one, 1), ("", one, 2)] {
            let files = [
                SourceFile::new(WHOLE[0], ""),
                SourceFile::new(ALL, all),
                SourceFile::new("actors/chat/src/services.rs", own),
            ];
            assert_eq!(unlisted_services(&files).len(), expected, "{all}; {own}");
        }
    }

    #[test]
    fn undocumented_setting_is_found() {
        let code = "impl Kind for Rooms { const NAME: &str = \"chat.room\"; }\n\
                    impl Setting for Most { const NAME: &str = \"chat.most\"; }";
        for (documented, expected) in [("\n\"chat.most\" = 7\n", 0), ("\n\"chat.room\" = 7\n", 1)] {
            let files = [
                SourceFile::new("actors/chat/src/chat/room.rs", code),
                SourceFile::new(SETTINGS, documented),
            ];
            assert_eq!(undocumented_settings(&files).len(), expected, "{documented}");
        }
    }

    #[test]
    fn each_missing_part_is_found() {
        for missing in WHOLE {
            let paths = WHOLE.iter().filter(|it| **it != missing);
            let files: Vec<SourceFile> = paths.map(|it| SourceFile::new(it, "")).collect();
            let faults = incomplete_services(&files);
            assert_eq!(faults.len(), 1, "without {missing}");
            assert_eq!(faults[0].path, "actors/chat/src/chat");
        }
    }
}

//! All checks.

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::{
    closure, comments, contents, documents, gates, layers, leftovers, limits, names, orphans,
    prose, purity, quotes, releases, services, size, sleeps, unit_tests,
};

type FileCheck = fn(&SourceFile) -> Vec<Fault>;

type TreeCheck = fn(&[SourceFile]) -> Vec<Fault>;

/// Checks of one file.
const OF_FILE: &[FileCheck] = &[
    comments::commented_out_code,
    contents::code_in_contents,
    documents::documents,
    gates::gates,
    layers::back_doors,
    layers::raft_library,
    leftovers::machine_paths,
    leftovers::markers,
    leftovers::silenced_lints,
    names::module_names,
    names::type_names,
    purity::impurities,
    purity::unordered_waits,
    releases::release_comparisons,
    releases::release_constants,
    size::long_functions,
    sleeps::fixed_sleeps,
];

/// Checks of all files together.
const OF_TREE: &[TreeCheck] = &[
    closure::growth,
    layers::edges,
    layers::insides,
    limits::unstated_limits,
    orphans::orphans,
    prose::unlinked_pages,
    quotes::quotations,
    releases::downgrades,
    releases::forks,
    releases::old_layout_uses,
    releases::old_versions,
    services::incomplete_services,
    services::undocumented_settings,
    services::unlisted_services,
    size::long_crates,
    unit_tests::disabled_tests,
];

/// Runs every check, and returns the faults in the order of path and line.
pub fn run(files: &[SourceFile]) -> Vec<Fault> {
    let of_files = files.iter().flat_map(|file| OF_FILE.iter().flat_map(|check| check(file)));
    let of_tree = OF_TREE.iter().flat_map(|check| check(files));
    let mut faults: Vec<Fault> = of_files.chain(of_tree).collect();
    faults.sort();
    faults
}

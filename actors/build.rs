//! Lists the services: the one entry of a service is its module in the `src/lib.rs` of its crate.
//!
//! It is the build script of `actors`, and of each crate in this folder but `base`.

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

fn main() {
    let text = if env!("CARGO_PKG_NAME") == "actors" { of_all_crates() } else { of_one_crate() };
    let folder = env::var_os("OUT_DIR").expect("cargo says where");
    fs::write(Path::new(&folder).join("services.rs"), text).expect("the folder is there");
}

/// Leaves out `base`: an application decides by itself whether it has accounts.
fn of_one_crate() -> String {
    let mut services = BTreeMap::new();
    add_services(".", "crate", &mut services);
    let own = services.values().map(|it| format!("std::iter::once_with({it}::service)"));
    let below = dependencies("..")
        .into_iter()
        .filter(|it| it != "base")
        .map(|it| format!("::{it}::services()"));
    let all = own.chain(below).reduce(|all, next| format!("{all}.chain({next})"));
    format!(
        "/// The services of this crate and of those that it builds on, but for `base`. Some may come twice.
        pub fn services() -> impl Iterator<Item = entity::Service> + Send {{ {} }}",
        all.expect("a crate has a service")
    )
}

/// The crates in `folder` that this one is built with.
fn dependencies(folder: &str) -> Vec<String> {
    println!("cargo::rerun-if-changed=Cargo.toml");
    let manifest = fs::read_to_string("Cargo.toml").expect("a crate has a manifest");
    let table = manifest.lines().skip_while(|it| *it != "[dependencies]").skip(1);
    let names =
        table.take_while(|it| !it.starts_with('[')).filter_map(|it| it.split_once(['.', ' ']));
    let is_there = |name: &String| {
        !name.is_empty() && Path::new(folder).join(name).join("Cargo.toml").is_file()
    };
    names.map(|it| it.0.to_owned()).filter(is_there).collect()
}

fn of_all_crates() -> String {
    let crates = dependencies(".");
    // Paths by name: seeds depend on the alphabetical order.
    let mut services = BTreeMap::new();
    for name in &crates {
        add_services(name, &format!("::{name}"), &mut services);
    }
    add_services(".", "crate", &mut services);

    let mut exports: Vec<_> = crates.iter().map(|it| format!("pub use ::{it}::*;")).collect();
    exports.sort();
    let exports = exports.concat();
    let list = |item: fn((&String, &String)) -> String| services.iter().map(item).collect();
    let definitions: String = list(|(_, path)| format!("{path}::service(),"));
    let loads: String = list(|(name, path)| {
        format!("workload::Load {{ name: \"{name}\", make: {path}::workload::workload }},")
    });
    format!(
        "{exports}
        /// Every service.
        pub fn services() -> Vec<entity::Service> {{ vec![{definitions}] }}
        /// The workload of every service.
        #[cfg(feature = \"simulated\")]
        pub fn workloads() -> Vec<workload::Load> {{ vec![{loads}] }}"
    )
}

/// Adds the services of the crate in `folder`, whose paths begin with `root`.
fn add_services(folder: &str, root: &str, services: &mut BTreeMap<String, String>) {
    let source = Path::new(folder).join("src");
    let contents = source.join("lib.rs");
    println!("cargo::rerun-if-changed={}", contents.display());
    let contents = fs::read_to_string(contents).expect("a crate has a table of contents");
    let modules = contents.lines().filter_map(|it| it.strip_prefix("pub mod ")?.strip_suffix(';'));
    // A module that is a file is a helper, not a service.
    for name in modules.filter(|it| source.join(it).is_dir()) {
        let other = services.insert(name.to_owned(), format!("{root}::{name}"));
        assert!(other.is_none(), "two crates have a service called {name}");
    }
}

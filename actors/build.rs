//! Lists the services: the one entry of a service is its module in the `src/lib.rs` of its crate.

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

fn main() {
    // A new crate is a new dependency.
    println!("cargo::rerun-if-changed=Cargo.toml");
    let entries = fs::read_dir(".").expect("the crate has a folder").flatten();
    let names = entries.filter_map(|it| it.file_name().into_string().ok());
    let crates: Vec<String> =
        names.filter(|it| Path::new(it).join("Cargo.toml").is_file()).collect();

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
    let text = format!(
        "{exports}
        /// Every service.
        pub fn services() -> Vec<entity::Service> {{ vec![{definitions}] }}
        /// The workload of every service.
        #[cfg(feature = \"simulated\")]
        pub fn workloads() -> Vec<workload::Load> {{ vec![{loads}] }}"
    );
    let folder = env::var_os("OUT_DIR").expect("cargo says where");
    fs::write(Path::new(&folder).join("services.rs"), text).expect("the folder is there");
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

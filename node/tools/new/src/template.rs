//! The files of a new project. Its source is the example `shop`, which the workspace compiles and tests.

macro_rules! from_checkout {
    ($path:literal) => {
        include_str!(concat!("../../../../", $path))
    };
}

/// Returns the path and the text of each file. `source` is the TOML field by which cargo finds roost.
pub(crate) fn files(name: &str, source: &str) -> [(&'static str, String); 9] {
    let named = |text: &str| text.replace("\"shop\"", &format!("\"{name}\""));
    let manifest = named(include_str!("../template/manifest.toml"));
    [
        (".gitignore", "/data\n/target\n".to_owned()),
        // Cargo keeps these versions, with which roost is tested, and drops the entries that it does not need.
        ("Cargo.lock", from_checkout!("Cargo.lock").to_owned()),
        ("Cargo.toml", manifest.replace("path = \"ROOST\"", source)),
        ("clippy.toml", include_str!("../template/clippy.toml").to_owned()),
        ("rust-toolchain.toml", from_checkout!("rust-toolchain.toml").to_owned()),
        ("rustfmt.toml", from_checkout!("rustfmt.toml").to_owned()),
        ("src/main.rs", named(from_checkout!("actors/examples/shop/src/main.rs"))),
        ("src/stock.rs", from_checkout!("actors/examples/shop/src/stock.rs").to_owned()),
        ("src/tests.rs", from_checkout!("actors/examples/shop/src/tests.rs").to_owned()),
    ]
}

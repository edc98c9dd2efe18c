//! Names of types, from which routes, channels and commands get theirs.

/// The last part of a type's path.
pub(crate) fn type_name<T>() -> &'static str {
    last_part(std::any::type_name::<T>())
}

/// The name of a request. One that is generic is named after its last argument.
pub fn request_name<T>() -> &'static str {
    type_name::<T>().trim_end_matches('>')
}

fn last_part(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

/// The top-level module of a type: the part of its path after the crate.
pub(crate) fn folder_name<T>() -> &'static str {
    std::any::type_name::<T>().split("::").nth(1).unwrap_or_default()
}

//! Descriptions in JSON schemas: where a doc comment links to a limit, the schema has its value.

use std::path::PathBuf;

use quote::quote;
use syn::{Attribute, Data, DeriveInput, Expr, ExprLit, Lit, Path, parse_quote};

/// The suffixes of the names of limits.
const SUFFIXES: [&str; 5] = ["_DEFAULT", "_KEPT", "_MAX", "_MIN", "_PAGE"];

/// Resolves the links of a type, its variants and its fields.
pub(crate) fn describe_limits(item: &mut DeriveInput) {
    if !std::env::var_os("CARGO_MANIFEST_DIR").is_some_and(is_in_roost) {
        return;
    }
    describe(&mut item.attrs);
    match &mut item.data {
        Data::Struct(it) => it.fields.iter_mut().for_each(|it| describe(&mut it.attrs)),
        Data::Enum(it) => {
            for variant in &mut it.variants {
                describe(&mut variant.attrs);
                variant.fields.iter_mut().for_each(|it| describe(&mut it.attrs));
            }
        }
        Data::Union(_) => {}
    }
}

/// Whether a crate is in roost's source tree. Other projects may link to constants that their code cannot access.
fn is_in_roost(folder: impl Into<PathBuf>) -> bool {
    let folder: PathBuf = folder.into();
    folder.ancestors().any(|it| it.join("cluster/entity-derive").is_dir())
}

fn describe(attributes: &mut Vec<Attribute>) {
    let text = attributes.iter().filter_map(doc_line).collect::<Vec<_>>().join("\n");
    let (links, paths): (Vec<_>, Vec<_>) = text.split("[`").skip(1).filter_map(limit).unzip();
    if !links.is_empty() {
        let description = quote!(#text #(.replace(#links, &::entity::export::limit(&#paths)))*);
        attributes.push(parse_quote!(#[schemars(description = #description)]));
    }
}

fn doc_line(attribute: &Attribute) -> Option<String> {
    let doc = attribute.meta.require_name_value().ok().filter(|it| it.path.is_ident("doc"))?;
    let Expr::Lit(ExprLit { lit: Lit::Str(line), .. }) = &doc.value else { return None };
    let line = line.value();
    Some(line.strip_prefix(' ').unwrap_or(&line).to_owned())
}

/// The whole link and its target, if the text after the opening of a link names a limit.
fn limit(text: &str) -> Option<(String, Path)> {
    let (name, rest) = text.split_once("`]")?;
    if !SUFFIXES.iter().any(|it| name.ends_with(*it)) {
        return None;
    }
    let (link, target) = match rest.strip_prefix('(').and_then(|it| it.split_once(')')) {
        Some((target, _)) => (format!("[`{name}`]({target})"), target),
        None => (format!("[`{name}`]"), name),
    };
    Some((link, syn::parse_str(target).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_links_in_roost_become_code() {
        assert!(is_in_roost(env!("CARGO_MANIFEST_DIR")));
        assert!(!is_in_roost("/shop"));
    }
}

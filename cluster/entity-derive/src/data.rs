//! Expands `#[data]` and `#[json]`.

use std::path::PathBuf;

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::parse::Parser;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned;
use syn::{
    Attribute, Data, DataStruct, DeriveInput, Error, Expr, ExprLit, Fields, Ident, Lit, Path,
    Token, Type, parse_quote,
};

use crate::since::{Additions, is_since};

const USAGE: &str = "write #[data], #[data(secret)], #[data(key)], or #[data(version = 2, release = 2, previous = CartV1)] for a later version";

/// The traits that the attribute implements, and that users derive out of habit.
const IMPLIED: [&str; 6] = ["Clone", "Debug", "Deserialize", "Eq", "PartialEq", "Serialize"];

/// The owner of a type, which determines its versioning and encoding.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum DataFlavor {
    /// A type of roost, versioned by roost's releases.
    Builtin,
    /// A type of an application, versioned by the application's releases.
    Application,
    /// An application's refusal. It is encoded as JSON, so that a new variant needs no new version.
    Refusal,
}

impl DataFlavor {
    /// The crate that generated code names.
    pub(crate) fn root(self) -> Ident {
        format_ident!("{}", if self == Self::Builtin { "entity" } else { "roost" })
    }
}

/// The arguments of the attribute; see [`crate::data`].
#[derive(Default)]
struct DataArguments {
    version: Option<Expr>,
    release: Option<Expr>,
    previous: Option<Type>,
    is_secret: bool,
    is_json: bool,
    is_key: bool,
}

/// `is_stored` is false for `#[json]`.
pub(crate) fn expand(
    flavor: DataFlavor,
    is_stored: bool,
    arguments: TokenStream,
    item: TokenStream,
) -> TokenStream {
    try_expand(flavor, is_stored, arguments, item.clone())
        .unwrap_or_else(|error| TokenStream::from_iter([error.into_compile_error(), item]))
}

fn try_expand(
    flavor: DataFlavor,
    is_stored: bool,
    arguments: TokenStream,
    item: TokenStream,
) -> syn::Result<TokenStream> {
    let mut arguments = parse(flavor, arguments)?;
    let misplaced = |span| Error::new(span, "#[data] goes on a struct or an enum");
    let mut item: DeriveInput = syn::parse2(item).map_err(|it| misplaced(it.span()))?;
    if !item.generics.params.is_empty() {
        let why = "a stored type has no lifetimes or type parameters: write owned, concrete types, such as String";
        return Err(Error::new_spanned(&item.generics, why));
    }
    // `refusals!` passes the mark as an attribute.
    let is_marked = item.attrs.extract_if(.., |it| it.path().is_ident("json")).count() > 0;
    arguments.is_json |= is_marked || !is_stored || flavor != DataFlavor::Builtin;
    let json = match item.data {
        Data::Struct(_) => quote!(deny_unknown_fields),
        Data::Enum(_) => quote!(rename_all = "snake_case"),
        Data::Union(_) => return Err(misplaced(item.ident.span())),
    };
    let (root, name) = (flavor.root(), item.ident.clone());
    let (mut more, mut stored) = (quote!(impl ::std::cmp::Eq for #name {}), None);
    if !is_stored || flavor != DataFlavor::Application {
        refuse_since(&mut item)?;
    }
    if is_stored {
        more.extend(implementation(flavor, &mut item, &arguments)?);
        let rkyv = quote!(::#root::export::rkyv);
        stored = Some(quote! {
            #[derive(#rkyv::Archive, #rkyv::Serialize, #rkyv::Deserialize)]
            #[rkyv(crate = #rkyv)]
        });
    }
    if arguments.is_key {
        more.extend(key(flavor, &mut item)?);
    }
    if flavor != DataFlavor::Builtin {
        more.extend(adjust_derives(&mut item)?);
    } else if arguments.is_json {
        describe_limits(&mut item);
    }
    let derives = derives(flavor, &mut item, &arguments, &mut more);
    let serde = format!("::{root}::export::serde");
    Ok(quote! {
        #derives
        #[serde(crate = #serde, #json)]
        #stored
        #item
        #more
    })
}

/// Makes an enum without fields, or a newtype, a key. It gets the traits that a key needs, and an enum is `Copy`.
fn key(flavor: DataFlavor, item: &mut DeriveInput) -> syn::Result<TokenStream> {
    let (root, name) = (flavor.root(), &item.ident);
    let (key, needed): (_, &[&str]) = match &item.data {
        Data::Enum(it) if it.variants.iter().all(|it| it.fields.is_empty()) => {
            let variants = it.variants.iter().map(|it| &it.ident);
            (quote!(enum #name { #(#variants),* }), &["Copy", "Ord", "PartialOrd"])
        }
        Data::Struct(DataStruct { fields: Fields::Unnamed(it), .. }) if it.unnamed.len() == 1 => {
            let inner = &it.unnamed[0].ty;
            (quote!(#name(#inner)), &["Ord", "PartialOrd"])
        }
        Data::Enum(_) | Data::Struct(_) | Data::Union(_) => {
            let why = "a key is an enum without fields, or a struct with one unnamed field";
            return Err(Error::new(name.span(), why));
        }
    };
    let mut derived = Vec::new();
    for derive in item.attrs.iter().filter(|it| it.path().is_ident("derive")) {
        derived.extend(derive.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated)?);
    }
    let missing = needed.iter().filter(|name| !derived.iter().any(|it| it.is_ident(name)));
    let missing = missing.map(|it| format_ident!("{it}"));
    item.attrs.push(parse_quote!(#[derive(#(#missing),*)]));
    Ok(quote!(::#root::key!(#key);))
}

fn refuse_since(item: &mut DeriveInput) -> syn::Result<()> {
    let mut found = None;
    for_each_attributes(item, |all| {
        found = all.iter().find(|it| is_since(it)).map(Spanned::span).or(found);
    });
    let why = "#[since] is for the #[data] types of applications; for JSON alone, write #[serde(default)]";
    found.map_or(Ok(()), |span| Err(Error::new(span, why)))
}

/// The derives of the traits that do not concern storage. Implementations that cannot be derived are appended to `more`.
fn derives(
    flavor: DataFlavor,
    item: &mut DeriveInput,
    arguments: &DataArguments,
    more: &mut TokenStream,
) -> TokenStream {
    let (root, name) = (flavor.root(), item.ident.clone());
    let mut derives = quote!(#[derive(Clone, PartialEq, ::#root::export::serde::Serialize)]);
    // Golden files and fuzzers make values of all types from JSON.
    let reads_json = arguments.is_json || cfg!(feature = "simulated");
    if reads_json {
        let schemars = format!("::{root}::export::schemars");
        derives.extend(quote! {
            #[derive(::#root::export::serde::Deserialize, ::#root::export::schemars::JsonSchema)]
            #[schemars(crate = #schemars)]
        });
        if !arguments.is_json {
            derives.extend(quote!(#[schemars(extend("x-not-json" = true))]));
        }
    } else {
        for_each_attributes(item, |all| all.retain(|it| !it.path().is_ident("schemars")));
    }
    if !arguments.is_secret {
        return quote!(#derives #[derive(Debug)]);
    }
    let (hidden, reader) = (format!("{name}(..)"), reads_json.then(|| quote!(readable)));
    more.extend(quote! {
        ::#root::secret_json!(#name #reader);
        impl ::std::fmt::Debug for #name {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.write_str(#hidden)
            }
        }
    });
    quote!(#derives #[serde(remote = "Self")])
}

fn parse(flavor: DataFlavor, arguments: TokenStream) -> syn::Result<DataArguments> {
    let mut given = DataArguments::default();
    let parser = syn::meta::parser(|it| {
        match it.path.require_ident()?.to_string().as_str() {
            "secret" => given.is_secret = true,
            "key" => given.is_key = true,
            "json" => given.is_json = true,
            "version" => given.version = Some(it.value()?.parse()?),
            "release" => given.release = Some(it.value()?.parse()?),
            "previous" => given.previous = Some(it.value()?.parse()?),
            other => return Err(it.error(format!("`{other}` is unknown"))),
        }
        Ok(())
    });
    parser.parse2(arguments).map_err(|it| Error::new(it.span(), format!("{it}; {USAGE}")))?;
    let missing = match (&given.version, &given.release, &given.previous) {
        (None, None, None) | (Some(_), Some(_), Some(_)) => return Ok(given),
        (Some(_), None, _) | (None, Some(_), None) if flavor == DataFlavor::Builtin => {
            return Ok(given);
        }
        (None, ..) => "version",
        (_, None, _) => "release",
        (.., None) => "previous",
    };
    Err(Error::new(Span::call_site(), format!("`{missing}` is missing; {USAGE}")))
}

/// Removes the derives that would conflict. For an ordered type it returns the order of the stored form, which rkyv
/// requires of the keys of a map.
fn adjust_derives(item: &mut DeriveInput) -> syn::Result<TokenStream> {
    let is = |path: &Path, name: &str| path.segments.last().is_some_and(|it| it.ident == name);
    let mut is_ordered = false;
    for derive in item.attrs.iter_mut().filter(|it| it.path().is_ident("derive")) {
        let traits = derive.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated)?;
        is_ordered |= traits.iter().any(|it| is(it, "Ord"));
        let kept = traits.iter().filter(|it| !IMPLIED.iter().any(|name| is(it, name)));
        *derive = parse_quote!(#[derive(#(#kept),*)]);
    }
    if !is_ordered || item.attrs.iter().any(|it| it.path().is_ident("rkyv")) {
        return Ok(TokenStream::new());
    }
    let (name, archived) = (&item.ident, format_ident!("Archived{}", item.ident));
    Ok(quote! {
        impl Ord for #archived {
            fn cmp(&self, other: &Self) -> ::std::cmp::Ordering {
                ::roost::export::compare::<#name>(self, other)
            }
        }
        impl PartialOrd for #archived {
            fn partial_cmp(&self, other: &Self) -> Option<::std::cmp::Ordering> { Some(self.cmp(other)) }
        }
        impl PartialEq for #archived {
            fn eq(&self, other: &Self) -> bool { self.cmp(other).is_eq() }
        }
        impl Eq for #archived {}
    })
}

/// `write` and `read` are `#[inline]` so that no code is generated for types that are only ever part of others. `Eq` is
/// not derived, because that would rule out floats.
fn implementation(
    flavor: DataFlavor,
    item: &mut DeriveInput,
    arguments: &DataArguments,
) -> syn::Result<TokenStream> {
    let (root, name) = (flavor.root(), item.ident.clone());
    let is_application = flavor != DataFlavor::Builtin;
    let [version, release] = [&arguments.version, &arguments.release]
        .map(|it| it.as_ref().map_or_else(|| quote!(1), |it| quote!(#it)));
    let (before, up, down) = match (&arguments.previous, &arguments.release) {
        (None, _) => (quote!(::#root::Never), quote!(match before {}), quote!(None)),
        (Some(before), None) => (quote!(#before), quote!(before.into()), quote!(None)),
        (Some(before), Some(_)) => {
            let upgrade = quote!(<Self as ::#root::Upgrade<#before>>);
            (quote!(#before), quote!(#upgrade::up(before)), quote!(Some(#upgrade::down(self))))
        }
    };
    let (write, read) = match flavor {
        DataFlavor::Builtin | DataFlavor::Application => (quote!(write), quote!(read)),
        DataFlavor::Refusal => (quote!(write_json), quote!(read_json)),
    };
    let (fingerprint, check) = if is_application {
        (fingerprint(&item.data), quote!(const _: () = ::roost::export::check_version::<#name>();))
    } else {
        (quote!(::entity::export::opaque::<Self>()), TokenStream::new())
    };
    let Additions { storable, defaults, .. } =
        if is_application { Additions::take(item)? } else { Additions::default() };
    let additions = (flavor == DataFlavor::Application).then(|| quote! {
        const LAYOUT_SHAPE: ::roost::since::Shape = <Self as ::roost::storable::Storable>::SHAPE;
        #[inline]
        fn write_additions(&self, to: &mut ::roost::since::AdditionWriter) { to.part(self); }
    });
    let from_json = arguments.is_json.then(|| quote! {
        const FROM_JSON: ::std::option::Option<::#root::inspection::Encode> = Some(::#root::inspection::encode::<Self>);
    });
    Ok(quote! {
        #check
        #defaults
        impl ::#root::storable::Storable for #name {
            const FINGERPRINT: u32 = #fingerprint;
            #storable
        }
        impl ::#root::Data for #name {
            const VERSION: u16 = #version;
            const RELEASE: ::#root::Release = ::#root::Release(#release);
            const IS_APPLICATION: bool = #is_application;
            const LAYOUT_FINGERPRINT: u32 = <Self as ::#root::storable::Storable>::FINGERPRINT;
            type Previous = #before;
            #from_json
            #additions
            #[inline]
            fn write(&self, to: &mut ::std::vec::Vec<u8>) { ::#root::export::#write(self, to); }
            #[inline]
            fn read(bytes: &[u8]) -> ::std::result::Result<Self, ::#root::DataError> {
                ::#root::export::#read::<Self>(bytes)
            }
            fn up(before: #before) -> Self { #up }
            fn down(&self) -> ::std::option::Option<#before> { #down }
        }
    })
}

/// Hashes the names, order and types of all variants and fields without `#[since]`. Clusters store the result, so the
/// rule never changes.
fn fingerprint(data: &Data) -> TokenStream {
    let of_fields = |name: &str, fields: &Fields| {
        let fields = fields.iter().filter(|it| !it.attrs.iter().any(is_since)).map(|it| {
            let (name, of) = (it.ident.as_ref().map_or_default(Ident::to_string), &it.ty);
            // Such a field is recursive, or is stored as another type.
            let is_custom = it.attrs.iter().any(|it| it.path().is_ident("rkyv"));
            let storable = quote!(::roost::storable::Storable);
            let inner =
                (!is_custom).then(|| quote_spanned!(of.span()=> <#of as #storable>::FINGERPRINT));
            quote!(::roost::export::hash(#name, &[#inner]))
        });
        quote!(::roost::export::hash(#name, &[#(#fields),*]))
    };
    match data {
        Data::Struct(it) => of_fields("struct", &it.fields),
        Data::Enum(it) => {
            let variants = it.variants.iter().filter(|it| !it.attrs.iter().any(is_since));
            let variants = variants.map(|it| {
                let variant = of_fields(&it.ident.to_string(), &it.fields);
                // rkyv stores an explicit discriminant, in one byte.
                let Some((_, number)) = &it.discriminant else { return variant };
                quote!(::roost::export::hash("=", &[#variant, { #number } as u32]))
            });
            quote!(::roost::export::hash("enum", &[#(#variants),*]))
        }
        Data::Union(_) => unreachable!("unions are refused"),
    }
}

// Descriptions in JSON schemas: where a doc comment links to a limit, the schema has its value.

/// The suffixes of the names of limits.
const SUFFIXES: [&str; 5] = ["_DEFAULT", "_KEPT", "_MAX", "_MIN", "_PAGE"];

/// Resolves the links of a type, its variants and its fields.
fn describe_limits(item: &mut DeriveInput) {
    if !std::env::var_os("CARGO_MANIFEST_DIR").is_some_and(is_in_roost) {
        return;
    }
    for_each_attributes(item, describe);
}

/// Visits the attributes of a type, its variants and its fields.
fn for_each_attributes(item: &mut DeriveInput, mut visit: impl FnMut(&mut Vec<Attribute>)) {
    visit(&mut item.attrs);
    match &mut item.data {
        Data::Struct(it) => it.fields.iter_mut().for_each(|it| visit(&mut it.attrs)),
        Data::Enum(it) => {
            for variant in &mut it.variants {
                visit(&mut variant.attrs);
                variant.fields.iter_mut().for_each(|it| visit(&mut it.attrs));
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
    fn errors_say_what_to_write() {
        let cases = [
            ("version = 2, release = 2", "struct A;", "`previous` is missing; write #[data]"),
            ("version = 2, previous = B", "struct A;", "`release` is missing; write #[data]"),
            ("since = 2", "struct A;", "`since` is unknown; write #[data]"),
            ("", "struct A<'a>(&'a str);", "write owned, concrete types"),
            ("", "enum A { B, #[since(2)] C, D }", "follows all variants of earlier releases"),
            ("", "enum A { B, #[since(3)] C, #[since(2)] D }", "follows all variants"),
            ("", "enum A { #[since(2)] B }", "follows all variants"),
            ("", "enum A { B, #[since(2, default = 1)] C }", "a variant has no default"),
            ("", "enum A { B, #[since(2)] C { #[since(2)] d: u8 } }", "from the start"),
            ("", "struct A { #[since(1)] b: u8 }", "at least 2"),
            ("", "struct A { #[since(2, or = 1)] b: u8 }", "write #[since(2)]"),
            ("", "struct A { #[since(2)] #[since(3)] b: u8 }", "only once"),
            ("", "struct A { #[since(2)] #[rkyv(with = B)] b: u8 }", "does not go with"),
            ("", "struct A(u8, #[since(2)] u8);", "a field with a name"),
            ("", "#[since(2)] struct A;", "goes on a field or a variant"),
            ("", "fn a() {}", "goes on a struct or an enum"),
        ];
        for (arguments, item, expected) in cases {
            let code = expand(
                DataFlavor::Application,
                true,
                arguments.parse().unwrap(),
                item.parse().unwrap(),
            );
            assert!(code.to_string().contains(expected), "{code}");
        }
    }

    #[test]
    fn only_links_in_roost_become_code() {
        assert!(is_in_roost(env!("CARGO_MANIFEST_DIR")));
        assert!(!is_in_roost("/shop"));
    }
}

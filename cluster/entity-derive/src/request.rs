//! The request of a handler or an operation: a struct of its own, or one that is made from the function's parameters.

use std::mem::take;

use heck::ToUpperCamelCase;
use proc_macro2::{TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::{Attribute, Error, FnArg, Ident, Pat, PatType, Signature, Type};

/// Attributes of a function that belong to the struct of its parameters.
const STRUCT_ATTRIBUTES: [&str; 5] = ["data", "derive", "json", "schemars", "serde"];

/// The type of a request, and how a function takes it.
pub(crate) struct RequestType {
    pub(crate) name: syn::Path,
    /// The struct, if it is made from parameters.
    pub(crate) definition: TokenStream,
    /// Binds the arguments to the parts of a request.
    pub(crate) pattern: TokenStream,
    /// The arguments of the function, with the context as `cx`.
    pub(crate) arguments: TokenStream,
    /// Whether the function borrows its request.
    pub(crate) is_borrowed: bool,
}

impl RequestType {
    /// A parameter before the context is the whole request. Otherwise the parameters after the context are its fields,
    /// and the struct has the name of the function. `data` is the attribute that such a struct gets by default.
    pub(crate) fn of(
        attributes: &mut Vec<Attribute>,
        signature: &mut Signature,
        data: &TokenStream,
    ) -> syn::Result<Self> {
        let name = signature.ident.to_string().trim_start_matches("r#").to_upper_camel_case();
        let name = Ident::new(&name, signature.ident.span());
        let typed = signature.inputs.iter_mut().filter_map(|it| match it {
            FnArg::Receiver(_) => None,
            FnArg::Typed(it) => Some(it),
        });
        let mut parameters: Vec<_> = typed.collect();
        // An operation may borrow its request, so the context is the last reference.
        let context = parameters.iter().rposition(|it| matches!(*it.ty, Type::Reference(_)));
        let cx = context.map(|_| quote!(cx,));
        match (context, &mut parameters[..]) {
            (Some(0), [_, fields @ ..]) | (None, fields @ []) => {
                Self::of_fields(&name, attributes, fields, data, cx.as_ref())
            }
            (Some(1), [request, _]) | (None, [request]) => {
                Self::of_struct(&request.ty, cx.as_ref())
            }
            _ => Err(Error::new_spanned(&signature.inputs, MISPLACED)),
        }
    }

    /// As [`RequestType::of`], for a handler whose first parameter after the context is an outcome. Returns its type too.
    pub(crate) fn of_continuation(
        attributes: &mut Vec<Attribute>,
        signature: &mut Signature,
        data: &TokenStream,
    ) -> syn::Result<(Self, Type)> {
        let is_context =
            |it: &FnArg| matches!(it, FnArg::Typed(it) if matches!(*it.ty, Type::Reference(_)));
        let at = signature.inputs.iter().position(is_context).map_or(usize::MAX, |it| it + 1);
        let Some(FnArg::Typed(outcome)) = signature.inputs.iter().nth(at).cloned() else {
            return Err(Error::new_spanned(&signature.inputs, "the outcome follows the context"));
        };
        let others = take(&mut signature.inputs).into_iter().enumerate().filter(|it| it.0 != at);
        signature.inputs = others.map(|it| it.1).collect();
        let mut request = Self::of(attributes, signature, data)?;
        signature.inputs.insert(at, FnArg::Typed(outcome.clone()));
        request.insert_after_context(&quote!(outcome,));
        Ok((request, *outcome.ty))
    }

    /// Adds arguments that are no fields.
    pub(crate) fn insert_after_context(&mut self, more: &TokenStream) {
        let mut tokens: Vec<_> = take(&mut self.arguments).into_iter().collect();
        let cx = tokens.iter().position(|it| matches!(it, TokenTree::Ident(it) if it == "cx"));
        let rest = tokens.split_off(cx.expect("it has a context") + 2);
        self.arguments = quote!(#(#tokens)* #more #(#rest)*);
    }

    fn of_struct(of: &Type, cx: Option<&TokenStream>) -> syn::Result<Self> {
        let (inner, is_borrowed) =
            if let Type::Reference(it) = of { (&*it.elem, true) } else { (of, false) };
        let path = if let Type::Path(it) = inner { Some(&it.path) } else { None };
        let name = path.filter(|it| !is_standard(it)).cloned();
        let name = name.ok_or_else(|| Error::new_spanned(of, MISPLACED))?;
        let (pattern, arguments) = (quote!(request), quote!(request, #cx));
        Ok(Self { name, definition: TokenStream::new(), pattern, arguments, is_borrowed })
    }

    fn of_fields(
        name: &Ident,
        attributes: &mut Vec<Attribute>,
        parameters: &mut [&mut PatType],
        data: &TokenStream,
        cx: Option<&TokenStream>,
    ) -> syn::Result<Self> {
        let (mut names, mut fields) = (Vec::new(), Vec::new());
        for parameter in parameters {
            let Pat::Ident(pattern) = &*parameter.pat else {
                return Err(Error::new_spanned(&parameter.pat, "a field needs a name"));
            };
            let (attributes, name) = (take(&mut parameter.attrs), &pattern.ident);
            let of = &parameter.ty;
            fields.push(quote!(#(#attributes)* pub #name: #of));
            names.push(name.clone());
        }
        let is_moved =
            |it: &mut Attribute| STRUCT_ATTRIBUTES.iter().any(|name| it.path().is_ident(name));
        let mut moved: Vec<_> = attributes.extract_if(.., is_moved).collect();
        let is_form = |it: &mut Attribute| it.path().is_ident("data") || it.path().is_ident("json");
        let form = moved.extract_if(.., is_form).next();
        let form = form.map_or_else(|| data.clone(), ToTokens::into_token_stream);
        let docs = attributes.iter().filter(|it| it.path().is_ident("doc"));
        let definition = quote! {
            #(#docs)*
            #form
            #(#moved)*
            #[allow(missing_docs, unnameable_types, unreachable_pub, reason = "a request is public")]
            pub struct #name { #(#fields,)* }
        };
        // A field may have the name of any variable.
        let variables: Vec<_> = names.iter().map(|it| quote::format_ident!("field_{it}")).collect();
        let pattern = quote!(#name { #(#names: #variables,)* });
        let arguments = quote!(#cx #(#variables,)*);
        Ok(Self { name: name.clone().into(), definition, pattern, arguments, is_borrowed: false })
    }
}

const MISPLACED: &str =
    "the fields of a request follow the context, or one #[data] struct of its own precedes it";

pub(crate) fn last_name(path: &syn::Path) -> String {
    path.segments.last().expect("a path has a segment").ident.to_string()
}

/// Whether it names a common type that cannot be a request, because no application owns it.
fn is_standard(path: &syn::Path) -> bool {
    let name = last_name(path);
    name.starts_with(char::is_lowercase)
        || ["Id", "Option", "String", "Vec"].contains(&name.as_str())
}

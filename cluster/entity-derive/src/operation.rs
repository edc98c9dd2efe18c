//! Expands `#[operation]`: an `async fn` becomes the `Operation` of its request.

use proc_macro2::{Span, TokenStream};
use quote::quote;
use syn::parse::{ParseStream, Parser};
use syn::{Error, Expr, Ident, ItemFn};

use crate::actor::{list, outcome};
use crate::data::DataFlavor;
use crate::request::{RequestType, last_name};

const USAGE: &str = "write #[operation(errors(OpenError))] \
    async fn open_poll(cx: &RequestContext, question: String) -> Result<Reply, Problem>";

pub(crate) fn expand(flavor: DataFlavor, arguments: TokenStream, item: TokenStream) -> TokenStream {
    try_expand(flavor, arguments, item.clone()).unwrap_or_else(|error| {
        let error = Error::new(error.span(), format!("{error}; {USAGE}"));
        TokenStream::from_iter([error.into_compile_error(), item])
    })
}

fn try_expand(
    flavor: DataFlavor,
    arguments: TokenStream,
    item: TokenStream,
) -> syn::Result<TokenStream> {
    let (root, errors) = (flavor.root(), parse_errors.parse2(arguments)?);
    let mut function: ItemFn = syn::parse2(item)?;
    let (true, Some((reply, Some(_)))) =
        (function.sig.asyncness.is_some(), outcome(&function.sig.output))
    else {
        return Err(Error::new(Span::call_site(), "an operation is async, and returns a `Result`"));
    };
    let json = if flavor == DataFlavor::Builtin {
        quote!(#[::entity::json])
    } else {
        quote!(#[::roost::export::application_json])
    };
    let RequestType { name, definition, pattern, arguments, is_borrowed } =
        RequestType::of(&mut function.attrs, &mut function.sig, &json)?;
    let request = if is_borrowed { quote!(self) } else { quote!(::std::clone::Clone::clone(self)) };
    let problems = problems(&root, &errors);
    let call = &function.sig.ident;
    Ok(quote! {
        #[allow(
            clippy::too_many_arguments, clippy::trivially_copy_pass_by_ref, clippy::unused_async,
            clippy::fn_params_excessive_bools, reason = "the request determines the signature"
        )]
        #function
        #definition
        impl ::#root::Operation for #name {
            type Reply = #reply;

            #problems

            #[allow(unused_variables, reason = "the context is optional")]
            fn run(&self, cx: &::#root::RequestContext)
                -> impl ::std::future::Future<Output = ::std::result::Result<#reply, ::#root::Problem>> + Send
            {
                let #pattern = #request;
                #call(#arguments)
            }
        }
    })
}

/// The method that lists the problems of `errors(..)`.
pub(crate) fn problems(root: &Ident, errors: &[Expr]) -> TokenStream {
    let lists = errors.iter().map(|it| {
        if matches!(it, Expr::Path(of) if last_name(&of.path).contains(char::is_lowercase)) {
            quote!(<#it as ::#root::Refusal>::PROBLEMS)
        } else {
            quote!((#it).problems())
        }
    });
    quote! {
        #[allow(unused_imports, reason = "it may name only refusals")]
        fn problems() -> ::std::vec::Vec<::#root::ProblemClass> {
            use ::#root::export::ProblemList as _;
            <[&[::#root::ProblemClass]]>::concat(&[#(#lists),*])
        }
    }
}

/// The arguments of `errors(..)`: types of refusals, and values that are problems.
fn parse_errors(input: ParseStream<'_>) -> syn::Result<Vec<Expr>> {
    match input.parse::<Option<Ident>>()? {
        None => Ok(Vec::new()),
        Some(word) if word == "errors" => Ok(list(input)?.into_iter().collect()),
        Some(word) => Err(Error::new(word.span(), format!("`{word}` is unknown"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_say_what_to_write() {
        let cases = [
            ("", "fn a(cx: &C) -> Result<(), P> {}", "is async"),
            ("", "async fn a(cx: &C) {}", "returns a `Result`"),
            ("", "async fn a(by: u64, cx: &C) -> Result<(), P> {}", "follow the context"),
            ("problems(A)", "async fn a(cx: &C) -> Result<(), P> {}", "`problems` is unknown"),
        ];
        for (arguments, item, expected) in cases {
            let code =
                expand(DataFlavor::Application, arguments.parse().unwrap(), item.parse().unwrap());
            let code = code.to_string();
            assert!(code.contains(expected) && code.contains("write #[operation("), "{code}");
        }
    }
}

//! Expands `#[activity]`: an `async fn` becomes the `Activity` of its input.

use std::mem::take;

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, quote};
use syn::parse::{ParseStream, Parser};
use syn::{Attribute, Error, FnArg, Ident, LitInt, LitStr, Signature, Token, Type, Visibility};

use crate::actor::{outcome, value};
use crate::duration::duration;
use crate::request::RequestType;

const USAGE: &str = "write #[activity(\"shop.charge\", timeout = \"5s\", attempts = 8, at_once = 4, per_second = 50)] \
    async fn charge(attempt: &Attempt, bank: &Bank, cents: u64) -> Result<Output, Failure>";

/// With the prefix `activity.` it is the name of a queue, which has at most 80 bytes.
const NAME_BYTES_MAX: usize = 71;

/// A function whose body may be missing.
struct ActivityFunction {
    attributes: Vec<Attribute>,
    visibility: Visibility,
    signature: Signature,
    body: Option<TokenStream>,
}

pub(crate) fn expand(arguments: TokenStream, item: TokenStream) -> syn::Result<TokenStream> {
    try_expand(arguments, item).map_err(|it| Error::new(it.span(), format!("{it}; {USAGE}")))
}

fn try_expand(arguments: TokenStream, item: TokenStream) -> syn::Result<TokenStream> {
    let (name, options) = parse_arguments.parse2(arguments)?;
    let ActivityFunction { mut attributes, visibility, mut signature, body } =
        parse_function.parse2(item)?;
    let (true, Some((output, Some(_)))) =
        (signature.asyncness.is_some(), outcome(&signature.output))
    else {
        return Err(Error::new(Span::call_site(), "an activity is async, and returns a `Result`"));
    };
    let (request, provided) = split_parameters(&mut attributes, &mut signature)?;
    let RequestType { name: input, definition, pattern, arguments, .. } = request;
    let (call, is_remote) = (&signature.ident, body.is_none());
    let (function, run) = match body {
        Some(body) => (
            quote! {
                #(#attributes)*
                #[allow(
                    clippy::too_many_arguments, clippy::unused_async, clippy::fn_params_excessive_bools,
                    reason = "the input determines the signature"
                )]
                #visibility #signature #body
            },
            quote!(let #pattern = self; #call(#arguments)),
        ),
        None => (
            TokenStream::new(),
            quote!(::std::future::ready(Err(::roost::activity::Failure::retry(
                "the activity has no URL"
            )))),
        ),
    };
    Ok(quote! {
        #function
        #definition
        impl ::roost::Activity for #input {
            const NAME: &'static str = #name;
            #[allow(clippy::needless_update, reason = "all options may be given")]
            const OPTIONS: ::roost::activity::ActivityOptions = ::roost::activity::ActivityOptions {
                #options is_remote: #is_remote, ..::roost::activity::ActivityOptions::DEFAULT
            };
            type Output = #output;

            fn needs() -> ::std::vec::Vec<::roost::activity::ProvidedType> {
                ::std::vec![#(::roost::activity::ProvidedType::of::<#provided>()),*]
            }

            #[allow(unused_variables, reason = "a function without a body uses no attempt")]
            fn run(self, cx: &::roost::activity::Attempt)
                -> impl ::std::future::Future<Output = ::std::result::Result<#output, ::roost::activity::Failure>> + Send
            {
                #run
            }
        }
    })
}

/// The input, and the types of the provided values: the references that follow the attempt.
fn split_parameters(
    attributes: &mut Vec<Attribute>,
    signature: &mut Signature,
) -> syn::Result<(RequestType, Vec<Type>)> {
    let referent = |it: &FnArg| match it {
        FnArg::Typed(it) if let Type::Reference(it) = &*it.ty => Some((*it.elem).clone()),
        FnArg::Typed(_) | FnArg::Receiver(_) => None,
    };
    let Some(attempt) = signature.inputs.iter().position(|it| referent(it).is_some()) else {
        return Err(Error::new_spanned(&signature.ident, "an activity takes `&Attempt`"));
    };
    let mut others: Vec<_> = take(&mut signature.inputs).into_iter().collect();
    let provided: Vec<_> = others[attempt + 1..].iter().map_while(referent).collect();
    let references: Vec<_> = others.drain(attempt + 1..=attempt + provided.len()).collect();
    signature.inputs = others.into_iter().collect();
    let mut request = RequestType::of(attributes, signature, &quote!(#[::roost::prelude::data]))?;
    for reference in references.into_iter().rev() {
        signature.inputs.insert(attempt + 1, reference);
    }
    request.insert_after_context(&quote!(#(cx.provided::<#provided>(),)*));
    Ok((request, provided))
}

fn parse_function(input: ParseStream<'_>) -> syn::Result<ActivityFunction> {
    let (attributes, visibility) = (input.call(Attribute::parse_outer)?, input.parse()?);
    let signature = input.parse()?;
    let has_body = input.parse::<Option<Token![;]>>()?.is_none();
    let body = has_body.then(|| input.parse()).transpose()?;
    Ok(ActivityFunction { attributes, visibility, signature, body })
}

/// The name, and the fields of the options.
fn parse_arguments(input: ParseStream<'_>) -> syn::Result<(LitStr, TokenStream)> {
    let (name, mut options) = (input.parse::<LitStr>()?, TokenStream::new());
    check_name(&name, NAME_BYTES_MAX)?;
    while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
        let word: Ident = input.parse()?;
        let given = match word.to_string().as_str() {
            "timeout" => duration(&value(input)?)?,
            "attempts" => count(input)?,
            "at_once" | "per_second" => count(input).map(|it| quote!(Some(#it)))?,
            other => return Err(Error::new(word.span(), format!("`{other}` is unknown"))),
        };
        options.extend(quote!(#word: #given,));
    }
    Ok((name, options))
}

fn count(input: ParseStream<'_>) -> syn::Result<TokenStream> {
    let literal: LitInt = value(input)?;
    if literal.base10_parse::<u32>()? == 0 {
        return Err(Error::new(literal.span(), "a limit is at least 1"));
    }
    Ok(literal.into_token_stream())
}

/// Refuses a name that cannot be a part of a queue's name or of a path.
pub(crate) fn check_name(name: &LitStr, bytes_max: usize) -> syn::Result<()> {
    let is_word = |it: &str| {
        !it.is_empty() && it.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'_'))
    };
    let text = name.value();
    if text.len() <= bytes_max && text.split('.').all(is_word) {
        return Ok(());
    }
    let why = format!("a name has up to {bytes_max} small letters, digits, `_` and full stops");
    Err(Error::new(name.span(), why))
}

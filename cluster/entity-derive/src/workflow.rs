//! Expands `#[workflow]`: an `async fn` becomes the `Workflow` of its input, and that input the command that starts it.

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, format_ident, quote};
use syn::parse::{Parse, ParseStream, Parser};
use syn::{Error, Expr, FnArg, Ident, ItemFn, LitInt, LitStr, Signature, Token, Type, parse_quote};

use crate::activity::check_name;
use crate::actor::{list, outcome, value};
use crate::duration::duration;
use crate::operation::problems;
use crate::request::RequestType;

const USAGE: &str = "write #[workflow(\"checkout\", key = Id, signals(1: Settled), keep = \"30d\", errors(PayError))] \
    async fn checkout(wf: &Flow, cents: u64) -> Result<Output, Problem>";

const NAME_BYTES_MAX: usize = 64;

struct WorkflowArguments {
    name: LitStr,
    key: Type,
    /// The constants that differ from their defaults.
    constants: TokenStream,
    signals: Vec<SignalArgument>,
    errors: Vec<Expr>,
}

/// `1: Settled`
struct SignalArgument {
    number: u8,
    name: syn::Path,
}

impl Parse for SignalArgument {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let number = input.parse::<LitInt>()?.base10_parse()?;
        input.parse::<Token![:]>()?;
        Ok(Self { number, name: input.parse()? })
    }
}

pub(crate) fn expand(arguments: TokenStream, item: TokenStream) -> syn::Result<TokenStream> {
    try_expand(arguments, item).map_err(|it| Error::new(it.span(), format!("{it}; {USAGE}")))
}

fn try_expand(arguments: TokenStream, item: TokenStream) -> syn::Result<TokenStream> {
    let WorkflowArguments { name, key, constants, signals, errors } =
        parse_arguments.parse2(arguments)?;
    let mut function: ItemFn = syn::parse2(item)?;
    let (true, Some((output, Some(_)))) =
        (function.sig.asyncness.is_some(), outcome(&function.sig.output))
    else {
        return Err(Error::new(Span::call_site(), "a workflow is async, and returns a `Result`"));
    };
    let data = quote!(#[::roost::prelude::data]);
    let RequestType { name: input, definition, pattern, arguments, .. } =
        RequestType::of(&mut function.attrs, &mut function.sig, &data)?;
    complete_flow(&mut function.sig, &input);
    let (call, problems) = (&function.sig.ident, problems(&format_ident!("roost"), &errors));
    let (root, run) = (quote!(::roost::workflows), quote!(::roost::workflows::Run<#input>));
    let start = command(&input, &run, &quote!(#root::START), &quote!(start));
    let types: Vec<_> = signals.iter().map(|it| &it.name).collect();
    let commands = signals.iter().map(|SignalArgument { number, name }| {
        command(name, &run, &quote!(#root::signal_tag(#number)), &quote!(signal))
    });
    Ok(quote! {
        #[allow(
            clippy::too_many_arguments, clippy::unused_async, clippy::fn_params_excessive_bools,
            reason = "the input determines the signature"
        )]
        #function
        #definition
        impl #root::Workflow for #input {
            const KIND: &'static str = concat!("workflow.", #name);
            const HANDLERS: &'static [::roost::registry::Handler<#run>] = &[
                ::roost::registry::Handler::command::<Self>(),
                #(::roost::registry::Handler::command::<#types>(),)*
            ];
            #constants
            type Key = #key;
            type Output = #output;

            #problems

            #[allow(unused_variables, reason = "the flow is optional")]
            fn run(self, cx: &#root::Flow<Self>)
                -> impl ::std::future::Future<Output = ::std::result::Result<#output, ::roost::Problem>>
            {
                let #pattern = self;
                #call(#arguments)
            }
        }
        #start
        #(#commands impl #root::Signal for #types {})*
    })
}

/// Makes a type a command of the workflow's runs.
fn command(
    name: &syn::Path,
    run: &TokenStream,
    tag: &TokenStream,
    method: &TokenStream,
) -> TokenStream {
    quote! {
        impl ::roost::Command for #name {
            type Kind = #run;
            const TAG: u16 = #tag;
            type Reply = ();
            type Error = ::roost::workflows::RunError;
        }
        impl ::roost::Handle<#name> for #run {
            fn handle(&mut self, command: #name, cx: &mut ::roost::Context<'_, Self>)
                -> ::std::result::Result<(), ::roost::workflows::RunError>
            {
                self.#method(&command, cx)
            }
        }
    }
}

/// Lets `Flow` stand for `Flow<Input>`.
fn complete_flow(signature: &mut Signature, input: &syn::Path) {
    for parameter in &mut signature.inputs {
        if let FnArg::Typed(parameter) = parameter
            && let Type::Reference(reference) = &mut *parameter.ty
            && let Type::Path(of) = &*reference.elem
            && of.path.is_ident("Flow")
        {
            *reference.elem = parse_quote!(#of<#input>);
        }
    }
}

fn parse_arguments(input: ParseStream<'_>) -> syn::Result<WorkflowArguments> {
    let name = input.parse::<LitStr>()?;
    check_name(&name, NAME_BYTES_MAX)?;
    let (mut key, mut constants, mut signals, mut errors) =
        (None, TokenStream::new(), Vec::new(), Vec::new());
    while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
        let word: Ident = input.parse()?;
        match word.to_string().as_str() {
            "key" => key = Some(value(input)?),
            "id" => {
                let id = value::<LitInt>(input)?.into_token_stream();
                constants.extend(quote!(const KIND_TAG: u16 = #id;));
            }
            "keep" => {
                let keep = duration(&value(input)?)?;
                constants.extend(quote!(const KEEP: ::std::time::Duration = #keep;));
            }
            "signals" => signals.extend(list::<SignalArgument>(input)?),
            "errors" => errors.extend(list::<Expr>(input)?),
            other => return Err(Error::new(word.span(), format!("`{other}` is unknown"))),
        }
    }
    let key = key.ok_or_else(|| Error::new(name.span(), "`key` is missing"))?;
    Ok(WorkflowArguments { name, key, constants, signals, errors })
}

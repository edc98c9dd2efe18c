//! Expands `#[actor]`: the methods of an `impl` block become the contract and the handlers of a kind.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::parse::{Parse, ParseStream, Parser};
use syn::{
    Attribute, Error, FnArg, Ident, ImplItem, ItemImpl, LitInt, LitStr, PathArguments, ReturnType,
    Signature, Token, Type, parenthesized,
};

const USAGE: &str = "write #[actor(\"shop.cart\", key = String)] above `impl Cart { .. }`; \
    tables(A, B), streams(C), id = 61007, ephemeral and inspection = Hidden may follow the key";
const COMMAND: &str = "write #[command(1)] fn add(&mut self, add: Add, cx: &mut Context<'_, Self>) -> Result<Reply, Refusal>";
const QUERY: &str = "write #[query(1)] fn show(&self, show: Show, cx: &Context<'_, Self>) -> Result<Reply, Refusal>";

/// Most commands, and most queries, of one kind: the longest tuple that is a `CommandSet`.
const HANDLERS_MAX: usize = 33;

/// The items of the two traits that the arguments of the attribute determine.
struct ActorArguments {
    kind: TokenStream,
    entity: TokenStream,
}

/// A method that handles a command or answers a query.
struct HandlerMethod {
    is_command: bool,
    tag: u16,
    signature: Signature,
    request: syn::Path,
    reply: TokenStream,
    refusal: Option<TokenStream>,
}

pub(crate) fn expand(arguments: TokenStream, item: TokenStream) -> TokenStream {
    let block = syn::parse2::<ItemImpl>(item.clone()).ok();
    let Some(mut block) = block.filter(|it| it.trait_.is_none() && it.generics.params.is_empty())
    else {
        return TokenStream::from_iter([
            Error::new(Span::call_site(), USAGE).into_compile_error(),
            item,
        ]);
    };
    let mut handlers = Vec::new();
    for item in &mut block.items {
        let ImplItem::Fn(method) = item else { continue };
        let is_marker =
            |it: &mut Attribute| it.path().is_ident("command") || it.path().is_ident("query");
        for marker in method.attrs.extract_if(.., is_marker) {
            handlers.push(HandlerMethod::parse(&marker, &method.sig, &block.self_ty));
        }
    }
    let handlers: syn::Result<Vec<_>> = handlers.into_iter().collect();
    let contract = handlers.and_then(|it| contract(arguments, &block.self_ty, &it));
    let contract = contract.unwrap_or_else(Error::into_compile_error);
    quote! {
        #[expect(clippy::needless_pass_by_value, clippy::trivially_copy_pass_by_ref, clippy::unused_self, reason = "handlers have one signature")]
        #block
        #contract
    }
}

fn contract(
    arguments: TokenStream,
    state: &Type,
    handlers: &[HandlerMethod],
) -> syn::Result<TokenStream> {
    let with_usage = |it: Error| Error::new(it.span(), format!("{it}; {USAGE}"));
    let ActorArguments { kind, entity } = parse_arguments.parse2(arguments).map_err(with_usage)?;
    for (at, handler) in handlers.iter().enumerate() {
        let mut earlier = handlers[..at].iter().filter(|it| it.is_command == handler.is_command);
        let why = if earlier.clone().count() == HANDLERS_MAX {
            format!(
                "an actor has at most {HANDLERS_MAX} commands and as many queries; merge some into an enum"
            )
        } else if let Some(other) = earlier.find(|it| it.tag == handler.tag) {
            format!(
                "`{}` has the number {} too; give the newer handler one that was never used",
                other.signature.ident, other.tag
            )
        } else {
            continue;
        };
        return Err(Error::new(handler.signature.ident.span(), why));
    }
    let commands = handlers.iter().filter(|it| it.is_command).map(|it| &it.request);
    let queries = handlers.iter().filter(|it| !it.is_command).map(|it| &it.request);
    let implementations = handlers.iter().map(|it| it.implementation(state));
    let requests = handlers.iter().map(|it| &it.request);
    Ok(quote! {
        // The first error about a request without `#[data]` is then the one that says so.
        impl #state where #(#requests: ::roost::Data,)* {}
        impl ::roost::Kind for #state {
            #kind
            type Commands = (#(#commands,)*);
            type Queries = (#(#queries,)*);
        }
        impl ::roost::Entity for #state {
            type Kind = Self;
            #entity
        }
        #(#implementations)*
    })
}

fn parse_arguments(input: ParseStream<'_>) -> syn::Result<ActorArguments> {
    let name: LitStr = input.parse()?;
    let (mut key, mut tag) = (None, quote!(::roost::kind::application_tag_of(#name)));
    let (mut durability, mut inspection, mut tables) = (quote!(Durable), None, Vec::new());
    while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
        let word: Ident = input.parse()?;
        match word.to_string().as_str() {
            "key" => key = Some(value::<Type>(input)?),
            "id" => tag = value::<LitInt>(input)?.into_token_stream(),
            "ephemeral" => durability = quote!(Ephemeral),
            "inspection" => {
                let (of, variant) =
                    (quote!(::roost::inspection::Inspection), value::<Ident>(input)?);
                inspection = Some(quote!(const INSPECTION: #of = #of::#variant;));
            }
            "tables" | "streams" => {
                let element = if word == "tables" { quote!(Rows) } else { quote!(Items) };
                let list;
                parenthesized!(list in input);
                let list = list.parse_terminated(Type::parse, Token![,])?;
                tables.extend(list.iter().map(|it| quote!(::roost::registry::#element<#it>)));
            }
            other => return Err(Error::new(word.span(), format!("`{other}` is unknown"))),
        }
    }
    let key = key.ok_or_else(|| Error::new(name.span(), "`key` is missing"))?;
    let kind = quote! {
        const NAME: &'static str = #name;
        const TAG: u16 = #tag;
        const DURABILITY: ::roost::Durability = ::roost::Durability::#durability;
        type Key = #key;
    };
    Ok(ActorArguments { kind, entity: quote!(type Tables = (#(#tables,)*); #inspection) })
}

fn value<T: Parse>(input: ParseStream<'_>) -> syn::Result<T> {
    input.parse::<Token![=]>()?;
    input.parse()
}

impl HandlerMethod {
    fn parse(marker: &Attribute, signature: &Signature, state: &Type) -> syn::Result<Self> {
        let is_command = marker.path().is_ident("command");
        let usage = if is_command { COMMAND } else { QUERY };
        let error =
            |at: &dyn ToTokens, why: &str| Error::new_spanned(at, format!("{why}; {usage}"));
        let tag = marker.parse_args::<LitInt>().and_then(|it| it.base10_parse::<u16>());
        let Some(tag) = tag.ok().filter(|it| *it < u16::MAX) else {
            return Err(error(marker, "a handler needs a number below 65535, which never changes"));
        };
        if let Some(word) = &signature.asyncness {
            return Err(error(
                word,
                "a handler cannot wait: send a message or enqueue a job instead",
            ));
        }
        let fits = |it: &syn::Receiver| matches!(it.kind, syn::ReceiverKind::Reference(_, _, mutable) if is_command || mutable.is_none());
        if !signature.receiver().is_some_and(fits) {
            return Err(error(
                &signature.ident,
                "a command takes `&mut self`, and a query `&self`",
            ));
        }
        let parameters = signature.inputs.iter().filter_map(|it| match it {
            FnArg::Receiver(_) => None,
            FnArg::Typed(it) => Some(&*it.ty),
        });
        let parameters: Vec<_> = parameters.collect();
        let request = match parameters[..] {
            [Type::Path(it)] | [Type::Path(it), Type::Reference(_)] if !is_standard(&it.path) => {
                it.path.clone()
            }
            _ => {
                return Err(error(
                    &signature.inputs,
                    "a handler takes its arguments in one #[data] struct of its own, which may be empty",
                ));
            }
        };
        let (reply, refusal) = outcome(&signature.output).ok_or_else(|| {
            error(&signature.output, "name the error type, declared with refusals!")
        })?;
        let (signature, reply) = (signature.clone(), replace_self(reply, state));
        Ok(Self { is_command, tag, signature, request, reply, refusal })
    }

    fn implementation(&self, state: &Type) -> TokenStream {
        let Self { tag, signature, request, .. } = self;
        let (method, cx) = (&signature.ident, (signature.inputs.len() == 3).then(|| quote!(cx)));
        let (mut call, mut reply) = (quote!(Self::#method(self, request, #cx)), self.reply.clone());
        let refusal = self.refusal.clone().unwrap_or_else(|| quote!(::roost::Never));
        if self.refusal.is_none() {
            call = quote!(::std::result::Result::Ok(#call));
        }
        let mut code = TokenStream::new();
        if needs_wrapper(&reply) {
            let wrapper = format_ident!("{}Reply", last_name(request));
            let doc = format!("The reply to `{}`.", last_name(request));
            code = quote!(#[::roost::prelude::data] #[doc = #doc] pub struct #wrapper(pub #reply););
            (call, reply) = (quote!(#call.map(#wrapper)), quote!(#wrapper));
        }
        let (role, handler, function, access) = if self.is_command {
            (quote!(Command), quote!(Handle), quote!(handle), quote!(&mut))
        } else {
            (quote!(Query), quote!(Answer), quote!(answer), quote!(&))
        };
        quote! {
            #code
            impl ::roost::#role for #request {
                type Kind = #state;
                const TAG: u16 = #tag;
                type Reply = #reply;
                type Error = #refusal;
            }
            #[expect(unused_variables, clippy::unit_arg, reason = "context and reply are optional")]
            impl ::roost::#handler<#request> for #state {
                fn #function(#access self, request: #request, cx: #access ::roost::Context<'_, Self>)
                    -> ::std::result::Result<#reply, #refusal> { #call }
            }
        }
    }
}

/// Whether a reply is `Data` only within a struct: a float is not `Eq`, and some types are keys only.
fn needs_wrapper(reply: &TokenStream) -> bool {
    let text = reply.to_string();
    text.split(|it: char| !it.is_alphanumeric()).any(|it| it == "f32" || it == "f64")
        || ["u8", "u16", "u128"].contains(&text.as_str())
        || syn::parse2::<syn::TypeTuple>(reply.clone()).is_ok_and(|it| it.elems.len() == 2)
}

fn last_name(path: &syn::Path) -> String {
    path.segments.last().expect("a path has a segment").ident.to_string()
}

/// Whether it names a common type that cannot be a command, because no application owns it.
fn is_standard(path: &syn::Path) -> bool {
    let name = last_name(path);
    name.starts_with(char::is_lowercase)
        || ["Id", "Option", "String", "Vec"].contains(&name.as_str())
}

/// Splits a return type into reply and refusal. An alias of `Result` that hides the refusal has neither.
fn outcome(output: &ReturnType) -> Option<(TokenStream, Option<TokenStream>)> {
    let ReturnType::Type(_, whole) = output else { return Some((quote!(()), None)) };
    if let Type::Path(it) = &**whole
        && last_name(&it.path) == "Result"
        && let PathArguments::AngleBracketed(it) = &it.path.segments.last()?.arguments
    {
        let mut both = it.args.iter().map(ToTokens::to_token_stream);
        return Some((both.next()?, Some(both.next()?)));
    }
    Some((whole.to_token_stream(), None))
}

/// In the implementation of `Command`, `Self` would mean the command.
fn replace_self(tokens: TokenStream, state: &Type) -> TokenStream {
    let replace = |token: TokenTree| match &token {
        TokenTree::Ident(it) if it == "Self" => state.to_token_stream(),
        TokenTree::Group(it) => {
            Group::new(it.delimiter(), replace_self(it.stream(), state)).into_token_stream()
        }
        TokenTree::Ident(_) | TokenTree::Literal(_) | TokenTree::Punct(_) => token.into(),
    };
    tokens.into_iter().map(replace).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_replies_that_are_not_data_are_wrapped() {
        for reply in [quote!(Vec<f64>), quote!(u8), quote!((u64, String))] {
            assert!(needs_wrapper(&reply), "{reply}");
        }
        for reply in [quote!(()), quote!(u64), quote!(Vec<(u8, u16)>)] {
            assert!(!needs_wrapper(&reply), "{reply}");
        }
    }

    fn assert_error(arguments: &str, item: &str, expected: &str) {
        let code = expand(arguments.parse().unwrap(), item.parse().unwrap()).to_string();
        assert!(code.contains("compile_error") && code.contains(expected), "{code}");
    }

    #[test]
    fn wrong_arguments_get_the_usage() {
        assert_error("", "impl A {}", "write #[actor(");
        assert_error("\"a\"", "impl A {}", "`key` is missing; write");
        assert_error("\"a\", key = u64, rows(B)", "impl A {}", "`rows` is unknown; write");
        assert_error("\"a\", key = u64", "struct A;", "above `impl Cart");
    }

    #[test]
    fn wrong_handlers_get_the_signature_to_write() {
        let cases = [
            ("#[command] fn a(&mut self, a: B) {}", "needs a number"),
            ("#[command(1)] async fn a(&mut self, a: B) {}", "cannot wait"),
            ("#[query(1)] fn a(&mut self, a: B) {}", "a query `&self`; write #[query(1)]"),
            ("#[query(1)] fn a(&self) {}", "in one #[data] struct"),
            ("#[command(1)] fn a(&mut self, by: u64) {}", "in one #[data] struct"),
            ("#[command(1)] fn a(&mut self, a: B, b: C) {}", "in one #[data] struct"),
            ("#[command(1)] fn a(&mut self, a: B) -> Result<()> {}", "name the error type"),
            (
                "#[query(1)] fn a(&self, a: B) {} #[query(1)] fn b(&self, b: C) {}",
                "`a` has the number 1",
            ),
        ];
        for (methods, expected) in cases {
            assert_error("\"a\", key = u64", &format!("impl A {{ {methods} }}"), expected);
        }
    }
}

//! Expands `#[actor]` and `#[handlers]`: the methods of an `impl` block become the commands and queries of a kind.

use proc_macro2::{Group, Span, TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::parse::{Parse, ParseStream, Parser};
use syn::punctuated::Punctuated;
use syn::{
    Attribute, Error, FnArg, Ident, ImplItem, ImplItemFn, ItemImpl, LitInt, LitStr, PathArguments,
    ReturnType, Signature, Token, Type, parenthesized, parse_quote,
};

use crate::data::DataFlavor;
use crate::duration::duration;
use crate::request::{RequestType, last_name};

const USAGE: &str = "write #[actor(\"shop.cart\", key = String)] above `impl Cart { .. }`; tables(A, B), streams(C), \
    indexes(I), handlers(d), sessions, id = 61007, expire_after = \"30d\", ephemeral and inspection = Hidden may follow the key";
const HANDLERS: &str =
    "write #[handlers(pins)] above `impl Cart { .. }`, and handlers(pins) in its #[actor(..)]";
const COMMAND: &str =
    "write #[command(1)] fn add(&mut self, cx: &mut Context, price: u64) -> Result<Reply, Refusal>";
const REPLY: &str = "write #[reply(1)] fn charged(&mut self, cx: &mut Context, outcome: Replied<Charge>, order: Id)";
const QUERY: &str =
    "write #[query(1)] fn show(&self, cx: &Context, line: Id) -> Result<Reply, Refusal>";

/// The items of the two traits that the arguments of the attribute determine.
struct ActorArguments {
    kind: TokenStream,
    entity: TokenStream,
    /// The names of its `#[handlers]` blocks.
    blocks: Vec<Ident>,
    /// The handlers of its sessions, as an element of a list.
    sessions: Option<TokenStream>,
}

/// A method that handles a command or answers a query.
struct HandlerMethod {
    is_command: bool,
    tag: u16,
    frees_space: bool,
    /// The type of the outcome, if it is the continuation of a call.
    outcome: Option<Type>,
    name: Ident,
    request: RequestType,
    reply: TokenStream,
    refusal: Option<TokenStream>,
}

pub(crate) fn actor(flavor: DataFlavor, arguments: TokenStream, item: TokenStream) -> TokenStream {
    expand(flavor, item, USAGE, |state, handlers| {
        let with_usage = |it: Error| Error::new(it.span(), format!("{it}; {USAGE}"));
        let parser = |input: ParseStream<'_>| parse_arguments(flavor, input);
        let ActorArguments { kind, entity, blocks, sessions } =
            parser.parse2(arguments).map_err(with_usage)?;
        let (lists, marks): (Vec<_>, Vec<_>) = blocks.iter().map(block_constants).unzip();
        let root = flavor.root();
        Ok(quote! {
            impl #state { #(pub(crate) const #marks: () = ();)* }
            impl ::#root::Kind for #state { #kind }
            impl ::#root::Entity for #state {
                const HANDLERS: &'static [&'static [::#root::registry::Handler<Self>]] =
                    &[#handlers, #(Self::#lists,)* #sessions];
                #entity
            }
        })
    })
}

pub(crate) fn handlers(
    flavor: DataFlavor,
    arguments: TokenStream,
    item: TokenStream,
) -> TokenStream {
    expand(flavor, item, HANDLERS, |state, handlers| {
        let name = syn::parse2(arguments).map_err(|it| Error::new(it.span(), HANDLERS))?;
        let (root, (list, mark)) = (flavor.root(), block_constants(&name));
        Ok(quote! {
            impl #state {
                pub(crate) const #list: &'static [::#root::registry::Handler<Self>] = #handlers;
            }
            const _: () = <#state>::#mark;
        })
    })
}

/// The constants by which an actor and a block refer to each other, so that neither compiles without the other, and the
/// actor's file need not import the block's.
fn block_constants(block: &Ident) -> (Ident, Ident) {
    let name = Ident::new(&block.to_string().to_uppercase(), block.span());
    (format_ident!("{name}_HANDLERS"), format_ident!("{name}_IS_LISTED_IN_THE_ACTOR"))
}

/// Expands the handlers of a block. `list` gets the state and the slice of the handlers.
fn expand(
    flavor: DataFlavor,
    item: TokenStream,
    usage: &str,
    list: impl FnOnce(&Type, TokenStream) -> syn::Result<TokenStream>,
) -> TokenStream {
    let block = syn::parse2::<ItemImpl>(item.clone()).ok();
    let Some(mut block) = block.filter(|it| it.trait_.is_none() && it.generics.params.is_empty())
    else {
        let error = Error::new(Span::call_site(), usage).into_compile_error();
        return TokenStream::from_iter([error, item]);
    };
    let (state, mut handlers) = (block.self_ty.clone(), Vec::new());
    for item in &mut block.items {
        let ImplItem::Fn(method) = item else { continue };
        complete_context(&mut method.sig);
        let is_marker = |it: &mut Attribute| {
            ["command", "query", "reply"].iter().any(|name| it.path().is_ident(name))
        };
        for marker in method.attrs.extract_if(.., is_marker).collect::<Vec<_>>() {
            handlers.push(HandlerMethod::parse(flavor, &marker, method, &state));
        }
    }
    let code = handlers.into_iter().collect::<syn::Result<Vec<_>>>().and_then(|handlers| {
        check_tags(&handlers)?;
        let root = flavor.root();
        let requests: Vec<_> = handlers.iter().map(|it| &it.request.name).collect();
        let roles =
            handlers.iter().map(|it| if it.is_command { quote!(command) } else { quote!(query) });
        let list = list(&state, quote!(&[#(::#root::registry::Handler::#roles::<#requests>(),)*]))?;
        let implementations = handlers.iter().map(|it| it.implementation(flavor, &state));
        Ok(quote! {
            // This bound makes the first compile error name the request that lacks `#[data]`.
            impl #state where #(#requests: ::#root::Data,)* {}
            #list
            #(#implementations)*
        })
    });
    let code = code.unwrap_or_else(Error::into_compile_error);
    quote!(#block #code)
}

/// Lets `Context` stand for `Context<'_, Self>` in the parameters of a method.
fn complete_context(signature: &mut Signature) {
    for input in &mut signature.inputs {
        if let FnArg::Typed(parameter) = input
            && let Type::Reference(reference) = &mut *parameter.ty
            && let Type::Path(of) = &mut *reference.elem
            && of.path.is_ident("Context")
        {
            of.path.segments[0].arguments = PathArguments::AngleBracketed(parse_quote!(<'_, Self>));
        }
    }
}

/// Numbers that two blocks share are refused when the program starts.
fn check_tags(handlers: &[HandlerMethod]) -> syn::Result<()> {
    for (at, handler) in handlers.iter().enumerate() {
        let is_same =
            |it: &&HandlerMethod| (it.is_command, it.tag) == (handler.is_command, handler.tag);
        if let Some(HandlerMethod { name, tag, .. }) = handlers[..at].iter().find(is_same) {
            let why = format!(
                "`{name}` has the number {tag} too; give the newer handler one that was never used"
            );
            return Err(Error::new(handler.name.span(), why));
        }
    }
    Ok(())
}

fn parse_arguments(flavor: DataFlavor, input: ParseStream<'_>) -> syn::Result<ActorArguments> {
    let (root, name) = (flavor.root(), input.parse::<LitStr>()?);
    let tag_of =
        if flavor == DataFlavor::Builtin { quote!(tag_of) } else { quote!(application_tag_of) };
    let (mut key, mut tag) = (None, quote!(::#root::kind::#tag_of(#name)));
    let (mut durability, mut entity) = (quote!(Durable), TokenStream::new());
    let (mut tables, mut blocks, mut sessions) = (Vec::new(), Vec::new(), None);
    while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
        let word: Ident = input.parse()?;
        match word.to_string().as_str() {
            "key" => key = Some(value::<Type>(input)?),
            "id" => tag = value::<LitInt>(input)?.into_token_stream(),
            "ephemeral" => durability = quote!(Ephemeral),
            "long_answers" => entity.extend(quote!(
                const HAS_LONG_ANSWERS: bool = true;
            )),
            "expire_after" => {
                let idle = duration(&value(input)?)?;
                entity.extend(quote!(const EXPIRES_AFTER: ::std::option::Option<::std::time::Duration> = Some(#idle);));
            }
            "volatile" => {
                let rule = value::<syn::Path>(input)?;
                entity.extend(quote!(fn is_volatile(key: &[u8]) -> bool { #rule(key) }));
            }
            "inspection" => {
                let (of, variant) = (quote!(::#root::Inspection), value::<Ident>(input)?);
                entity.extend(quote!(const INSPECTION: #of = #of::#variant;));
            }
            "indexes" => {
                let (index, listed) = (quote!(::#root::index), list::<Type>(input)?.into_iter());
                entity.extend(quote! {
                    const INDEXES: &'static [#index::IndexDescriptor<Self>] =
                        &[#(<#listed as #index::IndexOf<Self>>::DESCRIPTOR),*];
                });
            }
            "sessions" => {
                let (registry, session) = (quote!(::#root::registry), quote!(::#root::session));
                sessions = Some(quote!(&[#registry::Handler::sessions()]));
                tables.push(quote!(#registry::Rows<#session::OpenSessions>));
                tables.push(quote!(#registry::Items<#session::SessionEvents>));
            }
            "handlers" => blocks.extend(list::<Ident>(input)?),
            "tables" | "streams" => {
                let element = if word == "tables" { quote!(Rows) } else { quote!(Items) };
                let listed = list::<Type>(input)?;
                tables.extend(listed.iter().map(|it| quote!(::#root::registry::#element<#it>)));
            }
            other => return Err(Error::new(word.span(), format!("`{other}` is unknown"))),
        }
    }
    let key = key.ok_or_else(|| Error::new(name.span(), "`key` is missing"))?;
    let kind = quote! {
        const NAME: &'static str = #name;
        const TAG: u16 = #tag;
        const DURABILITY: ::#root::Durability = ::#root::Durability::#durability;
        type Key = #key;
    };
    let entity = quote!(type Tables = (#(#tables,)*); #entity);
    Ok(ActorArguments { kind, entity, blocks, sessions })
}

pub(crate) fn value<T: Parse>(input: ParseStream<'_>) -> syn::Result<T> {
    input.parse::<Token![=]>()?;
    input.parse()
}

pub(crate) fn list<T: Parse>(input: ParseStream<'_>) -> syn::Result<Punctuated<T, Token![,]>> {
    let list;
    parenthesized!(list in input);
    list.parse_terminated(T::parse, Token![,])
}

/// The arguments of `#[command(..)]` and `#[query(..)]`.
#[derive(Default)]
struct MarkerArguments {
    tag: u16,
    frees_space: bool,
    is_json: bool,
}

fn parse_marker(input: ParseStream<'_>) -> syn::Result<MarkerArguments> {
    let mut marker = MarkerArguments {
        tag: input.parse::<LitInt>()?.base10_parse()?,
        ..MarkerArguments::default()
    };
    while input.parse::<Option<Token![,]>>()?.is_some() {
        match input.parse::<Ident>()?.to_string().as_str() {
            "frees_space" => marker.frees_space = true,
            "json" => marker.is_json = true,
            _ => return Err(input.error("unknown")),
        }
    }
    Ok(marker)
}

impl HandlerMethod {
    fn parse(
        flavor: DataFlavor,
        marker: &Attribute,
        method: &mut ImplItemFn,
        state: &Type,
    ) -> syn::Result<Self> {
        let (is_command, is_reply) =
            (!marker.path().is_ident("query"), marker.path().is_ident("reply"));
        let usage = if is_reply {
            REPLY
        } else if is_command {
            COMMAND
        } else {
            QUERY
        };
        let error =
            |at: &dyn ToTokens, why: &str| Error::new_spanned(at, format!("{why}; {usage}"));
        let parsed = marker.parse_args_with(parse_marker).ok();
        let Some(MarkerArguments { tag, frees_space, is_json }) =
            parsed.filter(|it| it.tag < u16::MAX && (is_command || !it.frees_space))
        else {
            let why = "a handler needs a number below 65535, which never changes; only `frees_space` may follow that of a command";
            return Err(error(marker, why));
        };
        let signature = &mut method.sig;
        if let Some(word) = &signature.asyncness {
            let why = "a handler cannot wait: send a message or enqueue a job instead";
            return Err(error(word, why));
        }
        let fits = |it: &syn::Receiver| matches!(it.kind, syn::ReceiverKind::Reference(_, _, mutable) if is_command || mutable.is_none());
        if !signature.receiver().is_some_and(fits) {
            return Err(error(
                &signature.ident,
                "a command takes `&mut self`, and a query `&self`",
            ));
        }
        let data = if flavor == DataFlavor::Builtin {
            let json = is_json.then(|| quote!(json));
            quote!(#[::entity::data(#json)])
        } else {
            quote!(#[::roost::prelude::data])
        };
        let parts = if is_reply {
            RequestType::of_continuation(&mut method.attrs, signature, &data)
                .map(|it| (it.0, Some(it.1)))
        } else {
            RequestType::of(&mut method.attrs, signature, &data).map(|it| (it, None))
        };
        let (request, received) =
            parts.map_err(|it| Error::new(it.span(), format!("{it}; {usage}")))?;
        let (reply, refusal) = outcome(&signature.output).ok_or_else(|| {
            error(&signature.output, "name the error type, declared with refusals!")
        })?;
        method.attrs.push(parse_quote! {
            #[allow(
                clippy::needless_pass_by_value, clippy::too_many_arguments, clippy::trivially_copy_pass_by_ref,
                clippy::unused_self, clippy::fn_params_excessive_bools, clippy::wrong_self_convention,
                reason = "the request determines the signature"
            )]
        });
        let (name, reply) = (signature.ident.clone(), replace_self(reply, state));
        Ok(Self { is_command, tag, frees_space, outcome: received, name, request, reply, refusal })
    }

    fn implementation(&self, flavor: DataFlavor, state: &Type) -> TokenStream {
        let (root, Self { tag, name: method, .. }) = (flavor.root(), self);
        let RequestType { name: request, definition, pattern, arguments, .. } = &self.request;
        let (mut call, mut reply) = (quote!(Self::#method(self, #arguments)), self.reply.clone());
        let refusal = self.refusal.clone().unwrap_or_else(|| quote!(::#root::Never));
        if self.refusal.is_none() {
            call = quote!(::std::result::Result::Ok(#call));
        }
        let mut code = definition.clone();
        if flavor != DataFlavor::Builtin && needs_wrapper(&reply) {
            let wrapper = format_ident!("{}Reply", last_name(request));
            let doc = format!("The reply to `{}`.", last_name(request));
            code.extend(
                quote!(#[::roost::prelude::data] #[doc = #doc] pub struct #wrapper(pub #reply);),
            );
            (call, reply) = (quote!(#call.map(#wrapper)), quote!(#wrapper));
        }
        if let Some(outcome) = &self.outcome {
            code.extend(
                quote!(impl ::#root::call::Continuation for #request { type Outcome = #outcome; }),
            );
            call = quote!({ let outcome = cx.take_outcome(); #call });
        }
        let (role, handler, function, access) = if self.is_command {
            (quote!(Command), quote!(Handle), quote!(handle), quote!(&mut))
        } else {
            (quote!(Query), quote!(Answer), quote!(answer), quote!(&))
        };
        let frees_space = self.frees_space.then(|| {
            quote!(
                const FREES_SPACE: bool = true;
            )
        });
        quote! {
            #code
            impl ::#root::#role for #request {
                type Kind = #state;
                const TAG: u16 = #tag;
                type Reply = #reply;
                type Error = #refusal;
                #frees_space
            }
            #[allow(unused_variables, clippy::unit_arg, reason = "context and reply are optional")]
            impl ::#root::#handler<#request> for #state {
                #[inline]
                fn #function(#access self, #pattern: #request, cx: #access ::#root::Context<'_, Self>)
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

/// Splits a return type into reply and refusal. An alias of `Result` that hides the refusal has neither.
pub(crate) fn outcome(output: &ReturnType) -> Option<(TokenStream, Option<TokenStream>)> {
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
        let code =
            actor(DataFlavor::Application, arguments.parse().unwrap(), item.parse().unwrap())
                .to_string();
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
            ("#[query(1)] fn a(&self, cx: &Context, (a, b): (u8, u8)) {}", "a field needs a name"),
            ("#[command(1)] fn a(&mut self, by: u64) {}", "follow the context"),
            ("#[command(1)] fn a(&mut self, a: B, b: C) {}", "follow the context"),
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

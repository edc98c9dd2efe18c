//! Expands `#[since(N)]` within an application's `#[data]`. The module `since` of the crate `entity` has the format.

use proc_macro2::{Literal, TokenStream};
use quote::{ToTokens, format_ident, quote, quote_spanned};
use syn::parse::ParseStream;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned;
use syn::{
    Attribute, Data, DeriveInput, Error, Expr, Field, Fields, Ident, LitInt, Path, Token,
    parse_quote,
};

use crate::actor::value;
use crate::request::last_name;

const USAGE: &str = "write #[since(2)] with the release of the application that adds it, which is at least 2; \
    a field also takes #[since(2, default = 7)]";

/// The code for the additions of a type, and for those within its fields.
#[derive(Default)]
pub(crate) struct Additions {
    /// The items of `Storable`.
    pub(crate) storable: TokenStream,
    /// The implementations of `FieldDefault`, and that of `Default` if it replaces a derived one.
    pub(crate) defaults: TokenStream,
    field_count: usize,
    /// The fields that have `default = ..`, each with the function that gives it.
    given_defaults: Vec<(Ident, TokenStream)>,
}

struct SinceArguments {
    release: u16,
    default: Option<Expr>,
}

pub(crate) fn is_since(attribute: &Attribute) -> bool {
    attribute.path().is_ident("since")
}

impl Additions {
    /// Replaces each `#[since]` by attributes of rkyv and serde.
    pub(crate) fn take(item: &mut DeriveInput) -> syn::Result<Self> {
        let (mut all, owner) = (Self::default(), &item.ident);
        if let Some(it) = item.attrs.iter().find(|it| is_since(it)) {
            return Err(Error::new_spanned(it, "#[since] goes on a field or a variant"));
        }
        let (mut shapes, mut arms, mut newest) = (Vec::new(), Vec::new(), 0);
        match &mut item.data {
            Data::Struct(it) => {
                let (fields, arm) = all.fields(owner, 0, &mut it.fields)?;
                shapes.push(shape("struct", 0, &fields));
                arms.push(quote!(Self #arm));
                all.replace_derived_default(owner, &mut item.attrs, &it.fields)?;
            }
            Data::Enum(it) => {
                for (at, variant) in it.variants.iter_mut().enumerate() {
                    let (given, name) = (take_since(&mut variant.attrs)?, &variant.ident);
                    let since = given.as_ref().map_or(0, |it| it.release);
                    if since < newest || at == 0 && since > 0 {
                        let why =
                            "a variant with #[since] follows all variants of earlier releases";
                        return Err(Error::new(name.span(), why));
                    }
                    if given.is_some_and(|it| it.default.is_some()) {
                        return Err(Error::new(name.span(), "a variant has no default"));
                    }
                    newest = since;
                    let (mut parts, arm) = all.fields(owner, since, &mut variant.fields)?;
                    if let Some((_, number)) = &variant.discriminant {
                        parts.push(quote!(::roost::since::Shape::leaf({ #number } as u32)));
                    }
                    shapes.push(shape(&name.to_string(), since, &parts));
                    let conditions = conditions(&variant.attrs);
                    arms.push(quote!(#conditions Self::#name #arm));
                }
            }
            Data::Union(_) => unreachable!("unions are refused"),
        }
        let shape = shape("data", 0, &shapes);
        all.storable = quote! {
            const SHAPE: ::roost::since::Shape = #shape;
            #[inline]
            #[allow(unused_variables, reason = "a type may have no fields")]
            fn visit(&self, to: &mut ::roost::since::AdditionWriter) {
                match self { #(#arms)* }
            }
        };
        Ok(all)
    }

    /// The shapes of the fields, and the match arm that visits them, without its path. `variant` is the release that has
    /// added their variant, or 0.
    fn fields(
        &mut self,
        owner: &Ident,
        variant: u16,
        fields: &mut Fields,
    ) -> syn::Result<(Vec<TokenStream>, TokenStream)> {
        let (mut shapes, mut pattern) = (Vec::new(), TokenStream::new());
        let mut visits = if variant > 0 { quote!(to.variant(#variant);) } else { quote!() };
        for (at, field) in fields.iter_mut().enumerate() {
            let given = take_since(&mut field.attrs)?;
            let since = given.as_ref().map_or(0, |it| it.release);
            let (variable, of) = (format_ident!("field_{at}"), field.ty.clone());
            let is_custom = field.attrs.iter().any(|it| it.path().is_ident("rkyv"));
            if is_custom && since.max(variant) > 0 {
                return Err(Error::new(
                    of.span(),
                    "#[since] does not go with an #[rkyv] attribute",
                ));
            }
            let visit = match given {
                Some(_) if since <= variant => {
                    let why =
                        "the variant has this field from the start; remove the field's #[since]";
                    return Err(Error::new(of.span(), why));
                }
                Some(given) => {
                    let default = self.add_field(owner, field, given)?;
                    quote!(to.field(#since, #variable, #default);)
                }
                None if variant > 0 => {
                    field.attrs.push(parse_quote!(#[rkyv(with = ::roost::since::VariantField)]));
                    quote!(to.variant_field(#variable);)
                }
                None if has_option(field, "rkyv", "with") => quote!({}),
                None => quote!(to.part::<#of>(#variable);),
            };
            let storable = quote!(::roost::storable::Storable);
            let inner = if is_custom {
                quote!(::roost::since::Shape::CUSTOM)
            } else {
                quote_spanned!(of.span()=> <#of as #storable>::SHAPE)
            };
            let (name, conditions) = (field.ident.as_ref(), conditions(&field.attrs));
            shapes.push(shape(&name.map_or_default(Ident::to_string), since, &[inner]));
            let index = Literal::usize_unsuffixed(at);
            let member = name.map_or_else(|| quote!(#index), ToTokens::to_token_stream);
            pattern.extend(quote!(#conditions #member: #variable,));
            visits.extend(quote!(#conditions #visit));
        }
        Ok((shapes, quote!({ #pattern } => { #visits })))
    }

    /// Takes a field out of the rkyv layout, and lets JSON lack it. Returns the function that gives its default.
    fn add_field(
        &mut self,
        owner: &Ident,
        field: &mut Field,
        SinceArguments { release, default }: SinceArguments,
    ) -> syn::Result<TokenStream> {
        let (of, number) = (field.ty.clone(), self.field_count);
        let Some(name) = field.ident.clone() else {
            let why = "#[since] needs a field with a name, because JSON cannot leave out another";
            return Err(Error::new(of.span(), why));
        };
        self.field_count += 1;
        let provider = quote!(::roost::since::FieldDefault<#of, #number>);
        let function = quote!(<#owner as #provider>::value);
        let wrapper = quote!(::roost::since::AddedField<#owner, #number, #release>);
        field.attrs.push(parse_quote!(#[rkyv(with = #wrapper)]));
        if !has_option(field, "serde", "default") {
            let path = default.is_some().then(|| function.to_string()).into_iter();
            field.attrs.push(parse_quote!(#[serde(default #(= #path)*)]));
        }
        self.given_defaults.extend(default.is_some().then(|| (name, function.clone())));
        let standard = quote!(::std::default::Default);
        let default = default.map_or_else(
            || quote_spanned!(of.span()=> <#of as #standard>::default()),
            ToTokens::into_token_stream,
        );
        self.defaults.extend(quote!(impl #provider for #owner { fn value() -> #of { #default } }));
        Ok(function)
    }

    /// Makes `#[derive(Default)]` follow `default = ..`. Otherwise the state of a new entity would not fit the old layout.
    fn replace_derived_default(
        &mut self,
        owner: &Ident,
        attributes: &mut [Attribute],
        fields: &Fields,
    ) -> syn::Result<()> {
        if self.given_defaults.is_empty() {
            return Ok(());
        }
        let mut is_derived = false;
        for derive in attributes.iter_mut().filter(|it| it.path().is_ident("derive")) {
            let traits = derive.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated)?;
            let kept: Vec<_> = traits.iter().filter(|it| last_name(it) != "Default").collect();
            is_derived |= kept.len() < traits.len();
            *derive = parse_quote!(#[derive(#(#kept),*)]);
        }
        let values = fields.iter().map(|field| {
            let (name, conditions) = (field.ident.as_ref(), conditions(&field.attrs));
            let given = self.given_defaults.iter().find(|it| Some(&it.0) == name);
            let function =
                given.map_or_else(|| quote!(::std::default::Default::default), |it| it.1.clone());
            quote!(#conditions #name: #function())
        });
        if is_derived {
            self.defaults.extend(quote! {
                impl ::std::default::Default for #owner { fn default() -> Self { Self { #(#values),* } } }
            });
        }
        Ok(())
    }
}

fn shape(name: &str, since: u16, parts: &[TokenStream]) -> TokenStream {
    quote!(::roost::since::Shape::new(#name, #since, &[#(#parts),*]))
}

/// The `#[cfg]` attributes.
fn conditions(attributes: &[Attribute]) -> TokenStream {
    let conditions = attributes.iter().filter(|it| it.path().is_ident("cfg"));
    quote!(#(#conditions)*)
}

/// Whether a field has `#[attribute(option ..)]`.
fn has_option(field: &Field, attribute: &str, option: &str) -> bool {
    let attributes = field.attrs.iter().filter(|it| it.path().is_ident(attribute));
    let lists = attributes.filter_map(|it| it.meta.require_list().ok());
    lists.flat_map(|it| it.tokens.clone()).any(|it| it.to_string() == option)
}

fn take_since(attributes: &mut Vec<Attribute>) -> syn::Result<Option<SinceArguments>> {
    let found: Vec<_> = attributes.extract_if(.., |it| is_since(it)).collect();
    match &found[..] {
        [] => Ok(None),
        [one] => one.parse_args_with(parse).map(Some).map_err(|it| Error::new(it.span(), USAGE)),
        [_, second, ..] => Err(Error::new_spanned(second, "write #[since] only once")),
    }
}

fn parse(input: ParseStream<'_>) -> syn::Result<SinceArguments> {
    let literal: LitInt = input.parse()?;
    let (release, mut default) = (literal.base10_parse()?, None);
    if release < 2 {
        return Err(Error::new(literal.span(), USAGE));
    }
    if input.parse::<Option<Token![,]>>()?.is_some() {
        input.parse::<Token![default]>()?;
        default = Some(value(input)?);
    }
    Ok(SinceArguments { release, default })
}

//! Applications: the catalog of a program's kinds and layouts, and its comparison with the catalog of stored data.
#![expect(missing_docs, reason = "rkyv does not document the fields that it generates for an enum")]
#![expect(clippy::doc_markdown, reason = "the sentences of refusals are format strings")]

use std::collections::BTreeMap;
use std::fmt;

use crate::data::APPLICATION_RELEASE_MAX;
use crate::index::indexed_kind;
use crate::kind::APPLICATION_TAGS;
use crate::registry::{KindDescriptor, Registry};
use crate::session::OpenSessions;
use crate::since::Shape;
use crate::{Data, Refusal, Release, Table, data, refusals};

/// The name of roost's own program. It has no catalog, because its releases are roost's.
pub const BUILTIN: &str = "roost";

/// Largest catalog of a program, in bytes. It is one command, and the cluster's row also keeps what programs have removed.
pub const CATALOG_BYTES_MAX: usize = 48_000;

/// The name and release of an application.
#[derive(Clone, Debug)]
pub struct Application {
    /// Its name, which never changes.
    pub name: &'static str,
    /// Its release, from 1 to [`APPLICATION_RELEASE_MAX`].
    pub release: u16,
    /// The names of the kinds that it has dropped on purpose.
    pub retired: Vec<&'static str>,
}

/// The kinds and layouts that a program knows, or that the data of a cluster or backup may have.
#[data(json)]
pub struct ApplicationCatalog {
    /// The name of the application.
    pub name: String,
    /// The release of the application.
    pub release: u16,
    /// The release of roost.
    pub runtime: u16,
    /// The names of all kinds, by id.
    pub kinds: BTreeMap<u16, String>,
    retired: Vec<String>,
    /// By their place, such as `shop.cart command 1`. Clusters store these texts, so their form never changes.
    layouts: BTreeMap<String, Vec<(u16, u32)>>,
    #[rkyv(with = rkyv::with::Skip)]
    #[serde(skip)]
    type_names: TypeNames,
}

/// The Rust type of each place, for messages. Only a program's own catalog has them: they are neither stored nor compared.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct TypeNames(BTreeMap<String, &'static str>);

impl PartialEq for TypeNames {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// The layouts that a type has had.
#[derive(Clone, Debug, Default)]
pub(crate) struct VersionFingerprints {
    type_name: &'static str,
    /// The release and the fingerprint of each version, and of each release that adds to a version, oldest first.
    layouts: Vec<(u16, u32)>,
}

impl VersionFingerprints {
    /// The one layout of a key or an index, from a release on.
    pub(crate) fn only(type_name: &'static str, release: u16, fingerprint: u32) -> Self {
        Self { type_name, layouts: vec![(release, fingerprint)] }
    }
}

refusals! {
    /// Why a program does not start.
    #[json]
    pub ApplicationError {
        NameTwice { kind: String } => 409 "kind_name_used_twice" "Two kinds are called {kind}. Rename the newer one, or add its entity only once.",
        IdReused { kind: String, id: u16, owner: String } => 409 "kind_id_reused" "The kind {kind} has the id {id}, which belongs to {owner}. Give the newer kind an unused id within {APPLICATION_TAGS:?}, as in `#[actor(.., id = 61007)]`.",
        IdReserved { kind: String, id: u16 } => 409 "kind_id_reserved" "The kind {kind} cannot have the id {id}. Applications have the ids {APPLICATION_TAGS:?}, and roost all others. Leave the id out, and use the macros of `roost::prelude`.",
        TagTwice { kind: String, one: String, other: String } => 409 "tag_used_twice" "In {kind}, {one} and {other} have the same number. Give the newer one a number that was never used.",
        EventTwice { one: String, other: String } => 409 "event_id_reused" "The events {one} and {other} have the same id. Rename the newer one.",
        ServiceMissing { service: String, needed: String } => 409 "service_missing" "The service {service} needs {needed}, which this program lacks. Add it with `Service::entity`, `App::service` or `App::with`.",
        RouteKey { path: String, part: String } => 409 "route_key_missing" "The route {path} takes its key from a part that it lacks. Write `{{{part}}}` into its path.",
        ReleaseRange { release: u16 } => 409 "release_invalid" "The release of an application is 1 to {APPLICATION_RELEASE_MAX}, not {release}.",
        Undeclared { places: String, release: u16 } => 409 "release_not_raised" "These types have a version or a `#[since]` of a later release than the program: {places}. Write `.release({release})` on the `App`.",
        NotRaised { places: String, next: u16 } => 409 "release_not_raised" "These types have a new version or `#[since]` in a release that is finalized already: {places}. Write `release = {next}` in the `#[data]` or the index, or `#[since({next})]`, and `.release({next})` on the `App`.",
        TooLarge => 409 "catalog_too_large" "The list of the application's kinds and commands has more than {CATALOG_BYTES_MAX} bytes. Merge commands into enums.",
        Differs { stored: String, own: String } => 409 "application_differs" "The data belongs to the application {stored}, and this program is {own}. Start {stored}, or found a new cluster with empty data folders.",
        TooOld { stored: u16, own: u16 } => 409 "release_too_old" "The data is of release {stored} of the application, and this program is release {own}. Start a newer one.",
        KindMissing { kind: String, id: u16 } => 409 "kind_missing" "The data has the kind {kind} under the id {id}, and this program lacks it. Add it again with that name and id, or give its data up with `.retire({kind:?})` on the `App`.",
        LayoutChanged { places: String, next: u16 } => 409 "layout_changed" "These types, or types within them, have changed without a new version: {places}. To keep the data, write `#[since({next})]` on each new field and appended variant, and leave every earlier `#[since]` as it was. For another change, leave the old type in the code under another name, and write `#[data(version = .., release = {next}, previous = ..)]` above the new one. Then write `.release({next})` on the `App`. A key cannot change. To start without the data in development, delete the folder `data`, or give `dev` another one with `--data`.",
    }
}

impl fmt::Display for ApplicationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problem = self.problem();
        write!(f, "{}: {}", problem.class.code, problem.detail)
    }
}

impl std::error::Error for ApplicationError {}

impl Registry {
    /// Makes the catalog of an application. Call it when all kinds are registered.
    ///
    /// # Errors
    ///
    /// The release is out of range or below that of a type, or the catalog is too large.
    pub fn declare(&mut self, application: Application) -> Result<(), ApplicationError> {
        let Application { name, release, retired } = application;
        if !(1..=APPLICATION_RELEASE_MAX).contains(&release) {
            return Err(ApplicationError::ReleaseRange { release });
        }
        let own = self.kinds().filter(|it| APPLICATION_TAGS.contains(&it.tag));
        let all: BTreeMap<_, _> = own.flat_map(places).chain(self.other_layouts.clone()).collect();
        let catalog = ApplicationCatalog {
            name: name.to_owned(),
            release,
            runtime: Release::NEWEST.0,
            kinds: self.kinds().map(|it| (it.tag, it.name.to_owned())).collect(),
            retired: retired.into_iter().map(str::to_owned).collect(),
            type_names: TypeNames(
                all.iter().map(|(place, it)| (place.clone(), it.type_name)).collect(),
            ),
            layouts: all.into_iter().map(|(place, it)| (place, it.layouts)).collect(),
        };
        if let Some(places) = catalog.list(|_, own| own.iter().any(|it| it.0 > release)) {
            let release = catalog.layouts.values().flatten().fold(release, |max, it| max.max(it.0));
            return Err(ApplicationError::Undeclared { places, release });
        }
        let json = serde_json::to_vec(&catalog).expect("it has only texts and numbers");
        if json.len().max(catalog.encoded(Release::NEWEST).len()) > CATALOG_BYTES_MAX {
            return Err(ApplicationError::TooLarge);
        }
        self.catalog = (name != BUILTIN).then_some(catalog);
        Ok(())
    }

    /// Takes commands, queries, replies and indexes out of the declared catalog, so that their types can be edited freely. It is
    /// for development, where all nodes restart together.
    pub fn omit_transient_layouts(&mut self) {
        let transient: BTreeMap<_, _> = self.kinds().flat_map(transient_places).collect();
        if let Some(catalog) = &mut self.catalog {
            catalog.layouts.retain(|place, _| !transient.contains_key(place));
            catalog.layouts.retain(|place, _| indexed_kind(place).is_none());
        }
    }

    /// The catalog of the application, if one was declared.
    pub fn catalog(&self) -> Option<&ApplicationCatalog> {
        self.catalog.as_ref()
    }
}

impl ApplicationCatalog {
    /// Checks that a program can serve stored data. `None` means roost's own program.
    ///
    /// # Errors
    ///
    /// The first kind that the program lacks, or all types that it would misread.
    pub fn check(program: Option<&Self>, stored: Option<&Self>) -> Result<(), ApplicationError> {
        let name = |it: Option<&Self>| it.map_or(BUILTIN, |it| &it.name).to_owned();
        if name(program) != name(stored) {
            return Err(ApplicationError::Differs { stored: name(stored), own: name(program) });
        }
        let Some((program, stored)) = program.zip(stored) else { return Ok(()) };
        if program.release < stored.release {
            return Err(ApplicationError::TooOld { stored: stored.release, own: program.release });
        }
        for (&id, owner) in &stored.kinds {
            match program.kinds.get(&id) {
                Some(kind) if kind != owner => {
                    return Err(ApplicationError::IdReused {
                        kind: kind.clone(),
                        id,
                        owner: owner.clone(),
                    });
                }
                None if !program.retired.contains(owner) => {
                    return Err(ApplicationError::KindMissing { kind: owner.clone(), id });
                }
                Some(_) | None => {}
            }
        }
        // A new index of a stored kind needs a new release, because nodes of the finalized one do not write it. The
        // catalog of development has neither commands nor indexes, so it cannot tell which ones are new.
        let known = |place: &str| {
            let is_stored = |kind: &str| {
                let commands = format!("{kind} command ");
                stored.layouts.keys().any(|it| it.starts_with(&commands))
            };
            let none = || indexed_kind(place).is_some_and(is_stored).then_some(&[][..]);
            stored.layouts.get(place).map(Vec::as_slice).or_else(none)
        };
        let next = stored.release + 1;
        let changed =
            program.list(|place, own| known(place).is_some_and(|it| !own.starts_with(it)));
        if let Some(places) = changed {
            return Err(ApplicationError::LayoutChanged { places, next });
        }
        let late = program.list(|place, own| {
            known(place).is_some_and(|known| own[known.len()..].iter().any(|it| it.0 < next))
        });
        late.map_or(Ok(()), |places| Err(ApplicationError::NotRaised { places, next }))
    }

    /// Compares a program with the catalog that its project has recorded. Returns the catalog to record instead, with a
    /// description of what is new, if anything is.
    ///
    /// # Errors
    ///
    /// As [`ApplicationCatalog::check`]. A kind that is gone counts as retired.
    pub fn updated_record(
        &self,
        recorded: &Self,
    ) -> Result<Option<(Self, String)>, ApplicationError> {
        let retired = recorded.kinds.values().cloned().collect();
        Self::check(Some(&Self { retired, ..self.clone() }), Some(recorded))?;
        let added = self.list(|place, own| recorded.layouts.get(place).is_none_or(|it| it != own));
        let raised =
            || (self.release > recorded.release).then(|| format!("release {}", self.release));
        Ok(added.or_else(raised).map(|news| (self.clone().inheriting(recorded.clone()), news)))
    }

    /// Whether the kind with an id has sessions.
    pub fn has_sessions(&self, kind: u16) -> bool {
        let place = |kind| format!("{kind} table {}", OpenSessions::TAG);
        self.kinds.get(&kind).is_some_and(|it| self.layouts.contains_key(&place(it)))
    }

    /// Lists the places whose layouts meet a condition, each with its type. `None` if there is none.
    fn list(&self, is_listed: impl Fn(&str, &[(u16, u32)]) -> bool) -> Option<String> {
        let found = self.layouts.iter().filter(|(place, own)| is_listed(place, own));
        let named = found.map(|(place, _)| match self.type_names.0.get(place) {
            Some(name) => format!("`{place}` ({})", without_paths(name)),
            None => format!("`{place}`"),
        });
        Some(named.collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty())
    }

    /// Adds what only an earlier catalog has, because the data of removed kinds, tables and commands may still exist.
    #[must_use]
    pub fn inheriting(self, earlier: Self) -> Self {
        let Self { mut kinds, mut layouts, .. } = earlier;
        kinds.extend(self.kinds);
        layouts.extend(self.layouts);
        Self { kinds, layouts, ..self }
    }
}

/// Shortens `alloc::vec::Vec<shop::Line>` to `Vec<Line>`.
fn without_paths(name: &str) -> String {
    let parts = name.split_inclusive(['<', '(', '[', ' ']);
    parts.map(|it| it.rsplit("::").next().unwrap_or(it)).collect()
}

/// The versions of a type. Of roost's own types only the first counts, because roost's releases govern the others.
pub(crate) fn versions<D: Data>() -> VersionFingerprints {
    let mut layouts =
        if const { D::VERSION > 1 } { versions::<D::Previous>().layouts } else { Vec::new() };
    if D::IS_APPLICATION || D::VERSION == 1 {
        let release = if D::IS_APPLICATION { D::RELEASE.0 } else { 1 };
        add_version(&mut layouts, release, D::LAYOUT_FINGERPRINT, &D::LAYOUT_SHAPE);
    }
    VersionFingerprints { type_name: std::any::type_name::<D>(), layouts }
}

fn add_version(layouts: &mut Vec<(u16, u32)>, release: u16, fingerprint: u32, shape: &Shape) {
    // Earlier versions may share types with this one, but are never written with what those gain from now on.
    layouts.retain(|it| it.0 < release);
    layouts.push((release, fingerprint));
    layouts.extend(shape.history().map(|(since, fingerprint)| (since.max(release), fingerprint)));
}

/// The types that a kind stores or sends, each with the name of its use.
fn places(family: &KindDescriptor) -> Vec<(String, VersionFingerprints)> {
    let kind = family.name;
    let key = |type_name, fingerprint| VersionFingerprints::only(type_name, 1, fingerprint);
    let mut places = vec![
        (format!("{kind} key"), key(family.key_type, family.key_fingerprint)),
        (format!("{kind} state"), (family.versions)()),
    ];
    places.extend(transient_places(family));
    for table in &family.tables {
        places.push((format!("{kind} table {}", table.tag), (table.versions)()));
        places.push((
            format!("{kind} table {} key", table.tag),
            key(table.key_type, table.key_fingerprint),
        ));
    }
    places
}

/// The places of a kind's commands and queries, and of their replies.
fn transient_places(family: &KindDescriptor) -> Vec<(String, VersionFingerprints)> {
    let (kind, mut places) = (family.name, Vec::new());
    for (role, entries) in [("command", &family.commands), ("query", &family.queries)] {
        for entry in entries {
            let [request, reply] = entry.versions;
            places.push((format!("{kind} {role} {}", entry.tag), request()));
            places.push((format!("{kind} {role} {} reply", entry.tag), reply()));
        }
    }
    places
}

//! The program of a node: the services and plugins of an application, put together.

use std::collections::BTreeSet;
use std::path::Path;

use boot::probe::{self, Probe};
use cluster::events::{EventsKeptHours, EventsKeptMib};
use cluster::meta::Meta;
use cluster::meta::homes::GroupCount;
use cluster::meta::splits::{SplitAboveMib, SplitAbovePerSecond};
use config::{Config, ConfigError};
use entity::Service;
use entity::application::Application;
use entity::registry::Registry;
use entity::service::try_registry;
use gateway::composition::{CompositionError, check_unique};
use gateway::part::Configured;
use gateway::plugin::Contents;
use gateway::safety::{SAFETY, Safety};
use gateway::site::{SITE, Site};

use crate::launch::LaunchError;
use crate::settings;

/// Everything that the nodes of an application run.
pub struct Program {
    /// None for roost's own program, whose releases are those of the runtime.
    pub(crate) application: Option<Application>,
    pub(crate) services: Vec<Service>,
    pub(crate) plugins: Contents,
    /// Makes the part that supplies users under `dev`, in an application that has none.
    pub development_users: Option<fn() -> Configured>,
    /// Whether `dev` has started this node.
    pub(crate) is_development: bool,
    /// Whether an operator has started this node, and no `dev`, test or benchmark.
    pub(crate) is_production: bool,
}

impl Program {
    /// Joins the application's own services with those of its plugins and of operators.
    ///
    /// # Errors
    ///
    /// Two services, routes or sections of settings have the same name.
    pub fn new(
        application: Option<Application>,
        mut services: Vec<Service>,
        mut plugins: Contents,
    ) -> Result<Self, CompositionError> {
        // The application's own value of a service wins: it may have added routes.
        let mut seen: BTreeSet<_> = services.iter().map(|it| (it.name, it.origin)).collect();
        let brought = plugins.services.drain(..).flatten();
        services.extend(brought.filter(|it| seen.insert((it.name, it.origin))));
        // The order of subscribers and of routes does not depend on the order of plugins.
        services.sort_by_key(|it| it.name);
        services.push(operators());
        plugins.sections.extend([gateway::LIMITS, SAFETY, SITE]);
        check_unique("service", services.iter().map(|it| it.name))?;
        check_unique("section of settings", plugins.sections.iter().map(|it| it.name))?;
        let routes = services.iter().flat_map(|it| &it.routes);
        let routes: Vec<_> = routes.map(|it| format!("{} {}", it.method.name(), it.path)).collect();
        check_unique("route", routes.iter().map(String::as_str))?;
        Ok(Self {
            application,
            services,
            plugins,
            development_users: None,
            is_development: false,
            is_production: false,
        })
    }

    /// All its services.
    pub fn services(&self) -> &[Service] {
        &self.services
    }

    /// Reads the configuration from a file and the environment.
    ///
    /// # Errors
    ///
    /// [`ConfigError`]; a section of a plugin that the application lacks is unknown.
    pub fn load(&self, file: Option<&Path>) -> Result<Config, ConfigError> {
        config::load(file, &self.plugins.sections)
    }

    /// Registers the kinds, and reads the settings of services and parts. It touches no data.
    ///
    /// # Errors
    ///
    /// A service is missing, kinds conflict, or a setting is refused.
    pub fn configure(
        &mut self,
        config: &Config,
    ) -> Result<(Registry, Vec<Configured>), LaunchError> {
        let mut registry = try_registry(&self.services)?;
        gateway::register(&mut registry);
        if let Some(application) = &self.application {
            registry.declare(application.clone())?;
        }
        if self.is_development {
            registry.omit_transient_layouts();
        }
        settings::apply(&config.settings, &self.services, &mut registry.settings)?;
        if config.foundationdb.is_some() {
            GroupCount::dedicate(&mut registry.settings);
        }
        Site::read(config)?;
        Safety::read(config)?;
        for configure in &self.plugins.configure {
            configure(config, &mut self.services, &mut registry.settings)?;
        }
        let mut parts: Vec<_> =
            self.plugins.parts.iter().map(|read| read(config)).collect::<Result<_, _>>()?;
        parts.extend(self.development_users.filter(|_| self.is_development).map(|make| make()));
        Ok((registry, parts))
    }
}

/// The service that operators have on every node.
fn operators() -> Service {
    let routes = cluster::operator::routes().into_iter().chain(cluster::meta::api::routes());
    let service = Service::new("operator").entity::<Meta>().entity::<Probe>();
    let service = service.setting::<EventsKeptHours>().setting::<EventsKeptMib>();
    let service =
        service.setting::<SplitAboveMib>().setting::<SplitAbovePerSecond>().setting::<GroupCount>();
    routes.chain(probe::routes()).fold(service, Service::route)
}

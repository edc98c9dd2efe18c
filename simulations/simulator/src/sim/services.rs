//! The services under test, and the programs that are made of them.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use entity::application::{Application, ApplicationCatalog, ApplicationError};
use entity::registry::Registry;
use entity::sealing::Sealer;
use entity::setting::SettingValues;
use entity::{Service, Setting};

use super::journal::{HandlerRecorder, RecordedHandlerRun};
use super::steps::is_workflow;

/// Services and their settings. Jobs and sagas are part of every application.
pub(super) struct SimulatedServices {
    all: Vec<Service>,
    /// The number of the previous release, and the services that differ in it.
    previous: Option<(u16, Vec<Service>)>,
    settings: SettingValues,
    /// Whether `keep` and `expire_after` delete entities.
    pub(super) has_expiry: bool,
}

/// A registry whose handlers are recorded.
#[derive(Clone)]
pub(super) struct RecordedRegistry {
    pub(super) registry: Arc<Registry>,
    /// That of the previous release, if there is an upgrade.
    pub(super) previous: Option<Arc<Registry>>,
    pub(super) runs: Rc<Receiver<RecordedHandlerRun>>,
}

impl SimulatedServices {
    pub(super) fn new(service: Service) -> Self {
        let all = vec![base::jobs::service(), base::sagas::service()];
        let mut services =
            Self { all, previous: None, settings: SettingValues::default(), has_expiry: true };
        services.settings.sealer = Sealer::new(&[[1; 32]]);
        services.settings.are_indexes_filled = true;
        services.add(service);
        services
    }

    /// A service that is added twice counts once.
    pub(super) fn add(&mut self, service: Service) {
        if !self.all.iter().any(|it| it.name == service.name && it.origin == service.origin) {
            self.all.push(service);
        }
    }

    #[track_caller]
    pub(super) fn add_previous(&mut self, service: Service, release: u16) {
        let (known, services) = self.previous.get_or_insert((release, Vec::new()));
        assert_eq!(*known, release, "an upgrade begins at one release");
        services.push(service);
    }

    #[track_caller]
    pub(super) fn set<S: Setting>(&mut self, value: u64) {
        if let Err(allowed) = self.settings.set::<S>(value) {
            panic!("the setting {} must be in {allowed:?}, but is {value}", S::NAME);
        }
    }

    /// The program of the current release alone.
    pub(super) fn program(&self) -> RecordedRegistry {
        let (sender, runs) = channel();
        let registry = Arc::new(self.registry(self.all.iter(), sender, false));
        RecordedRegistry { registry, previous: None, runs: Rc::new(runs) }
    }

    /// The programs of both releases, if there is an upgrade. The error is the one with which a node would not start.
    pub(super) fn programs(&self) -> Result<RecordedRegistry, ApplicationError> {
        let Some((release, changed)) = &self.previous else { return Ok(self.program()) };
        let (sender, runs) = channel();
        let unchanged = self.all.iter().filter(|it| changed.iter().all(|old| old.name != it.name));
        let mut previous = self.registry(unchanged.chain(changed), sender.clone(), true);
        let mut registry = self.registry(self.all.iter(), sender, false);
        let application = |release| Application { name: "simulated", release, retired: Vec::new() };
        previous.declare(application(*release))?;
        registry.declare(application(release + 1))?;
        ApplicationCatalog::check(registry.catalog(), previous.catalog())?;
        let (registry, previous) = (Arc::new(registry), Some(Arc::new(previous)));
        Ok(RecordedRegistry { registry, previous, runs: Rc::new(runs) })
    }

    fn registry<'a>(
        &self,
        services: impl Iterator<Item = &'a Service>,
        runs: Sender<RecordedHandlerRun>,
        is_previous: bool,
    ) -> Registry {
        let mut registry = Registry::default();
        services.for_each(|it| it.register(&mut registry));
        registry.settings = self.settings.clone();
        let workflows = registry.kinds().filter(|it| is_workflow(it)).map(|it| it.tag).collect();
        let recorder =
            HandlerRecorder { runs, workflows, is_previous, has_expiry: self.has_expiry };
        registry.interceptor = Some(Box::new(recorder));
        registry
    }
}

//! The services under test, and their registry.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use entity::registry::Registry;
use entity::sealing::Sealer;
use entity::setting::Settings;
use entity::{Service, Setting};

use super::recorder::{HandlerRecorder, RecordedHandlerRun};

/// Services and their settings. Jobs and sagas are part of every application.
pub(super) struct Services {
    all: Vec<Service>,
    settings: Settings,
}

/// A registry whose handlers are recorded.
#[derive(Clone)]
pub(super) struct RecordedRegistry {
    pub(super) registry: Arc<Registry>,
    pub(super) runs: Rc<Receiver<RecordedHandlerRun>>,
}

impl Services {
    pub(super) fn new(service: Service) -> Self {
        let all = vec![base::jobs::service(), base::sagas::service()];
        let mut services = Self { all, settings: Settings::default() };
        services.settings.sealer = Sealer::new(&[[1; 32]]);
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
    pub(super) fn set<S: Setting>(&mut self, value: u64) {
        if let Err(allowed) = self.settings.set::<S>(value) {
            panic!("the setting {} must be in {allowed:?}, but is {value}", S::NAME);
        }
    }

    pub(super) fn program(&self) -> RecordedRegistry {
        let (sender, runs) = channel();
        let mut registry = entity::service::registry(&self.all);
        registry.settings = self.settings.clone();
        registry.interceptor = Some(Box::new(HandlerRecorder(sender)));
        RecordedRegistry { registry: Arc::new(registry), runs: Rc::new(runs) }
    }
}

//! The part: the section `[functions]`, the worker of calls, and the tasks of a node.

use std::sync::Arc;
use std::time::Duration;

use config::{Config, Section, SettingError};
use edge::functions::api::calls_queue;
use futures::FutureExt;
use gateway::job_runner::Worker;
use gateway::part::{Mount, OpenError, Part};
use outbound::{Egress, EgressGuard, FunctionInvoker};
use serde::Deserialize;

use crate::runner::FunctionRunner;
use crate::{deploy, events, journal};

const SECTION: Section = Section::table("functions");

/// Longest job: the longest wait for a process, and the longest call.
const JOB_MAX: Duration = Duration::from_mins(31);

/// Runs functions. It fills the [`FunctionInvoker`] of the reverse proxy.
#[derive(Debug)]
pub struct FunctionsPart(EgressGuard);

/// The section; `config/roost.toml` explains it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Settings {
    allowed_networks: String,
}

impl Part for FunctionsPart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let guard = EgressGuard::new(&SECTION.read::<Settings>(config)?.allowed_networks);
        guard.map(Self).map_err(|why| SECTION.refuse(format_args!("allowed_networks: {why}")))
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let runner = FunctionRunner::new(
            &node.gateway,
            node.need::<Egress>().streaming_client(Some(self.0)),
        );
        deploy::add_route(node, &runner);
        journal::show(node, &runner);

        let (for_requests, for_jobs) = (Arc::clone(&runner), Arc::clone(&runner));
        node.need::<FunctionInvoker>().0.get_or_init(|| {
            Box::new(move |name, it| Arc::clone(&for_requests).fetch(name.to_owned(), it).boxed())
        });
        let mut worker =
            Worker::new(calls_queue(), move |job, _| Arc::clone(&for_jobs).run_job(job));
        worker.timeout = JOB_MAX;
        node.workers.push(worker);

        let client = node.gateway.client.clone();
        let supervisor = node.gateway.client.supervisor();
        supervisor.keep("functions.processes", move || Arc::clone(&runner).trim());
        supervisor.keep("functions.events", move || events::consume(client.clone()));
        Ok(())
    }
}

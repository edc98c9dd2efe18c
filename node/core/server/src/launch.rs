//! The program of a node, with its services, plugins and settings, and its start from the configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, TryLockError};
use std::io;
use std::net::UdpSocket;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use backup::{RestoreRequest, Restorer};
use boot::assembly::{
    AssembledNode, AssemblyConfig, ConnectTransport, DataDirError, DataDirIdentity, DiskLimits,
    FoundingParameters, NodeStartError, TransportConfig, die, over_shared_quic,
};
use boot::bootstrap::{
    BootstrapStage, DiscoveryConfig, DiscoveryError, JoinHandler, NodeRegistration, PeerStatus,
    PrepareRestore, announce, discover,
};
use boot::open_files::OpenFileBudget;
use boot::probe::{self, ProbeEntity};
use boot::secret::{ClusterSecret, OperatorToken, SecretError};
use boot::{sealing_keys, world};
use cluster::events::{EventsKeptHours, EventsKeptMib};
use cluster::executor::ExecutorLimits;
use cluster::meta::groups::GroupCount;
use cluster::meta::splits::{SplitAboveMib, SplitAbovePerSecond};
use cluster::meta::{MetaEntity, RaftMember};
use cluster::placement::{PlacementCandidate, place};
use cluster::slots::META;
use cluster::transport::NodeId;
use config::fields::FIELDS;
use config::{Config, ConfigError, Section, SettingError};
use entity::application::{Application, ApplicationError};
use entity::registry::Registry;
use entity::sealing::Sealer;
use entity::service::try_registry;
use entity::setting::{SettingType, SettingValues};
use entity::{Release, Service};
use fdb::port::FdbDatabasePort;
use fdb::{Fdb, RegisterError};
use futures::future::join;
use gateway::certificates::HostCertificates;
use gateway::job_runner::WorkerPool;
use gateway::limiter::SAFE_RULES;
use gateway::part::{ConfiguredPart, OpenError};
use gateway::plugin::{CompositionError, PluginContents, check_unique};
use gateway::safety::{SAFETY, SafetySettings, is_local};
use gateway::site::{SITE, Site};
use gateway::{
    CommandBatcher, ConnectionTracker, Gateway, GatewaySetup, OpenedGateway, Ports, Responder,
};
use quic::identity::IdentityError;
use raft::timing::RaftTiming;
use runtime::client::Client;
use tokio::runtime::Builder;
use tokio::time::sleep;
use wal::disk::{DiskFolder, RESERVE_BYTES};

const READY_PERIOD: Duration = Duration::from_millis(50);

/// Polls after which a founder reports that it serves, even if it is not ready.
const READY_POLLS_MAX: u32 = 100;

/// Silence after which a node's replicas are assigned to other nodes.
const REPLACE_AFTER: Duration = Duration::from_mins(10);

/// A running node that serves clients.
pub struct ServingNode {
    running: AssembledNode,
    gateway: Arc<Gateway>,
    router: Responder,
    certificates: HostCertificates,
    blobs: operator::BlobReadiness,
    batcher: CommandBatcher,
    connections: ConnectionTracker,
    workers: WorkerPool,
    operator: OperatorToken,
    number: NodeId,
    nodes: usize,
    /// Held as long as the folder is used.
    _lock: File,
}

/// Options for the start of a node.
#[derive(Clone, Copy)]
pub struct StartMode<'a> {
    /// The backup that its cluster is to be founded from.
    pub restore: Option<&'a RestoreRequest>,
    /// Progress callback: gets the reason for waiting.
    pub waits: &'a dyn Fn(&str),
}

#[derive(Debug, thiserror::Error)]
pub enum LaunchError {
    /// The services do not form a valid application.
    #[error(transparent)]
    Application(#[from] ApplicationError),
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// An activity lacks its URL or a value, or a value cannot be made.
    #[error("{0}")]
    Activities(String),
    /// A protocol or a worker does not open.
    #[error(transparent)]
    Part(#[from] OpenError),
    /// An I/O error, with what was attempted.
    #[error("{0}: {1}")]
    Io(String, io::Error),
    #[error(transparent)]
    Stamp(#[from] DataDirError),
    #[error("data_folder_in_use: another process uses {}. Stop it first, or name another folder.", .0.display())]
    InUse(PathBuf),
    #[error("sealing_secret_files: {0}")]
    SealingSecret(SecretError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Meeting(#[from] DiscoveryError),
    /// `FoundationDB` cannot be the ledger.
    #[error("{0}")]
    Ledger(String),
    /// The log, the rows or the network do not start.
    #[error(transparent)]
    Start(#[from] NodeStartError),
}

impl ServingNode {
    /// Founds or joins the cluster, and starts the services and the parts. Blocks: call it outside any runtime. After
    /// an error nothing is left running.
    pub fn start(
        config: &Config,
        secret: &ClusterSecret,
        mut program: Program,
        begin: StartMode<'_>,
    ) -> Result<Self, LaunchError> {
        let (registry, mut parts) = program.configure(config)?;
        gateway::limits(config)?;
        let restorer = Restorer::new(config, secret, begin.restore, begin.waits)?;
        let JoinedNode { running, number, founding, is_founded_safe, lock } =
            join_cluster(config, secret, registry, begin, &restorer)?;
        // A node that joins learns only from its cluster which defaults apply.
        let safe = safe_defaults(config, &program, is_founded_safe)?;
        if let Some(safe) = &safe {
            (_, parts) = program.configure(safe)?;
        }
        let config = safe.as_ref().unwrap_or(config);
        let (services, limits) = (program.services, gateway::limits(config)?);
        let (client, handle) = (running.client(), running.handle());
        world::follow(running.node().clock());
        handle.block_on(wait_for_floor(&client, begin.waits));
        // Parts read the time as they open.
        handle.block_on(client.time_confirmed());
        let restoring = founding.as_ref().and_then(|it| it.restore.as_ref());
        if let Some(restoring) = restoring {
            handle.block_on(restorer.rows(&client, restoring)).map_err(DiscoveryError::Restore)?;
        }

        let entered = handle.enter();
        let setup = GatewaySetup { services, parts, limits, client, ports: Ports::machine() };
        let OpenedGateway { gateway, router, batcher, workers, provided, connections } =
            Gateway::open(setup, config, secret)?;
        drop(entered);
        if let Some(restoring) = restoring {
            let (client, blobs) = (running.client(), provided.get());
            handle
                .block_on(restorer.blobs(&client, blobs, restoring))
                .map_err(DiscoveryError::Restore)?;
        }
        let nodes = founding.map_or(0, |it| it.founders.len());
        let workers = WorkerPool::start(&running.client(), workers);
        let workers = workers.map_err(|error| LaunchError::Io("threads".to_owned(), error))?;
        let operator = OperatorToken::of(secret);
        Ok(Self {
            running,
            gateway,
            router,
            certificates: provided.get().cloned().unwrap_or_default(),
            blobs: provided.get().cloned().unwrap_or_default(),
            batcher,
            connections,
            workers,
            operator,
            number,
            nodes,
            _lock: lock,
        })
    }

    pub fn metrics(&self) -> &gateway::metrics::Metrics {
        &self.gateway.metrics
    }

    pub fn operator(&self) -> &OperatorToken {
        &self.operator
    }

    pub fn number(&self) -> NodeId {
        self.number
    }

    /// The number of founders, or 0 if this node has joined an existing cluster.
    pub fn founders(&self) -> usize {
        self.nodes
    }

    pub fn client(&self) -> Client {
        self.running.client()
    }

    pub fn router(&self) -> Responder {
        self.router.clone()
    }

    pub fn certificates(&self) -> HostCertificates {
        self.certificates.clone()
    }

    /// Waits until every shard that this node holds is served, here or elsewhere.
    pub async fn ready(&self) {
        let client = self.client();
        while !operator::is_serving(&client).await {
            sleep(READY_PERIOD).await;
        }
        // Readiness usually follows within moments. A node that has joined may have to copy its replicas first.
        for _ in 0..READY_POLLS_MAX {
            let is_ready = client.node().readiness().is_ok() && self.blobs.shortage().is_none();
            if self.nodes == 0 || is_ready {
                break;
            }
            sleep(READY_PERIOD).await;
        }
    }

    /// Drains the ports of parts, flushes the batched counting commands, and returns running jobs to their queues. Call
    /// it after the HTTP server has stopped.
    pub async fn flush(&self) {
        self.connections.close().await;
        join(self.batcher.flush(), self.workers.drain()).await;
    }

    /// Stops the node. Blocks: call it outside any runtime, once no client is served any more.
    pub fn stop(self) {
        self.workers.stop();
        self.running.stop();
    }
}

/// A running member of a cluster that serves no client yet.
struct JoinedNode {
    running: AssembledNode,
    number: NodeId,
    founding: Option<FoundingParameters>,
    is_founded_safe: bool,
    lock: File,
}

/// Opens the data folder, founds or joins the cluster, and starts the node's replicas.
fn join_cluster(
    config: &Config,
    secret: &ClusterSecret,
    mut registry: Registry,
    begin: StartMode<'_>,
    restorer: &Restorer<'_>,
) -> Result<JoinedNode, LaunchError> {
    let database = ledger_database(config)?;
    let authority = Arc::new(secret.authority(&config.cluster)?);
    let (socket, name) = (bind(config)?, name(config)?);
    let mut stamp = DataDirIdentity::check(&config.data, &config.cluster, &name, world::disk())?;
    let lock = lock(&config.data)?;
    if begin.restore.is_some_and(|it| !it.fits(&stamp)) {
        let why = format!("{} has the data of a cluster", config.data.display());
        return Err(DiscoveryError::ClusterExists(why).into());
    }
    let me = presence(config, name.clone(), &stamp, &socket)?;
    let catalog = registry.catalog().cloned();
    let prepare: PrepareRestore<'_> = &|founding| restorer.prepare(founding, catalog.as_ref());
    let number = discover(DiscoveryConfig {
        folder: &config.data,
        stamp: &mut stamp,
        me: me.clone(),
        catalog: catalog.as_ref(),
        advertise: &config.advertise,
        authority: &authority,
        socket: clone(&socket)?,
        waits: begin.waits,
        restore: begin.restore.and(Some(prepare)),
    })?;
    let (founding, is_founded_safe) = (stamp.founding.clone(), stamp.is_founded_safe);
    restorer.check(founding.as_ref()).map_err(DiscoveryError::Restore)?;
    registry.settings.sealer = sealer(config, secret)?;
    let fdb = database.map(|it| register_ledger(it, config, &stamp)).transpose()?;
    let me = PeerStatus { foundationdb: stamp.foundationdb.clone(), is_founded_safe, ..me };
    let join_handler = JoinHandler::new(me.clone(), founding.clone());
    let (addresses, answer) = (join_handler.addresses(), join_handler.answer());
    let (disk, is_member) = (join_handler.own_disk(), join_handler.is_member());
    let line =
        TransportConfig { authority, node: number, disk, is_member, socket, addresses, answer };
    let quic = Arc::default();
    let connect = over_shared_quic(line, Arc::clone(&quic));
    let founders = founding.as_ref().map_or_default(members);
    let running = AssembledNode::start(AssemblyConfig {
        fdb,
        ..plan(config, number, name, founders, Arc::new(registry), connect)
    })?;
    let router = running.node().router().clone();
    join_handler.open(router.clone());
    let announcement = NodeRegistration {
        number,
        me: me.at(&config.advertise),
        peers: config.peers.clone(),
        join_handler,
        cluster: config.cluster.clone(),
        folder: (config.data.clone(), stamp),
        quic: quic.get().expect("the node has started").clone(),
        catalog,
    };
    let entered = running.handle().enter();
    running.context().spawn(async { die(&announce(router, announcement).await) });
    drop(entered);
    Ok(JoinedNode { running, number, founding, is_founded_safe, lock })
}

/// Waits while the release of the cluster is too old. Parts may write what no older program reads.
async fn wait_for_floor(client: &Client, waits: &dyn Fn(&str)) {
    if client.router().metadata().is_below_floor() {
        waits(
            "the upgrade needs all nodes to start with this program; the log names those that have not",
        );
        client.router().metadata_updates().wait_for(|it| !it.is_below_floor()).await.ok();
    }
}

/// The keys of stored credentials. The keys of the cluster secrets can always decrypt.
fn sealer(config: &Config, secret: &ClusterSecret) -> Result<Sealer, LaunchError> {
    let own = config.sealing_secret_files.iter().map(|it| ClusterSecret::read(it));
    let own: Vec<_> = own.collect::<Result<_, _>>().map_err(LaunchError::SealingSecret)?;
    let file = config.data.join(sealing_keys::FILE).display().to_string();
    sealing_keys::sealer(&config.data, own.iter().chain([secret]).chain(secret.second()))
        .map_err(|error| LaunchError::Io(file, error))
}

fn bind(config: &Config) -> Result<UdpSocket, LaunchError> {
    let failed = |error| LaunchError::Io(format!("cannot bind {} (UDP)", config.bind), error);
    UdpSocket::bind(config.bind).map_err(failed)
}

fn clone(socket: &UdpSocket) -> Result<UdpSocket, LaunchError> {
    socket.try_clone().map_err(|error| LaunchError::Io("a socket".to_owned(), error))
}

/// Locks a folder against other processes.
fn lock(folder: &Path) -> Result<File, LaunchError> {
    let failed = |error| LaunchError::Io(folder.display().to_string(), error);
    let file = File::open(folder).map_err(failed)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(LaunchError::InUse(folder.to_owned())),
        Err(TryLockError::Error(error)) => Err(failed(error)),
    }
}

/// The configured name of the node, or else the host name.
pub(crate) fn name(config: &Config) -> Result<String, LaunchError> {
    if !config.name.is_empty() {
        return Ok(config.name.clone());
    }
    let file = "/proc/sys/kernel/hostname";
    let name = fs::read_to_string(file);
    let name = name.map_err(|error| LaunchError::Io(file.to_owned(), error))?;
    Ok(name.trim().to_owned())
}

fn presence(
    config: &Config,
    name: String,
    stamp: &DataDirIdentity,
    socket: &UdpSocket,
) -> Result<PeerStatus, LaunchError> {
    let mut peers = config.peers.clone();
    if peers.is_empty() {
        // A sole node finds itself on this machine.
        let place = socket.local_addr();
        let place = place.map_err(|error| LaunchError::Io("a socket".to_owned(), error))?;
        let is_anywhere = place.ip().is_unspecified();
        peers.push(if is_anywhere {
            format!("127.0.0.1:{}", place.port())
        } else {
            place.to_string()
        });
    }
    let (zone, weight) = (config.zone.clone(), config.weight);
    let (shards, copies, disk) = (config.shards, config.copies, stamp.disk.clone());
    let (release, stage) = (Release::NEWEST.0, BootstrapStage::Empty);
    let foundationdb = config.foundationdb.as_ref().map(|_| String::new());
    Ok(PeerStatus {
        name,
        disk,
        zone,
        weight,
        peers,
        shards,
        copies,
        release,
        foundationdb,
        is_founded_safe: stamp.is_founded_safe,
        stage,
    })
}

/// The initial members of the meta group: those that the cluster will assign to it.
fn members(founding: &FoundingParameters) -> Vec<RaftMember> {
    let number = |place: usize| NodeId(u32::try_from(place + 1).expect("a few founders"));
    let founders = founding.founders.iter().enumerate();
    let candidates: Vec<_> =
        founders.map(|(at, it)| PlacementCandidate::new(number(at), &it.zone, it.weight)).collect();
    let placed = place(META, &candidates, usize::from(founding.copies));
    placed.iter().map(|it| RaftMember { node: it.0, life: 1 }).collect()
}

fn plan(
    config: &Config,
    node: NodeId,
    name: String,
    founders: Vec<RaftMember>,
    registry: Arc<Registry>,
    connect: ConnectTransport,
) -> AssemblyConfig {
    let free_bytes_min = config.disk_free_min_mib << 20;
    let (shares, knobs) = (config.memory_shares(), ExecutorLimits::default());
    AssemblyConfig {
        node,
        name,
        founders,
        cluster: config.cluster.clone(),
        folder: config.data.clone(),
        log: Box::new(|path| Ok(Arc::new(DiskFolder::open(path, RESERVE_BYTES)?))),
        engine: engine_fjall::FjallOptions {
            memory_bytes: shares.rows_mib << 20,
            free_bytes_min: free_bytes_min / 2,
            files_max: OpenFileBudget::share(world::files_max()).rows,
            ..engine_fjall::FjallOptions::default()
        },
        fdb: None,
        threads: config.threads,
        connect,
        registry,
        knobs: ExecutorLimits { live_max: knobs.live_max.min(shares.entities_max), ..knobs },
        timing: RaftTiming::default(),
        replace_after: REPLACE_AFTER,
        room: DiskLimits {
            free_bytes_min,
            cache_bytes_max: shares.runtime_cache_mib << 20,
            ..DiskLimits::default()
        },
        watch: Arc::new(|_| {}),
        on_failure: Arc::new(die),
    }
}

/// Makes the part that adds the workers of activities, and gives all workers the provided values.
pub type ReadActivitiesFn =
    Box<dyn Fn(&Config, &[Service]) -> Result<ConfiguredPart, LaunchError> + Send>;

/// Everything that the nodes of an application run.
pub struct Program {
    /// None for roost's own program, whose releases are those of the runtime.
    pub(crate) application: Option<Application>,
    pub(crate) services: Vec<Service>,
    pub(crate) plugins: PluginContents,
    /// Makes the part that supplies users under `dev`, in an application that has none.
    pub development_users: Option<fn() -> ConfiguredPart>,
    /// Its part opens after those of all plugins.
    pub read_activities: Option<ReadActivitiesFn>,
    /// Whether `dev` has started this node.
    pub(crate) is_development: bool,
    /// Whether an operator has started this node, rather than `dev`, a test or a benchmark.
    pub(crate) is_production: bool,
}

impl Program {
    /// Combines the application's own services with those of its plugins and of operators.
    ///
    /// # Errors
    ///
    /// Two services, routes, activities or sections of settings have the same name.
    pub fn new(
        application: Option<Application>,
        mut services: Vec<Service>,
        mut plugins: PluginContents,
    ) -> Result<Self, CompositionError> {
        // The application's own instance of a service wins: it may have added routes.
        let mut seen: BTreeSet<_> = services.iter().map(|it| (it.name, it.origin)).collect();
        let brought = plugins.services.drain(..).flatten();
        services.extend(brought.filter(|it| seen.insert((it.name, it.origin))));
        // The order of subscribers and of routes does not depend on the order of plugins.
        services.sort_by_key(|it| it.name);
        services.push(operators());
        plugins.sections.extend([gateway::LIMITS, SAFETY, SITE]);
        check_unique("service", services.iter().map(|it| it.name))?;
        let settings = FIELDS.iter().map(|it| it.name).chain([SECTION.name]);
        check_unique(
            "section of settings",
            settings.chain(plugins.sections.iter().map(|it| it.name)),
        )?;
        check_unique("activity", services.iter().flat_map(|it| &it.activities).map(|it| it.name))?;
        let routes = services.iter().flat_map(|it| &it.routes);
        let routes: Vec<_> = routes.map(|it| format!("{} {}", it.method.name(), it.path)).collect();
        check_unique("route", routes.iter().map(String::as_str))?;
        Ok(Self {
            application,
            services,
            plugins,
            development_users: None,
            read_activities: None,
            is_development: false,
            is_production: false,
        })
    }

    pub fn services(&self) -> &[Service] {
        &self.services
    }

    pub fn into_services(self) -> Vec<Service> {
        self.services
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
    /// A service or a provided value is missing, kinds conflict, or a setting is refused.
    pub fn configure(
        &mut self,
        config: &Config,
    ) -> Result<(Registry, Vec<ConfiguredPart>), LaunchError> {
        let mut registry = try_registry(&self.services)?;
        gateway::register(&mut registry);
        if let Some(application) = &self.application {
            registry.declare(application.clone())?;
        }
        if self.is_development {
            registry.omit_transient_layouts();
        }
        apply(&config.settings, &self.services, &mut registry.settings)?;
        if config.foundationdb.is_some() {
            GroupCount::dedicate(&mut registry.settings);
        }
        Site::read(config)?;
        SafetySettings::read(config)?;
        for configure in &self.plugins.configure {
            configure(config, &mut self.services, &mut registry.settings)?;
        }
        let mut parts: Vec<_> =
            self.plugins.parts.iter().map(|read| read(config)).collect::<Result<_, _>>()?;
        parts.extend(self.development_users.filter(|_| self.is_development).map(|make| make()));
        if let Some(read) = &self.read_activities {
            parts.push(read(config, &self.services)?);
        }
        Ok((registry, parts))
    }
}

/// The service that operators have on every node.
fn operators() -> Service {
    let routes = cluster::operator::routes()
        .into_iter()
        .chain([operator::credentials_route()])
        .chain(cluster::meta::routes());
    let service = Service::new("operator").entity::<MetaEntity>().entity::<ProbeEntity>();
    let service = service.setting::<EventsKeptHours>().setting::<EventsKeptMib>();
    let service =
        service.setting::<SplitAboveMib>().setting::<SplitAbovePerSecond>().setting::<GroupCount>();
    routes.chain(probe::routes()).fold(service, Service::route)
}

const SECTION: Section = Section::table("settings");

/// Applies the configured values to the settings of these services. Fails for an unknown setting, or a value out of
/// range.
pub(crate) fn apply(
    wanted: &BTreeMap<String, u64>,
    services: &[Service],
    settings: &mut SettingValues,
) -> Result<(), SettingError> {
    let known: Vec<&SettingType> = services.iter().flat_map(|it| &it.settings).collect();
    for (name, value) in wanted {
        let unknown = || {
            let known = known.iter().map(|it| it.name).collect::<Vec<_>>().join(", ");
            SECTION.refuse(format!("no service has a setting {name}; there are: {known}"))
        };
        let setting = known.iter().find(|it| it.name == name).ok_or_else(unknown)?;
        let range = |allowed: RangeInclusive<u64>| {
            let (min, max) = allowed.into_inner();
            SECTION.refuse(format!("{name} is {value}; expected a number from {min} to {max}"))
        };
        (setting.set)(settings, *value).map_err(range)?;
    }
    Ok(())
}

/// The configuration with the safe defaults, if they apply: not in a cluster that was founded before they existed.
/// `is_founded_safe` comes from the data folder.
pub(crate) fn safe_defaults(
    config: &Config,
    program: &Program,
    is_founded_safe: bool,
) -> Result<Option<Config>, SettingError> {
    if !SafetySettings::read(config)?.defaults.unwrap_or(is_founded_safe && program.is_production) {
        return Ok(None);
    }

    let mut defaults =
        vec![(SAFETY.name, "plain_networks", ""), ("backup", "target", backup::LOCAL)];
    defaults.extend(backup::HAS_ENCRYPTION.then_some(("backup", "encrypt_with_secret", "true")));
    let mut safe = config.clone();
    // Other applications have no invitations, and may have routes of their own at the paths of these rules.
    if program.application.is_none() {
        defaults.extend((!is_local(config)).then_some((SITE.name, "registration", "invitation")));
        for name in SAFE_RULES {
            safe = safe.with_table(gateway::LIMITS.name, &format!("name = {name:?}"));
        }
    }
    for (section, name, value) in defaults {
        safe.tables.entry(section.to_owned()).or_default().entry(name).or_insert(value.into());
    }
    Ok(Some(safe))
}

#[cfg(feature = "foundationdb")]
fn open_database(cluster_file: &Path) -> Result<Arc<dyn FdbDatabasePort>, String> {
    fdb_client::open(cluster_file)
}

#[cfg(not(feature = "foundationdb"))]
fn open_database(_: &Path) -> Result<Arc<dyn FdbDatabasePort>, String> {
    Err("ledger_not_built: this program was built without FoundationDB. Install libclang, and build it with \
         `cargo build --release --features foundationdb`."
        .to_owned())
}

/// Loads the client library and reads the cluster file, if the settings name one.
pub(crate) fn ledger_database(
    config: &Config,
) -> Result<Option<Arc<dyn FdbDatabasePort>>, LaunchError> {
    config.foundationdb.as_deref().map(open_database).transpose().map_err(LaunchError::Ledger)
}

/// Checks that the prefix is that of the stamp's cluster. A node that has served before starts even while the database
/// is unreachable: each claim checks it again.
pub(crate) fn register_ledger(
    database: Arc<dyn FdbDatabasePort>,
    config: &Config,
    stamp: &DataDirIdentity,
) -> Result<Fdb, LaunchError> {
    let cluster = (stamp.foundationdb.as_deref().unwrap_or_default(), config.cluster.as_str());
    let cache_bytes = usize::try_from(config.memory_shares().rows_mib << 20).unwrap_or(usize::MAX);
    let fdb = Fdb::new(database, &config.ledger_prefix, cluster, cache_bytes);
    let runtime = Builder::new_current_thread().enable_time().build();
    let runtime = runtime.map_err(|error| LaunchError::Io("a runtime".to_owned(), error))?;
    let has_served = stamp.starts.heard > 0;
    match runtime.block_on(fdb.register(stamp.founding.is_some() && !has_served)) {
        Ok(()) => Ok(fdb),
        Err(RegisterError::Unavailable(_)) if has_served => Ok(fdb),
        Err(error) => Err(LaunchError::Ledger(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_clusters_and_those_of_developers_keep_their_settings_unless_told() {
        // Columns: founded with safe defaults, started by an operator, the setting.
        for (is_founded_safe, is_production, setting, expected) in [
            (true, true, "", true),
            (false, true, "", false),
            (true, false, "", false),
            (false, true, "true", true),
            (true, true, "false", false),
        ] {
            let program = Program::new(None, Vec::new(), PluginContents::default()).unwrap();
            let program = Program { is_production, ..program };
            let config = Config::default().with("safety", "defaults", setting);
            let safe =
                safe_defaults(&config.with("backup", "target", ""), &program, is_founded_safe)
                    .unwrap();
            assert_eq!(safe.is_some(), expected, "{is_founded_safe} {is_production} {setting}");
            assert!(safe.is_none_or(|it| it.tables["backup"]["target"] == "".into()));
        }
    }
}

//! Start of a node from its configuration.

use std::fmt;
use std::fs::{self, File, TryLockError};
use std::io;
use std::net::UdpSocket;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use blobs::FileStorage;
use blobs::client::Agreement;
use blobs::reads::note_reads;
use blobs::{ObjectClient, Settings as BlobSettings};
use boot::assembly::{
    Founding, Line, Plan, Room, Running, Stamp, StampError, StartError, die, over_quic,
};
use boot::bootstrap::{
    Announcement, Meeting, MeetingError, Presence, Reception, Stage, announce, meet,
};
use boot::open_files::Files;
use boot::probe::{self, Probe};
use boot::secret::{OperatorToken, Secret};
use boot::world;
use cluster::events::{EventsKeptHours, EventsKeptMib};
use cluster::executor::Knobs;
use cluster::meta::{Member, Meta};
use cluster::placement::{Candidate, place};
use cluster::slots::META;
use cluster::transport::NodeId;
use config::Config;
use entity::registry::Registry;
use entity::service::registry;
use entity::{Release, Service};
use futures::future::join;
use pictures::Settings as MediaSettings;
use pool::{Pool, Worker};
use quic::identity::{Authority, IdentityError};
use raft::timing::Timing;
use runtime::client::Client;
use senders::{Ports as SenderPorts, Senders, Settings as SenderSettings};
use storage::check::ask_for_checks;
use tokio::time::sleep;
use video::{Scratch, Settings as VideoSettings};
use wal::disk::{DiskFolder, RESERVE_BYTES};

use crate::gateway::{self, CommandBatcher, EdgeCache, Gateway, Ports};
use crate::settings::{self, SettingError};

/// Between two looks whether a node is ready.
const READY_PERIOD: Duration = Duration::from_millis(50);

/// A node that is silent for so long holds nothing any more: others take its place.
const REPLACE_AFTER: Duration = Duration::from_mins(10);

/// A node that runs, and serves clients.
pub struct Serving {
    running: Running,
    gateway: axum::Router,
    batcher: CommandBatcher,
    workers: Pool,
    operator: OperatorToken,
    number: NodeId,
    nodes: usize,
    /// Held as long as the folder is used.
    _lock: File,
}

/// Why a node does not start.
#[derive(Debug)]
pub enum LaunchError {
    /// A setting of a service is refused.
    Setting(SettingError),
    /// A setting of the blob store is refused.
    Blobs(blobs::SettingError),
    /// A setting of uploaded files is refused.
    Media(pictures::settings::SettingError),
    /// A setting of videos is refused.
    Video(video::settings::SettingError),
    /// A setting of a notification channel is refused.
    Notifications(senders::SettingError),
    /// There is no edge cache.
    Edge(gateway::OpenError),
    /// The system refuses something, and for what.
    Io(String, io::Error),
    /// The data folder is not opened.
    Stamp(StampError),
    /// Another process uses the data folder.
    InUse(PathBuf),
    /// The secret is none.
    Identity(IdentityError),
    /// It does not come to be a part of its cluster.
    Meeting(MeetingError),
    /// It does not start.
    Start(StartError),
}

/// What operators have on every node.
pub(crate) fn operators() -> Service {
    let routes = cluster::operator::routes().into_iter().chain(cluster::meta::api::routes());
    let service = Service::new("operator").entity::<Meta>().entity::<Probe>();
    let service = service.setting::<EventsKeptHours>().setting::<EventsKeptMib>();
    routes.chain(probe::routes()).fold(service, Service::route)
}

impl Serving {
    /// Comes to be a part of the cluster, and starts with the services and those of operators. `waits` is told what the node waits for. Blocks: call it
    /// outside of every runtime.
    ///
    /// # Errors
    ///
    /// [`LaunchError`]; nothing runs then.
    pub fn start(
        config: &Config,
        secret: &Secret,
        mut services: Vec<Service>,
        waits: &dyn Fn(&str),
    ) -> Result<Self, LaunchError> {
        services.push(operators());
        let mut registry = registry(&services);
        gateway::register(&mut registry);
        settings::apply(&config.settings, &services, &mut registry.settings)?;
        settings::limits(&config.limits)?;
        let realtime = gateway::RealtimeSettings::read(config)?;
        let notifications = SenderSettings::read(&config.notifications)?;
        let blob_settings = BlobSettings::read(&config.blobs)?;
        let files = (MediaSettings::read(&config.media)?, VideoSettings::read(&config.video)?);
        let authority = Arc::new(Authority::of(&config.cluster, secret.bytes())?);
        let (socket, name) = (bind(config)?, name(config)?);
        let mut stamp = Stamp::check(&config.data, &config.cluster, &name, world::disk())?;
        let lock = lock(&config.data)?;
        let me = presence(config, name.clone(), &stamp, &socket)?;
        let number = meet(Meeting {
            folder: &config.data,
            stamp: &mut stamp,
            me: me.clone(),
            advertise: &config.advertise,
            authority: &authority,
            socket: clone(&socket)?,
            waits,
        })?;
        let reception = Reception::new(me.clone(), stamp.founding.clone());
        let line = Line {
            authority,
            node: number,
            socket,
            addresses: reception.addresses(),
            answer: reception.answer(),
        };
        let founders = stamp.founding.as_ref().map(members).unwrap_or_default();
        let running =
            Running::start(plan(config, number, name, founders, Arc::new(registry), line))?;
        reception.open(running.node().router().clone());
        let nodes = stamp.founding.as_ref().map_or(0, |it| it.founders.len());
        let announcement = Announcement {
            number,
            me: me.at(&config.advertise),
            cluster: config.cluster.clone(),
            folder: (config.data.clone(), stamp),
        };
        start_announcing(&running, announcement);
        let ports = SenderPorts::machine(running.context().clone(), world::now);
        let senders = Senders::open(&notifications, &secret.derive("web push"), &ports)?;
        let objects = open_blobs(&blob_settings, &config.data, &running)?;
        let workers = start_workers(config, &running, &senders, &objects, files)?;
        let (client, batcher) = (running.client(), CommandBatcher::new(running.client()));
        let setup = gateway::Setup {
            services,
            client,
            batcher: batcher.clone(),
            ports: Ports::machine(),
            knobs: gateway::Knobs::default(),
            web_push_key: senders.web_push_key().to_owned(),
            objects: Some(objects),
            edge: open_cache(config, &running)?,
            realtime,
        };
        let (gateway, operator) =
            (Gateway::router(setup, config, secret), OperatorToken::of(secret));
        Ok(Self { running, gateway, batcher, workers, operator, number, nodes, _lock: lock })
    }

    /// What the operator shows to prove who they are.
    pub fn operator(&self) -> &OperatorToken {
        &self.operator
    }

    /// The number of the node.
    pub fn number(&self) -> NodeId {
        self.number
    }

    /// With how many nodes this one founds its cluster; 0 if it has joined one.
    pub fn founders(&self) -> usize {
        self.nodes
    }

    /// A way in.
    pub fn client(&self) -> Client {
        self.running.client()
    }

    /// What is served to clients.
    pub fn router(&self) -> axum::Router {
        self.gateway.clone()
    }

    /// Waits until every shard that this node holds is served, here or elsewhere.
    pub async fn ready(&self) {
        let client = self.client();
        while !gateway::is_ready(&client).await {
            sleep(READY_PERIOD).await;
        }
    }

    /// Sends what waits to be counted, and gives back the jobs that run here. Call it when no client is served any more.
    pub async fn flush(&self) {
        join(self.batcher.flush(), self.workers.drain()).await;
    }

    /// Ends. Blocks: call it outside of every runtime, when no client is served any more.
    pub fn stop(self) {
        self.workers.stop();
        self.running.stop();
    }
}

fn start_announcing(running: &Running, announcement: Announcement) {
    let (_entered, way) = (running.handle().enter(), running.node().router().clone());
    running.context().spawn(async { die(&announce(way, announcement).await) });
}

fn start_workers(
    config: &Config,
    running: &Running,
    senders: &Senders,
    objects: &ObjectClient,
    (media, video): (MediaSettings, VideoSettings),
) -> Result<Pool, LaunchError> {
    let files = FileStorage::new(objects.clone());
    let all = pool::list::workers().into_iter().chain(senders::workers::workers(senders));
    let of_objects = [
        storage::check::worker(objects.clone()),
        storage::collector::worker(objects.clone()),
        storage::tiering::worker(objects.clone()),
        pictures::worker(files.clone(), media.clamd),
    ];
    let of_videos = video_worker(config, running, &video, files)?;
    let all = all.chain(of_objects).chain(of_videos).collect();
    let started = Pool::start(&running.client(), all);
    started.map_err(|error| LaunchError::Io("threads".to_owned(), error))
}

/// The worker of videos, if they can be processed here.
fn video_worker(
    config: &Config,
    running: &Running,
    settings: &VideoSettings,
    files: FileStorage,
) -> Result<Option<Worker>, LaunchError> {
    let (folder, free_bytes_min) = (config.data.join("videos"), config.disk_free_min_mib << 20);
    let shown = folder.display().to_string();
    let program = config::find_program(video::PROGRAM);
    let opened = video::open(settings, program, Scratch { folder, free_bytes_min }, files);
    running.handle().block_on(opened).map_err(|error| LaunchError::Io(shown, error))
}

fn open_cache(config: &Config, running: &Running) -> Result<EdgeCache, LaunchError> {
    let _entered = running.handle().enter();
    Ok(EdgeCache::open(config, &running.client())?)
}

/// Opens the blob store, which has to be that of the cluster.
fn open_blobs(
    settings: &BlobSettings,
    data: &Path,
    running: &Running,
) -> Result<ObjectClient, LaunchError> {
    let store = settings.open(data)?;
    let objects = ObjectClient::new(running.client(), store, Arc::new(world::id));
    running.handle().spawn(agree(objects.clone(), settings.is_chosen()));
    running.handle().spawn(ask_for_checks(objects.clone()));
    running.handle().spawn(note_reads(objects.clone()));
    Ok(objects)
}

/// Sees to it that the node uses the blob store of its cluster. With another one it does not start if that was chosen;
/// otherwise it goes on without storing blobs.
async fn agree(objects: ObjectClient, is_chosen: bool) {
    let why = loop {
        match objects.agree().await {
            Ok(Agreement::Same) => return,
            Ok(Agreement::Other(why)) => break why,
            Err(problem) => {
                tracing::debug!(problem = problem.detail, "the blob store is not checked yet");
            }
        }
        sleep(READY_PERIOD).await;
    };
    if is_chosen {
        die(&why);
    }
    tracing::warn!("{why}");
    objects.close();
}

fn bind(config: &Config) -> Result<UdpSocket, LaunchError> {
    let failed = |error| LaunchError::Io(format!("cannot bind {} (UDP)", config.bind), error);
    UdpSocket::bind(config.bind).map_err(failed)
}

fn clone(socket: &UdpSocket) -> Result<UdpSocket, LaunchError> {
    socket.try_clone().map_err(|error| LaunchError::Io("a socket".to_owned(), error))
}

/// Sees to it that no other process uses a folder.
fn lock(folder: &Path) -> Result<File, LaunchError> {
    let failed = |error| LaunchError::Io(folder.display().to_string(), error);
    let file = File::open(folder).map_err(failed)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(LaunchError::InUse(folder.to_owned())),
        Err(TryLockError::Error(error)) => Err(failed(error)),
    }
}

/// The name of the node: the machine's, unless it is set.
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
    stamp: &Stamp,
    socket: &UdpSocket,
) -> Result<Presence, LaunchError> {
    let mut peers = config.peers.clone();
    if peers.is_empty() {
        // It is the only one, and finds itself on this machine.
        let place = socket.local_addr();
        let place = place.map_err(|error| LaunchError::Io("a socket".to_owned(), error))?;
        peers.push(format!("127.0.0.1:{}", place.port()));
    }
    let (zone, weight) = (config.zone.clone(), config.weight);
    let (shards, copies, disk) = (config.shards, config.copies, stamp.disk.clone());
    let (release, stage) = (Release::NEWEST.0, Stage::Empty);
    Ok(Presence { name, disk, zone, weight, peers, shards, copies, release, stage })
}

/// The members that begin the meta group: those that the cluster will assign to it.
fn members(founding: &Founding) -> Vec<Member> {
    let number = |place: usize| NodeId(u32::try_from(place + 1).expect("a few founders"));
    let founders = founding.founders.iter().enumerate();
    let candidates: Vec<_> =
        founders.map(|(at, it)| Candidate::new(number(at), &it.zone, it.weight)).collect();
    let placed = place(META, &candidates, usize::from(founding.copies));
    placed.iter().map(|it| Member { node: it.0, life: 1 }).collect()
}

fn plan(
    config: &Config,
    node: NodeId,
    name: String,
    founders: Vec<Member>,
    registry: Arc<Registry>,
    line: Line,
) -> Plan {
    let free_bytes_min = config.disk_free_min_mib << 20;
    let cores = available_parallelism().map_or(1, NonZero::get);
    Plan {
        node,
        name,
        founders,
        cluster: config.cluster.clone(),
        folder: config.data.clone(),
        log: Box::new(|path| Ok(Arc::new(DiskFolder::open(path, RESERVE_BYTES)?))),
        engine: engine_fjall::Options {
            memory_bytes: config.rows_memory_mib << 20,
            free_bytes_min: free_bytes_min / 2,
            files_max: Files::share(world::files_max()).rows,
            ..engine_fjall::Options::default()
        },
        threads: if config.threads == 0 { cores } else { config.threads },
        connect: over_quic(line),
        registry,
        knobs: Knobs::default(),
        timing: Timing::default(),
        replace_after: REPLACE_AFTER,
        room: Room { free_bytes_min, ..Room::default() },
        watch: Arc::new(|_| {}),
        on_failure: Arc::new(die),
    }
}

impl fmt::Display for LaunchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Setting(error) => error.fmt(f),
            Self::Blobs(error) => error.fmt(f),
            Self::Media(error) => error.fmt(f),
            Self::Video(error) => error.fmt(f),
            Self::Notifications(error) => error.fmt(f),
            Self::Edge(error) => error.fmt(f),
            Self::Io(what, error) => write!(f, "{what}: {error}"),
            Self::Stamp(error) => error.fmt(f),
            Self::InUse(folder) => write!(
                f,
                "data_folder_in_use: another process uses {}. Stop it first, or name another folder.",
                folder.display()
            ),
            Self::Identity(error) => error.fmt(f),
            Self::Meeting(error) => error.fmt(f),
            Self::Start(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for LaunchError {}

impl From<SettingError> for LaunchError {
    fn from(error: SettingError) -> Self {
        Self::Setting(error)
    }
}

impl From<blobs::SettingError> for LaunchError {
    fn from(error: blobs::SettingError) -> Self {
        Self::Blobs(error)
    }
}

impl From<pictures::settings::SettingError> for LaunchError {
    fn from(error: pictures::settings::SettingError) -> Self {
        Self::Media(error)
    }
}

impl From<video::settings::SettingError> for LaunchError {
    fn from(error: video::settings::SettingError) -> Self {
        Self::Video(error)
    }
}

impl From<senders::SettingError> for LaunchError {
    fn from(error: senders::SettingError) -> Self {
        Self::Notifications(error)
    }
}

impl From<gateway::OpenError> for LaunchError {
    fn from(error: gateway::OpenError) -> Self {
        Self::Edge(error)
    }
}

impl From<StampError> for LaunchError {
    fn from(error: StampError) -> Self {
        Self::Stamp(error)
    }
}

impl From<IdentityError> for LaunchError {
    fn from(error: IdentityError) -> Self {
        Self::Identity(error)
    }
}

impl From<MeetingError> for LaunchError {
    fn from(error: MeetingError) -> Self {
        Self::Meeting(error)
    }
}

impl From<StartError> for LaunchError {
    fn from(error: StartError) -> Self {
        Self::Start(error)
    }
}

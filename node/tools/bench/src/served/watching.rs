//! Two processes that watch a folder each and keep them the same: `roost sync --watch`, or Syncthing.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use boot::world::TimeUsage;
use testkit::local_cluster::{OwnedProcess, ReservedPorts, command, memory_bytes};
use tokio::time::{Instant, sleep};

use super::load::Latencies;
use super::program::{locate, roost};
use crate::figure::as_float;
use crate::scratch::BenchFolder;

/// Longest wait for one file, or for both processes to rest.
const TIMEOUT: Duration = Duration::from_hours(1);

/// Poll interval for the arrival of a file.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Time in which the processes must use under a twentieth of a core to count as resting.
const QUIET: Duration = Duration::from_secs(2);

/// Number of single changes that are timed.
const CHANGES: u8 = 7;

/// Options of Syncthing that are turned off: all that would reach another machine, and its low priority.
const OFF: [&str; 8] = [
    "announceLANAddresses",
    "crashReportingEnabled",
    "globalAnnounceEnabled",
    "localAnnounceEnabled",
    "natEnabled",
    "relaysEnabled",
    "setLowPriority",
    "startBrowser",
];

/// Its options that name public servers. They get a closed loopback port.
const URLS: [&str; 4] = ["crashReportingURL", "globalAnnounceServer", "releasesURL", "urURL"];

/// A metric with its value and unit.
type WatchMeasurement = (&'static str, f64, &'static str);

pub(super) struct DevicePair {
    // Dropped before their folders.
    processes: Vec<OwnedProcess>,
    homes: [BenchFolder; 2],
    ports: ReservedPorts,
}

impl DevicePair {
    /// Starts two devices of an account.
    pub(super) fn of_roost(urls: &[String], token: &str) -> io::Result<Self> {
        let mut pair = Self::new()?;
        for device in 0..2 {
            fs::write(pair.path(device, "token"), token)?;
            let mut sync = command(roost()?);
            pair.start(sync.args(["sync", "files", "--watch", "--to", &urls.join(",")]))?;
        }
        Ok(pair)
    }

    /// Starts two devices that know only each other's loopback address, with the shortest delay that Syncthing 1.19 takes.
    pub(super) fn of_syncthing(program: &Path) -> io::Result<Self> {
        let mut pair = Self::new()?;
        // The devices start in folders of their own.
        let program = locate(program)?;
        let syncthing = |home: PathBuf, arguments: [&str; 2]| {
            let mut syncthing = command(&program);
            // Otherwise the process is only a monitor, and its child does the work.
            syncthing.env("STMONITORED", "1").env("STNODEFAULTFOLDER", "1");
            syncthing.args(arguments).arg("--home").arg(home);
            syncthing
        };
        let (addresses, mut devices) = ([pair.ports.reserve()?, pair.ports.reserve()?], Vec::new());
        for (device, address) in addresses.iter().enumerate() {
            let run = |arguments| syncthing(pair.path(device, "home"), arguments).output();
            let generated = run(["generate", "--skip-port-probing"])?;
            let said = String::from_utf8_lossy(&generated.stdout)
                + String::from_utf8_lossy(&generated.stderr);
            let id = said.lines().find_map(|it| Some(it.split_once("Device ID: ")?.1));
            let id =
                id.ok_or_else(|| io::Error::other(format!("Syncthing has made no key: {said}")))?;
            devices
                .push(format!(r#"<device id="{id}"><address>tcp://{address}</address></device>"#));
        }
        let (devices, off) =
            (devices.concat(), OFF.map(|it| format!("<{it}>false</{it}>")).concat());
        let unused = pair.ports.reserve()?;
        let urls = URLS.map(|it| format!("<{it}>https://{unused}</{it}>")).concat();
        for (device, address) in addresses.iter().enumerate() {
            let settings = format!(
                r#"<configuration version="36">{devices}<gui enabled="false"/>
                <folder id="bench" path="files" fsWatcherEnabled="true" fsWatcherDelayS="1" rescanIntervalS="3600">{devices}</folder>
                <options>{off}<listenAddress>tcp://{address}</listenAddress><urAccepted>-1</urAccepted>
                <autoUpgradeIntervalH>0</autoUpgradeIntervalH><stunServer>{unused}</stunServer><stunKeepaliveStartS>0</stunKeepaliveStartS>
                <reconnectionIntervalS>5</reconnectionIntervalS>{urls}</options></configuration>"#
            );
            fs::write(pair.path(device, "home/config.xml"), settings)?;
            pair.start(&mut syncthing(pair.path(device, "home"), ["serve", "--no-upgrade"]))?;
        }
        Ok(pair)
    }

    /// Moves `tree` into the first folder, and times the arrival of its `files` in the second, and then of single changes.
    pub(super) async fn measure(
        mut self,
        tree: &Path,
        files: &[PathBuf],
        rest: Duration,
    ) -> io::Result<Vec<WatchMeasurement>> {
        // Starting and connecting are not timed.
        self.change("ready".as_ref(), 0).await?;
        self.settle().await?;
        let (began, copy) = (Instant::now(), self.path(1, "files/tree"));
        fs::rename(tree, self.path(0, "files/tree"))?;
        for file in files {
            self.until(|| copy.join(file).exists()).await?;
        }
        let (first, mut delays) = (began.elapsed(), Latencies::default());
        for (byte, file) in (0..CHANGES).zip(files) {
            self.settle().await?;
            delays.push(self.change(&Path::new("tree").join(file), byte).await?);
        }
        self.settle().await?;
        let (delays, idle) = (delays.sorted(), self.load(rest).await);
        let peak = |device: usize| memory_bytes(self.processes[device].pid(), "VmHWM");
        Ok(vec![
            ("first_sync", first.as_secs_f64(), "s"),
            ("change_p50_ms", delays.ms(500), "ms"),
            ("change_max_ms", delays.ms(1_000), "ms"),
            ("peak_memory", as_float(peak(0)?.max(peak(1)?) >> 20), "MiB"),
            ("idle_cpu", idle * 100.0, "% of a core"),
        ])
    }

    fn new() -> io::Result<Self> {
        let homes = [BenchFolder::new()?, BenchFolder::new()?];
        Ok(Self { processes: Vec::new(), homes, ports: ReservedPorts::default() })
    }

    fn path(&self, device: usize, name: &str) -> PathBuf {
        self.homes[device].path().join(name)
    }

    fn start(&mut self, command: &mut Command) -> io::Result<()> {
        let home = self.homes[self.processes.len()].path();
        fs::create_dir(home.join("files"))?;
        self.processes.push(OwnedProcess::start(command.current_dir(home), &home.join("log"))?);
        Ok(())
    }

    /// Writes a file on the first device, and returns the time until the second has it.
    async fn change(&mut self, file: &Path, byte: u8) -> io::Result<Duration> {
        let (began, [from, to]) =
            (Instant::now(), [0, 1].map(|it| self.path(it, "files").join(file)));
        fs::write(from, [byte])?;
        self.until(|| fs::metadata(&to).is_ok_and(|it| it.len() == 1)).await?;
        Ok(began.elapsed())
    }

    async fn until(&mut self, holds: impl Fn() -> bool) -> io::Result<()> {
        let began = Instant::now();
        while !holds() {
            for (process, home) in self.processes.iter_mut().zip(&self.homes) {
                if process.0.try_wait()?.is_some() || began.elapsed() > TIMEOUT {
                    let log = fs::read_to_string(home.path().join("log"))?;
                    return Err(io::Error::other(format!("a file does not arrive: {log}")));
                }
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn settle(&self) -> io::Result<()> {
        for _ in 0..TIMEOUT.as_secs() / QUIET.as_secs() {
            if self.load(QUIET).await < 0.05 {
                return Ok(());
            }
        }
        Err(io::Error::other("the devices do not come to rest"))
    }

    /// The share of a core that one device uses during a time, on average.
    async fn load(&self, time: Duration) -> f64 {
        let cpu = |it: &OwnedProcess| Some(TimeUsage::by(it.pid().as_raw_nonzero().get())?.cpu);
        let used = || self.processes.iter().filter_map(cpu).sum::<Duration>();
        let before = used();
        sleep(time).await;
        used().saturating_sub(before).div_duration_f64(2 * time)
    }
}

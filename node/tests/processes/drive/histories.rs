//! Property test of `roost sync`: three devices with open files and kills, on a node that is restored from a copy.
//!
//! Every line that a user saves is unique, and begins with its audience: the link that it was saved under, or none. No
//! link may ever show a line of another audience. In the end the folders are equal, and have each line that no user has
//! overwritten or deleted; the trash does not count. The seed fixes the choices, but not how far a killed run has come.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;

use serde_json::json;
use testkit::http::ask;
use testkit::local_cluster::{OwnedProcess, Signal, command};
use testkit::{TIMEOUT, by_day_or_night, folder, program, variable, wait_until};
use workload::chance::Rng;

use crate::cluster::Cluster;

/// The first files, each with the folder or file that has a link. That name is its audience.
const FIRST: [(&str, &str); 9] = [
    ("d0/a", "d0"),
    ("d0/s/b", "d0"),
    ("d1/a", "d1"),
    ("d1/b", "d1"),
    ("d2/a", PRIVATE),
    ("d3/b", PRIVATE),
    ("f0", "f0"),
    ("f1", "f1"),
    ("f2", PRIVATE),
];

const PRIVATE: &str = "private";

/// Rounds before the copy, between copy and restore, and afterwards.
const ROUNDS: usize = 3;

/// Edits that a watch meets one by one, after those rounds.
const WATCHED_EDITS: usize = 4;

/// How long clients run before some of them are killed.
const LIFETIME_MICROS: RangeInclusive<u64> = 20_000..=400_000;

/// An account with three devices. Its file `log` has all actions of users, and the output of clients.
struct History {
    home: PathBuf,
    chance: Rng,
    /// The key of each link, by its audience.
    links: BTreeMap<&'static str, String>,
    /// The lines that no user has overwritten or deleted.
    precious: BTreeSet<String>,
    /// Files that a program appends to, with their audience.
    open: Vec<(File, String)>,
    faults: Vec<String>,
}

#[tokio::test]
async fn no_saved_line_is_lost_and_no_link_shows_another() -> io::Result<()> {
    let mut cluster = Cluster::new("drive-histories", 1);
    let chosen = variable("ROOST_TEST_SEEDS");
    let chosen = chosen.map(|it| it.split(',').map(|it| it.parse().expect("a seed")).collect());
    let seeds: Vec<u64> = chosen.unwrap_or_else(|| (0..by_day_or_night(2, 100)).collect());
    let mut histories = Vec::new();
    for seed in seeds {
        histories.push(History::begin(seed, address(&cluster)).await?);
    }
    let mut scoped = 0;
    // All histories share the restarts.
    for operation in [None, Some("cp -a n1 copy"), Some("rm -r n1 && mv copy n1")] {
        if let Some(line) = operation {
            cluster.restart(|data| {
                let status = Command::new("sh").args(["-c", line]).current_dir(data).status();
                assert!(status.unwrap().success());
            });
        }
        for history in &mut histories {
            history.note(&format!("operator: {operation:?}"))?;
            for _ in 0..ROUNDS {
                history.round(address(&cluster))?;
                history.check_links(address(&cluster)).await?;
            }
            scoped += history.watched_round(address(&cluster))?;
            history.check_links(address(&cluster)).await?;
        }
    }
    let (mut faults, mut shown) = (Vec::new(), 0);
    for mut history in histories {
        history.finish(address(&cluster))?;
        shown += history.check_links(address(&cluster)).await?;
        faults.extend(history.faults.first().map(|it| format!("{}: {it}", history.home.display())));
    }
    assert!(faults.is_empty(), "repeat with ROOST_TEST_SEEDS=SEED,...\n{}", faults.join("\n"));
    assert!(shown > 0, "no link has lasted");
    assert!(scoped > 0, "no run of a watch was scoped");
    Ok(())
}

impl History {
    async fn begin(seed: u64, node: SocketAddr) -> io::Result<Self> {
        let (home, chance) = (folder(&format!("drive-seed-{seed}")), Rng::of(seed, "history"));
        let (links, precious, open, faults) = Default::default();
        let mut history = Self { home, chance, links, precious, open, faults };
        let account = json!({ "handle": format!("seed{seed}"), "password": "correct horse" });
        let token =
            ask("POST /v2/accounts").json(account.to_string()).send(node).await.field("token");
        fs::write(history.home.join("token"), &token)?;
        for (path, audience) in FIRST {
            history.save(&history.root(0).join(path), audience)?;
        }
        for device in 0..3 {
            fs::create_dir_all(history.root(device))?;
            assert!(history.sync(device, node)?.wait(TIMEOUT)?.success(), "seed {seed}");
        }
        for (_, audience) in FIRST.into_iter().filter(|it| it.1 != PRIVATE) {
            let link = json!({ "path": format!("/{audience}") }).to_string();
            let made = ask("POST /v2/drive/links").token(&token).json(link).send(node).await;
            history.links.insert(audience, made.field("share"));
        }
        Ok(history)
    }

    /// Users edit; then some devices synchronize at once, while programs write, and some of them are killed.
    fn round(&mut self, node: SocketAddr) -> io::Result<()> {
        for _ in 0..self.chance.within(2..=8) {
            let device = self.chance.below(3);
            self.edit(&self.root(device))?;
        }
        let mut clients = Vec::new();
        for device in 0..3 {
            if self.chance.below(4) > 0 {
                clients.push((device, self.sync(device, node)?));
            }
        }
        sleep(self.chance.duration(LIFETIME_MICROS));
        self.append()?;
        clients.retain(|_| self.chance.below(3) > 0);
        for (device, mut client) in clients {
            let status = client.wait(TIMEOUT)?;
            self.note(&format!("device {device} ends with {status}"))?;
            if !matches!(status.code(), Some(0 | 1)) {
                self.fault(format!("device {device} has crashed"))?;
            }
        }
        self.append()?;
        self.open.retain(|_| self.chance.below(3) > 0);
        Ok(())
    }

    /// A device watches while its user and another one edit, and is killed. Returns how often its state had a journal,
    /// which only scoped passes write.
    fn watched_round(&mut self, node: SocketAddr) -> io::Result<usize> {
        let device = self.chance.below(3);
        let (root, other) = (self.root(device), (device + 1) % 3);
        let (status, mut scoped) = (root.join(".roost/status.json"), 0);
        if status.exists() {
            fs::remove_file(&status)?;
        }
        let watch = self.start(device, node, &["--watch"])?;
        for _ in 0..WATCHED_EDITS {
            wait_until("a run of the watch ends", || status.exists());
            // A user has to know which lines an edit discards, so the watch pauses. Its events queue up.
            watch.signal(Signal::STOP)?;
            let saved = fs::read_to_string(root.join(".roost/state.json"))?;
            scoped += usize::from(saved.lines().count() > 2);
            if self.chance.flips() {
                self.edit(&self.root(other))?;
                self.sync(other, node)?.wait(TIMEOUT)?;
            }
            self.edit(&root)?;
            self.append()?;
            // Opening a file causes no event.
            fs::create_dir(root.join("spare"))?;
            fs::remove_dir(root.join("spare"))?;
            fs::remove_file(&status)?;
            watch.signal(Signal::CONT)?;
        }
        sleep(self.chance.duration(LIFETIME_MICROS));
        Ok(scoped)
    }

    /// One edit of a random file, or of the entry of the root that holds it.
    fn edit(&mut self, root: &Path) -> io::Result<()> {
        // Edits of other devices follow a file there, so its lines do not show who may see that folder.
        let withdrawn = root.join("withdrawn");
        let files: Vec<_> =
            texts(root)?.into_iter().filter(|it| !it.0.starts_with(&withdrawn)).collect();
        let [(file, text), (other, other_text)] = [(); 2].map(|()| self.chance.pick(&files));
        let top_of =
            |it: &Path| it.ancestors().find(|it| it.parent() == Some(root)).map(Path::to_owned);
        let (audience, top) = (audience_of(text), top_of(file).expect("it is below"));
        // A new file in the place of a deleted one is an edit to any observer, so files of the root keep their inodes.
        let is_nested = top != *file;
        let kind = if is_nested { "d" } else { "f" };
        let (target, spare) =
            (root.join(format!("{kind}{}", self.chance.below(8))), root.join("spare"));
        let name = *self.chance.pick(&["a", "b", "c", "s/a", "s/b"]);
        let successor = if is_nested { top.join(name) } else { top.clone() };
        match self.chance.below(13) {
            0 | 1 if target.exists() && target != top => {
                self.rename(&top, &spare)?;
                self.rename(&target, &top)?;
                self.rename(&spare, &target)
            }
            0 if !target.exists() => self.rename(&top, &target),
            1 | 2 if !target.exists() => {
                self.rename(&top, &target)?;
                self.save(&successor, PRIVATE)
            }
            3 if is_nested && self.chance.flips() => {
                self.give_up(&top)?;
                fs::remove_dir_all(&top)?;
                if self.chance.flips() { self.save(&successor, PRIVATE) } else { Ok(()) }
            }
            4 if is_nested => self.give_up(file).and_then(|()| fs::remove_file(file)),
            5 if is_nested => self.save(&spare, audience).and_then(|()| self.rename(&spare, file)),
            6 if is_nested && successor != *file => self.rename(file, &successor),
            7 if is_nested
                && other.parent() != Some(root)
                && audience_of(other_text) == audience
                && successor != *other =>
            {
                self.rename(other, &successor)
            }
            8 | 9 => {
                self.open.push((File::options().append(true).open(file)?, audience.to_owned()));
                self.note(&format!("open {}", file.display()))
            }
            10 if is_nested => {
                let to = withdrawn.join(name);
                self.rename(file, &to).and_then(|()| self.save(&to, PRIVATE))
            }
            _ => self.save(&successor, audience),
        }
    }

    fn save(&mut self, file: &Path, audience: &str) -> io::Result<()> {
        self.give_up(file)?;
        let line = self.line(audience);
        self.note(&format!("save {}: {line}", file.display()))?;
        fs::create_dir_all(file.with_file_name("")).and_then(|()| fs::write(file, line + "\n"))
    }

    fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        self.give_up(to)?;
        self.note(&format!("rename {} to {}", from.display(), to.display()))?;
        fs::create_dir_all(to.with_file_name("")).and_then(|()| fs::rename(from, to))
    }

    /// Some programs write a line to the file that they have open, wherever that is by now.
    fn append(&mut self) -> io::Result<()> {
        for (mut file, audience) in std::mem::take(&mut self.open) {
            if self.chance.below(3) == 0 {
                let line = self.line(&audience);
                self.note(&format!("append to inode {}: {line}", file.metadata()?.ino()))?;
                file.write_all((line + "\n").as_bytes())?;
            }
            self.open.push((file, audience));
        }
        Ok(())
    }

    fn line(&mut self, audience: &str) -> String {
        let line = format!("{audience} {:x}", self.chance.draw());
        self.precious.insert(line.clone());
        line
    }

    /// The user is about to overwrite or delete what is at a path, and closes it.
    fn give_up(&mut self, path: &Path) -> io::Result<()> {
        for (file, text) in texts(path)? {
            self.note(&format!("give up {} with {}: {text:?}", file.display(), path.display()))?;
            self.precious.retain(|it| !text.contains(it));
            let inode = fs::metadata(file)?.ino();
            self.open.retain(|it| it.0.metadata().is_ok_and(|it| it.ino() != inode));
        }
        Ok(())
    }

    /// Reads all that visitors get, and returns the number of files.
    async fn check_links(&mut self, node: SocketAddr) -> io::Result<usize> {
        let mut shown = 0;
        for (audience, key) in self.links.clone() {
            let get = async |route: &str| {
                ask(&format!("GET /v2/drive/{route}&share={key}")).send(node).await
            };
            let listing = get("entries?path=/&is_recursive=true").await.json();
            let entries = listing["items"].as_array().into_iter().flatten();
            for path in entries.filter_map(|it| it["path"].as_str()).chain(["/"]) {
                let answer = get(&format!("content?path={}", path.replace(' ', "%20"))).await;
                assert!(matches!(answer.status, 200 | 404 | 409), "{answer:?}");
                if answer.status == 200 {
                    shown += 1;
                    if let Some(line) = answer.text().lines().find(|it| audience_of(it) != audience)
                    {
                        self.fault(format!("the link of {audience} shows {path} with {line:?}"))?;
                    }
                }
            }
        }
        Ok(shown)
    }

    fn finish(&mut self, node: SocketAddr) -> io::Result<()> {
        self.open.clear();
        for device in [0, 1, 2, 0, 1, 2, 0] {
            if !self.sync(device, node)?.wait(TIMEOUT)?.success() {
                self.fault(format!("a last run of device {device} fails"))?;
            }
        }
        let tree = |device| -> io::Result<Vec<_>> {
            let (root, all) = (self.root(device), texts(&self.root(device))?.into_iter());
            Ok(all
                .map(|(file, text)| (file.strip_prefix(&root).map(Path::to_owned), text))
                .collect())
        };
        let trees = [tree(0)?, tree(1)?, tree(2)?];
        if trees.iter().any(|it| *it != trees[0]) {
            self.fault("the folders differ".to_owned())?;
        }
        self.precious.retain(|line| !trees[0].iter().any(|it| it.1.contains(line)));
        if self.precious.is_empty() {
            Ok(())
        } else {
            self.fault(format!("lost: {:?}", self.precious))
        }
    }

    fn sync(&self, device: u64, node: SocketAddr) -> io::Result<OwnedProcess> {
        self.start(device, node, &[])
    }

    fn start(&self, device: u64, node: SocketAddr, flags: &[&str]) -> io::Result<OwnedProcess> {
        self.note(&format!("device {device} starts with {:?}", texts(&self.root(device))?))?;
        let mut roost = command(program("roost"));
        roost.current_dir(&self.home).arg("sync").arg(self.root(device)).args(flags);
        roost.args(["--allow-deletes", "--to", &format!("http://{node}")]);
        OwnedProcess::start(&mut roost, &self.home.join("log"))
    }

    fn root(&self, device: u64) -> PathBuf {
        self.home.join(device.to_string())
    }

    fn fault(&mut self, fault: String) -> io::Result<()> {
        self.note(&format!("FAULT: {fault}"))?;
        self.faults.push(fault);
        Ok(())
    }

    fn note(&self, line: &str) -> io::Result<()> {
        let line = line.replace(&format!("{}/", self.home.display()), "") + "\n";
        File::options()
            .create(true)
            .append(true)
            .open(self.home.join("log"))?
            .write_all(line.as_bytes())
    }
}

/// The text of each file at or below a path.
fn texts(path: &Path) -> io::Result<BTreeMap<PathBuf, String>> {
    let mut all = BTreeMap::new();
    if path.is_file() {
        all.insert(path.to_owned(), fs::read_to_string(path)?);
    } else if path.is_dir() && !path.ends_with(".roost") {
        for entry in fs::read_dir(path)? {
            all.extend(texts(&entry?.path())?);
        }
    }
    Ok(all)
}

fn audience_of(text: &str) -> &str {
    text.split_once(' ').expect("no file is empty or torn").0
}

fn address(cluster: &Cluster) -> SocketAddr {
    cluster.url("n1").trim_start_matches("http://").parse().expect("it is an address")
}

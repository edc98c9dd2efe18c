//! Verification: reads all of a target, and finds out up to which moment each chain can be restored.

use std::collections::{BTreeMap, BTreeSet};

use entity::{Problem, Time};
use futures::{StreamExt, TryStreamExt, stream};

use crate::archive::{Archive, CHUNKS_AT_ONCE, unless_damaged};
use crate::chain::increments;
use crate::object::{BLOBS, Object};
use crate::problems::DAMAGED;

/// Damaged or missing objects, by their paths in the target.
pub(crate) type Damage = BTreeMap<String, Object>;

/// The result of a verification.
#[derive(Default)]
pub(crate) struct Verification {
    /// The chains by their first moment, each with the last one up to which it is sound.
    pub(crate) sound_until: BTreeMap<Time, Option<Time>>,
    pub(crate) damage: Damage,
}

/// Verifies checksums, and decrypts what the identities of the archive open. `on_read` gets the size of each object. It changes
/// nothing, and backups and retention may run meanwhile.
pub(crate) async fn verify(
    archive: &Archive,
    on_read: impl AsyncFn(u64),
) -> Result<Verification, Problem> {
    let (mut found, mut reader) =
        (Verification::default(), VerifyingReader { on_read, sound: BTreeMap::new() });
    for (from, untils) in archive.chains().await?.into_iter().rev() {
        let (mut damage, mut sound_until) = (Damage::new(), None);
        for it in increments(archive, from, &untils).await? {
            damage.extend(archive.for_recipients(&[]).locate(it.damaged));
            let Some(manifest) = it.manifest else { continue };
            let archive = archive
                .unlock(&manifest)
                .unwrap_or_else(|_| archive.for_recipients(&manifest.recipients));
            damage.extend(reader.read(&archive, it.objects.into_keys().collect()).await?);
            if damage.is_empty() {
                sound_until = Some(manifest.until);
            }
        }
        // Retention begins with the last manifest. What it has removed is no damage.
        let until = *untils.last().expect("a chain has a manifest");
        if archive.has(&Object::Manifest { from, until }).await? {
            found.sound_until.insert(from, sound_until);
            found.damage.extend(damage);
        }
    }
    found.damage.extend(archive.locate(lost_ends(archive).await?));
    // These include the blobs that only a damaged manifest names.
    for archive in archive.for_all_recipients().await? {
        let blobs = archive.list(BLOBS).map_ok(|(it, _)| it).try_collect().await?;
        for (path, blob) in reader.read(&archive, blobs).await? {
            if archive.has(&blob).await? {
                found.damage.insert(path, blob);
            }
        }
    }
    Ok(found)
}

/// The last manifests of the chains that were cut. A chain that is gone altogether counts only if it is the newest.
pub(crate) async fn lost_ends(archive: &Archive) -> Result<Vec<Object>, Problem> {
    // An end is noted after its manifest is written, and forgotten before that is removed.
    let (ends, chains) = (archive.ends().await?, archive.chains().await?);
    let (still_noted, newest) = (archive.ends().await?, ends.keys().chain(chains.keys()).max());
    let lost = ends.iter().filter(|(from, until)| {
        still_noted.contains_key(from)
            && chains.get(from).map_or(Some(*from) == newest, |it| !it.contains(until))
    });
    Ok(lost.map(|(&from, &until)| Object::Manifest { from, until }).collect())
}

/// Reads sound objects only once, however many chains have them.
struct VerifyingReader<F> {
    on_read: F,
    /// By [`Archive::prefix`].
    sound: BTreeMap<String, BTreeSet<Object>>,
}

impl<F: AsyncFn(u64)> VerifyingReader<F> {
    async fn read(
        &mut self,
        archive: &Archive,
        mut objects: Vec<Object>,
    ) -> Result<Damage, Problem> {
        let (sound, on_read) =
            (self.sound.entry(archive.prefix().to_owned()).or_default(), &self.on_read);
        objects.retain(|it| !sound.contains(it));
        let read = |object| async move {
            let found = unless_damaged(archive.verify(&object).await)?;
            on_read(found.map_or(0, |(_, bytes)| bytes)).await;
            Ok::<_, Problem>((object, found.is_some()))
        };
        let mut reads = stream::iter(objects).map(read).buffer_unordered(CHUNKS_AT_ONCE);
        let mut damaged = Vec::new();
        while let Some((object, is_sound)) = reads.try_next().await? {
            if is_sound {
                sound.insert(object);
            } else {
                damaged.push(object);
            }
        }
        Ok(archive.locate(damaged))
    }
}

/// Adds to the damage on the way to a moment what to restore instead.
pub(crate) async fn with_alternative(archive: &Archive, at: Time, damage: Problem) -> Problem {
    let advice = match earlier_sound_chain(archive, at).await {
        Ok(Some(until)) => format!("The rows of an earlier chain are sound: try --until {until}."),
        Ok(None) => "The target has no earlier chain that is sound.".to_owned(),
        Err(problem) => problem.detail,
    };
    DAMAGED.because(format!(
        "{} {advice} `roost backups verify` shows up to which moment each chain can be restored.",
        damage.detail
    ))
}

/// The end of the latest chain before that of a moment whose rows are sound. Chains share chunks, so these are read.
async fn earlier_sound_chain(archive: &Archive, at: Time) -> Result<Option<Time>, Problem> {
    let chains = archive.chains().await?;
    'chains: for (from, untils) in chains.range(..=at).rev().skip(1) {
        for it in increments(archive, *from, untils).await? {
            let Some(manifest) = it.manifest.filter(|_| it.damaged.is_empty()) else {
                continue 'chains;
            };
            let archive = archive.for_recipients(&manifest.recipients);
            for object in it.objects.keys() {
                if matches!(object, Object::Chunk(_))
                    && unless_damaged(archive.verify(object).await)?.is_none()
                {
                    continue 'chains;
                }
            }
        }
        return Ok(untils.last().copied());
    }
    Ok(None)
}

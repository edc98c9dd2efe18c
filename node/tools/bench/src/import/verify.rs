//! Reads every feed again, and compares it with what it should hold.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use client::api::{ApiCall, ApiError};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::ImportError;
use super::graph::handle;
use super::lanes;
use super::plan::{ImportPhase, ImportPlan};
use super::progress::ImportProgress;
use super::state::ImportedSite;

/// How long to wait for a post to reach any of the feeds that lack some: deliveries may be under way.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause before feeds are read again.
const PAUSE: Duration = Duration::from_millis(500);

/// The result of comparing all feeds with the imported data.
#[derive(Clone, Debug)]
pub(crate) struct FeedVerification {
    feeds: u64,
    posts: u64,
    all: FeedDifferences,
    /// Feeds that differ, and the owner of one of them.
    wrong: u64,
    example: String,
    lasted: Duration,
}

/// How feeds differ from what they should be.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct FeedDifferences {
    /// Expected posts that are absent.
    pub missing: u64,
    /// Duplicates.
    pub twice: u64,
    /// Unexpected posts.
    pub foreign: u64,
    /// Authors whose posts are not in the order in which they were published.
    pub disordered: u64,
}

struct ExpectedFeedContents {
    plan: Arc<ImportPlan>,
    /// The rows of each author.
    rows: BTreeMap<usize, Vec<usize>>,
    /// The people that each person follows.
    followed: BTreeMap<usize, Vec<usize>>,
}

#[derive(Deserialize)]
struct FeedPageBody {
    items: Vec<FeedItemBody>,
    next: Option<String>,
}

#[derive(Deserialize)]
pub struct FeedItemBody {
    pub post: String,
    pub handle: String,
    pub body: String,
}

/// Reads every feed, and compares.
pub(crate) async fn verify(site: &ImportedSite) -> Result<FeedVerification, ImportError> {
    let (begun, count) = (Instant::now(), site.plan.count(ImportPhase::Accounts));
    let expected = Arc::new(ExpectedFeedContents::of(&site.plan));
    let asked = site.clone();
    let work = move |person| {
        let (site, expected) = (asked.clone(), Arc::clone(&expected));
        async move { examine(&site, &expected, person).await }
    };
    let feeds = settled(count, site.width, work).await?;
    let mut verified = FeedVerification {
        feeds: 0,
        posts: 0,
        all: FeedDifferences::default(),
        wrong: 0,
        example: String::new(),
        lasted: begun.elapsed(),
    };
    for (person, (posts, found)) in feeds.into_iter().enumerate() {
        verified.add(handle(site.plan.graph.people[person]), posts, found);
    }
    Ok(verified)
}

/// Examines all feeds, and again those that lack posts, as long as any of them gets some. In a long backlog of
/// deliveries, one feed alone may get nothing for minutes.
pub async fn settled<W: Future<Output = Result<(u64, FeedDifferences), ImportError>> + Send>(
    count: usize,
    width: usize,
    examine: impl Fn(usize) -> W + Clone + Send + 'static,
) -> Result<Vec<(u64, FeedDifferences)>, ImportError> {
    let mut progress = ImportProgress::new("feeds", count, 0);
    let mut feeds = vec![(0, FeedDifferences::default()); count];
    let mut lacking: Vec<usize> = (0..count).collect();
    let (mut missing_min, mut deadline) = (u64::MAX, Instant::now());
    loop {
        let begun = Instant::now();
        let report = |person: usize, feed: (u64, FeedDifferences)| {
            feeds[person] = feed;
            if feed.1.missing == 0 {
                progress.advance();
            }
            Ok(())
        };
        lanes::run(lacking.iter().copied(), |it| it % width, examine.clone(), report).await?;
        lacking.retain(|it| feeds[*it].1.missing > 0);
        let missing = feeds.iter().map(|(_, found)| found.missing).sum();
        if missing < missing_min {
            (missing_min, deadline) = (missing, Instant::now() + IDLE_TIMEOUT);
        }
        if missing == 0 || begun > deadline {
            progress.finish();
            return Ok(feeds);
        }
        sleep(PAUSE).await;
    }
}

/// How many posts a feed has, and how it differs from what it should be.
async fn examine(
    site: &ImportedSite,
    expected: &ExpectedFeedContents,
    person: usize,
) -> Result<(u64, FeedDifferences), ImportError> {
    let found = read(site, person).await?;
    Ok((found.len() as u64, compare(&expected.feed(person), &found)))
}

/// A whole feed, oldest first.
async fn read(site: &ImportedSite, person: usize) -> Result<Vec<FeedItemBody>, ImportError> {
    let (mut items, mut cursor) = (Vec::new(), String::new());
    loop {
        let call = ApiCall {
            method: Method::GET,
            path: format!("/v2/me/feed?limit=100{cursor}"),
            token: Some(site.accounts[&person].token.clone()),
            key: String::new(),
            body: None,
        };
        let page = site.api.send(&call).await?;
        let page: FeedPageBody = serde_json::from_value(page).map_err(|error| {
            let (what, answer) = (call.path, format!("{error}; is this another release?"));
            ApiError::Refused { what, status: 200, answer }
        })?;
        items.extend(page.items);
        let Some(next) = page.next else { break };
        cursor = format!("&cursor={next}");
    }
    items.reverse();
    Ok(items)
}

impl ExpectedFeedContents {
    fn of(plan: &Arc<ImportPlan>) -> Self {
        let (mut rows, mut followed) = (BTreeMap::new(), BTreeMap::new());
        for row in 0..plan.count(ImportPhase::Posts) {
            let author = plan.person(ImportPhase::Posts, row);
            rows.entry(author).or_insert_with(Vec::new).push(row);
        }
        for (follower, author) in &plan.graph.follows {
            followed.entry(*follower).or_insert_with(Vec::new).push(*author);
        }
        Self { plan: Arc::clone(plan), rows, followed }
    }

    /// The texts of a person's feed by the handles of their authors, oldest first.
    fn feed(&self, person: usize) -> BTreeMap<String, Vec<&str>> {
        let authors = self.followed.get(&person).into_iter().flatten().chain([&person]);
        let texts = |rows: &Vec<usize>| rows.iter().map(|it| &*self.plan.posts[*it]).collect();
        let name = |author: usize| handle(self.plan.graph.people[author]);
        authors.filter_map(|it| Some((name(*it), texts(self.rows.get(it)?)))).collect()
    }
}

/// Compares a feed, oldest first, with what it should be.
pub fn compare(right: &BTreeMap<String, Vec<&str>>, found: &[FeedItemBody]) -> FeedDifferences {
    let (mut all, mut seen) = (FeedDifferences::default(), BTreeSet::new());
    let mut by_author: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for item in found {
        if seen.insert(&item.post) {
            by_author.entry(&item.handle).or_default().push(&item.body);
        } else {
            all.twice += 1;
        }
    }
    for (author, right) in right {
        all.add(compare_author(right, &by_author.remove(&**author).unwrap_or_default()));
    }
    all.foreign += by_author.values().map(|it| it.len() as u64).sum::<u64>();
    all
}

/// Compares what a feed has of one author with what it should.
fn compare_author(right: &[&str], found: &[&str]) -> FeedDifferences {
    let mut counts: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
    for text in right {
        counts.entry(text).or_default().0 += 1;
    }
    for text in found {
        counts.entry(text).or_default().1 += 1;
    }
    let mut all = FeedDifferences::default();
    for (right, found) in counts.into_values() {
        all.missing += right.saturating_sub(found);
        let more = found.saturating_sub(right);
        *if right > 0 { &mut all.twice } else { &mut all.foreign } += more;
    }
    // The posts that are present must be in order, even if some between them are missing.
    let mut rest = right.iter();
    let is_ordered = found.iter().all(|it| rest.any(|right| right == it));
    all.disordered = u64::from(all.twice + all.foreign == 0 && !is_ordered);
    all
}

impl FeedDifferences {
    fn add(&mut self, other: Self) {
        self.missing += other.missing;
        self.twice += other.twice;
        self.foreign += other.foreign;
        self.disordered += other.disordered;
    }
}

impl FeedVerification {
    fn add(&mut self, owner: String, posts: u64, differences: FeedDifferences) {
        self.feeds += 1;
        self.posts += posts;
        self.all.add(differences);
        if differences != FeedDifferences::default() {
            self.wrong += 1;
            self.example = owner;
        }
    }

    pub(crate) fn json(&self) -> Value {
        json!({
            "type": "verification",
            "feeds": self.feeds,
            "posts": self.posts,
            "missing": self.all.missing,
            "duplicates": self.all.twice,
            "foreign": self.all.foreign,
            "authors_out_of_order": self.all.disordered,
            "seconds": self.lasted.as_secs_f64(),
        })
    }

    /// Refuses feeds that do not hold what they should.
    pub(crate) fn check(self) -> Result<(), ImportError> {
        match self.wrong {
            0 => Ok(()),
            feeds => Err(ImportError::Differs { feeds, example: self.example }),
        }
    }
}

impl fmt::Display for FeedVerification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { feeds, posts, all, lasted, .. } = self;
        let FeedDifferences { missing, twice, foreign, disordered } = all;
        let seconds = lasted.as_secs_f64();
        writeln!(
            f,
            "{:8} {feeds:>8} in {seconds:>8.1} s, with {posts} posts: {missing} missing, {twice} twice, \
             {foreign} foreign, {disordered} authors out of order",
            "feeds"
        )
    }
}

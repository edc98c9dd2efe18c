//! Viewed post entity: the heat of one post, and the posts that its viewers have seen before and next.

use entity::builtin::prelude::*;
use entity::digest::sha256;
use social::posts::api::PostId;

use crate::recommendations::chart::{CorrectHeat, EnterChart, Hottest, HottestState, list};
use crate::recommendations::types::{
    COUNTS_TTL, COVISIT_VIEWERS_MIN, COVISITS_MAX, ChartId, DecayingViewScore, HotPost, HotPosts,
    ViewedPostId,
};

/// Growth of the heat at which it is reported to the charts again: a million views are some two hundred messages.
const REPORTED_GROWTH: f64 = 1.0625;

/// The counts of a post. They name no viewer.
#[data]
#[derive(Default)]
pub struct ViewedPost {
    viewers: u32,
    heat: DecayingViewScore,
    /// The heat last reported to the charts.
    reported: DecayingViewScore,
    covisits: HottestState,
    /// When the counts expire. While this is set, a wake-up is pending.
    expires_at: Option<Time>,
}

tables! {
    /// The audience, in one row of at most 4 KiB.
    2: pub Tastes "tastes": () => AudienceTaste;
}

#[actor("recommendations.post", key = ViewedPostId, tables(Hottest, Tastes))]
impl ViewedPost {
    /// Counts a viewer of the post.
    #[command(1)]
    fn count_viewer(
        &mut self,
        cx: &mut Context,
        /// The post, with the heat of this one view.
        view: HotPost,
        /// Whether its video was watched.
        is_video: bool,
    ) {
        self.viewers = self.viewers.saturating_add(1);
        self.heat = self.heat.plus(view.heat);
        self.keep(cx);

        if self.heat.weight(self.reported.0) >= REPORTED_GROWTH {
            self.reported = self.heat;
            let charts = is_video.then_some(ChartId::VIDEOS).into_iter();
            let post = HotPost { heat: self.heat, ..view };
            cx.send_many(charts.chain([ChartId::POSTS]), &EnterChart { post });
        }
    }

    /// Leaves one viewer out of the counts of the post, or counts them again.
    #[command(5)]
    #[data(release = 5)]
    fn mark_viewer(
        &mut self,
        cx: &mut Context,
        /// When the post was seen.
        at: Time,
        /// Whether the viewer is left out from now on.
        is_suspended: bool,
    ) {
        if self.expires_at.is_none() {
            return;
        }
        if is_suspended {
            self.viewers = self.viewers.saturating_sub(1);
            // Rounding would leave some heat of the last viewer.
            self.heat = if self.viewers == 0 {
                DecayingViewScore::default()
            } else {
                self.heat.minus(DecayingViewScore(at))
            };
        } else {
            self.viewers = self.viewers.saturating_add(1);
            self.heat = self.heat.plus(DecayingViewScore(at));
        }

        let change = self.heat.weight(self.reported.0);
        if !(REPORTED_GROWTH.recip()..REPORTED_GROWTH).contains(&change) {
            self.reported = self.heat;
            let correct = CorrectHeat { post: cx.key().0, heat: self.heat };
            cx.send_many([ChartId::POSTS, ChartId::VIDEOS], &correct);
        }
    }

    /// Counts that a viewer of the post has seen another one soon afterwards.
    #[command(2)]
    fn count_covisit(
        &mut self,
        cx: &mut Context,
        /// The other post, with the heat of this one view.
        view: HotPost,
    ) {
        let HotPost { of, heat } = view;
        let heat = cx.get::<Hottest>(&of.post).map_or(heat, |it| it.heat.plus(heat));
        self.covisits.put(HotPost { of, heat }, COVISITS_MAX, cx);
        self.keep(cx);
    }

    /// Adds a viewer to the audience of the post.
    #[command(4)]
    fn count_taste(
        &mut self,
        cx: &mut Context,
        /// The viewer's earlier history.
        taste: TasteVector,
    ) {
        if self.viewers <= AUDIENCE_VIEWERS_MAX {
            let mut audience = cx.get::<Tastes>(&()).unwrap_or_default();
            audience.add(&taste);
            cx.put::<Tastes>(&(), &audience);
            self.keep(cx);
        }
    }

    /// Removes the counts of a post without a view for [`COUNTS_TTL`]. Posts send this to themselves.
    #[command(3, frees_space)]
    fn expire_views(&mut self, cx: &mut Context) {
        if let Some(later) = self.expires_at.filter(|it| *it > cx.now()) {
            cx.wake_at(later, &ExpireViews {});
            return;
        }
        for it in list(cx).posts {
            cx.remove::<Hottest>(&it.of.post);
        }
        cx.remove::<Tastes>(&());
        *self = Self::default();
    }

    /// Returns what the viewers of the post have seen next: nothing with fewer than [`COVISIT_VIEWERS_MIN`].
    #[query(1)]
    fn list_covisits(&self, cx: &Context) -> HotPosts {
        if self.viewers < COVISIT_VIEWERS_MIN { HotPosts { posts: Vec::new() } } else { list(cx) }
    }

    /// Returns what the viewers of the post had seen before: nothing with fewer than [`COVISIT_VIEWERS_MIN`].
    #[query(2)]
    fn read_audience(&self, cx: &Context) -> AudienceTaste {
        let audience = cx.get::<Tastes>(&()).filter(|_| self.viewers >= COVISIT_VIEWERS_MIN);
        audience.unwrap_or_default()
    }
}

impl ViewedPost {
    fn keep(&mut self, cx: &mut Context<'_, Self>) {
        let expires_at = cx.now() + COUNTS_TTL;
        if self.expires_at.replace(expires_at).is_none() {
            cx.wake_at(expires_at, &ExpireViews {});
        }
    }
}

// Audience of a post: hashed counts of what its viewers had seen before. It estimates how well the post fits a reader.

/// Buckets into which posts are hashed. Four times as many gave no better recall.
const BUCKET_COUNT: u16 = 1_024;

/// Latest posts of a history that make up a taste.
const TASTE_POSTS_MAX: usize = 20;

/// Weight of a viewer who had seen one post before. Each of `n` posts gets this divided by the root of `n`.
const UNIT: u16 = 32;

/// Most viewers in an audience. Later ones cost no write, and weights stay within 16 bits.
const AUDIENCE_VIEWERS_MAX: u32 = 2_000;

/// Largest factor by which taste raises or lowers a score, so that freshness and variety still count.
const LIFT_MAX: f64 = 8.0;

/// The latest posts of a history, as buckets.
#[data]
pub struct TasteVector {
    /// Ascending and distinct, at most 20.
    pub buckets: Vec<u16>,
}

/// The sum of the tastes that viewers had when they saw a post.
#[data(json)]
#[derive(Default)]
pub struct AudienceTaste {
    /// Ascending by bucket, at most 1,024.
    weights: Vec<BucketWeight>,
}

/// The weight of one bucket in an audience.
#[data(json)]
pub struct BucketWeight {
    bucket: u16,
    weight: u16,
}

impl TasteVector {
    /// The taste of a history that has the latest post first. An empty one has none.
    pub(super) fn of(history: impl Iterator<Item = PostId>) -> Option<Self> {
        let bucket = |post: PostId| {
            let digest = sha256(&post.0.0.to_le_bytes());
            u16::from_le_bytes([digest[0], digest[1]]) % BUCKET_COUNT
        };
        let mut buckets: Vec<u16> = history.take(TASTE_POSTS_MAX).map(bucket).collect();
        buckets.sort_unstable();
        buckets.dedup();
        (!buckets.is_empty()).then_some(Self { buckets })
    }

    /// A factor for each audience: above 1 if this taste is more common in it than in all of them together.
    ///
    /// This is naive Bayes with add-one smoothing. The root damps it, since the posts of a history are not independent.
    pub fn lifts(&self, audiences: &[AudienceTaste]) -> Vec<f64> {
        let total = audiences.iter().map(AudienceTaste::total).sum::<f64>().max(1.0);
        let share = |bucket| audiences.iter().map(|it| it.weight(bucket)).sum::<f64>() / total;
        let shares: Vec<(u16, f64)> = self.buckets.iter().map(|it| (*it, share(*it))).collect();
        let (unit, damping) = (f64::from(UNIT), f64::from(self.count()).sqrt());
        let lift = |audience: &AudienceTaste| {
            let size = audience.total();
            let ratios = shares
                .iter()
                .map(|&(bucket, share)| (audience.weight(bucket) + unit) / (size * share + unit));
            ratios.product::<f64>().powf(damping.recip()).clamp(LIFT_MAX.recip(), LIFT_MAX)
        };
        audiences.iter().map(lift).collect()
    }

    fn count(&self) -> u16 {
        u16::try_from(self.buckets.len()).expect("a taste has few buckets")
    }
}

impl AudienceTaste {
    pub fn add(&mut self, taste: &TasteVector) {
        for &bucket in &taste.buckets {
            let weight = (UNIT * UNIT / taste.count()).isqrt();
            match self.find(bucket) {
                Ok(at) => self.weights[at].weight = self.weights[at].weight.saturating_add(weight),
                Err(at) => self.weights.insert(at, BucketWeight { bucket, weight }),
            }
        }
    }

    fn find(&self, bucket: u16) -> Result<usize, usize> {
        self.weights.binary_search_by_key(&bucket, |it| it.bucket)
    }

    fn weight(&self, bucket: u16) -> f64 {
        self.find(bucket).map_or(0.0, |at| f64::from(self.weights[at].weight))
    }

    fn total(&self) -> f64 {
        self.weights.iter().map(|it| f64::from(it.weight)).sum()
    }
}

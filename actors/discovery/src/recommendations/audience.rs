//! Audience of a post: hashed counts of what its viewers had seen before. It tells how well the post fits a reader.

use entity::data;
use entity::digest::sha256;
use social::posts::api::PostId;

/// Buckets into which posts are hashed. Four times as many gave no better recall.
const BUCKET_COUNT: u16 = 1_024;

/// Latest posts of a history that make up a taste.
const TASTE_POSTS_MAX: usize = 20;

/// Weight of a viewer who had seen one post before. Each of `n` posts gets this divided by the root of `n`.
const UNIT: u16 = 32;

/// Most viewers in an audience. Later ones cost no write, and weights stay within 16 bits.
pub(super) const AUDIENCE_VIEWERS_MAX: u32 = 2_000;

/// Largest factor by which taste raises or lowers a score, so that freshness and variety still count.
const LIFT_MAX: f64 = 8.0;

/// The latest posts of a history, as buckets.
#[data]
pub struct Taste {
    /// Ascending and distinct, at most 20.
    pub buckets: Vec<u16>,
}

/// The sum of the tastes that viewers had when they saw a post.
#[data]
#[derive(Default)]
pub struct Audience {
    /// Ascending by bucket, at most 1,024.
    weights: Vec<BucketWeight>,
}

/// The weight of one bucket in an audience.
#[data]
pub struct BucketWeight {
    bucket: u16,
    weight: u16,
}

impl Taste {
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
    pub fn lifts(&self, audiences: &[Audience]) -> Vec<f64> {
        let total = audiences.iter().map(Audience::total).sum::<f64>().max(1.0);
        let share = |bucket| audiences.iter().map(|it| it.weight(bucket)).sum::<f64>() / total;
        let shares: Vec<(u16, f64)> = self.buckets.iter().map(|it| (*it, share(*it))).collect();
        let (unit, damping) = (f64::from(UNIT), f64::from(self.count()).sqrt());
        let lift = |audience: &Audience| {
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

impl Audience {
    /// Adds a viewer.
    pub fn add(&mut self, taste: &Taste) {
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

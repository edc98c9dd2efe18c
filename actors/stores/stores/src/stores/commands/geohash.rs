//! Geohashes: points of the earth as scores, their distances, and the cells that cover an area.
//!
//! The constants and the choice of cells are those of Redis: clients see them in scores, distances and the order of results.
#![expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "a double holds the 52 bits of a hash; other scores saturate"
)]

/// Highest longitude and latitude, in degrees: the square of the Web Mercator projection.
const EXTENT: GeoPoint = [180.0, 85.051_128_78];

/// Bits of each coordinate in a score.
const DEPTH_MAX: u32 = 26;

const EARTH_RADIUS_METERS: f64 = 6_372_797.560_856;
const HALF_EQUATOR_METERS: f64 = 20_037_726.37;

/// Steps east and north from a cell to itself and its neighbours, in the order in which they are searched.
const AROUND: [[i32; 2]; 9] =
    [[0, 0], [0, 1], [0, -1], [1, 0], [-1, 0], [1, 1], [-1, 1], [1, -1], [-1, -1]];

/// Longitude and latitude, in degrees.
pub(super) type GeoPoint = [f64; 2];

/// An area around a centre, in metres from it.
#[derive(Clone, Copy)]
pub(super) enum GeoShape {
    Circle(f64),
    /// Half of the width and of the height.
    Box([f64; 2]),
}

/// One of the equal parts into which an axis is halved `depth` times.
#[derive(Clone, Copy)]
struct GeohashBand {
    extent: f64,
    depth: u32,
    index: u32,
}

pub(super) fn is_valid(point: GeoPoint) -> bool {
    point[0].abs() <= EXTENT[0] && point[1].abs() <= EXTENT[1]
}

pub(super) fn encode(point: GeoPoint) -> f64 {
    interleave(cell(point, EXTENT, DEPTH_MAX)) as f64
}

/// The hash that a score is.
pub(super) fn hash_of(score: f64) -> i64 {
    score as i64
}

/// The middle of the cell of a score.
pub(super) fn decode(score: f64) -> GeoPoint {
    [0, 1].map(|axis| {
        let bits = hash_of(score) >> (1 - axis);
        let index = (0..32).map(|at| u32::from(bits >> (2 * at) & 1 == 1) << at).sum();
        let extent = EXTENT[axis];
        let (low, high) = GeohashBand { extent, depth: DEPTH_MAX, index }.edges();
        low.midpoint(high).clamp(-extent, extent)
    })
}

/// The standard geohash, whose latitudes reach the poles. A score has too few bits for its eleventh character.
pub(super) fn text(point: GeoPoint) -> Vec<u8> {
    let bits = interleave(cell(point, [180.0, 90.0], DEPTH_MAX));
    let digits = (1..=10).map(|at| (bits >> (2 * DEPTH_MAX - 5 * at)) as usize % 32);
    digits.chain([0]).map(|it| b"0123456789bcdefghjkmnpqrstuvwxyz"[it]).collect()
}

/// In metres, by the haversine formula.
pub(super) fn distance(from: GeoPoint, to: GeoPoint) -> f64 {
    let [from, to] = [from, to].map(|it| it.map(f64::to_radians));
    let [east, north] = [0, 1].map(|axis| ((to[axis] - from[axis]) / 2.0).sin());
    EARTH_RADIUS_METERS
        * if east == 0.0 {
            (to[1] - from[1]).abs()
        } else {
            2.0 * (north * north + from[1].cos() * to[1].cos() * east * east).sqrt().min(1.0).asin()
        }
}

impl GeoShape {
    /// The distance of a point from the centre, if it is inside.
    pub(super) fn measure(self, centre: GeoPoint, point: GeoPoint) -> Option<f64> {
        let (meters, corner) = (distance(centre, point), [centre[0], point[1]]);
        let is_inside = match self {
            Self::Circle(radius) => meters <= radius,
            Self::Box([east, north]) => {
                distance(corner, centre) <= north && distance(point, corner) <= east
            }
        };
        is_inside.then_some(meters)
    }

    /// Ranges of scores that cover it, each from its lowest score to before the next one.
    pub(super) fn cover(self, centre: GeoPoint) -> Vec<[f64; 2]> {
        let (radius, sides) = match self {
            Self::Circle(radius) => (radius, [radius; 2]),
            Self::Box(sides) => (sides[0].hypot(sides[1]), sides),
        };
        // Meridians are closest at the edge that faces the pole.
        let [east, north] = sides.map(|it| (it / EARTH_RADIUS_METERS).to_degrees());
        let reach = [east / (centre[1].abs() + north).to_radians().cos(), north];
        let passes = |band: GeohashBand, axis: usize, side: i32| match side {
            ..0 => centre[axis] - reach[axis] <= band.edges().0,
            0 => true,
            1.. => centre[axis] + reach[axis] >= band.edges().1,
        };
        let mut depth = depth_for(radius, centre[1]);
        let is_too_fine = |(axis, band): (usize, GeohashBand)| {
            [-1, 1].iter().any(|it| passes(band.moved(*it), axis, *it))
        };
        if depth > 1 && cell(centre, EXTENT, depth).into_iter().enumerate().any(is_too_fine) {
            depth -= 1;
        }
        let middle = cell(centre, EXTENT, depth);
        let touched = AROUND
            .iter()
            .filter(|it| depth == 1 || (0..2).all(|axis| passes(middle[axis], axis, it[axis])));
        let mut hashes: Vec<_> =
            touched.map(|it| interleave([0, 1].map(|axis| middle[axis].moved(it[axis])))).collect();
        hashes.dedup();
        let score = |hash: u64| (hash << (2 * (DEPTH_MAX - depth))) as f64;
        hashes.into_iter().map(|it| [score(it), score(it + 1)]).collect()
    }
}

/// The depth at which a cell is about as large as a circle. Cells are narrower near the poles.
fn depth_for(radius: f64, latitude: f64) -> u32 {
    let halvings = (0..32).filter(|it| radius * 2_f64.powi(*it) < HALF_EQUATOR_METERS).count();
    let margin = 1 + [66.0, 80.0].iter().filter(|it| latitude.abs() > **it).count();
    (halvings.saturating_sub(margin) as u32).clamp(1, DEPTH_MAX)
}

fn cell(point: GeoPoint, extents: GeoPoint, depth: u32) -> [GeohashBand; 2] {
    [0, 1].map(|axis| {
        let extent = extents[axis];
        let share = (point[axis] + extent) / (2.0 * extent);
        GeohashBand { extent, depth, index: (share * f64::from(1 << depth)) as u32 }
    })
}

fn interleave(cell: [GeohashBand; 2]) -> u64 {
    let [east, north] =
        cell.map(|it| (0..32).map(|at| u64::from(it.index >> at & 1) << (2 * at)).sum::<u64>());
    east << 1 | north
}

impl GeohashBand {
    /// In degrees.
    fn edges(self) -> (f64, f64) {
        let edge = |index: u32| {
            f64::from(index) / f64::from(1 << self.depth) * (2.0 * self.extent) - self.extent
        };
        (edge(self.index), edge(self.index.wrapping_add(1)))
    }

    /// A neighbour, around the end of the axis.
    fn moved(self, steps: i32) -> Self {
        let index = self.index.wrapping_add_signed(steps) % (1 << self.depth);
        if steps == 0 { self } else { Self { index, ..self } }
    }
}

//! `holtWinters` and `holtWintersWithFit`: a damped Holt-Winters forecast, with or without seasons.
//!
//! Points are placed on a grid of the interval. The first point in a cell is used, and empty cells
//! are skipped. The factors for level, trend, season and damping, and the start values, are fitted
//! by least squares from sixteen initial guesses. With fewer than two points or less than one
//! season, the result is an empty batch. The numbers match InfluxDB 1.8, see `simplex.rs`.

use model::{Duration, Time, Value};

use super::reduce::{Aggregate, Sample};
use super::simplex;
use crate::node::{Args, ensure};

/// Maximum number of forecast points, and of cells in the grid.
const MAX_POINTS: usize = 100_000;

/// Maximum number of points in a season. The work grows with its square.
const MAX_SEASON: usize = 1_000;

/// Approximate number of fitted values that one search may compute. Each takes about 40 ns.
const MAX_WORK: usize = 2 << 20;

/// The search ends when the errors deviate by less than this.
const EPSILON: f64 = 1e-4;

/// Initial guesses for each factor.
const GUESSES: [f64; 2] = [0.3, 0.3 + 0.4];

#[derive(Clone, Copy)]
pub(super) struct HoltWinters {
    /// Number of points to forecast.
    horizon: usize,
    /// Points in a season; 0 without seasons.
    season: usize,
    interval: Duration,
    /// Also return the fitted values.
    with_fit: bool,
}

impl HoltWinters {
    pub(super) fn parse(args: Args<'_>, with_fit: bool) -> Result<Aggregate, String> {
        let horizon = args.int(1).max(0) as usize;
        let season = args.int(2).max(0) as usize;
        let error =
            format!("at most {MAX_POINTS} points and seasons of {MAX_SEASON} are supported");
        ensure(horizon <= MAX_POINTS && season <= MAX_SEASON, error)?;
        let season = if season < 2 { 0 } else { season };
        let interval = args.duration(3);
        ensure(interval.0 > 0, "holtWinters must have a positive interval")?;
        Ok(Aggregate::HoltWinters(Self { horizon, season, interval, with_fit }))
    }

    /// How far the forecast extends beyond the last point.
    pub(super) fn reach(&self) -> Duration {
        self.intervals(self.horizon)
    }

    fn intervals(&self, count: usize) -> Duration {
        Duration(self.interval.0.saturating_mul(count as i64))
    }

    /// Returns `None` if there are too few points.
    pub(super) fn forecast(&self, samples: &[Sample]) -> Option<Vec<Sample>> {
        let series = self.on_grid(samples)?;
        if self.horizon == 0 || samples.len().min(series.len()) < self.season.max(2) {
            return None;
        }
        let model = Model { series: &series, season: self.season };
        let forecast = model.forecast(&mut model.fit(), self.horizon);
        let first = samples.first()?.time;
        let next = samples.last()?.time.plus(self.interval);
        let (skipped, from) = if self.with_fit { (0, first) } else { (series.len(), next) };
        let values = forecast.into_iter().skip(skipped).enumerate().filter(|(_, y)| !y.is_nan());
        Some(
            values
                .map(|(i, y)| Sample::new(Value::Float(y), from.plus(self.intervals(i))))
                .collect(),
        )
    }

    /// The grid cell of a time. Halves are rounded down.
    fn cell(&self, time: Time) -> i64 {
        let interval = self.interval.0;
        let half = self.interval.0 / 2;
        time.0 / interval + i64::from(time.0 % interval > half)
    }

    /// Returns the values by cell, with NaN in empty cells. Returns `None` if the last point is not
    /// in a later cell than the first, or if the points are too far apart.
    fn on_grid(&self, samples: &[Sample]) -> Option<Vec<f64>> {
        let start = self.cell(samples.first()?.time);
        let mut series = Vec::new();
        for Sample { value, time, .. } in samples {
            let cell = usize::try_from(self.cell(*time).saturating_sub(start)).unwrap_or(0);
            if cell >= MAX_POINTS.min(MAX_WORK / (SEASONS + self.season)) {
                return None;
            }
            if cell >= series.len() {
                series.resize(cell, f64::NAN);
                series.push(value.as_float()?);
            }
        }
        (self.cell(samples.last()?.time) > start).then_some(series)
    }
}

/// The index of the first seasonal start value in the parameters. Before it come the factors for
/// level, trend, season and damping, the initial level and the initial trend.
const SEASONS: usize = 6;

struct Model<'a> {
    series: &'a [f64],
    season: usize,
}

impl Model<'_> {
    /// The initial guess of level, trend and seasons. The factors are left at 0.
    fn guess(&self) -> Vec<f64> {
        let y = self.series;
        let m = self.season;
        let mut parameters = vec![0.0; SEASONS + m];
        let known = |x: f64| if x.is_nan() { 0.0 } else { x };
        if m == 0 {
            parameters[4] = 0.5 * y[0];
            parameters[5] = known(0.5 * (y[1] - y[0]));
            return parameters;
        }
        let level = y[..m].iter().fold(0.0, |sum, x| sum + known((1.0 / m as f64) * x));
        let pairs = y.iter().zip(&y[m..]).take(m);
        let share = 1.0 / (m * m) as f64;
        parameters[4] = level;
        parameters[5] = pairs.fold(0.0, |sum, (now, later)| sum + known(share * (later - now)));
        for (start, x) in parameters[SEASONS..].iter_mut().zip(y) {
            *start = if x.is_nan() { 0.0 } else { x / level };
        }
        parameters
    }

    /// The parameters with the least squared error.
    fn fit(&self) -> Vec<f64> {
        let mut start = self.guess();
        let rounds = MAX_WORK / (2 * self.series.len() + self.season * self.season / 16);
        let mut best: Option<(f64, Vec<f64>)> = None;
        for guess in 0..16 {
            for (i, factor) in start[..4].iter_mut().enumerate() {
                *factor = GUESSES[(guess >> (3 - i)) & 1];
            }
            let (error, found) =
                simplex::minimise(&start, EPSILON, rounds, |parameters| self.error(parameters));
            if best.as_ref().is_none_or(|(least, _)| error < *least) {
                best = Some((error, found));
            }
        }
        best.map_or(start, |(_, found)| found)
    }

    /// The squared error of the fitted values.
    fn error(&self, parameters: &mut [f64]) -> f64 {
        let fitted = self.forecast(parameters, 0);
        let known = self.series.iter().zip(&fitted).filter(|(y, _)| !y.is_nan());
        let mut sum = 0.0;
        for (y, fitted) in known {
            if fitted.is_nan() {
                return f64::INFINITY;
            }
            sum += (fitted - y) * (fitted - y);
        }
        sum
    }

    /// Returns the fitted values and `horizon` more. Clamps the factors and updates the seasons in
    /// place; the search continues with both.
    fn forecast(&self, parameters: &mut [f64], horizon: usize) -> Vec<f64> {
        for factor in &mut parameters[..4] {
            *factor = factor.clamp(0.0, 1.0);
        }
        let (head, seasons) = parameters.split_at_mut(SEASONS);
        let [alpha, beta, gamma, phi, mut level, mut trend] = *head else { return Vec::new() };
        let m = seasons.len();
        let mut damping = phi;
        let mut y = self.series[0];
        let mut values = Vec::with_capacity(self.series.len() + horizon);
        values.push(y);
        for t in 1..self.series.len() + horizon {
            // The ring of seasons also rotates by one in each step, so the index for t is 2t-2.
            let (season, ahead) = if m == 0 {
                (1.0, 1.0)
            } else {
                (seasons[(2 * t - 2) % m], seasons[(2 * t - 2 + t % m) % m])
            };
            let expected = level + phi * trend;
            let new_level = alpha * (y / season) + (1.0 - alpha) * expected;
            let new_trend = beta * (new_level - level) + (1.0 - beta) * phi * trend;
            let new_season = gamma * (y / expected) + (1.0 - gamma) * season;
            y = (new_level + damping * new_trend) * ahead;
            level = new_level;
            trend = new_trend;
            damping += power(phi, t);
            if m > 0 {
                seasons[(2 * t - 2) % m] = new_season;
            }
            values.push(y);
        }
        values
    }
}

/// `x` to the power of `n`, lowest bits first.
fn power(mut x: f64, mut n: usize) -> f64 {
    let mut result = 1.0;
    while n > 0 {
        if n & 1 == 1 {
            result *= x;
        }
        x *= x;
        n >>= 1;
    }
    result
}

//! `forecast`: continues the least-squares line through the points of a window.

use model::Duration;
use tick::lambda::covers_most;

use super::reduce::Sample;

/// True if the samples cover most of the period. Each sample counts for the average time between
/// two, so that the few samples of a slow series can be enough.
pub(super) fn has_enough(samples: &[Sample], period: Duration) -> bool {
    let times = || samples.iter().map(|sample| sample.time);
    let Some((first, last)) = times().min().zip(times().max()) else { return false };
    let span = last.since(first).0;
    let step = span / (samples.len() as i64 - 1).max(1);
    covers_most(Duration(span.saturating_add(step)), period)
}

/// The value of the line `ahead` after the latest sample. `None` unless there are two different
/// times.
pub(super) fn linear(samples: &[Sample], ahead: Duration) -> Option<f64> {
    // Seconds since 1970 would lose precision when squared.
    let latest = samples.iter().map(|sample| sample.time).max()?;
    let points = || {
        samples.iter().filter_map(|sample| {
            Some((sample.time.since(latest).as_secs_f64(), sample.value.as_float()?))
        })
    };
    let count = samples.len() as f64;
    let mean_time = points().map(|(time, _)| time).sum::<f64>() / count;
    let mean_value = points().map(|(_, value)| value).sum::<f64>() / count;
    let variance: f64 = points().map(|(time, _)| (time - mean_time).powi(2)).sum();
    let covariance: f64 =
        points().map(|(time, value)| (time - mean_time) * (value - mean_value)).sum();
    (variance > 0.0).then(|| mean_value + covariance / variance * (ahead.as_secs_f64() - mean_time))
}

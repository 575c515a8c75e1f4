//! Stateful functions: `count`, `sigma`, `spread`, `rand`.
//!
//! `sigma` and `spread` return NaN for a value that isn't finite, and don't remember it.

use serde::{Deserialize, Serialize};

use super::function::{Body, Function, Outcome, Signature, function, invalid_arguments};
use super::rate::{Reading, Readings};
use super::{Env, LKind as K, LValue};

/// The state of an expression for one group. As in Kapacitor, two calls of the same function in an
/// expression share their state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FunctionState(Option<Box<Memory>>);

impl FunctionState {
    /// True if no stateful function has been called, as with most expressions.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The memory that the state owns beyond its own `size_of`.
    pub fn heap_bytes(&self) -> usize {
        self.0.as_deref().map_or(0, |memory| {
            // The nodes of a B-tree are about half full.
            let reading_bytes =
                |reading: &Reading| 2 * size_of::<(u64, Reading)>() + reading.heap_bytes();
            size_of_val(memory) + memory.readings.values().map(reading_bytes).sum::<usize>()
        })
    }

    pub(super) fn memory(&mut self) -> &mut Memory {
        self.0.get_or_insert_default()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Memory {
    count: i64,
    sigma: Running,
    range: Option<(f64, f64)>,
    random: Option<u64>,
    pub(super) readings: Readings,
}

/// The running mean and sum of squared deviations (Welford's algorithm).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Running {
    n: f64,
    mean: f64,
    squares: f64,
}

const FLOAT: &[Signature] = &[(&[K::Float], K::Float)];
const RAND: &[Signature] = &[(&[], K::Int), (&[K::Int], K::Int)];

pub(super) const ALL: &[Function] = &[
    function("count", &[(&[], K::Int)], Body::Stateful(|_, memory, _| Ok(count(memory)))),
    function("sigma", FLOAT, Body::Stateful(sigma)),
    function("spread", FLOAT, Body::Stateful(spread)),
    function("rand", RAND, Body::Stateful(|args, memory, env| Ok(random(args, memory, env)))),
];

fn count(memory: &mut Memory) -> LValue {
    memory.count = memory.count.wrapping_add(1);
    LValue::Int(memory.count)
}

fn sigma(args: &[LValue], memory: &mut Memory, _: &Env<'_>) -> Outcome {
    let [LValue::Float(x)] = args else { return Err(invalid_arguments()) };
    if !x.is_finite() {
        return Ok(LValue::Float(f64::NAN));
    }
    let run = &mut memory.sigma;
    // Saved state may hold NaN, and the squares of huge values overflow.
    if !run.squares.is_finite() {
        *run = Running::default();
    }
    run.n += 1.0;
    let delta = x - run.mean;
    run.mean += delta / run.n;
    run.squares += delta * (x - run.mean);
    let variance = if run.n > 1.0 { run.squares / (run.n - 1.0) } else { 0.0 };
    Ok(LValue::Float(if variance == 0.0 { 0.0 } else { (x - run.mean).abs() / variance.sqrt() }))
}

fn spread(args: &[LValue], memory: &mut Memory, _: &Env<'_>) -> Outcome {
    let [LValue::Float(x)] = args else { return Err(invalid_arguments()) };
    if !x.is_finite() {
        return Ok(LValue::Float(f64::NAN));
    }
    memory.range.take_if(|(min, max)| !min.is_finite() || !max.is_finite());
    let (min, max) = memory.range.get_or_insert((*x, *x));
    *min = min.min(*x);
    *max = max.max(*x);
    Ok(LValue::Float(*max - *min))
}

/// SplitMix64.
fn random(args: &[LValue], memory: &mut Memory, env: &Env<'_>) -> LValue {
    let mut bits = memory.random.unwrap_or(env.seed).wrapping_add(0x9e37_79b9_7f4a_7c15);
    memory.random = Some(bits);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^= bits >> 31;
    if let [LValue::Int(below)] = args {
        // As in the original, these are not errors: rand(0) is 0, and rand(-1) is any number.
        bits = bits.checked_rem(*below as u64).unwrap_or(0);
    }
    LValue::Int((bits & i64::MAX as u64) as i64)
}

//! Mathematical functions, with the special cases of Go's `math`.

use super::function::{Body, Function, Outcome, Signature, function, invalid_arguments};
use super::{LKind as K, LValue};

const BESSEL: &[Signature] = &[(&[K::Int, K::Float], K::Float)];

const fn unary(name: &'static str, body: fn(f64) -> f64) -> Function {
    function(name, &[(&[K::Float], K::Float)], Body::Float(body))
}

const fn binary(name: &'static str, body: fn(f64, f64) -> f64) -> Function {
    function(name, &[(&[K::Float, K::Float], K::Float)], Body::Floats(body))
}

pub(super) const ALL: &[Function] = &[
    unary("abs", f64::abs),
    unary("acos", libm::acos),
    unary("acosh", libm::acosh),
    unary("asin", libm::asin),
    unary("asinh", libm::asinh),
    unary("atan", libm::atan),
    binary("atan2", libm::atan2),
    unary("atanh", libm::atanh),
    unary("cbrt", libm::cbrt),
    unary("ceil", f64::ceil),
    unary("cos", libm::cos),
    unary("cosh", libm::cosh),
    unary("erf", libm::erf),
    unary("erfc", libm::erfc),
    unary("exp", libm::exp),
    unary("exp2", libm::exp2),
    unary("expm1", libm::expm1),
    unary("floor", f64::floor),
    unary("gamma", libm::tgamma),
    binary("hypot", libm::hypot),
    unary("j0", libm::j0),
    unary("j1", libm::j1),
    function("jn", BESSEL, Body::Bessel(libm::jn)),
    unary("log", libm::log),
    unary("log10", |x| log2(x) * std::f64::consts::LOG10_2),
    unary("log1p", libm::log1p),
    unary("log2", log2),
    unary("logb", logb),
    binary("max", max),
    binary("min", |x, y| -max(-x, -y)),
    binary("mod", libm::fmod),
    binary("pow", libm::pow),
    function("pow10", &[(&[K::Int], K::Float)], Body::Pure(pow10)),
    unary("sin", libm::sin),
    unary("sinh", libm::sinh),
    unary("sqrt", f64::sqrt),
    unary("tan", libm::tan),
    unary("tanh", libm::tanh),
    unary("trunc", f64::trunc),
    unary("y0", libm::y0),
    unary("y1", libm::y1),
    function("yn", BESSEL, Body::Bessel(libm::yn)),
];

/// Exact for powers of two.
fn log2(x: f64) -> f64 {
    let (fraction, exponent) = libm::frexp(x);
    if fraction == 0.5 {
        return f64::from(exponent - 1);
    }
    libm::log(fraction) * std::f64::consts::LOG2_E + f64::from(exponent)
}

fn logb(x: f64) -> f64 {
    if x == 0.0 {
        f64::NEG_INFINITY
    } else if x.is_nan() || x.is_infinite() {
        x * x
    } else {
        f64::from(libm::ilogb(x))
    }
}

/// Infinity wins over NaN, NaN wins over other numbers, and 0 is greater than -0.
fn max(x: f64, y: f64) -> f64 {
    if x == f64::INFINITY || y == f64::INFINITY {
        f64::INFINITY
    } else if x.is_nan() || y.is_nan() {
        f64::NAN
    } else {
        std::cmp::max_by(x, y, f64::total_cmp)
    }
}

/// Returns the double nearest to 10ⁿ.
fn pow10(args: &[LValue]) -> Outcome {
    let [LValue::Int(n)] = args else { return Err(invalid_arguments()) };
    Ok(LValue::Float(format!("1e{n}").parse().expect("any exponent is valid")))
}

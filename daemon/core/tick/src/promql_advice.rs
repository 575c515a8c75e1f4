//! Advice for names from PromQL and other languages.

/// Returns the way to write in TICKscript what PromQL calls `name`.
pub(crate) fn for_promql(name: &str) -> Option<String> {
    let advice = match name {
        "rate" | "irate" => r#"use rate("field") in a lambda"#,
        "increase" => r#"use increaseOver("field", 5m) in a lambda"#,
        "delta" | "idelta" => r#"use rate("field") in a lambda, or chain |difference('field')"#,
        "deriv" => "chain |derivative('field')",
        "predict_linear" => r#"use forecastOver("field", 1h, 4h) in a lambda"#,
        "absent" | "absent_over_time" => "chain |deadman(0.0, 5m)",
        "changes" => "chain |changeDetect('field')",
        "by" | "without" => "use .groupBy('tag') on |from()",
        "avg" | "avg_over_time" | "avgOver" | "mean" => {
            r#"use meanOver("field", 5m) in a lambda, or chain |mean('field') to a |window()"#
        }
        "quantile" | "quantile_over_time" => "chain |percentile('field', 95.0) to a |window()",
        "topk" => "chain |top(3, 'field') to a |window()",
        "bottomk" => "chain |bottom(3, 'field') to a |window()",
        "clamp_min" => r#"use max("field", 0.0) in a lambda"#,
        "clamp_max" => r#"use min("field", 100.0) in a lambda"#,
        "sum" => r#"use sumOver("field", 5m) in a lambda, or chain |sum('field') to a |window()"#,
        "round" => r#"use floor("field" + 0.5) in a lambda"#,
        "ln" => r#"use log("field") in a lambda"#,
        _ => {
            let function = name.strip_suffix("_over_time")?;
            if ["min", "max", "sum", "count"].contains(&function) {
                return Some(format!(r#"use {function}Over("field", 5m) in a lambda"#));
            }
            let is_known = ["last", "stddev"].contains(&function);
            return is_known.then(|| format!("chain |{function}('field') to a |window()"));
        }
    };
    Some(advice.to_owned())
}

//! The advice for common mistakes.

use super::*;

#[test]
fn a_mistake_in_a_script_is_refused_with_advice() {
    for (nodes, advice) in [
        ("|where(lambda: idle < 10)", r#"(a field or tag needs double quotes: "idle")"#),
        ("|where(lambda: 'idle' < 10)", r#"(a field needs double quotes: "idle")"#),
        ("|where(lambda: rate('n') > 1)", r#"such as rate("requests", 5m)"#),
        ("|where(lambda: irate(\"n\") > 1)", r#"(use rate("field") in a lambda)"#),
        ("|where(lambda: max_over_time(\"n\") > 1)", r#"(use maxOver("field", 5m) in a lambda)"#),
        ("|predict_linear('v', 4h)", r#"(use forecastOver("field", 1h, 4h) in a lambda)"#),
        ("|avg('v')", "or chain |mean('field') to a |window())"),
        (".by('host')", "(use .groupBy('tag') on |from())"),
        ("|forecast('v', 4h)", "cannot Forecast stream edge (chain it to a |window())"),
        ("|alert().for(30m).for(1m)", "use a second |alert() for a different duration"),
        ("|window().period(1h)|forecast('v', -4h)", "must not be negative"),
        ("|where(lambda: mean(\"n\") > 1)", "or chain |mean('field') to a |window())"),
        ("|where(lambda: sum(\"n\") > 1)", "or chain |sum('field') to a |window())"),
        ("|where(lambda: round(\"n\") > 1)", r#"(use floor("field" + 0.5) in a lambda)"#),
        ("|where(lambda: rate(\"n\", 5) > 1)", r#"such as rate("requests", 5m)"#),
        ("|alert().for(600)", "(write 600s)"),
        ("|alert().for(-1m)", "the duration of for must not be negative"),
    ] {
        let error = run(&format!("stream|from(){nodes}"), &[]);
        assert!(error.trim_end().ends_with(advice), "{nodes}: {error}");
    }
}

#[test]
fn an_error_at_run_time_names_the_line_and_the_field() {
    for (node, advice) in [
        (r#"where(lambda: "valeu" > 1)"#, r#""valeu" is missing value (did you mean "value"?)"#),
        (r#"alert().crit(lambda: "load" > 1)"#, "is missing value (the point has state, value)"),
        (
            r#"eval(lambda: "state" * "value").as('x')"#,
            r#"("state" is a string, "value" is an integer)"#,
        ),
        (r#"where(lambda: "code" >= 500)"#, r#"("code" is a tag, which is always a string)"#),
        (r#"eval(lambda: rate("valeu")).as('x')"#, r#"(did you mean "value"?)"#),
        (r#"eval(lambda: abs(float("valeu"))).as('x')"#, r#"(did you mean "value"?)"#),
        (r#"where(lambda: "valeu")"#, r#"(did you mean "value"?)"#),
        (r#"where(lambda: "code" == "up")"#, "; a string needs single quotes: 'up')"),
        ("mean('valeu')", r#"cannot aggregate (did you mean "value"?)"#),
        ("mean('state')", r#"cannot apply mean to string field "state""#),
    ] {
        let log =
            run(&format!("stream\n|from()\n|{node}"), &["m,code=200 value=1i,state=\"up\" 1"]);
        assert!(log.contains(" line 3: ") && log.trim_end().ends_with(advice), "{node}: {log}");
    }
    let log = run("stream|from()|alert()\n.crit(lambda: \"v\" > 1)", &["m w=1 1"]);
    assert!(log.contains(" line 2: "), "the line of the lambda: {log}");
}

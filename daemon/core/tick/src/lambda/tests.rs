//! Tables of expressions, one per family.

mod functions;

use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use model::{Fields, Tags, Value};
use proptest::prelude::*;

use super::*;
use crate::limit::Work;
use crate::parse_lambda;

const NOW: Time = Time(1_500_000_000_000_000_000);

/// Fields and tags every table refers to.
fn point() -> (Fields, Tags) {
    let fields = [
        ("f", 2.75.into()),
        ("i", 3i64.into()),
        ("b", true.into()),
        ("s", "Hello World".into()),
        ("zero", 0i64.into()),
        ("both", 1i64.into()),
        ("nil", Value::Nil),
    ];
    let tags = [("host", "h1"), ("both", "x")];
    (
        fields.into_iter().map(|(k, v): (&str, Value)| (k.into(), v)).collect(),
        tags.into_iter().map(|(k, v)| (k.into(), v.into())).collect(),
    )
}

pub(super) fn run(text: &str, expected: Expected) -> Result<LValue, String> {
    let lambda = parse_lambda(text).map_err(|e| format!("{text}: {e:?}"))?;
    let compiled = Compiled::new(&lambda, expected).map_err(|e| e.to_string())?;
    let (fields, tags) = point();
    let zone = TimeZone::fixed(jiff::tz::offset(2));
    let env = Env { now: NOW, zone: &zone, seed: 7, work: &Work::default() };
    let scope = PointScope { fields: &fields, tags: &tags, time: NOW };
    let value =
        compiled.eval(&mut FunctionState::default(), &scope, &env).map_err(|e| e.to_string());
    // The fast path for conditions must agree.
    let env = Env { work: &Work::default(), ..env };
    let truth =
        compiled.test(&mut FunctionState::default(), &scope, &env).map_err(|e| e.to_string());
    match &value {
        Ok(LValue::Bool(expect)) => assert_eq!(truth, Ok(*expect), "{text}"),
        Ok(_) => assert!(truth.is_err(), "{text}"),
        Err(expect) if compiled.is_condition => assert_eq!(truth, Err(expect.clone()), "{text}"),
        Err(_) => {}
    }
    value
}

/// Formats a result: `f1.5`, `i3`, `d90s`, `t…`; strings and booleans have no prefix.
pub(super) fn shown(value: &LValue) -> String {
    match value {
        LValue::Float(f) => format!("f{}", model::format_float(*f)),
        LValue::Int(i) => format!("i{i}"),
        LValue::Duration(d) => format!("d{d}"),
        LValue::Bool(b) => b.to_string(),
        LValue::Str(s) => s.to_string(),
        LValue::Time(t) => format!("t{t}"),
        LValue::Regex(r) => format!("{r:?}"),
        LValue::Missing => "missing".to_owned(),
    }
}

fn check(cases: &[(&str, &str)]) {
    for (text, expect) in cases {
        let got = run(text, Expected::Raw).map_or_else(|e| format!("! {e}"), |v| shown(&v));
        assert_eq!(&got, expect, "{text}");
    }
}

#[test]
fn operators_accept_matching_types() {
    check(&[
        ("1 + 2 * 3", "i7"),
        ("-7 / 2", "i-3"),
        ("7 % -3", "i1"),
        ("9223372036854775807 + 1", "i-9223372036854775808"),
        ("1.5 / 0.0", "f+Inf"),
        ("0.0 / 0.0 == 0.0 / 0.0", "false"),
        ("\"i\" > 2.5", "true"),
        ("2 == 2.0", "true"),
        ("\"f\" >= 2.75 AND \"f\" <= 2.75", "true"),
        ("'a' + 'b' < 'b'", "true"),
        ("\"s\" =~ /^Hello/", "true"),
        ("\"s\" !~ /o/", "false"),
        ("!(\"b\" == FALSE)", "true"),
        ("1m + 30s", "d90s"),
        ("1m - 90s", "d-30s"),
        ("1s * 1.5", "d1500ms"),
        ("2 * 10s", "d20s"),
        ("1m / 0.5", "d2m"),
        ("1h / 7m", "i8"),
        ("-5s < 0s", "true"),
        ("\"host\" + '!'", "h1!"),
        ("\"time\"", "t2017-07-14T02:40:00Z"),
        ("FALSE AND 1 / \"zero\" > 0", "false"),
        ("TRUE OR \"gone\" > 1.0", "true"),
    ]);
}

#[test]
fn a_side_that_is_not_evaluated_is_still_type_checked() {
    let gone =
        "! Cannot call function \"strHasPrefix\" argument \"gone\" is missing, values in scope are";
    for (text, expect) in [
        ("FALSE AND strHasPrefix(\"gone\", 'a')", gone),
        (
            "TRUE OR if(strHasPrefix(\"gone\", 'a'), TRUE, TRUE)",
            "! Failed to handle 1 argument: Cannot",
        ),
        ("FALSE AND \"time\"", "! mismatched type to binary operator. got boolean AND time."),
        ("FALSE AND unheard(1)", "! undefined function: \"unheard\""),
        ("FALSE AND strHasPrefix(\"gone\", 'a') == TRUE", "false"),
    ] {
        let got = run(text, Expected::Raw).map_or_else(|e| format!("! {e}"), |v| shown(&v));
        assert!(got.starts_with(expect), "{text}: {got}");
    }
}

#[test]
fn a_type_error_leaves_the_state_unchanged() {
    let lambda = parse_lambda("spread(\"f\") + abs(\"g\") > 1.0").expect("parses");
    let compiled = Compiled::new(&lambda, Expected::Bool).expect("compiles");
    let mut state = FunctionState::default();
    let tags = Tags::default();
    let zone = TimeZone::UTC;
    let env = Env { now: Time(0), zone: &zone, seed: 0, work: &Work::default() };
    let mut judge = |f: f64, g: Option<f64>| {
        let f = ("f".into(), Value::Float(f));
        let g = g.map(|g| ("g".into(), Value::Float(g)));
        let fields: Fields = std::iter::once(f).chain(g).collect();
        let scope = PointScope { fields: &fields, tags: &tags, time: Time(0) };
        compiled.test(&mut state, &scope, &env).ok()
    };
    assert_eq!(judge(0.0, Some(0.0)), Some(false));
    assert_eq!(judge(100.0, None), None);
    assert_eq!(judge(0.5, Some(0.0)), Some(false));
}

#[test]
fn a_name_of_a_field_and_a_tag_fails_where_it_is_not_evaluated_too() {
    let fields: Fields = [("x".into(), Value::Int(1))].into_iter().collect();
    let tags: Tags = [("x".into(), "t".into())].into_iter().collect();
    let scope = PointScope { fields: &fields, tags: &tags, time: Time(0) };
    let zone = TimeZone::UTC;
    let env = Env { now: Time(0), zone: &zone, seed: 0, work: &Work::default() };
    for text in ["FALSE AND \"x\" > 1", "TRUE OR \"x\" > 1", "isPresent(\"y\") AND \"x\" > 1"] {
        let lambda = parse_lambda(text).expect("parses");
        let compiled = Compiled::new(&lambda, Expected::Bool).expect("compiles");
        let error = compiled.test(&mut FunctionState::default(), &scope, &env).expect_err(text);
        assert_eq!(error.to_string(), "cannot have field and tags with same name \"x\"");
    }
}

#[test]
fn arithmetic_with_an_integer_and_a_float_gives_a_float() {
    check(&[
        ("\"i\" + \"f\"", "f5.75"),
        ("2.5 - 1", "f1.5"),
        ("7 / 2.0", "f3.5"),
        ("1.0 * 7 / 2", "f3.5"),
    ]);
}

#[test]
fn type_errors_match_kapacitor() {
    check(&[
        (
            "'x' > 1",
            "! mismatched type to binary operator. got string > int. see bool(), int(), float(), string(), duration() \
             (a field needs double quotes: \"x\")",
        ),
        ("1 < \"i\" < 3", "! invalid comparison operator < for type boolean"),
        ("1 =~ /x/", "! invalid comparison operator =~ for type int"),
        ("5.0 % 2.0", "! invalid math operator % for type float"),
        (
            "\"i\" % \"f\"",
            "! mismatched type to binary operator. got int % float. see bool(), int(), float(), string(), duration()",
        ),
        (
            "\"b\" AND \"i\"",
            "! mismatched type to binary operator. got boolean AND int. see bool(), int(), float(), string(), duration()",
        ),
        (
            "!\"b\" AND \"i\"",
            "! mismatched type to binary operator. got boolean AND int. see bool(), int(), float(), string(), duration()",
        ),
        ("\"gone\" > 1.0", "! left reference value \"gone\" is missing value"),
        ("1.0 < \"gone\"", "! right reference value \"gone\" is missing value"),
        ("\"gone\" > 1.0 OR \"i\" == 3", "! left reference value \"gone\" is missing value"),
        ("-\"gone\"", "! reference \"gone\" is missing value"),
        ("\"gone\"", "! missing value: \"gone\""),
        ("\"nil\"", "! missing value: \"nil\""),
        ("-\"s\"", "! invalid math operator - for type string"),
        ("!\"i\"", "! invalid logical operator ! for type int"),
        ("1 / \"zero\"", "! runtime error: integer divide by zero"),
        ("\"i\" % \"zero\"", "! runtime error: integer divide by zero"),
        ("1h / \"zero\"", "! runtime error: integer divide by zero"),
        ("\"both\" == 1", "! cannot have field and tags with same name \"both\""),
        ("cuberoot(\"f\")", "! undefined function: \"cuberoot\""),
        (
            "sqrt(\"i\")",
            "! Cannot call function \"sqrt\" with args (\"i\": int), available signatures are [(float)].",
        ),
        (
            "pow(2, 3)",
            "! Cannot call function \"pow\" with args (2: int,3: int), available signatures are [(float,float)].",
        ),
        (
            "sqrt(\"gone\")",
            "! Cannot call function \"sqrt\" argument \"gone\" is missing, values in scope are [\"b\", \"both\", \"both\", \"f\", \"host\", \"i\", \"nil\", \"s\", \"zero\"]",
        ),
        (
            "sqrt(1 +\n  \"i\")",
            "! Cannot call function \"sqrt\" with args (1 + \"i\": int), available signatures are [(float)].",
        ),
        ("bool(2)", "! error calling \"bool\": cannot convert 2 to boolean"),
        (
            "sqrt(float('four'))",
            "! Failed to handle 1 argument: error calling \"float\": strconv.ParseFloat: parsing \"four\": invalid syntax",
        ),
        ("x > 1", "! unknown identifier \"x\""),
    ]);
    let refused = |text, expected| run(text, expected).expect_err(text);
    assert_eq!(
        refused("\"i\"", Expected::Bool),
        "TypeGuard: expression returned unexpected type int, expected boolean"
    );
    assert_eq!(refused("\"time\"", Expected::Any), "expression returned unexpected type time");
}

#[test]
fn conversions_follow_go() {
    check(&[
        ("bool('T')", "true"),
        ("bool(0)", "false"),
        ("bool(1.0)", "true"),
        (
            "bool('no')",
            "! error calling \"bool\": strconv.ParseBool: parsing \"no\": invalid syntax",
        ),
        ("bool(0.5)", "! error calling \"bool\": cannot convert 0.5 to boolean"),
        ("int(-2.999)", "i-2"),
        ("int('42')", "i42"),
        ("int(TRUE)", "i1"),
        (
            "int('4.0')",
            "! error calling \"int\": strconv.ParseInt: parsing \"4.0\": invalid syntax",
        ),
        ("int(float('nan'))", "i-9223372036854775808"),
        ("float('-1e3')", "f-1000"),
        ("float('inf')", "f+Inf"),
        ("float(7)", "f7"),
        ("string(float('1e21'))", "1000000000000000000000"),
        ("string(0.1)", "0.1"),
        ("string(log(0.0))", "-Inf"),
        ("string(3661s)", "3661s"),
        ("string(14d)", "2w"),
        ("string(TRUE)", "true"),
        ("duration(90s)", "d90s"),
        ("duration(\"i\", 1s)", "d3s"),
        ("duration(1.5, 1m)", "d90s"),
        ("duration('1h30m', 1s)", "d90m"),
        ("duration('5y', 1s)", "! error calling \"duration\": invalid duration string \"5y\""),
    ]);
}

/// Hostile expressions must fail before they exhaust the memory.
#[test]
fn texts_that_grow_without_end_are_errors() {
    let ones = "$1".repeat(6_000);
    let names = "a$0${0}".repeat(3_000);
    let regex_replace = |text: &str, by: &str| format!("regexReplace(/(.*)/, {text}, '{by}')");
    let once = regex_replace("\"s\"", &ones);
    for text in [
        regex_replace(&once, &ones),
        regex_replace(&once, &names),
        format!("strReplace({once}, '', '{}', -1)", "x".repeat(100)),
        [&*once; 20].join(" + "),
    ] {
        let error = run(&text, Expected::Any).expect_err("too long");
        assert!(error.ends_with("the resulting string exceeds 1 MiB"), "{error}");
    }
    check(&[
        ("strLength(regexReplace(/(.)(.)/, 'abcd', '$$1$2$$$x'))", "i8"),
        ("regexReplace(/(.)(.)/, 'abcd', '$$1$2$$$x')", "$1b$$1d$"),
        ("regexReplace(/x/, 'ü', 'y')", "ü"),
        ("regexReplace(/b/, 'abc', 'ü$')", "aü$c"),
    ]);
}

#[test]
fn time_parts_use_the_members_zone() {
    // 2017-07-14 is a Friday; the zone of the tests is two hours east.
    check(&[
        ("unixNano(\"time\")", "i1500000000000000000"),
        ("unixNano(now()) == unixNano(\"time\")", "true"),
        ("minute(\"time\")", "i40"),
        ("hour(\"time\")", "i4"),
        ("weekday(\"time\")", "i5"),
        ("day(\"time\")", "i14"),
        ("month(\"time\")", "i7"),
        ("year(\"time\")", "i2017"),
    ]);
}

#[test]
fn is_present_and_if_work() {
    check(&[
        ("isPresent(\"gone\")", "false"),
        ("isPresent(\"i\")", "true"),
        ("isPresent(\"gone\") AND \"gone\" > 1.0", "false"),
        ("if(\"b\", 1, 2)", "i1"),
        ("if(FALSE, 1s, 2s)", "d2s"),
        (
            "if(TRUE, 1, 2.0)",
            "! Cannot call function \"if\" with args (TRUE: boolean,1: int,2.0: float), available signatures are [(boolean,boolean,boolean), (boolean,duration,duration), (boolean,float,float), (boolean,int,int), (boolean,regex,regex), (boolean,string,string), (boolean,time,time)].",
        ),
    ]);
}

fn series(text: &str, values: &[f64]) -> Vec<String> {
    let compiled =
        Compiled::new(&parse_lambda(text).expect("valid"), Expected::Any).expect("valid");
    assert!(compiled.is_stateful());
    let env = Env { now: NOW, zone: &TimeZone::UTC, seed: 7, work: &Work::default() };
    let mut state = FunctionState::default();
    let mut results = Vec::new();
    for v in values {
        let fields = [("v".into(), (*v).into())].into_iter().collect();
        let scope = PointScope { fields: &fields, tags: &Tags::empty(), time: NOW };
        results.push(shown(&compiled.eval(&mut state, &scope, &env).expect("valid")));
    }
    results
}

#[test]
fn stateful_functions_keep_state() {
    assert_eq!(series("count()", &[5.0, 5.0]), ["i1", "i2"]);
    assert_eq!(series("spread(\"v\")", &[1.0, 2.0, 10.0, 3.0]), ["f0", "f1", "f9", "f9"]);
    assert_eq!(series("sigma(\"v\")", &[1.0, 1.0, 1.0]), ["f0", "f0", "f0"]);
    assert_eq!(series("sigma(\"v\") > 0.7", &[1.0, 2.0]), ["false", "true"]);
    assert_eq!(series("\"v\" > 1.5 AND count() > 1", &[1.0, 2.0, 3.0]), ["false", "false", "true"]);
    assert_eq!(series("rand(1) + rand(0)", &[1.0]), ["i0"]);
    assert_eq!(
        series("rand() >= 0 AND rand(10) < 10 AND rand(-1) >= 0", &[1.0, 2.0]),
        ["true", "true"]
    );
    assert_eq!(series("spread(\"v\") - spread(2.0 * \"v\")", &[1.0, 2.0]), ["f-1", "f-2"]);
}

#[test]
fn an_inlined_lambda_keeps_one_state_for_all_groups() {
    use crate::ast::{Expr, ExprKind};
    let inner = parse_lambda("count()").expect("valid").expr;
    let kind = ExprKind::Lambda(inner);
    let expr =
        Expr { pos: crate::ast::Pos::default(), kind, comment: None, parens: false, depth: 2 };
    let compiled = Compiled::new(&Lambda { expr: Arc::new(expr) }, Expected::Any).expect("valid");
    let env = Env { now: NOW, zone: &TimeZone::UTC, seed: 7, work: &Work::default() };
    for n in 1..4 {
        let value = compiled.eval(&mut FunctionState::default(), &Event, &env).expect("valid");
        assert_eq!(value, LValue::Int(n));
    }
}

struct Event;

impl Scope for Event {
    fn lookup(&self, _: &str) -> Found<'_> {
        Found::Missing
    }
    fn time(&self) -> Option<Time> {
        None
    }
    fn names(&self) -> Vec<String> {
        Vec::new()
    }
    fn call(&self, function: &str) -> Option<LValue> {
        match function {
            "changed" => Some(LValue::Bool(true)),
            "level" => Some(LValue::Int(3)),
            _ => None,
        }
    }
}

#[test]
fn a_context_can_add_names() {
    let extra = Extra {
        functions: &[("changed", LKind::Bool), ("level", LKind::Int)],
        constants: &[("WARNING", 2)],
    };
    let lambda = parse_lambda("changed() == TRUE AND level() >= WARNING").expect("valid");
    let compiled = Compiled::with_extra(&lambda, Expected::Bool, extra).expect("valid");
    let env = Env { now: NOW, zone: &TimeZone::UTC, seed: 7, work: &Work::default() };
    assert_eq!(compiled.test(&mut FunctionState::default(), &Event, &env), Ok(true));
    assert_eq!(
        Compiled::new(&lambda, Expected::Bool).map(|_| ()),
        Err(CompileError("undefined function: \"changed\"".to_owned()))
    );
}

#[test]
fn references_are_listed_once() {
    let lambda = parse_lambda("\"b\" > 1 AND \"a\" > 2 AND \"b\" > 3").expect("valid");
    let compiled = Compiled::new(&lambda, Expected::Bool).expect("valid");
    assert_eq!(compiled.references(), ["a".into(), "b".into()]);
    assert!(!compiled.is_stateful());
}

/// All functions of Kapacitor, with how many signatures each has.
const KNOWN: &str = "abs acos acosh asin asinh atan atan2 atanh bool*4 cbrt ceil cos cosh count day \
    duration*4 erf erfc exp exp2 expm1 float*4 floor gamma hour humanBytes*2 hypot if*7 int*4 \
    isPresent*5 j0 j1 jn log log10 log1p log2 logb max min minute mod month now pow pow10 rand*2 \
    regexReplace sigma sin sinh spread sqrt strContains strContainsAny strCount strHasPrefix \
    strHasSuffix strIndex strIndexAny strLastIndex strLastIndexAny strLength strReplace \
    strSubstring strToLower strToUpper strTrim strTrimLeft strTrimPrefix strTrimRight strTrimSpace \
    strTrimSuffix string*5 tan tanh trunc unixNano weekday y0 y1 year yn";

fn function_names() -> Vec<&'static str> {
    let mut names: Vec<_> = function::all().map(|function| function.name).collect();
    names.sort_unstable();
    names
}

#[test]
fn every_function_of_kapacitor_is_known() {
    // The original lacks these.
    let mut names = BTreeSet::from(["rate"]);
    names.extend(aggregate::ALL.iter().map(|function| function.name));
    for word in KNOWN.split_whitespace() {
        let (name, count) = word.split_once('*').unwrap_or((word, "1"));
        let found = function::all().find(|known| known.name == name);
        let found = found.unwrap_or_else(|| panic!("{name} is unknown"));
        assert_eq!(found.signatures.len().to_string(), count, "{name}");
        names.insert(name);
    }
    assert_eq!(names.into_iter().collect::<Vec<_>>(), function_names());
}

fn expressions() -> impl Strategy<Value = String> {
    let leaf = prop::sample::select(vec![
        "1",
        "0",
        "-1",
        "2.5",
        "1e300",
        "'x'",
        "''",
        "TRUE",
        "5m",
        "0s",
        "/a*/",
        "\"f\"",
        "\"i\"",
        "\"s\"",
        "\"b\"",
        "\"gone\"",
        "\"time\"",
        "\"both\"",
        "count()",
        "now()",
        "9223372036854775807",
    ]);
    leaf.prop_map(str::to_owned).prop_recursive(4, 40, 4, |inner| {
        let operator = prop::sample::select(vec![
            "+", "-", "*", "/", "%", "==", "!=", "<", ">=", "AND", "OR", "=~", "!~",
        ]);
        let function = prop::sample::select(function_names());
        prop_oneof![
            (inner.clone(), operator, inner.clone())
                .prop_map(|(l, op, r)| format!("({l} {op} {r})")),
            (function, prop::collection::vec(inner.clone(), 0..5))
                .prop_map(|(name, args)| format!("{name}({})", args.join(", "))),
            inner.prop_map(|operand| format!("!{operand}")),
        ]
    })
}

proptest! {
    #[test]
    fn any_expression_ends_in_a_value_or_an_error(text in expressions()) {
        let _ = run(&text, Expected::Any);
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "only a new thread can have a small stack")]
fn deep_expressions_need_little_stack() {
    let nested =
        |(open, close): (&str, &str)| format!("{}\"f\"{}", open.repeat(90), close.repeat(90));
    let mut texts = [("abs(", ")"), ("-(", ")"), ("1.0 + (", ")"), ("if(TRUE, 1.0, ", ")")]
        .map(nested)
        .to_vec();
    texts.push(format!("\"f\"{}", " + 1.0".repeat(crate::ast::MAX_DEPTH as usize - 10)));
    for text in texts {
        let on_a_small_stack = std::thread::Builder::new().stack_size(1 << 20);
        let run = move || run(&text, Expected::Any).map(|_| ());
        let result = on_a_small_stack.spawn(run).expect("a thread").join().expect("no overflow");
        assert_eq!(result, Ok(()));
    }
}

#[test]
fn every_function_is_documented() {
    let page = include_str!("../../../../../docs/tickscript.md");
    let names = function_names().into_iter();
    let missing: Vec<_> = names.filter(|name| !page.contains(&format!("`{name}"))).collect();
    assert!(missing.is_empty(), "docs/tickscript.md does not name {missing:?}");
}

//! Texts that are costly to parse are refused, and ordinary ones are not.

use serde_yaml::Value;

use super::*;

#[test]
fn costly_texts_are_refused() {
    let repeated = |value: &str| format!("a: &a {value}\nb: [{}]", "*a,".repeat(10_000));
    let long = "x".repeat(30_000);
    let doubled: String = (1..40).map(|n| format!("- &a{n} [*a{0}, *a{0}]\n", n - 1)).collect();
    for (text, expect) in [
        (repeated(&long), "aliases"),
        (repeated(&format!("{{? {long}}}")), "aliases"),
        (repeated(&format!("!{long} x")), "aliases"),
        (repeated(&format!("0.{}", "1".repeat(30_000))), "aliases"),
        (repeated(&format!("[{}]", "[],".repeat(1_000))), "aliases"),
        (format!("- &a0 x\n{doubled}"), "aliases"),
        (format!("first: 1\n---\n{}", repeated(&long)), "aliases"),
        // After an anchor is redefined, serde_yaml confuses it with the next one.
        (format!("[&a x, &a y, &b {long}, {}]", "*a,".repeat(10_000)), "aliases"),
        (format!("%TAG !a! !{long}\n--- [{}]", "!a!b x,".repeat(10_000)), "%TAG"),
        ("[".repeat(30_000), "nested too deeply"),
        ("{a: ".repeat(30_000), "nested too deeply"),
        ("- ".repeat(30_000), "recursion limit"),
        ("&a [*a]".to_owned(), "aliases"),
        (format!("[{}]", "a,".repeat(200_000)), "too many values"),
        ("x".repeat(5 << 20), "larger than"),
    ] {
        let start: String = text.chars().take(30).collect();
        let single = parse::<Value>(&text, Limit::Definition).map(drop);
        for result in [single, parse_all(&text, Limit::Definition).map(drop)] {
            let error = result.expect_err(&start).to_string();
            assert!(error.contains(expect), "{start}: {error}");
        }
    }
}

#[test]
fn ordinary_texts_are_parsed_as_without_limits() {
    let script = "|\n  stream|alert().message('{{ index .Tags \"host\" }} [1] #2') // it's\n";
    for text in [
        String::new(),
        "~".to_owned(),
        "{a, b, c}".to_owned(),
        "[1, -1, 1.5, true, null, !tag x, !!str 1]".to_owned(),
        format!("- &a {}\n{}", "x".repeat(2_000), "- {name: a-task, script: *a}\n".repeat(20)),
        format!("- {script}").repeat(1_000),
        format!("[{}]", r#"{"a":["]",'[x]'],"b":{}},"#.repeat(1_000)),
    ] {
        let expect: Value = serde_yaml::from_str(&text).expect("YAML");
        assert_eq!(parse::<Value>(&text, Limit::Definition).expect("within the limits"), expect);
    }
}

#[test]
fn empty_documents_and_line_endings_make_no_difference() {
    let clean: Value = parse("a: 1\nb: x\n", Limit::Definition).expect("valid");
    for text in [
        "---\na: 1\nb: x\n---\n",
        "a: 1\nb: x\n...\n",
        "---\n# header\n---\na: 1\nb: x\n---\n# the end\n",
        "a: 1 \r\nb: x\t\r\n\r\n",
    ] {
        assert_eq!(parse::<Value>(text, Limit::Definition).as_ref(), Ok(&clean), "{text}");
    }
}

#[test]
fn an_error_names_an_invisible_character_or_a_second_document() {
    for (text, expected) in [
        ("a:\n\tb: 1\n", "found a tab at line 2"),
        ("a:\u{a0}1\nb: 2\n", "found a no-break space at line 1 column 3"),
        ("a: 1\n---\na: 2\n", "several YAML documents"),
    ] {
        let error = parse::<Value>(text, Limit::Definition).expect_err(text);
        assert!(error.message.contains(expected), "{text}: {error}");
    }
}

#[test]
fn the_files_of_a_folder_are_limited_together() {
    let text = format!("a: &a {}\nb: [{}]", "x".repeat(30_000), "*a,".repeat(17));
    for (path, count, is_allowed) in
        [("a.yaml", 2, true), ("a.yaml", 40, false), ("a.tick", 40, true)]
    {
        let path = path.to_owned();
        let result = crate::folder::check_total_size(vec![(&path, &text); count]);
        assert_eq!(result.is_ok(), is_allowed, "{count} of {path}");
    }
}

/// Compares with the parser, for all short combinations of what could hide a bracket.
#[test]
fn no_open_bracket_is_overlooked() {
    const PIECES: [&str; 17] = [
        "a",
        " ",
        "\n",
        "\u{85}",
        "\n\u{feff}",
        "'",
        "\"",
        "\\",
        "#",
        ":",
        "?",
        "&a",
        "!",
        "!<",
        "]",
        "']'",
        ",",
    ];
    const ENDS: [&str; 6] = ["", "]'", "]\"", "]\n", "]\u{2028}", "]> a"];
    let extend = |start: String| PIECES.map(|piece| format!("{start}{piece}"));
    let starts = extend(String::new()).into_iter().flat_map(extend).flat_map(extend);
    // The parser takes `[?]` for an open list, although its scanner has closed it.
    let is_ignored = |c: char| c.is_whitespace() || c == '#' || c == BYTE_ORDER_MARK;
    let skips_bracket = |item: &str| item.replace(is_ignored, "").contains("?]");
    let mut valid = 0;
    for item in starts.flat_map(|start| ENDS.map(|end| format!("{start}{end}"))) {
        let text = format!("[{item},[[[[innermost]]]]]");
        let Ok(Value::Sequence(items)) = serde_yaml::from_str(&text) else { continue };
        if items.last().is_some_and(Value::is_sequence) && !skips_bracket(&item) {
            valid += 1;
            assert!(brackets::max_open(&text) >= 5, "{text:?}");
        }
    }
    assert!(valid > 1_000, "{valid}");
}

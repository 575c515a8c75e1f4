//! `docs/testing-rules.md` matches what the command does.

use std::path::Path;

use super::{root, run};
use crate::kapacitor::test::suite::Suite;

/// A reader who follows the page gets the output that it shows.
#[test]
fn the_page_of_the_docs_can_be_followed() {
    let file = root().join("docs/testing-rules.md");
    let page = std::fs::read_to_string(&file).expect("the page");
    let folder = tempfile::tempdir().expect("a folder");
    let mut said = String::new();
    let mut fresh = String::new();
    let mut rest = &*page;
    while let Some((before, block)) = rest.split_once("\n```") {
        let (kind, block) = block.split_once('\n').expect("a line");
        let (block, after) = block.split_once("```").expect("its end");
        fresh += before;
        fresh += "\n```";
        let mut shown = block.to_owned();
        match kind {
            "sh" => said = follow(folder.path(), block),
            "text" => shown.clone_from(&said),
            _ => {}
        }
        fresh.extend([kind, "\n", &*shown, "```"]);
        rest = after;
    }
    fresh += rest;
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(file, fresh).expect("written");
    } else {
        assert!(page == fresh, "run this test with UPDATE=1: the page differs from\n{said}");
    }
}

#[test]
fn the_examples_of_the_reference_are_valid() {
    let page = std::fs::read_to_string(root().join("docs/testing-rules.md")).expect("the page");
    assert!(page.contains("```yaml\n"), "the page has examples");
    for rest in page.split("```yaml\n").skip(1) {
        let (block, _) = rest.split_once("```").expect("its end");
        let suite = Suite::read(&format!("script: x\ntests:\n- name: x\n{block}"));
        assert!(suite.is_ok(), "{block}{suite:?}");
    }
}

#[test]
fn every_key_is_documented() {
    let page = std::fs::read_to_string(root().join("docs/testing-rules.md")).expect("the page");
    for file in ["zzzzzzzzzz: 1", "script: x\ntests:\n- zzzzzzzzzz: 1"] {
        let mistake = Suite::read(file).expect_err("an unknown key").text;
        let known: Vec<_> = mistake.split('`').skip(3).step_by(2).collect();
        assert!(known.len() > 5, "{mistake}");
        for key in known {
            assert!(page.contains(&format!("| `{key}` | ")), "the page does not explain {key}");
        }
    }
}

/// Executes a shell block of the page: writes files and runs `kapacitor`.
fn follow(folder: &Path, block: &str) -> String {
    let mut said = String::new();
    let mut lines = block.lines();
    while let Some(line) = lines.next() {
        let words: Vec<&str> = line.split(' ').collect();
        match &words[..] {
            ["cat", mode, name, "<<'END'"] => {
                let text: String = lines
                    .by_ref()
                    .take_while(|line| *line != "END")
                    .flat_map(|l| [l, "\n"])
                    .collect();
                let path = folder.join(name);
                let old = match *mode {
                    ">>" => std::fs::read_to_string(&path).expect("it is there"),
                    _ => String::new(),
                };
                std::fs::write(path, old + &text).expect("written");
            }
            ["kapacitor", words @ ..] => {
                let outcome = run(folder, words);
                assert!(outcome.code <= 1, "{line}: {}", outcome.err);
                said += &outcome.err.replace(&format!("{}/", folder.display()), "");
                said += &outcome.out;
            }
            _ => panic!("unknown command {line:?}"),
        }
    }
    said
}

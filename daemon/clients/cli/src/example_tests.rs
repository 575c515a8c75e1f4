//! Tests of `examples/company` and `examples/recipes`. Their guides quote them, their tests pass,
//! and the company's routes work for every rule of the library.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use client::folder::{TASKS, list, stem};
use serde_json::{Value as Json, json};

use crate::fake_member;

const EXAMPLE: &str = "examples/company";

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(file)
}

fn read(file: &str) -> String {
    std::fs::read_to_string(path(file)).expect(file)
}

/// A YAML file without its first line, which names its schema by a relative path.
fn read_content(file: &str) -> String {
    read(file).split_once('\n').expect(file).1.to_owned()
}

fn rules(folder: &str) -> Vec<String> {
    list(&path(folder), TASKS).into_iter().map(|file| stem(&file.expect("readable"))).collect()
}

/// What `kapacitor test` prints.
fn run_tests(path: &Path) -> String {
    let outcome = fake_member::run(&crate::KAPACITOR, &["test", &path.to_string_lossy()], &[]);
    outcome.out + &outcome.err
}

#[test]
fn the_guide_quotes_its_files_and_its_tests_pass() {
    let page = read("docs/notifications.md");
    let blocks = page.split("```").filter_map(|block| block.strip_prefix("yaml\n# "));
    let files: Vec<_> = blocks.filter_map(|block| block.split_once('\n')).collect();
    assert_eq!(files.len(), 7);
    for (name, text) in files {
        assert_eq!(read_content(&format!("{EXAMPLE}/{name}")), text, "{name}");
    }
    let said = run_tests(&path(EXAMPLE));
    assert!(said.contains("\n5 passed in "), "{said}");
}

#[test]
fn the_recipes_page_quotes_every_recipe_and_their_tests_pass() {
    let page = read("docs/recipes.md");
    let recipes = rules("examples/recipes");
    assert_eq!(page.matches("```js\n").count(), recipes.len());

    let said = run_tests(&path("examples/recipes"));
    assert!(said.starts_with("35 passed in "), "{said}");
    for recipe in recipes {
        let script = read(&format!("examples/recipes/tasks/{recipe}.tick"));
        let quote = format!("```js\n// tasks/{recipe}.tick\n{script}```");
        assert!(page.contains(&quote), "docs/recipes.md must contain:\n{quote}");
        let tests = path(&format!("examples/recipes/tests/{recipe}.test.yaml"));
        assert!(tests.is_file(), "{recipe} has no tests");
    }
}

#[test]
fn the_company_has_the_tasks_of_the_library_and_tunes_one() {
    assert_eq!(rules(EXAMPLE), rules("library"), "copy library/tasks to {EXAMPLE}");
    let task = |folder: &str, rule: &str| read_content(&format!("{folder}/tasks/{rule}.yaml"));
    let mut tuned = rules(EXAMPLE);
    tuned.retain(|rule| task(EXAMPLE, rule) != task("library", rule));
    assert_eq!(tuned, ["disk-full"]);
}

/// The tests of the library begin at night.
#[test]
fn each_rule_reaches_the_team_of_its_host_and_no_other() {
    for rule in rules("library") {
        let suite = read(&format!("library/tests/{rule}.test.yaml"));
        let suite: Json = serde_yaml::from_str(&suite).expect("YAML");
        let tests = suite["tests"].as_array().expect("a list");
        let is_critical = tests.iter().any(|test| test["alerts"].to_string().contains("CRITICAL"));
        for (team, chat) in [("db", "slack:#db"), ("web", "slack:#web"), ("new", "slack:#ops")] {
            let said = run_for_team(suite.clone(), &rule, team);
            let mut told: BTreeSet<&str> =
                said.lines().filter_map(|line| line.trim().strip_prefix("to: ")).collect();
            if team == "db" && is_critical {
                assert!(told.remove("pagerduty2"), "{rule} pages no one:\n{said}");
                // Only some of the incidents last long enough to escalate.
                told.remove("smtp:lead@example.com");
            }
            assert_eq!(told, [chat].into(), "{rule} for {team}:\n{said}");
        }
    }
}

/// Runs the tests of a rule with a team on all points. They expect nothing, so each message is
/// printed.
fn run_for_team(mut suite: Json, rule: &str, team: &str) -> String {
    suite["script"] = json!(path(EXAMPLE).join(format!("templates/{rule}.tick")));
    suite["handlers"] = json!([path(EXAMPLE).join("handlers")]);
    let tests = suite["tests"].as_array_mut().expect("a list");
    // Points from a file cannot get the tag, and an alert that none has arrived has no tags.
    tests.retain(|test| {
        test["alerts"].is_array()
            && test["points"][0].is_string()
            && test["vars"]["required"].is_null()
            && !test.to_string().contains("team=")
    });
    for test in tests {
        test["alerts"] = json!([]);
        test["until"] = json!("6h");
        for point in test["points"].as_array_mut().expect("a list") {
            let line = point.as_str().expect("a line");
            let (name, rest) = line.split_at(line.find([',', ' ']).expect("a field"));
            *point = format!("{name},team={team}{rest}").into();
        }
    }
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("rule.test.yaml"), suite.to_string()).expect("written");
    run_tests(folder.path())
}

#[test]
fn the_guide_for_alertmanager_quotes_its_files_and_its_test_needs_the_inhibition_rule() {
    let page = read("docs/replace-alertmanager.md");
    let example = path("examples/alertmanager");
    let copy = tempfile::tempdir().expect("a directory");
    for name in [
        "handlers/db.yaml",
        "handlers/rest.yaml",
        "inhibitions/node-down.yaml",
        "tests/routes.test.yaml",
    ] {
        let text = read_content(&format!("examples/alertmanager/{name}"));
        assert!(page.contains(&format!("```yaml\n# {name}\n{text}```")), "quote {name}");
        let file = copy.path().join(name);
        std::fs::create_dir_all(file.parent().expect("a folder")).expect("created");
        std::fs::write(file, text.replace("[alertname=NodeDown]", "[alertname=Other]"))
            .expect(name);
    }
    let said = run_tests(&example);
    assert!(said.contains("1 passed in "), "{said}");
    let said = run_tests(copy.path());
    assert!(said.contains("1 failed"), "{said}");
}

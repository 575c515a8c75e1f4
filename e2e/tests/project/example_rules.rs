//! People copy our rules. So each one that sends alerts has an ID that no other rule gets by
//! accident, and a message that says what is wrong.

use e2e::program::root;

use crate::files;

const PLACES: [&str; 5] = ["README.md", "charts", "docs", "examples", "library"];

/// An alert without one of these is a fragment that shows one property.
const SENDS: [&str; 6] = [".topic(", ".slack(", ".post(", ".pagerDuty2(", ".log(", ".email("];

#[test]
fn every_alert_in_the_docs_and_examples_has_its_own_id_and_a_message() {
    let mut checked = 0;
    for path in ["md", "tick", "yaml"].into_iter().flat_map(files::ending_in) {
        if !PLACES.iter().any(|place| path.starts_with(root().join(place))) {
            continue;
        }
        let text = std::fs::read_to_string(&path).expect("readable");
        let mut fixed_ids = Vec::new();
        for alert in alerts(&text).filter(|alert| SENDS.iter().any(|call| alert.contains(call))) {
            checked += 1;
            let place = format!("{}:\n{alert}", path.display());
            let message = argument(&alert, "message").unwrap_or_default();
            let says_more = has_own_words(&message.replace(" is ", " "));
            assert!(says_more, "add a .message() that says what is wrong in {place}");

            let id = argument(&alert, "id").unwrap_or_default();
            if !id.contains(".TaskName") {
                let is_own = has_own_words(id) && !fixed_ids.iter().any(|other| other == id);
                assert!(is_own, "add an .id() with the name of the rule in {place}");
                fixed_ids.push(id.to_owned());
            }
        }
    }
    assert!(checked > 60, "only {checked} alerts were found");
}

/// The text of each `alert` and `deadman` with its properties.
fn alerts(text: &str) -> impl Iterator<Item = String> {
    let starts = text.match_indices("|alert(").chain(text.match_indices("|deadman("));
    starts.map(|(at, _)| {
        let mut lines = text[at..].lines().map(str::trim);
        let first = lines.next();
        let properties = lines.take_while(|line| line.starts_with('.') || line.starts_with("//"));
        first.into_iter().chain(properties).collect::<Vec<_>>().join("\n")
    })
}

/// The string that the argument of a property begins with.
fn argument<'a>(alert: &'a str, property: &str) -> Option<&'a str> {
    alert.split_once(&format!(".{property}('"))?.1.split('\'').next()
}

/// True if a template has letters outside of its actions.
fn has_own_words(template: &str) -> bool {
    let mut texts = template.split("}}").filter_map(|part| part.split("{{").next());
    texts.any(|text| text.contains(char::is_alphabetic))
}

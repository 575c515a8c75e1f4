//! `sensu`: sends a check result to a Sensu client's socket.

use serde_json::{Map, Value, json};
use tick::{ArgType, Signature};
use xxhash_rust::xxh3::xxh3_64;

use crate::context::optional::without_empty;
use crate::parameter::{option, template, texts};
use crate::service_test::{Sets, sample};
use crate::{ConfigSection, Context, Form, HandlerKind, HandlerRequest, Script};

pub(super) static SENSU: HandlerKind = HandlerKind {
    script: Some(Script::plain("sensu", "SensuHandler")),
    options: &[
        template("source", "source"),
        texts("handlers", "handlers"),
        option("metadata", Form::Data)
            .called(Signature::method("metadata", &[ArgType::String, ArgType::Any])),
    ],
    section: Some(ConfigSection::table("sensu", "Alerts to Sensu.").with(keys! {
        [ENABLED]
        /// Address of the Sensu client, host:port.
        "addr" = Text(""), Required("must specify client address");
        /// Default source of check results.
        "source" = Text("Kapacitor");
        /// Default Sensu handlers.
        "handlers" = List(&[]);
    })),
    test: &[
        sample("name", "testName", Sets::Id),
        sample("source", "Kapacitor", Sets::Option("source")),
        sample("output", "testOutput", Sets::Message),
        sample("handlers", "[]", Sets::Option("handlers")),
        sample("metadata", "{}", Sets::Option("metadata")),
        sample("level", "CRITICAL", Sets::Level),
    ],
    ..HandlerKind::sender("sensu", render)
};

/// The characters besides letters and digits that every version of Sensu accepts in a name.
const NAME: &str = "_.-";

/// Sensu Go accepts two more, and a source that has them must keep its entity.
const SOURCE: &str = "_.-:/";

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let own = without_empty(json!({
        "name": check_name(&c.body().incident_key()),
        "source": replace_invalid(&c.rendered("source")?, SOURCE),
        "output": c.nonempty_message(),
        "status": c.by_level([0, 0, 1, 2]),
        "handlers": without_empty(c.texts("handlers").into()),
    }));
    let metadata = c.options.map("metadata").map(|(key, value)| (key.clone(), value.clone()));
    // Metadata must not replace the fields of the check itself.
    let mut check: Map<String, Value> = metadata.collect();
    check.extend(own.as_object().cloned().unwrap_or_default());
    Ok(HandlerRequest::Tcp {
        address: c.section.text("addr").to_owned(),
        data: Value::from(check).to_string() + "\n",
        answer: Some("ok"),
    })
}

/// An id that is not a valid name, such as the default one, gets a hash to keep it distinct.
fn check_name(id: &str) -> String {
    let name = replace_invalid(id, NAME);
    if name == id { name } else { format!("{name}-{:016x}", xxh3_64(id.as_bytes())) }
}

fn replace_invalid(text: &str, valid: &str) -> String {
    text.replace(|c: char| !c.is_ascii_alphanumeric() && !valid.contains(c), "_")
}

#[cfg(test)]
mod tests {
    use super::check_name;

    #[test]
    fn every_id_has_a_name_of_its_own() {
        assert_eq!(check_name("disk.db-1_a"), "disk.db-1_a");
        assert!(check_name("disk:path=/a").starts_with("disk_path__a-"));
        assert_ne!(check_name("disk:path=/a"), check_name("disk:path=_a"));
    }
}

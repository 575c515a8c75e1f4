//! Checks a resource against its custom resource definition in `crds/`, as the API server does.

use std::sync::LazyLock;

use client::yaml::{self, Limit};
use serde_json::Value as Json;

use super::{CLUSTER, GROUP, HANDLER, INHIBITION, TASK, TEMPLATE, text};

static DEFINITIONS: LazyLock<[Json; 4]> = LazyLock::new(|| {
    let files = [
        include_str!("../../../../../../crds/kapacitortasks.yaml"),
        include_str!("../../../../../../crds/kapacitortemplates.yaml"),
        include_str!("../../../../../../crds/kapacitorhandlers.yaml"),
        include_str!("../../../../../../crds/kapacitorinhibitions.yaml"),
    ];
    files.map(|file| yaml::parse(file, Limit::File).expect("generated files are valid"))
});

const TOP_KEYS: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];

/// The fields of Kubernetes' `ObjectMeta`, which the definitions do not list.
const METADATA_KEYS: [&str; 15] = [
    "name",
    "namespace",
    "labels",
    "annotations",
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generateName",
    "generation",
    "managedFields",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// Maximum length of the name of a resource.
const MAX_NAME_BYTES: usize = 253;

pub(super) struct Mistake {
    /// A pointer into the resource.
    pub(super) field: String,
    pub(super) message: String,
}

fn refuse(field: &str, message: impl Into<String>) -> Result<(), Mistake> {
    Err(Mistake { field: field.to_owned(), message: message.into() })
}

pub(super) fn validate(resource: &Json) -> Result<(), Mistake> {
    let kind = text(&resource["kind"]);
    let Some(definition) = DEFINITIONS.iter().find(|crd| crd["spec"]["names"]["kind"] == kind)
    else {
        let kinds = [TASK, TEMPLATE, HANDLER, INHIBITION, CLUSTER];
        let hint = model::nearest(kind, kinds.into_iter()).map_or_else(
            || format!("expected one of {}", kinds.join(", ")),
            |near| format!("did you mean {near}?"),
        );
        return refuse("/kind", format!("unknown kind {kind:?}: {hint}"));
    };
    let version = &definition["spec"]["versions"][0];
    let api_version = format!("{GROUP}{}", text(&version["name"]));
    if resource["apiVersion"] != api_version {
        return refuse("/apiVersion", format!("apiVersion must be {api_version}"));
    }
    check_keys("", resource, &TOP_KEYS)?;
    check_keys("/metadata", &resource["metadata"], &METADATA_KEYS)?;
    if !is_name(text(&resource["metadata"]["name"])) {
        let message = "metadata.name must consist of lowercase letters and digits, optionally \
                       separated by - or .";
        return refuse("/metadata/name", message);
    }

    let spec = &resource["spec"];
    check_value("/spec", spec, &version["schema"]["openAPIV3Schema"]["properties"]["spec"])?;
    // The definition has this rule in CEL.
    if kind == TASK && spec["script"].is_null() == spec["template"].is_null() {
        return refuse("/spec", "set either script or template");
    }
    Ok(())
}

fn is_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_label = |label: &str| {
        label.starts_with(is_plain)
            && label.ends_with(is_plain)
            && label.chars().all(|c| is_plain(c) || c == '-')
    };
    name.len() <= MAX_NAME_BYTES && name.split('.').all(is_label)
}

fn check_value(field: &str, value: &Json, schema: &Json) -> Result<(), Mistake> {
    let name = field[1..].replace('/', ".");
    let (has_type, expected) = match text(&schema["type"]) {
        "string" => (value.is_string(), "a string"),
        "boolean" => (value.is_boolean(), "true or false"),
        "integer" => (value.is_i64(), "an integer"),
        "array" => (value.is_array(), "a list"),
        "object" => (value.is_object(), "a map"),
        _ => (true, ""),
    };
    if !has_type {
        return refuse(field, format!("{name} must be {expected}"));
    }

    let exceeds =
        |limit: &str, size: usize| schema[limit].as_u64().filter(|max| size as u64 > *max);
    match value {
        Json::String(string) if string.is_empty() && schema["minLength"] == 1 => {
            refuse(field, format!("{name} must not be empty"))
        }
        Json::String(string) => match exceeds("maxLength", string.chars().count()) {
            Some(max) => refuse(field, format!("{name} has more than {max} characters")),
            None => Ok(()),
        },
        Json::Array(items) => match exceeds("maxItems", items.len()) {
            Some(max) => refuse(field, format!("{name} has more than {max} items")),
            None => items.iter().enumerate().try_for_each(|(index, item)| {
                check_value(&format!("{field}/{index}"), item, &schema["items"])
            }),
        },
        Json::Object(fields) => {
            let Some(known) = schema["properties"].as_object() else { return Ok(()) };
            if schema["x-kubernetes-preserve-unknown-fields"] != true {
                check_keys(field, value, &known.keys().map(String::as_str).collect::<Vec<_>>())?;
            }
            let mut required = schema["required"].as_array().into_iter().flatten().map(text);
            if let Some(missing) = required.find(|key| value[key].is_null()) {
                return refuse(field, format!("{name}.{missing} is missing"));
            }
            // The API server treats null as absent.
            fields.iter().filter(|(_, value)| !value.is_null()).try_for_each(|(key, value)| {
                check_value(&format!("{field}/{key}"), value, &schema["properties"][key])
            })
        }
        _ => Ok(()),
    }
}

fn check_keys(field: &str, object: &Json, known: &[&str]) -> Result<(), Mistake> {
    for (key, _) in object.as_object().into_iter().flatten() {
        if let Some(message) = model::unknown_key([key.as_str()], known) {
            return refuse(&format!("{field}/{key}"), message);
        }
    }
    Ok(())
}

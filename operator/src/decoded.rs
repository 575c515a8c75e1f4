//! Decodes each watched object on its own, so that one bad object can't fail the list of all.
//!
//! `kube::core::DeserializeGuard` doesn't help here: it parses the whole object first, and so fails
//! on JSON that is nested too deeply.

use std::borrow::Cow;
use std::collections::BTreeMap;

use kube::Resource;
use kube::api::ObjectMeta;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::{RawValue, to_raw_value};

/// The fields of a spec that have no default, in any of our kinds.
const REQUIRED: [&str; 3] = ["script", "topic", "kind"];

/// The fields of a JSON object, which are not parsed yet.
type Fields = BTreeMap<String, Box<RawValue>>;

/// An object without its `managedFields`, which repeat the nesting of the spec. A status that can't
/// be decoded is left out too, since the operator writes a new one.
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub struct Decoded<K> {
    pub object: K,
    /// Why the spec can't be decoded. If this is set, the spec of `object` is a placeholder, which
    /// must not be acted on.
    #[serde(skip)]
    pub error: Option<String>,
}

impl<'de, K: DeserializeOwned> Deserialize<'de> for Decoded<K> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        decode(Fields::deserialize(from)?).map_err(D::Error::custom)
    }
}

fn decode<K: DeserializeOwned>(mut fields: Fields) -> serde_json::Result<Decoded<K>> {
    retain(&mut fields, "metadata", |name| name != "managedFields")?;
    let error = match parse(&fields) {
        Ok(object) => return Ok(Decoded { object, error: None }),
        Err(error) => error.to_string(),
    };

    retain(&mut fields, "spec", |name| REQUIRED.contains(&name))?;
    // The position refers to JSON that the user has never seen.
    let cause = error.rsplit_once(" at line ").map_or(&*error, |(cause, _)| cause);
    let error = format!(
        "the operator can't decode the spec: {cause}. Correct the spec, and check that the CRDs and \
         the operator are from the same release"
    );
    Ok(Decoded { object: parse(&fields)?, error: Some(error) })
}

fn parse<K: DeserializeOwned>(fields: &Fields) -> serde_json::Result<K> {
    let parse = |fields: &Fields| serde_json::from_str(&serde_json::to_string(fields)?);
    parse(fields).or_else(|_| {
        let mut fields = fields.clone();
        fields.remove("status");
        parse(&fields)
    })
}

/// Keeps some of the fields of the object `part`.
fn retain(fields: &mut Fields, part: &str, keeps: fn(&str) -> bool) -> serde_json::Result<()> {
    let Some(json) = fields.get_mut(part) else { return Ok(()) };
    let mut inner: Fields = serde_json::from_str(json.get())?;
    inner.retain(|name, _| keeps(name));
    *json = to_raw_value(&inner)?;
    Ok(())
}

impl<K: Resource> Resource for Decoded<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::kind(dynamic)
    }

    fn group(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::group(dynamic)
    }

    fn version(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::version(dynamic)
    }

    fn plural(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::plural(dynamic)
    }

    fn meta(&self) -> &ObjectMeta {
        self.object.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.object.meta_mut()
    }
}

#[cfg(test)]
mod tests {
    use kube::api::{ObjectList, WatchEvent};

    use super::*;
    use crate::crd::{KapacitorCluster, KapacitorHandler, TOO_LARGE};

    fn deep() -> String {
        format!("{}1{}", r#"{"a":"#.repeat(200), "}".repeat(200))
    }

    /// A resource whose `managedFields` are too deep to parse.
    fn resource(spec: &str, status: &str) -> String {
        let metadata = format!(r#"{{"name": "a", "managedFields": [{{"fieldsV1": {}}}]}}"#, deep());
        format!(r#"{{"metadata": {metadata}, "spec": {spec}, "status": {status}}}"#)
    }

    #[test]
    fn a_bad_resource_leaves_the_rest_of_its_list_alone() {
        let items = [
            resource(r#"{"replicas": 2}"#, r#"{"replicas": 2}"#),
            resource(&format!(r#"{{"podTemplate": {{"spec": {}}}}}"#, deep()), "{}"),
            resource(
                r#"{"replicas": 2, "storage": {"whenScaled": "Later"}}"#,
                r#"{"replicas": 1}"#,
            ),
            resource(r#"{"replicas": 4}"#, r#"{"replicas": "many"}"#),
        ];
        let list = format!(r#"{{"metadata": {{}}, "items": [{}]}}"#, items.join(","));
        assert!(serde_json::from_str::<ObjectList<KapacitorCluster>>(&list).is_err());

        let list: ObjectList<Decoded<KapacitorCluster>> = serde_json::from_str(&list).unwrap();
        let [good, deep, unknown, bad_status] = &list.items[..] else { panic!("{list:?}") };
        assert_eq!((good.object.spec.replicas, &good.error), (2, &None));
        assert_eq!((&deep.object.spec.pod_template.spec, &deep.error), (&TOO_LARGE, &None));
        let error = unknown.error.as_ref().unwrap();
        assert!(error.contains("unknown variant `Later`") && !error.contains("line"), "{error}");
        assert_eq!(unknown.object.status.as_ref().unwrap().replicas, 1);
        assert_eq!((bad_status.object.spec.replicas, &bad_status.error), (4, &None));
    }

    #[test]
    fn a_bad_handler_in_a_watch_keeps_the_topic_that_identifies_it() {
        let handler = resource(r#"{"topic": "ops", "kind": "post", "secretName": 1}"#, "{}");
        let event = format!(r#"{{"type": "MODIFIED", "object": {handler}}}"#);
        let event: WatchEvent<Decoded<KapacitorHandler>> = serde_json::from_str(&event).unwrap();
        let WatchEvent::Modified(handler) = event else { panic!("{event:?}") };
        assert_eq!(handler.object.spec.topic, "ops");
        assert!(handler.error.is_some());
    }
}

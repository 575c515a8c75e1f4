//! What each service accepts, with the source of these facts. Beyond them, no optional field may
//! be empty.

use serde_json::Value;

use super::Rule::{Data, Flag, Holds, Integer, Name, OneOf, Text, TextOrEmpty, Timestamp, Url};
use super::Service;

/// The kinds that send the user's own format, use another protocol, or whose service is gone.
pub(super) const WITHOUT_SCHEMA: &str =
    "aggregate exec hipchat kafka log mqtt opsgenie post publish smtp snmptrap talk tcp";

/// The source states no limit.
const ANY: usize = usize::MAX;

const SERVICE: Service =
    Service { kind: "", section: "{}", options: "{}", max_bytes: ANY, fields: &[], recovery: None };

pub(super) const SERVICES: &[Service] = &[
    // github.com/alerta/alerta: `alerta/models/alert.py` and `alerta/plugins/reject.py`
    Service {
        kind: "alerta",
        section: r#"{"url": "http://a"}"#,
        options: r#"{
            "token": "t", "token-prefix": "Key", "resource": "$TEMPLATE", "event": "$TEMPLATE",
            "environment": "$TEMPLATE", "group": "$TEMPLATE", "value": "$TEMPLATE",
            "origin": "$TEXT", "service": ["$TEMPLATE"], "correlate": ["$TEMPLATE"],
            "attributes": {"cost.in$": "$TEMPLATE"}, "timeout": "1h"
        }"#,
        fields: &[
            ("/resource", Text(ANY)),
            ("/event", Text(ANY)),
            ("/environment?", Text(ANY)),
            ("/severity", OneOf(&["ok", "informational", "warning", "critical"])),
            ("/group?", Text(ANY)),
            ("/value?", Text(ANY)),
            ("/text?", Text(ANY)),
            ("/origin?", Text(ANY)),
            ("/service", Holds(Value::is_array)),
            ("/service/*", Text(ANY)),
            ("/correlate/*", Text(ANY)),
            ("/tags/*", Text(ANY)),
            ("/attributes?", Holds(|all| names(all).all(|name| !name.contains(['.', '$'])))),
            ("/attributes/*", Text(ANY)),
            ("/timeout?", Integer),
            ("/rawData?", Data),
        ],
        ..SERVICE
    },
    // github.com/prometheus/alertmanager: `postAlertsHandler` and `Alert.Validate`
    Service {
        kind: "alertmanager",
        options: r#"{
            "url": "http://am", "labels": {"team": "$TEMPLATE"},
            "username": "u", "password": "p", "token": "t"
        }"#,
        fields: &[
            ("/*/labels", Holds(has_label_names)),
            ("/*/labels/*", TextOrEmpty),
            ("/*/annotations?", Holds(has_label_names)),
            ("/*/annotations/*", Text(ANY)),
            ("/*/startsAt?", Timestamp),
            ("/*/endsAt?", Timestamp),
            ("/*/generatorURL?", Url(ANY)),
        ],
        ..SERVICE
    },
    // docs.bigpanda.io/reference/alert-object-2
    Service {
        kind: "bigpanda",
        section: r#"{"app-key": "k", "token": "t"}"#,
        options: r#"{
            "app-key": "k", "url": "https://api.bigpanda.io/x", "host": "$TEMPLATE",
            "primary-property": "rack", "secondary-property": "task",
            "attributes": {"rack": "$TEMPLATE"}
        }"#,
        fields: &[
            ("", Holds(has_primary_property)),
            ("/app_key", Text(ANY)),
            ("/status", OneOf(&["ok", "critical", "warning", "unknown", "acknowledged"])),
            ("/timestamp?", Integer),
            ("/description?", Text(2048)),
            ("/*?", Text(ANY)),
        ],
        ..SERVICE
    },
    // github.com/discord/discord-api-spec: `IncomingWebhookRequestPartial` and `RichEmbed`
    Service {
        kind: "discord",
        section: r#"{"url": "http://d", "timestamp": true}"#,
        options: r#"{
            "workspace": "", "username": "$TEXT", "avatar-url": "https://a/$TEXT",
            "embed-title": "$TEMPLATE"
        }"#,
        fields: &[
            ("/username?", Text(80)),
            ("/avatar_url?", Url(2048)),
            ("/embeds", Holds(Value::is_array)),
            ("/embeds/*/color?", Integer),
            ("/embeds/*/title?", Text(256)),
            ("/embeds/*/description", Text(4096)),
            ("/embeds/*/timestamp?", Timestamp),
        ],
        ..SERVICE
    },
    // github.com/opsgenie/opsgenie-oas: `CreateAlertPayload`. Limits: docs.opsgenie.com/docs/alert-api
    Service {
        kind: "opsgenie2",
        section: r#"{"api-key": "k"}"#,
        options: r#"{
            "teams-list": ["$TEXT"], "recipients-list": ["$TEXT"], "recovery_action": "notes",
            "details": true, "forward-acknowledgements": true
        }"#,
        fields: &[
            ("/message", Text(130)),
            ("/alias", Text(512)),
            ("/description?", Text(15_000)),
            ("/responders/*/type", OneOf(&["team", "user"])),
            ("/responders/*/name?", Text(ANY)),
            ("/responders/*/username?", Text(ANY)),
            ("/details?", Holds(|details| details.to_string().chars().count() <= 8_000)),
            ("/details/*", Text(ANY)),
            ("/entity?", Text(512)),
            ("/priority?", OneOf(&["P1", "P2", "P3", "P4", "P5"])),
            ("/note?", Text(25_000)),
        ],
        recovery: Some(&[("/note", Text(25_000))]),
        ..SERVICE
    },
    // github.com/PagerDuty/api-schema: `events-v1`. Limits: github.com/PagerDuty/developer-docs
    Service {
        kind: "pagerduty",
        section: r#"{"service-key": "k"}"#,
        options: r#"{"service-key": "k", "forward-acknowledgements": true}"#,
        max_bytes: 512_000,
        fields: &[
            ("/service_key", Text(ANY)),
            ("/event_type", OneOf(&["trigger", "acknowledge", "resolve"])),
            ("/incident_key", Text(255)),
            ("/description", Text(1024)),
            // The schema has an object here, but Kapacitor 1.8 sends a string.
            ("/details?", Text(ANY)),
            ("/client?", Text(ANY)),
            ("/client_url?", Url(ANY)),
        ],
        ..SERVICE
    },
    // The same, `events-v2`.
    Service {
        kind: "pagerduty2",
        section: r#"{"routing-key": "k"}"#,
        options: r#"{
            "routing-key": "k", "forward-acknowledgements": true,
            "links": [{"href": "$TEMPLATE", "text": "a"}, {"href": "http://a", "text": "$TEMPLATE"}]
        }"#,
        max_bytes: 512_000,
        fields: &[
            ("/routing_key", Text(ANY)),
            ("/event_action", OneOf(&["trigger", "acknowledge", "resolve"])),
            ("/dedup_key", Text(255)),
            ("/payload", Holds(Value::is_object)),
            ("/payload/summary", Text(1024)),
            ("/payload/source", Text(ANY)),
            ("/payload/severity", OneOf(&["critical", "warning", "error", "info"])),
            ("/payload/timestamp?", Timestamp),
            ("/payload/class?", Text(ANY)),
            ("/payload/custom_details?", Data),
            ("/links/*/href", Text(ANY)),
            ("/links/*/text?", Text(ANY)),
            ("/client?", Text(ANY)),
            ("/client_url?", Url(ANY)),
        ],
        ..SERVICE
    },
    // pushover.net/api
    Service {
        kind: "pushover",
        section: r#"{"token": "t", "user-key": "u"}"#,
        options: r#"{
            "user-key": "u", "device": "phone", "title": "$TEXT", "url": "http://a/$TEXT",
            "url-title": "$TEXT", "sound": "bike"
        }"#,
        fields: &[
            ("/token", Text(ANY)),
            ("/user", Text(ANY)),
            ("/message", Text(1024)),
            ("/priority?", OneOf(&["-2", "-1", "0", "1"])),
            ("/device?", Text(ANY)),
            ("/title?", Text(250)),
            ("/url?", Url(512)),
            ("/url_title?", Text(100)),
            ("/sound?", Text(ANY)),
        ],
        ..SERVICE
    },
    // github.com/sensu/sensu-settings: `validators/check.rb`, and `translateToEvent` of Sensu Go
    Service {
        kind: "sensu",
        section: r#"{"addr": "s:3030"}"#,
        options: r#"{"source": "$TEMPLATE", "handlers": ["$TEXT"], "metadata": {"team": "ops"}}"#,
        fields: &[
            ("/name", Name("_.-")),
            ("/source?", Name("_.-")),
            ("/output", Text(ANY)),
            ("/status", Integer),
            ("/handlers/*", Text(ANY)),
            ("/team?", Data),
        ],
        ..SERVICE
    },
    // servicenow.com/docs: "Event field format for event collection"
    Service {
        kind: "servicenow",
        options: r#"{
            "url": "https://s", "username": "u", "password": "p", "source": "$TEXT",
            "node": "$TEMPLATE", "type": "$TEMPLATE", "resource": "$TEMPLATE",
            "metricName": "$TEMPLATE", "messageKey": "$TEMPLATE",
            "additional_info": {"rack": "$TEMPLATE"}
        }"#,
        fields: &[
            ("/records", Holds(Value::is_array)),
            ("/records/*/source?", Text(100)),
            ("/records/*/node?", Text(100)),
            ("/records/*/type?", Text(100)),
            ("/records/*/resource?", Text(100)),
            ("/records/*/metric_name?", Text(100)),
            ("/records/*/message_key", Text(1024)),
            ("/records/*/severity", OneOf(&["0", "1", "2", "3", "4", "5"])),
            ("/records/*/description?", Text(4000)),
            ("/records/*/additional_info?", Text(ANY)),
        ],
        ..SERVICE
    },
    // api.slack.com/methods/chat.postMessage
    Service {
        kind: "slack",
        section: r#"{"url": "http://s"}"#,
        options: r#"{
            "workspace": "", "channel": "$TEMPLATE", "username": "$TEXT", "icon-emoji": "$TEXT",
            "url": "http://s", "token": "t"
        }"#,
        fields: &[
            ("/channel?", Text(ANY)),
            ("/username?", Text(ANY)),
            ("/icon_emoji?", Text(ANY)),
            ("/text?", Text(40_000)),
            ("/attachments/*/fallback?", Text(40_000)),
            ("/attachments/*/color?", OneOf(&["good", "warning", "danger"])),
            ("/attachments/*/text", Text(40_000)),
            ("/attachments/*/mrkdwn_in/*", OneOf(&["pretext", "text", "fields"])),
        ],
        ..SERVICE
    },
    // learn.microsoft.com/microsoftteams/platform/webhooks-and-connectors: a connector
    Service {
        kind: "teams",
        section: r#"{"channel-url": "http://t"}"#,
        options: r#"{"channel-url": "http://t"}"#,
        max_bytes: 28_000,
        fields: &[
            ("/@type", OneOf(&["MessageCard"])),
            ("/@context", Url(ANY)),
            ("/title?", Text(ANY)),
            ("/text", Text(ANY)),
            ("/summary", Text(ANY)),
            ("/themeColor?", Name("")),
        ],
        ..SERVICE
    },
    // The same, a workflow.
    Service {
        kind: "teams",
        section: r#"{"channel-url": "http://t/workflows/1"}"#,
        options: r#"{"channel-url": "http://t/workflows/1"}"#,
        max_bytes: 28_000,
        fields: &[
            ("/type", OneOf(&["message"])),
            ("/attachments/*/contentType", OneOf(&["application/vnd.microsoft.card.adaptive"])),
            ("/attachments/*/content/$schema?", Url(ANY)),
            ("/attachments/*/content/type", OneOf(&["AdaptiveCard"])),
            ("/attachments/*/content/version", Text(ANY)),
            ("/attachments/*/content/body/*/type", OneOf(&["TextBlock"])),
            ("/attachments/*/content/body/*/text", Text(ANY)),
            ("/attachments/*/content/body/*/weight?", OneOf(&["default", "lighter", "bolder"])),
            ("/attachments/*/content/body/*/color?", OneOf(&["good", "warning", "attention"])),
            ("/attachments/*/content/body/*/wrap?", Flag),
        ],
        ..SERVICE
    },
    // core.telegram.org/bots/api#sendmessage
    Service {
        kind: "telegram",
        section: r#"{"token": "t", "chat-id": "-7"}"#,
        options: r#"{
            "chat-id": "$TEMPLATE", "message-thread-id": 7, "parse-mode": "HTML",
            "disable-web-page-preview": true, "disable-notification": true
        }"#,
        fields: &[
            ("/chat_id", Text(ANY)),
            ("/text", Text(4096)),
            ("/message_thread_id?", Integer),
            ("/parse_mode?", OneOf(&["Markdown", "MarkdownV2", "HTML"])),
            ("/disable_web_page_preview?", Flag),
            ("/disable_notification?", Flag),
        ],
        ..SERVICE
    },
    // help.victorops.com/knowledge-base/incident-fields-glossary
    Service {
        kind: "victorops",
        section: r#"{"api-key": "k"}"#,
        options: r#"{"routing-key": "ops"}"#,
        fields: &[
            ("/message_type", OneOf(&["CRITICAL", "WARNING", "INFO", "RECOVERY"])),
            ("/entity_id", Text(ANY)),
            ("/state_message?", Text(20_480)),
            ("/timestamp?", Integer),
            ("/monitoring_tool?", Text(ANY)),
            ("/data?", Data),
        ],
        ..SERVICE
    },
    // Zenoss' source code: `EventsRouter.add_event` and `CheckInputPipe`
    Service {
        kind: "zenoss",
        section: r#"{"severity-map": {"ok": "Clear", "critical": "Critical"}}"#,
        options: r#"{
            "action": "EventsRouter", "method": "add_event", "type": "rpc", "tid": 7,
            "summary": "$TEMPLATE", "device": "$TEMPLATE", "component": "$TEMPLATE",
            "eventClassKey": "$TEMPLATE", "eventClass": "$TEMPLATE", "collector": "$TEMPLATE",
            "message": "$TEMPLATE", "customField": {"rack": "$TEMPLATE"}
        }"#,
        fields: &[
            ("/action", Text(ANY)),
            ("/method", Text(ANY)),
            ("/type", Text(ANY)),
            ("/tid", Integer),
            ("/data/*/summary", Text(256)),
            ("/data/*/severity", OneOf(&["Critical", "Error", "Warning", "Info", "Clear"])),
            ("/data/*/device", TextOrEmpty),
            ("/data/*/component", TextOrEmpty),
            ("/data/*/evclasskey", TextOrEmpty),
            ("/data/*/evclass", TextOrEmpty),
            ("/data/*/*?", Text(ANY)),
        ],
        ..SERVICE
    },
];

fn names(object: &Value) -> impl Iterator<Item = &String> {
    object.as_object().into_iter().flat_map(|members| members.keys())
}

fn has_label_names(labels: &Value) -> bool {
    let begins_with_digit = |name: &str| name.starts_with(|c: char| c.is_ascii_digit());
    names(labels).all(|name| Name("_").accepts(&name.as_str().into()) && !begins_with_digit(name))
}

fn has_primary_property(alert: &Value) -> bool {
    let defaults = ["host", "service", "application", "device"];
    let mut candidates = alert["primary_property"].as_str().into_iter().chain(defaults);
    candidates.any(|name| Text(ANY).accepts(&alert[name]))
}

//! `exec`: runs a program and passes it the alert data on standard input.

use tick::{ArgType, Signature};

use crate::parameter::option;
use crate::{Context, Form, HandlerKind, HandlerRequest, Script};

pub(super) static EXEC: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::variadic("exec", &[ArgType::String], ArgType::String),
        arguments: &["prog", "args"],
        go_type: "ExecHandler",
    }),
    options: &[option("prog", Form::Text).destination(), option("args", Form::Texts)],
    check: |options| options.need("prog", "exec prog must not be empty"),
    ..HandlerKind::sender("exec", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    Ok(HandlerRequest::Exec {
        program: c.text("prog").to_owned(),
        arguments: c.texts("args").into_iter().map(str::to_owned).collect(),
        input: c.event.alert_data(),
    })
}

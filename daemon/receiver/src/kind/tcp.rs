//! `tcp`: sends the alert data and an empty line over a new connection. No response is read.

use tick::{ArgType, Signature};

use crate::parameter::text;
use crate::{Context, HandlerKind, HandlerRequest, Script};

pub(super) static TCP: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::method("tcp", &[ArgType::String]),
        arguments: &["address"],
        go_type: "TcpHandler",
    }),
    options: &[text("address", "address")],
    // As in the original, an invalid address only fails when it is used.
    check: |options| options.need("address", "tcp address must not be empty"),
    ..HandlerKind::sender("tcp", render)
};

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let address = c.text("address").to_owned();
    let data = c.event.alert_data() + "\n";
    Ok(HandlerRequest::Tcp { address, data, answer: None })
}

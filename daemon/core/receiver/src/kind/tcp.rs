//! `tcp`: opens a new TCP connection and sends the alert data, followed by an empty line. No
//! response is read.

use tick::{ArgType, Signature};

use crate::parameter::text;
use crate::{Context, HandlerKind, HandlerRequest, Options, Script};

pub(super) static TCP: HandlerKind = HandlerKind {
    script: Some(Script {
        method: Signature::method("tcp", &[ArgType::String]),
        arguments: &["address"],
        go_type: "TcpHandler",
    }),
    options: &[text("address", "address").destination()],
    check,
    ..HandlerKind::sender("tcp", render)
};

fn check(options: &Options) -> Result<(), String> {
    options.need("address", "tcp address must not be empty")?;
    match options.text("address").rsplit_once(':') {
        Some((_, port)) if port.parse::<u16>().is_ok() => Ok(()),
        _ => Err("tcp address must have the form HOST:PORT".to_owned()),
    }
}

fn render(c: &Context<'_>) -> Result<HandlerRequest, String> {
    let address = c.text("address").to_owned();
    let data = c.event.alert_data() + "\n";
    Ok(HandlerRequest::Tcp { address, data, answer: None })
}

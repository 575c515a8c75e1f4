//! `@name()`: a user-defined function. The node sends its input to an agent, and emits the agent's
//! output whenever it arrives.
//!
//! Barriers and group deletions are not forwarded: they do not cover data that the agent still
//! holds.

use model::{Batch, Duration, Group, Str, Time};
use tick::Signature;

use super::{NodeDefinition, NodeKind, Placement, RunningNode, StartContext, ensure};
use crate::effect::Effect;
use crate::graph::Out;
use crate::message::{GroupedPoint, Message};
use crate::plan::Ordering;
use crate::udf::{Data, FromAgent, Function, OptionType, OptionValue, SetOption, ToAgent};

/// The name, edges and options of such a node come from its function.
pub(crate) static KIND: NodeKind = NodeKind {
    label: "udf",
    placement: Placement::On(&[]),
    ..NodeKind::new(Signature::method("@name", &[]), "UDFNode")
};

pub(crate) struct UdfCall {
    pub(crate) name: Str,
    pub(crate) function: Function,
    pub(crate) options: Vec<SetOption>,
}

impl UdfCall {
    /// Checks the arguments against the types that the agent declared, and adds the option.
    pub(crate) fn set_option(&mut self, name: &str, args: &[tick::Value]) -> Result<(), String> {
        let types = self.function.options.get(name).ok_or(format!("no option {name:?}"))?;
        let got = args.len();
        let expected = types.len();
        let error = format!("unexpected number of args to {name}, got {got} expected {expected}");
        ensure(got == expected, error)?;
        let convert = |(value, expected): (&tick::Value, &OptionType)| {
            let got = match OptionValue::from_value(value) {
                Some(value) if value.kind() == *expected => return Ok(value),
                Some(value) => value.kind().to_string(),
                None => value.type_name().to_owned(),
            };
            Err(format!("unexpected arg to {name}, got {got} expected {expected}"))
        };
        let values = args.iter().zip(types).map(convert).collect::<Result<_, _>>()?;
        self.options.push((name.into(), values));
        Ok(())
    }
}

impl NodeDefinition for UdfCall {
    fn ordering(&self) -> Ordering {
        Ordering::Interleaves
    }

    fn lead(&self) -> Duration {
        // The function may forecast.
        Duration(i64::MAX)
    }

    fn start(&self, _: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String> {
        Ok(Box::new(UdfNode { is_open: true, restarts: 0 }))
    }
}

struct UdfNode {
    is_open: bool,
    restarts: i64,
}

fn send(message: ToAgent, out: &mut Out<'_>) {
    out.effect(Effect::Agent { node: out.name(), message });
}

impl RunningNode for UdfNode {
    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        send(ToAgent::Data(Data::Point(point.point.clone(), point.group.clone())), out);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        send(ToAgent::Data(Data::Batch(batch.clone())), out);
    }

    fn barrier(&mut self, _: &Group, _: Time, _: &mut Out<'_>) {}

    fn delete_group(&mut self, _: &Group, _: &mut Out<'_>) {}

    fn agent_message(&mut self, message: FromAgent, out: &mut Out<'_>) {
        match message {
            FromAgent::Data(Data::Point(point, group)) => {
                out.held(&Message::Point(GroupedPoint { point, group }));
            }
            FromAgent::Data(Data::Batch(batch)) => {
                out.held(&Message::Batch(batch));
            }
            FromAgent::Failed(why) => {
                self.restarts += 1;
                out.error(why);
            }
            FromAgent::Ended => self.is_open = false,
        }
    }

    fn is_open(&self) -> bool {
        self.is_open
    }

    fn finish(&mut self, out: &mut Out<'_>) {
        send(ToAgent::End, out);
    }

    fn suspend(&mut self, out: &mut Out<'_>) {
        send(ToAgent::Suspend, out);
    }

    fn counters(&self) -> Vec<(&'static str, i64)> {
        vec![("restarts", self.restarts)]
    }
}

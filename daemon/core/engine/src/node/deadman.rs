//! `deadman`: alerts for each group in which a node emits too few points.
//!
//! It expands to
//! `stats(interval).align()|derivative('emitted').unit(interval).nonNegative()|alert()`. Properties
//! that follow it apply to the alert. The last of these three nodes runs as a [`DeadmanNode`].

mod influxdb_outage;
mod isolation;
mod run;

use model::{Duration, Str};
use tick::{ArgType, Lambda, Signature};

pub use self::isolation::Isolation;
pub(crate) use self::run::DeadmanNode;
use super::alert::{self, Alert};
use super::derivative::{self, Derivative};
use super::stats::{self, Stats};
use super::{Args, NodeDefinition, NodeKind};
use crate::lambda::conjunction;

/// `|deadman(0.0, 10m)`
pub(crate) const SIGNATURE: Signature =
    Signature::variadic("deadman", &[ArgType::Number, ArgType::Duration], ArgType::Lambda);

/// Nodes in the order in which they are chained.
type Chain = [(&'static NodeKind, Box<dyn NodeDefinition>); 3];

/// Returns the nodes for a call on the node named `watched`.
pub(crate) fn expand(args: Args<'_>, watched: &Str) -> Result<Chain, String> {
    let threshold = args.number(0);
    let interval = args.duration(1);
    // TICKscript has no exponents, and a float needs its point.
    let point = if threshold.fract() == 0.0 { ".0" } else { "" };
    let silent = tick::parse_lambda(&format!("\"emitted\" <= {threshold}{point}"));
    let dead = args.lambdas().into_iter().fold(silent.map_err(|e| e.to_string())?, conjunction);
    let silence = (threshold <= 0.0).then(|| dead.clone());
    let deadman = Deadman { watched: watched.clone(), interval, silence };
    let field = "emitted".into();
    let name = "emitted".into();
    Ok([
        (&stats::KIND, Box::new(Stats { interval, align: true })),
        (
            &derivative::KIND,
            Box::new(Derivative {
                field,
                name,
                unit: interval,
                non_negative: true,
                is_deadman: true,
            }),
        ),
        (&alert::KIND, Box::new(Alert::for_deadman(deadman, dead))),
    ])
}

/// What a `deadman` call adds to the definition of its alert.
#[derive(Clone)]
pub(super) struct Deadman {
    /// The name of the node whose points are counted.
    pub(super) watched: Str,
    pub(super) interval: Duration,
    /// With a threshold of zero: the condition of the call, which only silence can meet.
    silence: Option<Lambda>,
}

impl Deadman {
    /// True if `alert` is OK for any count above zero. A script can replace the condition of the
    /// call, or add others.
    fn fires_only_on_silence(&self, alert: &Alert) -> bool {
        let conditions = alert.only_critical().zip(self.silence.as_ref());
        conditions.is_some_and(|(critical, silence)| critical.to_string() == silence.to_string())
    }

    /// Replaces the placeholders in a template of [`DeadmanTexts`].
    pub(super) fn fill_in(&self, template: &str) -> Str {
        let interval = self.interval.to_go_string();
        template.replace("NODE_NAME", &self.watched).replace("INTERVAL", &interval).into()
    }
}

/// The templates of `[deadman]`, in which NODE_NAME and INTERVAL are replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadmanTexts {
    pub id: Str,
    pub message: Str,
}

impl DeadmanTexts {
    /// The default `id`.
    pub const ID: &str = "{{ .Group }}:NODE_NAME for task '{{ .TaskName }}'";
    /// The default `message`.
    pub const MESSAGE: &str = "{{ .ID }} is {{ if eq .Level \"OK\" }}alive{{ else }}dead{{ end }}: \
                               {{ index .Fields \"emitted\" | printf \"%0.3f\" }} points/INTERVAL.";
}

impl Default for DeadmanTexts {
    fn default() -> Self {
        Self { id: Self::ID.into(), message: Self::MESSAGE.into() }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    #[test]
    fn any_number_can_be_a_threshold() {
        for threshold in ["0", "100", "0.0", "2.5", "0.00001", "100000000000000000000.0"] {
            let script = format!("stream|from()|deadman({threshold}, 1m)");
            crate::tests::plan(&script, &BTreeMap::new()).expect(threshold);
        }
    }
}

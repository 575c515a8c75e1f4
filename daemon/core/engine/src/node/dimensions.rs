//! The arguments of `groupBy` in stream tasks: tag names or `*`.

use model::Str;
use tick::Value;

use super::ensure;
use crate::group::Grouping;

/// Checks and converts the arguments. `*` stands for all tags but `except`.
pub(super) fn parse(arguments: &[Value], except: &[Str]) -> Result<Grouping, String> {
    let mut names = Vec::new();
    let mut star = false;
    for argument in arguments {
        match argument {
            Value::String(name) => {
                ensure(!name.is_empty(), "dimensions cannot not be the empty string")?;
                names.push(name.clone());
            }
            Value::Star => star = true,
            other => return Err(format!("invalid dimension object of type {}", other.type_name())),
        }
    }
    ensure(!star || names.is_empty(), "cannot group by both '*' and named dimensions.")?;
    ensure(star || except.is_empty(), "exclude requires '*'")?;
    Ok(if star { Grouping::Star(except.to_vec()) } else { Grouping::tags(names) })
}

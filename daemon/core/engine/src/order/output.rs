//! What a stage has for its node. A snapshot includes the outputs that the node has yet to take.

use model::{Duration, Group};

use crate::graph::Marks;
use crate::message::Message;
use crate::snapshot::SnapshotError;
use crate::snapshot::codec::{Codec, Decoded, Decoder, Encoder};
use crate::task::DropReason;

#[derive(Clone)]
pub(crate) enum Output {
    Message(Message, Marks),
    Dropped(Message, DropReason),
    /// The clock of this group's writer was set back by so much.
    Rewind(Group, Duration),
}

impl Codec for Output {
    fn encode(&self, to: &mut Encoder<'_>) {
        match self {
            Self::Message(message, marks) => {
                0_usize.encode(to);
                message.encode(to);
                marks.encode(to);
            }
            Self::Dropped(message, reason) => {
                1_usize.encode(to);
                message.encode(to);
                to.plain(reason);
            }
            Self::Rewind(group, by) => {
                2_usize.encode(to);
                group.encode(to);
                to.plain(&by.0);
            }
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Decoded<Self> {
        Ok(match from.read::<usize>()? {
            0 => Self::Message(from.read()?, from.read()?),
            1 => Self::Dropped(from.read()?, from.plain()?),
            2 => Self::Rewind(from.read()?, Duration(from.plain()?)),
            _ => return Err(SnapshotError::Damaged),
        })
    }

    fn heap_bytes(&self) -> usize {
        match self {
            Self::Message(message, _) | Self::Dropped(message, _) => message.heap_bytes(),
            Self::Rewind(group, _) => group.heap_bytes(),
        }
    }
}

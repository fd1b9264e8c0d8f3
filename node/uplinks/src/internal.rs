//! The frames of a follow stream in all formats. Only Hearten's own crates use this module.

use crate::frames::Frame;
use protocol::{
    internal::{AnyEntry, Envelope},
    record::Position,
};
use serde::{Deserialize, Serialize};

pub type AnyFrame = Envelope<Frame, NewFrame>;

/// Further variants of [`Frame`]. Sent over the network: add variants only at the end.
#[derive(Debug, Serialize, Deserialize)]
pub enum NewFrame {
    Committed(Position, Box<AnyEntry>),
}

/// A released entry gets the released frame.
pub fn committed(position: Position, entry: Option<AnyEntry>) -> AnyFrame {
    match entry.map(AnyEntry::narrow) {
        None => Frame::Committed(position, None).into(),
        Some(Envelope::Released(entry)) => Frame::Committed(position, Some(Box::new(entry))).into(),
        Some(Envelope::New(entry)) => Envelope::New(NewFrame::Committed(position, Box::new(entry))),
    }
}

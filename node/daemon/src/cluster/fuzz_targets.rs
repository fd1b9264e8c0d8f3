//! Exposes the messages between hosts to the fuzz tests, which feed them arbitrary bytes.

use super::gossip_filter::{Filter, Listed, generation_id, highest};
use chitchat::{ChitchatId, NodeState, Serializable};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_uplinks::frames::{Frame, Subscription};
use protocol::{
    codec,
    types::{id::PeerId, time::Timestamp},
};
use serde::{Serialize, de::DeserializeOwned};

/// Decodes a message and encodes it again.
type Again = fn(&[u8]) -> Option<Vec<u8>>;

pub const MESSAGES: [Again; 4] =
    [again::<PeerRequest>, again::<PeerResponse>, again::<Frame>, again::<Subscription>];

fn again<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<Vec<u8>> {
    codec::decode::<T>(bytes).ok().map(|message| codec::encode(&message))
}

/// Lets host 1 of three check a gossip message from host 2. Returns the part that chitchat would read.
///
/// # Panics
/// If that part still contains something forged.
pub fn filter_gossip(message: &[u8]) -> Option<Vec<u8>> {
    let peer = |number: u8| PeerId::from_random(number.into());
    let address = ([127, 0, 0, 1], 4327).into();
    let id = |number| ChitchatId::new(peer(number).to_string(), generation_id(1, 0), address);
    let listed =
        |number| (peer(number), Listed { generation: 1, address, public_key: [number; 32] });
    let filter = Filter {
        from: peer(2),
        me: &id(1),
        members: &[1, 2, 3].map(listed).into(),
        known: &[1, 2].map(|number| (id(number), NodeState::for_test())).into(),
        highest: highest(Timestamp::default()),
    };
    let accepted = filter.check(message).ok()?.0.serialize_to_vec();
    let again = filter.check(&accepted);
    assert!(again.is_ok_and(|(_, findings)| findings.forged.is_none()), "the result is clean");
    Some(accepted)
}

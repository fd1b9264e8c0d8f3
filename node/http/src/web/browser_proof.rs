//! Lets an invited browser read pages by proving that it has its key.
//!
//! The browser signs a challenge, and sends the signature as a cookie. Other servers on the same host get that cookie
//! too. So it is valid only for the client's address, for some hours, and until the agent restarts.

use crate::client::Caller;
use axum::http::header;
use data_encoding::HEXLOWER;
use protocol::document::signatures::{OperatorSignature, signature_holds};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// `sign.js` has these too.
const COOKIE: &str = "__Host-hearten";
const PURPOSE: &str = "hearten: read pages ";

const VALID_FOR: Duration = Duration::from_secs(12 * 3_600);

/// Each address on one host has its own cookie.
const COOKIES_MAX: usize = 8;

pub(super) struct Challenges([u8; 32]);

impl Challenges {
    pub(super) fn new() -> Self {
        Self(rand::random())
    }

    /// `now` is the time since the start of the agent.
    pub(super) fn for_client(&self, caller: &Caller, now: Duration) -> String {
        self.valid_until(caller, (now + VALID_FOR).as_secs())
    }

    fn valid_until(&self, caller: &Caller, until: u64) -> String {
        let hash = Sha256::new().chain_update(format!("{until} {} ", caller.sender()));
        format!("{until}-{}", HEXLOWER.encode(&hash.chain_update(self.0).finalize()))
    }

    /// The key with which this client has signed a challenge that is still valid.
    pub(super) fn proven_key(&self, caller: &Caller, now: Duration) -> Option<[u8; 32]> {
        let headers = caller.headers.get_all(header::COOKIE).iter().flat_map(|it| it.to_str());
        let cookies =
            headers.flat_map(|all| all.split(';')).filter_map(|one| one.trim().split_once('='));
        cookies.filter(|(name, _)| name.starts_with(COOKIE)).take(COOKIES_MAX).find_map(
            |(_, value)| {
                let [until, key, signature] = value.split('.').collect::<Vec<_>>()[..] else {
                    return None;
                };
                let until = until.parse().ok().filter(|until| now.as_secs() < *until)?;
                let [key, signature] =
                    [key, signature].map(|it| HEXLOWER.decode(it.as_bytes()).ok());
                let proof = OperatorSignature { key: key?.try_into().ok()?, signature: signature? };
                let text = format!("{PURPOSE}{}", self.valid_until(caller, until));
                signature_holds(&proof, text.as_bytes()).then_some(proof.key)
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Origin;
    use ed25519_dalek::{Signer, SigningKey};

    fn caller(address: &str, cookies: &str) -> Caller {
        let headers = [(header::COOKIE, cookies.parse().unwrap())].into_iter().collect();
        Caller { headers, from: Origin { address: address.parse().unwrap(), user: None } }
    }

    #[test]
    fn proof_is_only_valid_for_its_key_client_time_and_server() {
        let (server, key, now) =
            (Challenges::new(), SigningKey::from_bytes(&[7; 32]), Duration::ZERO);
        let challenge = server.for_client(&caller("10.0.0.9", ""), now);
        let signature = key.sign(format!("{PURPOSE}{challenge}").as_bytes()).to_bytes();
        let cookie = |until: u64, key: &SigningKey| {
            let [key, signature] =
                [&key.verifying_key().to_bytes()[..], &signature].map(|it| HEXLOWER.encode(it));
            format!("theme=dark; {COOKIE}1=x; {COOKIE}4329={until}.{key}.{signature}")
        };
        let (until, other) = (VALID_FOR.as_secs(), SigningKey::from_bytes(&[8; 32]));
        let good = caller("10.0.0.9", &cookie(until, &key));
        assert_eq!(server.proven_key(&good, now), Some(key.verifying_key().to_bytes()));
        assert_eq!(server.proven_key(&good, VALID_FOR), None);
        assert_eq!(Challenges::new().proven_key(&good, now), None);
        for (address, until, key) in
            [("10.0.0.8", until, &key), ("10.0.0.9", until + 1, &key), ("10.0.0.9", until, &other)]
        {
            assert_eq!(server.proven_key(&caller(address, &cookie(until, key)), now), None);
        }
    }
}

//! Receives and parses the bodies of requests, with limits for their size, time and memory.

use crate::{client::Sender, client_quota::ClientQuota, error::ApiError};
use axum::{
    body::{Body, HttpBody as _},
    http::StatusCode,
};
use futures::StreamExt;
use protocol::{text::decode_lossy, types::job::shortened_ends};
use std::{collections::VecDeque, time::Duration};
use tokio::sync::Semaphore;

/// The maximum size of a body.
const BYTES_MAX: usize = 4 << 20;

/// The maximum size of a body of which only the ends are kept.
const SHORTENED_BYTES_MAX: usize = 64 << 20;

/// The maximum size of a body that does not count as a large one.
const SMALL_BYTES_MAX: usize = 64 << 10;

/// How many large bodies can be in memory.
const LARGE_MAX: usize = 16;

/// How many large bodies are parsed at the same time. The parsed data can take twenty times as much
/// memory as the body.
const PARSED_MAX: usize = 2;

/// How long it may take to receive a body.
const WITHIN: Duration = Duration::from_secs(10);

/// How much of each end of a shortened body is kept.
const END_BYTES: usize = 4 << 10;

/// The large bodies of all requests.
#[derive(Debug)]
pub(crate) struct Bodies {
    large: ClientQuota,
    parsers: Semaphore,
}

impl Default for Bodies {
    fn default() -> Self {
        Self { large: ClientQuota::new(LARGE_MAX), parsers: Semaphore::new(PARSED_MAX) }
    }
}

impl Bodies {
    /// Receives a body, and parses it as UTF-8.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        client: &Sender,
        body: Body,
        parse: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let (mut bytes, mut share) = (Vec::new(), None);
        let take = |part: &[u8]| -> Result<(), ApiError> {
            bytes.extend_from_slice(part);
            if bytes.len() > SMALL_BYTES_MAX && share.is_none() {
                let taken = self.large.take(client, 1);
                let taken = taken.map_err(|why| ApiError::too_many("large bodies at once", &why));
                share = Some(taken?);
            }
            Ok(())
        };
        receive(body, BYTES_MAX, take).await?;
        let parse = move || parse(decode_lossy(&bytes).as_bytes());
        let Some(share) = share else { return Ok(parse()) };
        let _permit = self.parsers.acquire().await;
        let parsing = tokio::task::spawn_blocking(move || {
            let parsed = parse();
            drop(share);
            parsed
        });
        parsing.await.map_err(|error| {
            tracing::debug!(%error, "a body was not parsed");
            ApiError::uncommitted("the agent is stopping")
        })
    }
}

/// Receives a body of at most this size, and passes each part of it to `take`.
async fn receive(
    body: Body,
    bytes_max: usize,
    mut take: impl FnMut(&[u8]) -> Result<(), ApiError>,
) -> Result<(), ApiError> {
    let fits =
        |size: usize| if size > bytes_max { Err(ApiError::too_large(bytes_max)) } else { Ok(()) };
    // The size is known in advance if the request has a `Content-Length`.
    fits(usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX))?;
    let receiving = async {
        let (mut size, mut parts) = (0, body.into_data_stream());
        while let Some(part) = parts.next().await {
            let part = part.map_err(|error| {
                let message = format!("the body is incomplete: {error}");
                ApiError::new(StatusCode::BAD_REQUEST, message)
            })?;
            size += part.len();
            fits(size)?;
            take(&part)?;
        }
        Ok(())
    };
    let late = |_elapsed| {
        let message = format!("the body did not arrive within {WITHIN:?}");
        Err(ApiError::new(StatusCode::REQUEST_TIMEOUT, message))
    };
    tokio::time::timeout(WITHIN, receiving).await.unwrap_or_else(late)
}

/// Receives a small body. This is also safe before the client is known.
pub(crate) async fn receive_small(body: Body) -> Result<Vec<u8>, ApiError> {
    let mut bytes = Vec::new();
    let take = |part: &[u8]| {
        bytes.extend_from_slice(part);
        Ok(())
    };
    receive(body, SMALL_BYTES_MAX, take).await?;
    Ok(decode_lossy(&bytes).into_bytes())
}

/// Receives a body, and keeps at most this much of its beginning and of its end. Also returns how
/// much is missing between them, and whether the whole body has arrived.
pub(crate) async fn receive_ends(
    body: Body,
    bytes_max: usize,
) -> (Vec<u8>, usize, Vec<u8>, Result<(), ApiError>) {
    let (mut beginning, mut skipped, mut end) = (Vec::new(), 0, VecDeque::<u8>::new());
    let take = |part: &[u8]| {
        let (first, rest) = part.split_at(part.len().min(bytes_max - beginning.len()));
        beginning.extend_from_slice(first);
        end.extend(rest);
        let surplus = end.len().saturating_sub(bytes_max);
        end.drain(..surplus);
        skipped += surplus;
        Ok(())
    };
    // The stream hides the announced size, so that even a part of a too large body is kept.
    let body = Body::from_stream(body.into_data_stream());
    let received = receive(body, SHORTENED_BYTES_MAX, take).await;
    (beginning, skipped, end.into(), received)
}

/// Receives a text and keeps only its beginning and its end. If it is too large, too slow or
/// incomplete, the result contains what has arrived.
pub(crate) async fn receive_shortened(body: Body, redact: impl Fn(&str) -> String) -> String {
    let (beginning, skipped, end, received) = receive_ends(body, END_BYTES).await;
    if let Err(error) = received {
        tracing::debug!(?error, "a text did not arrive completely");
    }
    shortened_ends(&beginning, skipped, &end, redact)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;
    use protocol::types::job::shortened;
    use std::sync::Arc;

    fn client(number: u8) -> Sender {
        Sender::at([10, 0, 0, number].into())
    }

    /// A body without a `Content-Length`, in frames of this size.
    fn chunked(bytes: &[u8], frame: usize) -> Body {
        let frames = bytes.chunks(frame).map(|frame| Ok::<_, std::io::Error>(frame.to_vec()));
        Body::from_stream(stream::iter(frames.collect::<Vec<_>>()))
    }

    #[tokio::test]
    async fn bodies_over_the_limit_are_rejected() {
        let bodies = Bodies::default();
        for size in [0, 1_000, 100_000, BYTES_MAX, BYTES_MAX + 1] {
            let bytes = vec![b'x'; size];
            for body in [chunked(&bytes, 10_000), Body::from(bytes)] {
                match bodies.read(&client(1), body, <[u8]>::len).await {
                    Ok(read) => assert!(read == size && size <= BYTES_MAX),
                    Err(error) => assert!(error.status == 413 && size > BYTES_MAX, "{error:?}"),
                }
            }
        }
        let broken =
            Body::from_stream(stream::iter([Err::<Vec<u8>, _>(std::io::Error::other("x"))]));
        let error = bodies.read(&client(1), broken, <[u8]>::len).await.unwrap_err();
        assert!(error.status == 400 && error.message.contains("incomplete"), "{error:?}");
    }

    #[tokio::test]
    async fn a_client_can_only_use_a_part_of_the_memory_for_large_bodies() {
        let bodies = Arc::new(Bodies::default());
        for _ in 0..LARGE_MAX / 2 {
            let bodies = Arc::clone(&bodies);
            let large = stream::iter([Ok::<_, std::io::Error>(vec![b'x'; 100_000])]);
            let endless = Body::from_stream(large.chain(stream::pending()));
            drop(tokio::spawn(async move { bodies.read(&client(1), endless, <[u8]>::len).await }));
        }
        tokio::task::yield_now().await;
        let large = || Body::from(vec![b'x'; 100_000]);
        let error = bodies.read(&client(1), large(), <[u8]>::len).await.unwrap_err();
        assert_eq!(error.status, StatusCode::TOO_MANY_REQUESTS);
        assert!(error.message.contains("10.0.0.1 already uses 8 of 16"), "{error:?}");
        assert_eq!(bodies.read(&client(1), chunked(b"small", 1), <[u8]>::len).await, Ok(5));
        assert_eq!(bodies.read(&client(2), large(), <[u8]>::len).await, Ok(100_000));
    }

    #[tokio::test]
    async fn frame_size_does_not_change_how_a_body_is_shortened() {
        for text in ["done".to_owned(), "copied\n".repeat(10_000) + "disk full"] {
            for frame in [1, 1_000, 5_000, 100_000] {
                let body = chunked(text.as_bytes(), frame);
                assert_eq!(
                    receive_shortened(body, str::to_owned).await,
                    shortened(&text),
                    "{frame}"
                );
            }
        }
    }
}

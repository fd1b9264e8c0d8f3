//! Ends a request that outlasts the access of its client: an open page, a long poll, or a slow upload.
//!
//! Every handler runs inside it, so a new stream needs no check of its own.

use crate::error::ApiError;
use axum::{
    body::{Body, HttpBody},
    response::Response,
};
use futures::StreamExt;
use std::time::Duration;

/// The manual promises five seconds. That leaves time for a removal to reach this host.
const CHECKED_EVERY: Duration = Duration::from_secs(1);

/// Answers for as long as `check` passes. After the headers, the response can only end.
pub(crate) async fn while_allowed(
    check: impl Fn() -> Result<(), ApiError> + Send + 'static,
    answer: impl Future<Output = Response>,
) -> Result<Response, ApiError> {
    let mut refusal = Box::pin(async move {
        loop {
            tokio::time::sleep(CHECKED_EVERY).await;
            if let Err(error) = check() {
                return error;
            }
        }
    });
    let response = tokio::select! {
        biased;
        error = &mut refusal => return Err(error),
        response = answer => response,
    };
    if response.body().size_hint().exact().is_some() {
        return Ok(response);
    }
    Ok(response.map(|body| Body::from_stream(body.into_data_stream().take_until(refusal))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::StatusCode;
    use futures::stream;
    use std::convert::Infallible;
    use tokio::time::{Instant, sleep};

    const MINUTE: Duration = Duration::from_secs(60);

    fn allowed_for(span: Duration) -> impl Fn() -> Result<(), ApiError> + Send + 'static {
        let (end, refusal) = (Instant::now() + span, ApiError::new(StatusCode::UNAUTHORIZED, ""));
        move || if Instant::now() < end { Ok(()) } else { Err(refusal.clone()) }
    }

    #[tokio::test(start_paused = true)]
    async fn stream_ends_with_the_access_of_its_client() {
        for (span, expected) in [(MINUTE, 59..=65), (MINUTE * 10, 100..=100)] {
            let each_second = stream::iter(0..100).then(async |_| {
                sleep(Duration::from_secs(1)).await;
                Ok::<_, Infallible>("event")
            });
            let answer = async { Response::new(Body::from_stream(each_second)) };
            let response = while_allowed(allowed_for(span), answer).await.unwrap();
            let events = response.into_body().into_data_stream().count().await;
            assert!(expected.contains(&events), "{events}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn long_poll_is_only_answered_while_its_client_has_access() {
        for (span, is_answered) in [(MINUTE - Duration::from_secs(5), false), (MINUTE * 2, true)] {
            let answer = async {
                sleep(MINUTE).await;
                Response::new(Body::from("news"))
            };
            let length = while_allowed(allowed_for(span), answer).await.ok();
            let length = length.and_then(|it| it.body().size_hint().exact());
            assert_eq!(length, is_answered.then_some(4));
        }
    }
}

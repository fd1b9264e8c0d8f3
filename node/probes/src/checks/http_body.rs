//! Reads the body of an answer to its end, and turns it into text.

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use protocol::text::{decode_output, has_utf16_mark};
use reqwest::{Response, header};
use std::{io::Read, time::Instant};

/// A longer body counts as complete, because it may be endless.
pub(super) const BYTES_MAX: usize = 16 << 20;

pub(super) struct Body {
    bytes: Vec<u8>,
    is_whole: bool,
    /// In lower case. Some servers compress an answer although no one has asked for it.
    compression: String,
    content_type: String,
}

impl Body {
    /// Reads the whole body, and keeps its first bytes. A stream, such as video or server-sent events,
    /// has no length and no end. It counts as complete if it still flows after `stream_until`.
    pub(super) async fn read(
        mut response: Response,
        keep_bytes: usize,
        stream_until: Instant,
    ) -> Result<Self, String> {
        let [compression, content_type, transfer] =
            [header::CONTENT_ENCODING, header::CONTENT_TYPE, header::TRANSFER_ENCODING].map(
                |name| {
                    let value = response.headers().get(name).and_then(|value| value.to_str().ok());
                    value.unwrap_or_default().to_ascii_lowercase()
                },
            );
        let length = response.content_length();
        let (mut bytes, mut count) = (Vec::new(), 0);
        let mut is_whole = true;
        while is_whole {
            match response.chunk().await {
                Ok(None) => break,
                Ok(Some(chunk)) => {
                    count += chunk.len();
                    bytes.extend_from_slice(&chunk[..chunk.len().min(keep_bytes - bytes.len())]);
                    let is_stream = length.is_none()
                        && count >= crate::checks::result::OUTPUT_MAX_BYTES
                        && Instant::now() > stream_until;
                    is_whole = count < BYTES_MAX && !is_stream;
                }
                Err(error) => {
                    let why = node_system::http_client::root_cause(&error);
                    // Many servers end a body without a length by closing the connection abruptly.
                    if length.is_none() && transfer.is_empty() && why.contains("close_notify") {
                        break;
                    }
                    let of = length.map(|length| format!(" of {length}")).unwrap_or_default();
                    return Err(format!("the body breaks off after {count}{of} bytes: {why}"));
                }
            }
        }
        Ok(Self { bytes, is_whole, compression, content_type })
    }

    pub(super) fn is_quick_to_decode(&self) -> bool {
        self.compression.is_empty() && self.bytes.len() <= 64 << 10
    }

    /// Also returns whether the text is all that the server has sent.
    pub(super) fn into_text(self) -> (String, bool) {
        let raw = self.bytes.as_slice();
        let unpacked = match self.compression.trim() {
            "gzip" | "x-gzip" => unpacked(MultiGzDecoder::new(raw)),
            "deflate" => {
                unpacked(ZlibDecoder::new(raw)).or_else(|| unpacked(DeflateDecoder::new(raw)))
            }
            _ => None,
        };
        let bytes = unpacked.unwrap_or(self.bytes);
        let is_whole = self.is_whole
            && bytes.len() < BYTES_MAX
            && !["br", "zstd"].contains(&self.compression.trim());
        let charset = self.content_type.split_once("utf-16").filter(|_| !has_utf16_mark(&bytes));
        let text = match charset {
            Some((_, order)) if order.starts_with("be") => {
                decode_output(&[&[0xfe, 0xff], &*bytes].concat())
            }
            Some(_) => decode_output(&[&[0xff, 0xfe], &*bytes].concat()),
            None => decode_output(&bytes),
        };
        (text, is_whole)
    }
}

/// Returns as much as can be unpacked, or `None` if the header was wrong about the compression.
fn unpacked(decoder: impl Read) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = decoder.take(u64::try_from(BYTES_MAX).ok()?).read_to_end(&mut bytes);
    (read.is_ok() || !bytes.is_empty()).then_some(bytes)
}

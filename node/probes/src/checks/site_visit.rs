//! Asks a site for its first page, and for the scripts and styles that this page needs.

use super::tls;
use node_system::{
    HostResult,
    certificates::Trust,
    http_client::{HttpClient, parse_url, root_cause},
    services::uptime,
    sites::Site,
};
use protocol::types::time::format_span;
use protocol_watch::{
    Shape, Visit,
    life::{Landing, PageFlaw, SiteAnswer},
};
use regex::bytes::Regex;
use reqwest::{
    Client, Response, StatusCode, Url,
    header::{CONTENT_TYPE, LOCATION, RANGE, RETRY_AFTER, SET_COOKIE},
    tls::TlsInfo,
};
use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};
use tokio::time::timeout;

const REDIRECTS_MAX: usize = 5;
const PAGE_BYTES_MAX: usize = 32 << 10;
const DISCARDED_BYTES_MAX: usize = 2 << 20;
const TITLE_MAX: usize = 200;
const FILES_MAX: usize = 4;
const FILES_EVERY: Duration = Duration::from_secs(60);

/// A page can be an endless stream, which is no flaw.
const CONTENT_WITHIN: Duration = Duration::from_secs(2);

static NEEDED: LazyLock<Regex> = LazyLock::new(|| {
    let text = r#"(?is-u)<!--.*?-->|<base\s|<(?:script|link)\s(?:[^>]*?\s)?(?:src|href)=["']?([^"'\s>?]+\.(?:m?js|css))["'\s>?]"#;
    Regex::new(text).expect("the tests use it")
});

static TITLE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new("(?i-u)<title[^>]*>([^<]+)").expect("the tests use it"));

static PASSWORD: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"(?i-u)\stype=["']?password"#).expect("the tests use it"));

/// The latest answers about the files of a page.
#[derive(Default)]
pub(super) struct NeededFiles {
    urls: Vec<Url>,
    asked_at: Duration,
    flaw: Option<PageFlaw>,
}

impl NeededFiles {
    pub(super) fn ask_again(&mut self) {
        self.urls.clear();
    }
}

pub(super) async fn visit(
    site: &Site,
    within: Duration,
    files: &mut NeededFiles,
    before: Option<&Landing>,
) -> HostResult<Visit> {
    let start = parse_url(&site.url)?;
    // Certificates from a private authority are common, so only their expiry counts.
    let client = HttpClient::for_check(Arc::new(Trust::anyone()), None)?;
    let client = client.resolve(start.host_str().unwrap_or_default(), site.address).build();
    let client = client.map_err(|error| root_cause(&error))?;
    let (response, loops, redirects) = match timeout(within, follow(&client, start.clone())).await {
        Ok(Ok(last)) => last,
        Ok(Err(error)) => {
            return Ok(Visit::plain(
                SiteAnswer::None,
                format!("gives no answer: {}", root_cause(&error)),
            ));
        }
        Err(_elapsed) => {
            return Ok(Visit::plain(
                SiteAnswer::Timeout,
                format!("doesn't answer within {}", format_span(within)),
            ));
        }
    };
    let status = response.status();
    let mut visit = Visit {
        answer: SiteAnswer::Status(status.as_u16()),
        text: format!("answers {status}"),
        has_expired: response
            .extensions()
            .get()
            .and_then(TlsInfo::peer_certificate)
            .is_some_and(tls::has_expired),
        is_announced: response.headers().contains_key(RETRY_AFTER),
        flaw: loops
            .then_some(PageFlaw::RedirectLoop)
            .or(leads_to_loopback(&response).then_some(PageFlaw::LocalRedirect)),
        is_whole: false,
        landing: None,
        words: None,
        took: Duration::ZERO,
        redirects,
    };
    if status == StatusCode::OK {
        (visit.is_whole, visit.flaw) =
            match timeout(CONTENT_WITHIN, flaw_of(&client, response, files, &mut visit)).await {
                Ok(Ok(flaw)) => (flaw.is_none(), flaw),
                Ok(Err(_)) | Err(_) => (false, files.flaw.clone()),
            };
    } else {
        discard(response);
    }
    if let Some((now, before)) = visit.landing.as_ref().zip(before)
        && now.is_foreign_to(before)
        && !still_answers(&client, start, &before.path).await
    {
        let (from, to) = (before.path.clone(), now.path.clone());
        (visit.is_whole, visit.flaw) = (false, Some(PageFlaw::Diverted { from, to }));
    }
    Ok(visit)
}

/// Reads the rest in the background, and returns the status. A proxy logs an error if its client leaves early, and
/// that error would look like a failure of the proxy.
fn discard(mut response: Response) -> StatusCode {
    let status = response.status();
    tokio::spawn(timeout(CONTENT_WITHIN, async move {
        let mut bytes = 0;
        while bytes < DISCARDED_BYTES_MAX
            && let Ok(Some(chunk)) = response.chunk().await
        {
            bytes += chunk.len();
        }
    }));
    status
}

/// A site can lead to its latest article. Then the earlier one is still there.
async fn still_answers(client: &Client, mut url: Url, path: &str) -> bool {
    url.set_path(path);
    let answer = timeout(CONTENT_WITHIN, client.get(url).send()).await;
    answer.is_ok_and(|it| it.is_ok_and(|response| discard(response).is_success()))
}

/// An application does that if its proxy doesn't pass the name of the site on.
fn leads_to_loopback(response: &Response) -> bool {
    let is_loopback =
        |url: &Url| matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
    let target = response.headers().get(LOCATION).and_then(|to| to.to_str().ok()?.parse().ok());
    response.status().is_redirection()
        && target.as_ref().is_some_and(is_loopback)
        && !is_loopback(response.url())
}

/// Also returns whether the redirects form a loop, and their number. With a cookie, a browser may get further than we do.
async fn follow(client: &Client, mut url: Url) -> reqwest::Result<(Response, bool, u32)> {
    let (mut visited, mut has_cookie) = (Vec::new(), false);
    loop {
        let response = client.get(url.clone()).send().await?;
        has_cookie |= response.headers().contains_key(SET_COOKIE);
        let target =
            response.headers().get(LOCATION).and_then(|to| url.join(to.to_str().ok()?).ok());
        let target =
            target.filter(|to| to.origin() == url.origin() && response.status().is_redirection());
        visited.push(url);
        match target {
            Some(to) if visited.len() <= REDIRECTS_MAX && !visited.contains(&to) => {
                discard(response);
                url = to;
            }
            last => {
                let redirects = (visited.len() - 1).try_into().unwrap_or(u32::MAX);
                return Ok((response, last.is_some() && !has_cookie, redirects));
            }
        }
    }
}

async fn flaw_of(
    client: &Client,
    mut response: Response,
    known: &mut NeededFiles,
    visit: &mut Visit,
) -> reqwest::Result<Option<PageFlaw>> {
    let mut page = Vec::new();
    while page.len() < PAGE_BYTES_MAX
        && let Some(chunk) = response.chunk().await?
    {
        page.extend_from_slice(&chunk);
    }
    let files = needed_by(&page, response.url());
    visit.words = Shape::of(&String::from_utf8_lossy(&page));
    visit.landing = Some(Landing {
        // A session can follow the path.
        path: response.url().path().chars().take_while(|c| *c != ';').take(TITLE_MAX).collect(),
        title: title_of(&page),
        files: files.iter().map(|file| file.path().to_owned()).collect(),
        is_login: PASSWORD.find_iter(&page).count() == 1,
        is_placeholder: false,
    });
    let is_binary =
        response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "application/octet-stream");
    discard(response);
    if page.trim_ascii().is_empty() {
        return Ok(Some(PageFlaw::Empty));
    } else if is_binary {
        // A text of `return` has this type in nginx.
        return Ok(page.trim_ascii().starts_with(b"<").then_some(PageFlaw::Download));
    }
    if files.is_empty() || files != known.urls || uptime() >= known.asked_at + FILES_EVERY {
        let mut flaw = None;
        for file in &files {
            let first_byte = client.get(file.clone()).header(RANGE, "bytes=0-0");
            let status = discard(first_byte.send().await?).as_u16();
            if matches!(status, 403 | 404 | 410 | 500..) {
                flaw = Some(PageFlaw::MissingFile { path: file.path().to_owned(), status });
            }
        }
        *known = NeededFiles { urls: files, asked_at: uptime(), flaw };
    }
    Ok(known.flaw.clone())
}

pub(super) fn title_of(page: &[u8]) -> String {
    let title = TITLE.captures(page).map(|found| String::from_utf8_lossy(&found[1]).into_owned());
    title.unwrap_or_default().chars().take(TITLE_MAX).collect()
}

fn needed_by(page: &[u8], url: &Url) -> Vec<Url> {
    let (mut files, mut has_base) = (Vec::new(), false);
    for found in NEEDED.captures_iter(page) {
        has_base |= found[0].to_ascii_lowercase().starts_with(b"<base");
        let path = found.get(1).and_then(|path| str::from_utf8(path.as_bytes()).ok());
        let file = path
            .filter(|path| !has_base || path.starts_with('/'))
            .and_then(|path| url.join(path).ok());
        files.extend(file.filter(|file| file.origin() == url.origin()));
    }
    files.truncate(FILES_MAX);
    files
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{
        io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
        net::TcpListener,
    };

    #[tokio::test]
    async fn visit_leaves_no_answer_unread() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let url = format!("http://shop.example:{}", address.port());
        let site = Site { url, address, ..crate::checks::tests::site() };
        let body = format!("<script src=/a.js></script>{}", " ".repeat(8 * PAGE_BYTES_MAX));
        let serve = async {
            for head in ["302 Found\r\nLocation: /start", "200 OK", "404 Not Found"] {
                let mut client = BufReader::new(listener.accept().await.unwrap().0);
                while client.read_line(&mut String::new()).await.unwrap() > "\r\n".len() {}
                let length = body.len();
                let answer = format!(
                    "HTTP/1.1 {head}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
                );
                client.write_all(answer.as_bytes()).await.expect(head);
                // The kernel resets a connection that is closed with unread data.
                assert_eq!(client.read(&mut [0]).await.expect(head), 0);
            }
        };
        let mut files = NeededFiles::default();
        let (found, ()) =
            tokio::join!(visit(&site, Duration::from_secs(60), &mut files, None), serve);
        let flaw = PageFlaw::MissingFile { path: "/a.js".to_owned(), status: 404 };
        assert_eq!(found.unwrap().flaw, Some(flaw));
    }

    #[test]
    fn only_the_own_scripts_and_styles_are_needed() {
        let page = r#"<link rel=icon href=/a.ico><LINK rel="stylesheet" href="a.css?v=1"><!-- <script src="/old.js"> -->
            <script src="//cdn.example/b.js"></script><script data-src="/c.js"><script defer src=/d.js></script>"#;
        let files = needed_by(page.as_bytes(), &"http://shop/de/".parse().unwrap());
        assert_eq!(Vec::from_iter(files.iter().map(Url::path)), ["/de/a.css", "/d.js"]);
    }
}

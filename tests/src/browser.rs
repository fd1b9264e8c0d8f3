//! Drives a real Chromium through WebDriver.

use crate::{
    monitoring::Program,
    parts::{free_port, program},
    until,
    web::pipe,
};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
};

#[derive(Debug)]
pub struct Browser {
    session: String,
    /// The source of the accessibility checker axe-core.
    axe: String,
    _driver: Program,
}

impl Browser {
    pub fn start(folder: &Path) -> Result<Self> {
        let driver = program("chromedriver", "chromium-driver")?;
        program("curl", "curl")?;
        let axe =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("browser/node_modules/axe-core/axe.min.js");
        let axe = fs::read_to_string(axe).context("run `npm ci --prefix tests/browser` first")?;
        let port = free_port()?;
        let driver =
            Program::start(&driver, &folder.join("browser.log"), &[format!("--port={port}")])?;
        until("the driver listens", || std::net::TcpStream::connect(("127.0.0.1", port)).ok())?;
        let mut arguments = vec![
            "--headless",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--disable-component-update",
            "--hide-scrollbars",
        ];
        arguments.extend(rustix::process::geteuid().is_root().then_some("--no-sandbox"));
        let wanted = json!({
            "acceptInsecureCerts": true,
            "goog:chromeOptions": { "args": arguments },
            "goog:loggingPrefs": { "browser": "SEVERE" },
        });
        let mut browser =
            Self { session: format!("http://127.0.0.1:{port}/session"), axe, _driver: driver };
        let opened = browser.call("", &json!({ "capabilities": { "alwaysMatch": wanted } }))?;
        browser.session += &format!("/{}", opened["sessionId"].as_str().context("a session")?);
        Ok(browser)
    }

    fn call(&self, path: &str, body: &Value) -> Result<Value> {
        let arguments = [
            "-sS",
            "--noproxy",
            "*",
            "--fail-with-body",
            "-H",
            "Expect:",
            "--json",
            "@-",
            &format!("{}{path}", self.session),
        ];
        Ok(serde_json::from_str::<Value>(&pipe("curl", &arguments, &body.to_string())?)?["value"]
            .take())
    }

    /// Sends a command of the Chrome DevTools Protocol.
    pub fn devtools(&self, command: &str, parameters: &Value) -> Result<Value> {
        self.call("/goog/cdp/execute", &json!({ "cmd": command, "params": parameters }))
    }

    pub fn open(&self, url: &str) -> Result<()> {
        self.call("/url", &json!({ "url": url })).map(drop)
    }

    /// Runs the body of a function in the page.
    pub fn run(&self, script: &str) -> Result<Value> {
        self.call("/execute/sync", &json!({ "script": script, "args": [] }))
    }

    /// Waits until the page shows a text.
    pub fn sees(&self, text: &str) -> Result<()> {
        let shown = || self.run("return document.body.innerText");
        until(&format!("the page shows {text:?}"), || {
            shown().ok()?.as_str()?.contains(text).then_some(())
        })
        .with_context(|| format!("{:?}", shown()))
    }

    /// Types a text into an element, and presses Enter. So the tests need no mouse.
    pub fn enter(&self, selector: &str, text: &str) -> Result<()> {
        until(&format!("{selector} takes keys"), || {
            let found = self
                .call("/element", &json!({ "using": "css selector", "value": selector }))
                .ok()?;
            let id = found.as_object()?.values().next()?.as_str()?;
            self.call(
                &format!("/element/{id}/value"),
                &json!({ "text": format!("{text}\u{e007}") }),
            )
            .ok()
            .map(drop)
        })
    }

    /// Checks the page on a phone in dark mode, and on a desktop in light mode. With
    /// `HEARTEN_SCREENSHOTS=DIR`, it also saves pictures.
    pub fn inspect(&self, name: &str) -> Result<()> {
        self.run(&self.axe)?;
        for (width, theme) in [(390, "dark"), (1280, "light")] {
            let size =
                json!({ "width": width, "height": 720, "deviceScaleFactor": 1, "mobile": false });
            self.devtools("Emulation.setDeviceMetricsOverride", &size)?;
            let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": theme }] });
            self.devtools("Emulation.setEmulatedMedia", &media)?;
            if let Some(folder) = std::env::var_os("HEARTEN_SCREENSHOTS") {
                let picture = self.devtools(
                    "Page.captureScreenshot",
                    &json!({ "captureBeyondViewport": true }),
                )?;
                let bytes = data_encoding::BASE64
                    .decode(picture["data"].as_str().context("a picture")?.as_bytes())?;
                fs::write(PathBuf::from(folder).join(format!("{name}-{theme}.png")), bytes)?;
            }
            let problems = self.run(include_str!("../browser/inspect.js"))?;
            ensure!(problems == json!([]), "{name} at {width} pixels: {problems:#}");
        }
        let log = self.call("/se/log", &json!({ "type": "browser" }))?;
        // The tests cause refused requests and lost connections on purpose.
        let error =
            log.as_array().context("a log")?.iter().find(|entry| entry["source"] != "network");
        ensure!(error.is_none(), "{name}: {error:?}");
        Ok(())
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        drop(pipe("curl", &["-s", "--noproxy", "*", "-X", "DELETE", &self.session], ""));
    }
}

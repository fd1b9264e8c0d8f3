//! Rules for addresses: URLs of HTTP, and `HOST:PORT`.
//!
//! Only addresses that can never work are rejected. Whether a server answers is for the check to find out.

/// Longer addresses are refused by many servers.
const ADDRESS_BYTES_MAX: usize = 2_048;

pub(crate) fn url(text: &str) -> Result<(), String> {
    address(text, url_fault(text))
}

pub(crate) fn host_and_port(text: &str) -> Result<(), String> {
    let fault = if text.contains('/') {
        Some("a URL is not possible here")
    } else {
        authority_fault(text, Port::Needed)
    };
    address(text, fault)
}

pub(crate) fn host_and_maybe_port(text: &str) -> Result<(), String> {
    let fault = if text.contains('/') {
        Some("a URL is not possible here")
    } else {
        authority_fault(text, Port::Optional)
    };
    address(text, fault)
}

pub(crate) fn host(text: &str) -> Result<(), String> {
    let is_name =
        !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c));
    let fits = is_name || text.parse::<std::net::IpAddr>().is_ok();
    address(text, (!fits).then_some("a URL, a port or a variable is not possible here"))
}

/// The host without its brackets, and the port if there is one.
pub(crate) fn split(address: &str) -> (&str, Option<u16>) {
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, port.parse().ok()),
        Some(_) | None => (address, None),
    };
    (host.trim_start_matches('[').trim_end_matches(']'), port)
}

fn address(text: &str, fault: Option<&str>) -> Result<(), String> {
    let fault = if text.len() > ADDRESS_BYTES_MAX {
        Some("it is too long")
    } else if text.chars().any(|c| c.is_control() || c.is_whitespace() || c == '\\') {
        Some("it contains spaces, backslashes or control characters")
    } else {
        fault
    };
    fault.map_or(Ok(()), |fault| Err(fault.to_owned()))
}

fn url_fault(text: &str) -> Option<&'static str> {
    let Some(rest) = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://")) else {
        return Some("it must begin with http:// or https://");
    };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit_once('@').map_or(authority, |(_user, host)| host);
    authority_fault(host, Port::Optional)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Port {
    Needed,
    Optional,
}

fn authority_fault(text: &str, needed: Port) -> Option<&'static str> {
    let (host, port) = if let Some(rest) = text.strip_prefix('[') {
        let Some((host, port)) = rest.split_once(']') else {
            return Some("a \"]\" is missing");
        };
        if host.parse::<std::net::Ipv6Addr>().is_err() {
            return Some("the brackets must contain an IPv6 address");
        }
        if !port.is_empty() && !port.starts_with(':') {
            return Some("only a port can follow the \"]\"");
        }
        (host, port.strip_prefix(':'))
    } else {
        match text.split_once(':') {
            Some((_, port)) if port.contains(':') => {
                return Some("write an IPv6 address in brackets");
            }
            Some((host, port)) => (host, Some(port)),
            None => (text, None),
        }
    };
    if host.is_empty() {
        return Some("the host is missing");
    }
    match port {
        None if needed == Port::Needed => Some("the port is missing"),
        None => None,
        Some(port) => {
            let digits = !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
            let number = port.parse::<u16>().unwrap_or(0);
            if digits && number > 0 { None } else { Some("the port must be 1 to 65535") }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_needs_a_scheme_and_a_host_but_no_port() {
        for good in [
            "http://127.0.0.1:9099/hook",
            "https://example.org",
            "http://[::1]:80/",
            "https://user:secret@example.org/a?b#c",
            "http://example.org?x=/y",
        ] {
            assert_eq!(url_fault(good), None, "{good}");
        }
        for bad in [
            "",
            "example.org",
            "ftp://example.org",
            "http://",
            "http:///path",
            "http://:80",
            "http://a:0",
            "http://a:65536",
            "http://a:+80",
            "http://[::1",
            "http://[x]",
            "http://::1",
            "http://[::1]80",
            "http://user@/",
        ] {
            assert!(url_fault(bad).is_some(), "{bad}");
        }
    }

    #[test]
    fn tcp_address_needs_a_host_and_a_port() {
        for good in ["localhost:22", "10.0.0.1:65535", "[fe80::1]:22"] {
            assert_eq!(authority_fault(good, Port::Needed), None, "{good}");
        }
        for bad in ["", "localhost", ":22", "localhost:", "localhost:ssh", "::1:22", "[::1]"] {
            assert!(authority_fault(bad, Port::Needed).is_some(), "{bad}");
        }
    }
}

//! Validation of a member's advertised HOST:PORT address. An unusable address would otherwise be noticed much
//! later, when it is already in the log.
//!
//! Not handled here: checking that the address is reachable.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Validates a member's address. The error describes the problem and the expected format.
pub(crate) fn member_address(text: &str) -> Result<String, String> {
    let wrong = |what: &str| {
        Err(format!(
            "{what}; use the HOST:PORT at which the member is reachable, such as 10.0.0.1:7401 or \
             metadata-1.example:7401"
        ))
    };
    if text.contains("://") {
        return wrong("unexpected URL scheme");
    }
    let Some((host, port)) = text.rsplit_once(':') else { return wrong("missing port") };
    match port.parse::<u16>() {
        Ok(0) => return wrong("port 0 is not reachable"),
        // The integer parser also accepts a sign.
        Ok(_) if port.bytes().all(|byte| byte.is_ascii_digit()) => {}
        _ => return wrong(&format!("{port:?} is not a valid port")),
    }
    let ip = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(host) => match host.parse::<Ipv6Addr>() {
            Ok(ip) => Some(IpAddr::V6(ip)),
            Err(_) => return wrong(&format!("{host:?} is not a valid IPv6 address")),
        },
        None if host.contains(':') => {
            return wrong("an IPv6 address must be in brackets, as in [fd00::1]:7401");
        }
        None if !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') => {
            match host.parse::<Ipv4Addr>() {
                Ok(ip) => Some(IpAddr::V4(ip)),
                Err(_) => return wrong(&format!("{host:?} is not a valid IPv4 address")),
            }
        }
        None => None,
    };
    let is_name =
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
    match ip {
        Some(ip) if ip.is_unspecified() => {
            wrong(&format!("{host} is a wildcard address, which other members cannot connect to"))
        }
        None if !is_name => wrong(&format!("{host:?} is not a valid host")),
        _ => Ok(text.to_owned()),
    }
}

/// Parses the member list of a new group, which must include this member. The error describes the problem and
/// how to fix it.
pub(crate) fn member_list(texts: &[String], own_id: u64) -> Result<BTreeMap<u64, String>, String> {
    let mut members = BTreeMap::<u64, String>::new();
    for text in texts {
        let parsed = text
            .split_once('=')
            .and_then(|(id, address)| Some((id.parse::<u64>().ok().filter(|id| *id > 0)?, address)));
        let Some((id, address)) = parsed else {
            return Err(format!(
                "{text:?} is not N=HOST:PORT; for example, use \
                 1=10.0.0.1:7401,2=10.0.0.2:7401,3=10.0.0.3:7401"
            ));
        };
        let address = member_address(address)
            .map_err(|wrong| format!("invalid address {address:?} for member {id}: {wrong}"))?;
        if let Some((other, _)) = members
            .iter()
            .find(|(_, other)| other.eq_ignore_ascii_case(&address))
            .filter(|(other, _)| **other != id)
        {
            return Err(format!(
                "members {other} and {id} have the same address, {address}; each needs its own"
            ));
        }
        if members.insert(id, address).is_some() {
            return Err(format!("member {id} is listed twice; list each member once"));
        }
    }
    if !members.is_empty() && !members.contains_key(&own_id) {
        return Err(format!(
            "this member ({own_id}) is not in the list; add {own_id}=HOST:PORT, or pass the --id of a \
             listed member"
        ));
    }
    Ok(members)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_requires_reachable_host_and_port() {
        for good in ["10.0.0.1:7401", "metadata-1.example:7401", "localhost:1", "[::1]:65535", "a_b:7401"] {
            assert_eq!(member_address(good).as_deref(), Ok(good));
        }
        let wrong = [
            ("", "missing port"),
            ("10.0.0.1", "missing port"),
            ("http://10.0.0.1:7401", "scheme"),
            ("10.0.0.1:", "is not a valid port"),
            ("10.0.0.1:0", "port 0"),
            ("10.0.0.1:+7401", "is not a valid port"),
            ("10.0.0.1:65536", "is not a valid port"),
            ("10.0.0.1:7401/x", "is not a valid port"),
            ("0.0.0.0:7401", "wildcard address"),
            ("[::]:7401", "wildcard address"),
            ("::1:7401", "in brackets"),
            ("[x]:7401", "not a valid IPv6 address"),
            ("10.0.0.256:7401", "not a valid IPv4 address"),
            (":7401", "is not a valid host"),
            ("a b:7401", "is not a valid host"),
            ("1=10.0.0.1:7401", "is not a valid host"),
            ("10.0.0.1#7:7401", "is not a valid host"),
        ];
        for (text, reason) in wrong {
            let message = member_address(text).expect_err(text);
            assert!(message.contains(reason) && message.contains("use the HOST:PORT"), "{text:?}: {message}");
        }
    }

    #[test]
    fn members_must_be_distinct_and_include_self() {
        let read = |text: &str| member_list(&text.split(',').map(ToOwned::to_owned).collect::<Vec<_>>(), 1);
        assert_eq!(read("1=a:1,2=b:1").map(|members| members.len()), Ok(2));
        assert_eq!(member_list(&[], 1), Ok(BTreeMap::new()));
        let wrong = [
            ("", "is not N=HOST:PORT"),
            ("a:1", "is not N=HOST:PORT"),
            ("0=a:1", "is not N=HOST:PORT"),
            ("1=a", "invalid address \"a\" for member 1: missing port"),
            ("1=0.0.0.0:1", "wildcard address"),
            ("1=a:1,2=A:1", "members 1 and 2 have the same address"),
            ("1=a:1,1=b:1", "member 1 is listed twice"),
            ("1=a:1,1=a:1", "member 1 is listed twice"),
            ("2=a:1", "this member (1) is not in the list"),
        ];
        for (text, reason) in wrong {
            let message = read(text).expect_err(text);
            assert!(message.contains(reason), "{text:?}: {message}");
        }
    }
}

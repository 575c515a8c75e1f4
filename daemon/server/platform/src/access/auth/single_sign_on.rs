//! Single sign-on: a proxy logs people in, and names them in a header.

use std::net::IpAddr;

use axum::http::HeaderMap;
use ipnet::IpNet;

use crate::config::Auth;

/// `[auth] trusted-proxies`, `sign-on-proxies` and `user-header`.
pub struct Proxies {
    trusted: Vec<IpNet>,
    /// Only these may name the user, because a load balancer passes on whatever header it gets.
    sign_on: Vec<IpNet>,
    user_header: Option<String>,
}

impl Proxies {
    pub(crate) fn new(config: &Auth) -> Self {
        Self {
            trusted: config.trusted_proxies.clone(),
            sign_on: config.sign_on_proxies.clone(),
            user_header: config.user_header.clone(),
        }
    }

    fn trusts(&self, address: IpAddr) -> bool {
        self.trusted.iter().chain(&self.sign_on).any(|network| network.contains(&address))
    }

    /// The user that a sign-on proxy has named. If there are two names, the client has sent one, so
    /// neither counts.
    pub fn user<'a>(&self, peer: IpAddr, headers: &'a HeaderMap) -> Option<&'a str> {
        let mut names = headers.get_all(self.user_header.as_ref()?).iter();
        // `HeaderValue::to_str` would accept only ASCII.
        let name = str::from_utf8(names.next()?.as_bytes()).ok()?;
        let may_name = self.sign_on.iter().any(|network| network.contains(&peer));
        (may_name && !name.is_empty() && names.next().is_none()).then_some(name)
    }

    /// The address of the client: the last one on the way here that is not a trusted proxy.
    pub fn client(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let lists = headers
            .get_all("x-forwarded-for")
            .iter()
            .map(|value| value.to_str().unwrap_or_default());
        let mut earlier = lists.flat_map(|list| list.split(',')).rev();
        let mut client = peer;
        while self.trusts(client)
            && let Some(Ok(address)) = earlier.next().map(|item| item.trim().parse::<IpAddr>())
        {
            client = address.to_canonical();
        }
        client
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sign_on_proxies_name_the_user_and_all_trusted_ones_the_client() {
        let [trusted, sign_on] =
            ["10.0.0.2/32", "10.0.0.1/32"].map(|text| vec![text.parse().expect("a network")]);
        let proxies = Proxies { trusted, sign_on, user_header: Some("X-User".into()) };
        type Case = (
            &'static str,
            &'static [&'static str],
            &'static str,
            Option<&'static str>,
            &'static str,
        );
        let cases: [Case; 9] = [
            ("10.0.0.1", &["jörg@example.com"], "", Some("jörg@example.com"), "10.0.0.1"),
            ("10.0.0.2", &["ann"], "192.0.2.1", None, "192.0.2.1"),
            ("10.0.0.1", &["ann"], "192.0.2.1", Some("ann"), "192.0.2.1"),
            ("10.0.1.1", &["ann"], "192.0.2.1", None, "10.0.1.1"),
            ("10.0.0.1", &["boss", "ann"], "192.0.2.9, 192.0.2.1", None, "192.0.2.1"),
            ("10.0.0.1", &[""], "192.0.2.1, 10.0.0.2", None, "192.0.2.1"),
            ("10.0.0.1", &[], "192.0.2.1, unknown", None, "10.0.0.1"),
            ("10.0.0.1", &[], "10.0.0.2", None, "10.0.0.2"),
            ("10.0.0.1", &[], "", None, "10.0.0.1"),
        ];
        for (peer, names, forwarded, user, client) in cases {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", forwarded.parse().expect("a header"));
            for name in names {
                headers.append("x-user", name.as_bytes().try_into().expect("a header"));
            }
            let peer = peer.parse().expect("an address");
            let found = (proxies.user(peer, &headers), proxies.client(peer, &headers).to_string());
            assert_eq!(found, (user, client.to_owned()), "{peer} {headers:?}");
        }
    }
}

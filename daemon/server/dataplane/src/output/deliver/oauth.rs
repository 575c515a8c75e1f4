//! OAuth 2 access tokens from the client credentials grant (RFC 6749, section 4.4).

use std::time::Duration;

use connect::response::head;
use notify::Outcome;
use platform::system::clock;
use receiver::Http;
use serde_json::Value as Json;
use tokio::sync::Mutex;

use super::secrets::Secrets;
use super::{http, retryable};

/// Maximum size of a response.
const MAX_RESPONSE: usize = 64 << 10;

const TIMEOUT: Duration = Duration::from_secs(10);

/// Each token is used for half of its lifetime, so that it stays valid while a delivery is retried.
#[derive(Default)]
pub struct TokenCache(Mutex<Vec<CachedToken>>);

struct CachedToken {
    /// The URL and the body of its request.
    request: (String, String),
    token: String,
    renew_at: Duration,
}

impl TokenCache {
    /// Returns a cached token, or fetches one. All failures are retryable, because an admin may fix
    /// their cause meanwhile.
    pub(super) async fn get(
        &self,
        client: &reqwest::Client,
        request: Http,
        secrets: &Secrets,
    ) -> Result<String, Outcome> {
        let get = async {
            let key = (request.url.clone(), request.body.clone());
            let mut cached = self.0.lock().await;
            cached.retain(|entry| clock::elapsed() < entry.renew_at);
            if let Some(entry) = cached.iter().find(|entry| entry.request == key) {
                return Ok(entry.token.clone());
            }
            let (token, lifetime) = fetch(client, request, secrets).await?;
            let renew_at = clock::elapsed() + lifetime / 2;
            cached.push(CachedToken { request: key, token: token.clone(), renew_at });
            Ok(token)
        };
        let token = tokio::time::timeout(TIMEOUT, get).await;
        let token = token.unwrap_or_else(|_| Err(format!("no response within {TIMEOUT:?}")));
        token.map_err(|why| retryable(format!("failed to get an OAuth token: {why}")))
    }
}

/// Returns a token and its lifetime.
async fn fetch(
    client: &reqwest::Client,
    request: Http,
    secrets: &Secrets,
) -> Result<(String, Duration), String> {
    let request = http::build(client, request)?;
    let mut response = connect::send(client, request).await.map_err(|e| secrets.describe(e))?;
    let status = response.status();
    let answer: Json =
        serde_json::from_slice(&head(&mut response, MAX_RESPONSE).await).unwrap_or_default();
    let Some(token) = answer["access_token"].as_str() else {
        let why = ["error_description", "error"].iter().find_map(|key| answer[key].as_str());
        return Err(format!("{status}: {}", secrets.screen(why.unwrap_or("no access_token"))));
    };
    let seconds = answer["expires_in"].as_u64().unwrap_or_default();
    Ok((token.to_owned(), Duration::from_secs(seconds)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::http::StatusCode;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_token_is_reused_while_it_is_valid_and_a_refusal_has_its_reason() {
        let count = Arc::new(AtomicUsize::new(0));
        // The body of the request is the lifetime of the token.
        let answer = move |body: String| async move {
            let token = count.fetch_add(1, Ordering::Relaxed).to_string();
            let (status, answer) = match body.parse::<u64>() {
                Ok(seconds) => {
                    (StatusCode::OK, json!({"access_token": token, "expires_in": seconds}))
                }
                Err(_) => (StatusCode::UNAUTHORIZED, json!({"error": "invalid_client"})),
            };
            (status, answer.to_string())
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        let client = connect::http_client(&connect::Tls::default(), "test", None).unwrap();
        let cache = TokenCache::default();
        let refused = "failed to get an OAuth token: 401 Unauthorized: invalid_client";
        for (body, expect) in [
            ("3600", Ok("0")),
            ("3600", Ok("0")),
            ("0", Ok("1")),
            ("0", Ok("2")),
            ("wrong", Err(retryable(refused))),
        ] {
            let request = Http::text("", &url, body.to_owned());
            let token = cache.get(&client, request, &Secrets::default()).await;
            assert_eq!(token, expect.map(str::to_owned));
        }
    }
}

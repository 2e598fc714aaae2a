//! Renews tokens in the background. The library renews them within a request, and fails it if the identity
//! provider is down, although the old token is still valid.

use async_trait::async_trait;
use object_store::CredentialProvider;
use parking_lot::Mutex;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The library hides a token's expiry, but returns a cached one only while at least four minutes remain.
const USABLE: Duration = Duration::from_secs(210);

/// The interval between checks, and so between requests to a failing provider.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// For 100 ms after fetching a token, the library returns it however soon it expires.
const JUST_FETCHED: Duration = Duration::from_secs(1);

type Provider<T> = Arc<dyn CredentialProvider<Credential = T>>;

#[derive(Debug)]
struct Tokens<T> {
    /// The library's latest token, and when it was first returned.
    latest: Option<(Arc<T>, Instant)>,
    /// A token that the library returned from its cache, and when it last did.
    confirmed: Option<(Arc<T>, Instant)>,
    checked_at: Instant,
}

#[derive(Debug)]
struct Renewing<T> {
    provider: Provider<T>,
    tokens: Arc<Mutex<Tokens<T>>>,
}

pub(super) fn renewing<T: Debug + Send + Sync + 'static>(provider: &Provider<T>) -> Provider<T> {
    let tokens = Tokens { latest: None, confirmed: None, checked_at: Instant::now() };
    Arc::new(Renewing { provider: provider.clone(), tokens: Arc::new(tokens.into()) })
}

#[async_trait]
impl<T: Debug + Send + Sync + 'static> CredentialProvider for Renewing<T> {
    type Credential = T;

    async fn get_credential(&self) -> object_store::Result<Arc<T>> {
        let (provider, tokens, now) = (self.provider.clone(), self.tokens.clone(), Instant::now());
        let renew = async move {
            let token = provider.get_credential().await?;
            let mut tokens = tokens.lock();
            match tokens.latest.as_ref().filter(|(latest, _)| Arc::ptr_eq(latest, &token)) {
                Some((_, since)) if now >= *since + JUST_FETCHED => {
                    tokens.confirmed = Some((token.clone(), now))
                }
                Some(_) => {}
                None => tokens.latest = Some((token.clone(), Instant::now())),
            }
            Ok(token)
        };
        let confirmed = self.tokens.lock().confirmed.clone().filter(|(_, at)| now < *at + USABLE);
        let Some((token, _)) = confirmed else { return renew.await };
        let mut tokens = self.tokens.lock();
        if now >= tokens.checked_at + CHECK_INTERVAL {
            tokens.checked_at = now;
            // A lasting failure is reported by the first request that has no usable token.
            tokio::spawn(timeout(CHECK_INTERVAL, renew));
        }
        Ok(token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};

    /// Returns one token twice, another twice, and then fails.
    #[derive(Debug)]
    struct Failing(AtomicU32, [Arc<u32>; 2]);

    #[async_trait]
    impl CredentialProvider for Failing {
        type Credential = u32;

        async fn get_credential(&self) -> object_store::Result<Arc<u32>> {
            match self.0.fetch_add(1, Ordering::SeqCst) {
                call @ 0..4 => Ok(self.1[call as usize / 2].clone()),
                _ => Err(object_store::Error::Generic { store: "test", source: "down".into() }),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_token_outlasts_a_short_outage_of_the_provider() {
        let failing = Arc::new(Failing(AtomicU32::new(0), [0, 1].map(Arc::new)));
        let (provider, mut tokens) = (renewing(&(failing.clone() as Provider<u32>)), Vec::new());
        while let Ok(token) = provider.get_credential().await {
            tokens.push(*token);
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        assert_eq!(tokens, [vec![0; 21], vec![1; 209]].concat());
        assert_eq!(failing.0.load(Ordering::SeqCst), 25);
    }
}

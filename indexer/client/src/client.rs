//! A connection to a server that adds the caller's token to every request.

use crate::balance::{BalancedChannel, Resolver, Servers, are_several, system_resolver};
use crate::dial::Dialler;
use crate::error::ClientError;
use crate::token::Token;
use futures::future::BoxFuture;
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::alerts_client::AlertsClient;
use siltstone_proto::v1::costs_client::CostsClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::ingest_rules_client::IngestRulesClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{WriteRequest, WriteResponse};
use siltstone_tls::Authorities;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Response, Status};

/// Long enough for a loaded machine, short enough that a wrong address is noticed.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// If none of several servers has responded by then, each is connected to directly to find out why.
const DIAGNOSE_AFTER: Duration = Duration::from_millis(300);

/// Maximum response size. 10,000 typical lines fit many times over, but 10,000 bodies of 1 MiB do not.
pub(crate) const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// A channel whose requests carry the token.
pub type AuthorizedChannel = InterceptedService<BalancedChannel, Authorization>;

/// The server address and the caller's credentials.
#[derive(Clone)]
pub struct ClientConfig {
    /// The gRPC address as `HOST:PORT`, optionally prefixed with `http://` or `https://`. TLS is used with
    /// `https://`, or without a prefix if CAs are configured. Requests are balanced over a comma-separated
    /// list, and over all addresses of a name.
    pub address: String,
    /// The authentication token.
    pub token: Option<String>,
    /// A file that contains the token, used if `token` is not set. It is reloaded when it changes.
    pub token_file: Option<PathBuf>,
    /// A token that the caller keeps up to date. It replaces `token` and `token_file`.
    pub renewed_token: Option<tokio::sync::watch::Receiver<String>>,
    /// For TLS: the trusted CAs.
    pub authorities: Authorities,
    /// For TLS: the name to verify in the server's certificate, if it differs from the host of the address.
    pub server_name: Option<String>,
    /// The request timeout. If `None`, a request waits as long as the connection is alive.
    pub call_timeout: Option<Duration>,
}

impl ClientConfig {
    /// Creates a configuration without a token that uses the system trust store.
    pub fn new(address: impl ToString) -> Self {
        let address = address.to_string();
        Self {
            address,
            token: None,
            token_file: None,
            renewed_token: None,
            authorities: Authorities::System,
            server_name: None,
            call_timeout: None,
        }
    }
}

/// A client for one server, or for several servers of one cluster. Clones share the connections.
#[derive(Clone)]
pub struct Client {
    channel: BalancedChannel,
    authorization: Authorization,
}

/// Adds the token to every request.
#[derive(Clone)]
pub struct Authorization(Token);

impl Interceptor for Authorization {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(value) = self.0.header() {
            request.metadata_mut().insert("authorization", value);
        }
        Ok(request)
    }
}

impl Client {
    /// Connects without retrying, and verifies that a server responds. An error names the address.
    pub async fn connect(config: &ClientConfig) -> Result<Self, ClientError> {
        Self::connect_with(config, &system_resolver()).await
    }

    pub(crate) async fn connect_with(
        config: &ClientConfig,
        resolver: &Resolver,
    ) -> Result<Self, ClientError> {
        let authorization = Authorization(match &config.renewed_token {
            Some(token) => Token::Renewed(token.clone()),
            None => Token::new(config.token.as_deref(), config.token_file.as_deref())?,
        });
        let diallers = Dialler::all_of(config)?;
        let servers = Arc::new(Servers::watch(&diallers, resolver));
        let single = match diallers.as_slice() {
            [only] if !are_several(&resolver(only.place().to_owned()).await) => {
                Some(only.connect(config.call_timeout).await?)
            }
            several => {
                let diagnosis = async {
                    tokio::time::sleep(DIAGNOSE_AFTER).await;
                    futures::future::select_ok(several.iter().map(|dialler| Box::pin(dialler.connect(None))))
                        .await
                        .map(drop)
                };
                tokio::select! {
                    () = servers.ready() => {}
                    connected = diagnosis => connected?,
                }
                None
            }
        };
        Ok(Self {
            channel: BalancedChannel { single, servers, call_timeout: config.call_timeout },
            authorization,
        })
    }

    /// Returns the raw channel, for proxying requests.
    #[must_use]
    pub fn channel(&self) -> AuthorizedChannel {
        InterceptedService::new(self.channel.clone(), self.authorization.clone())
    }

    /// Returns the search client.
    #[must_use]
    pub fn search(&self) -> SearchClient<AuthorizedChannel> {
        SearchClient::with_interceptor(self.channel.clone(), self.authorization.clone())
            .max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns the ingest client.
    #[must_use]
    pub fn ingest(&self) -> IngestClient<AuthorizedChannel> {
        IngestClient::with_interceptor(self.channel.clone(), self.authorization.clone())
    }

    /// Sends a copy of the request. The future is boxed so that this crate, which is optimized for speed,
    /// contains the encoder.
    pub fn write(
        &self,
        request: &WriteRequest,
    ) -> BoxFuture<'static, Result<Response<WriteResponse>, Status>> {
        let (mut ingest, request) = (self.ingest(), request.clone());
        Box::pin(async move { ingest.write(request).await })
    }

    /// Returns the client for ingest rules.
    #[must_use]
    pub fn ingest_rules(&self) -> IngestRulesClient<AuthorizedChannel> {
        IngestRulesClient::with_interceptor(self.channel.clone(), self.authorization.clone())
    }

    /// Returns the client for alert rules.
    #[must_use]
    pub fn alerts(&self) -> AlertsClient<AuthorizedChannel> {
        AlertsClient::with_interceptor(self.channel.clone(), self.authorization.clone())
            .max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns the client for cost reports and prices.
    #[must_use]
    pub fn costs(&self) -> CostsClient<AuthorizedChannel> {
        CostsClient::with_interceptor(self.channel.clone(), self.authorization.clone())
            .max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns the admin client, for status, flushing and compaction, and models.
    #[must_use]
    pub fn admin(&self) -> AdminClient<AuthorizedChannel> {
        AdminClient::with_interceptor(self.channel.clone(), self.authorization.clone())
            .max_decoding_message_size(RESPONSE_BYTES_MAX)
    }
}

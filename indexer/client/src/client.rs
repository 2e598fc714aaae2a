//! A connection to a server, with the caller's token on every call.

use crate::balance::{BalancedChannel, Resolver, Servers, are_several, system_resolver};
use crate::dial::Dialler;
use crate::error::ClientError;
use crate::token::Token;
use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::costs_client::CostsClient;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_tls::Authorities;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Status};

/// Long enough for a loaded machine, short enough that a wrong address is noticed.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Where none of several servers has answered by then, each is asked why.
const DIAGNOSE_AFTER: Duration = Duration::from_millis(300);

/// The largest answer: 10,000 rows of bodies of up to 1 MiB do not fit, ten thousand ordinary lines fit many times over.
pub(crate) const ANSWER_BYTES_MAX: usize = 256 << 20;

/// A channel whose calls carry the token.
pub type AuthorizedChannel = InterceptedService<BalancedChannel, Authorization>;

/// Where a server is, and who calls.
#[derive(Clone)]
pub struct ClientConfig {
    /// `HOST:PORT` of gRPC, perhaps with `http://` or `https://` before it. The latter is called over TLS, and so is an address without either where
    /// authorities are named. Calls are spread over several addresses with commas, and over the addresses of a name that has several.
    pub address: String,
    /// The token that says who calls.
    pub token: Option<String>,
    /// A file with that token, where it is not given itself. Each call has what the file holds then.
    pub token_file: Option<PathBuf>,
    /// Over TLS: whose certificates are taken.
    pub authorities: Authorities,
    /// Over TLS: the name that the server's certificate carries, where that is not the host of the address.
    pub server_name: Option<String>,
    /// A call that has no answer by then fails. Left out: it waits for as long as the connection lives.
    pub call_timeout: Option<Duration>,
}

impl ClientConfig {
    /// Without a token, and trusting whom the system trusts.
    pub fn new(address: impl ToString) -> Self {
        let address = address.to_string();
        Self { address, token: None, token_file: None, authorities: Authorities::System, server_name: None, call_timeout: None }
    }
}

/// A server that calls can be made to, or several of one cluster. Clones share the connections.
#[derive(Clone)]
pub struct Client {
    channel: BalancedChannel,
    authorization: Authorization,
}

/// Adds the token to every call.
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
    /// Connects, trying once, and makes sure that a server answers.
    ///
    /// # Errors
    /// [`ClientError`], which names the address.
    pub async fn connect(config: &ClientConfig) -> Result<Self, ClientError> {
        Self::connect_with(config, &system_resolver()).await
    }

    pub(crate) async fn connect_with(config: &ClientConfig, resolver: &Resolver) -> Result<Self, ClientError> {
        let authorization = Authorization(Token::new(config.token.as_deref(), config.token_file.as_deref())?);
        let diallers = Dialler::all_of(config)?;
        let servers = Arc::new(Servers::watch(&diallers, resolver));
        let single = match diallers.as_slice() {
            [only] if !are_several(&resolver(only.place().to_owned()).await) => Some(only.connect(config.call_timeout).await?),
            several => {
                let diagnosis = async {
                    tokio::time::sleep(DIAGNOSE_AFTER).await;
                    futures::future::select_ok(several.iter().map(|dialler| Box::pin(dialler.connect(None)))).await.map(drop)
                };
                tokio::select! {
                    () = servers.ready() => {}
                    connected = diagnosis => connected?,
                }
                None
            }
        };
        Ok(Self { channel: BalancedChannel { single, servers, call_timeout: config.call_timeout }, authorization })
    }

    /// For calls that are passed on as they are.
    #[must_use]
    pub fn channel(&self) -> AuthorizedChannel {
        InterceptedService::new(self.channel.clone(), self.authorization.clone())
    }

    /// Queries.
    #[must_use]
    pub fn search(&self) -> SearchClient<AuthorizedChannel> {
        SearchClient::with_interceptor(self.channel.clone(), self.authorization.clone()).max_decoding_message_size(ANSWER_BYTES_MAX)
    }

    /// Entries.
    #[must_use]
    pub fn ingest(&self) -> IngestClient<AuthorizedChannel> {
        IngestClient::with_interceptor(self.channel.clone(), self.authorization.clone())
    }

    /// Cost reports and prices.
    #[must_use]
    pub fn costs(&self) -> CostsClient<AuthorizedChannel> {
        CostsClient::with_interceptor(self.channel.clone(), self.authorization.clone()).max_decoding_message_size(ANSWER_BYTES_MAX)
    }

    /// Status, settling, models.
    #[must_use]
    pub fn admin(&self) -> AdminClient<AuthorizedChannel> {
        AdminClient::with_interceptor(self.channel.clone(), self.authorization.clone()).max_decoding_message_size(ANSWER_BYTES_MAX)
    }
}

//! Serves read-only tools over the Model Context Protocol, on HTTP or on standard input and output. The tools
//! and all access checks are in `siltstone-web`.
//!
//! The protocol's generic code is large and runs once per call, so release builds do not optimize this crate.
//! Its futures are boxed, because an `async fn` would be compiled again in the caller.

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use futures::future::{BoxFuture, LocalBoxFuture};
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock, Implementation, ListToolsResult,
    PaginatedRequestParams, ServerCapabilities, ServerConfig, Tool, ToolAnnotations,
};
use rmcp::service::RequestContext;
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::streamable_http_server::{StreamableHttpServerConfig, StreamableHttpService};
use rmcp::{ErrorData, RoleServer, ServerHandler, ServiceExt};
use serde_json::{Map, Value};
use std::sync::Arc;

/// A tool as it is listed for an assistant.
pub struct ToolDescription {
    /// The name by which it is called.
    pub name: &'static str,
    /// What it does.
    pub description: &'static str,
    /// The JSON Schema of its arguments.
    pub schema: Map<String, Value>,
}

/// A running call. Its error is a message for the assistant.
pub type ToolCall<'a> = BoxFuture<'a, Result<Value, String>>;

/// The tools of one caller.
pub trait Tools: Send + Sync {
    /// How to use the tools together.
    fn instructions(&self) -> &'static str;

    /// Describes every tool.
    fn list(&self) -> Vec<ToolDescription>;

    /// Calls a tool, or returns `None` if there is none of that name.
    fn call(&self, name: &str, arguments: Map<String, Value>) -> Option<ToolCall<'_>>;
}

struct Server(Arc<dyn Tools>);

impl ServerHandler for Server {
    fn get_info(&self) -> ServerConfig {
        ServerConfig::new(ServerCapabilities::builder().enable_tools().build())
            .with_server_info(Implementation::new("siltstone", env!("CARGO_PKG_VERSION")))
            .with_instructions(self.0.instructions())
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        let harmless = || ToolAnnotations::new().read_only(true).open_world(false);
        let tools = self.0.list().into_iter();
        let tools = tools
            .map(|tool| Tool::new(tool.name, tool.description, tool.schema).with_annotations(harmless()));
        Ok(ListToolsResult::with_all_items(tools.collect()))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let call = self.0.call(&request.name, request.arguments.unwrap_or_default());
        let call =
            call.ok_or_else(|| ErrorData::invalid_params(format!("unknown tool {:?}", request.name), None))?;
        let content = context.ct.run_until_cancelled(call).await;
        let result = match content.ok_or_else(|| ErrorData::internal_error("the call was cancelled", None))? {
            Ok(content) => CallToolResult::structured(content),
            // Return the error as a tool result, so that the assistant can read it and fix its call.
            Err(message) => CallToolResult::error(vec![ContentBlock::text(message)]),
        };
        Ok(result.into())
    }
}

/// Handles one HTTP request, without a session. The caller must have checked its host and origin.
pub fn handle_http(tools: Arc<dyn Tools>, request: Request) -> BoxFuture<'static, Response> {
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        .disable_allowed_hosts();
    let service = StreamableHttpService::new(
        move || Ok(Server(Arc::clone(&tools))),
        Arc::new(NeverSessionManager::default()),
        config,
    );
    Box::pin(async move { service.handle(request).await.map(Body::new) })
}

/// Serves one assistant on standard input and output until it disconnects.
pub fn serve_stdio(tools: Arc<dyn Tools>) -> LocalBoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let running =
            Server(tools).serve(rmcp::transport::stdio()).await.map_err(|error| error.to_string())?;
        running.waiting().await.map(drop).map_err(|error| error.to_string())
    })
}

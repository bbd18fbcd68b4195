//! `larchctl mcp`: read-only tools for AI agents, over the Model Context Protocol on stdin and stdout.

mod answer;
mod arguments;
mod budget;
mod catalog;
mod lines;
mod memory;
mod session;
mod sql;
mod summaries;

use clap::Args;
use larch_types::{ByteSize, Span};
use rmcp::model::{
    CallToolRequestParams, CallToolResponse, CallToolResult, ContentBlock, Implementation, ListToolsResult,
    PaginatedRequestParams, ServerCapabilities, ServerConfig,
};
use rmcp::service::{QuitReason, RequestContext, ServerInitializeError};
use rmcp::{ErrorData, RoleServer, ServerHandler, ServiceExt};

use self::budget::Backend;
use self::catalog::{INSTRUCTIONS, Tool};
use self::session::Session;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::terminal::note;
use crate::times::parse_duration;

const EXAMPLES: &str = r#"The tools are services, fields, search, count, patterns, context and sql. An agent's configuration starts this command:
  {"mcpServers": {"logs": {"command": "larchctl", "args": ["mcp", "--profile", "prod"]}}}

Examples:
  larchctl mcp --addr https://logs.example.com --tenant shop
  larchctl mcp --max-scan 500MB --timeout 10s"#;

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct McpArgs {
    /// Bytes of lines that one call may scan
    #[arg(long, value_name = "SIZE", value_parser = parse_limit, default_value = "10GB")]
    max_scan: ByteSize,
    /// Limit for the time of one call
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "30s")]
    timeout: Span,
    #[command(flatten)]
    connect: ConnectArgs,
}

impl McpArgs {
    pub(crate) fn run(&self) -> Result<(), Failure> {
        block_on(async {
            let client = self.connect.connect()?;
            note(format_args!(
                "serving the logs of {} to an MCP client on stdin and stdout",
                client.endpoint()
            ));
            let session = Session::new(Backend { client, max_scan: self.max_scan, timeout: self.timeout });
            let service = match Box::pin(session.serve(rmcp::transport::stdio())).await {
                Ok(service) => service,
                Err(ServerInitializeError::ConnectionClosed(_)) => return Ok(()),
                Err(error) => return Err(Failure::Usage(format!("the MCP handshake failed: {error}"))),
            };
            match service.waiting().await {
                Ok(QuitReason::JoinError(error)) | Err(error) => {
                    Err(Failure::Command(format!("the MCP server failed: {error}")))
                }
                Ok(_) => Ok(()),
            }
        })
    }
}

impl ServerHandler for Session {
    fn get_info(&self) -> ServerConfig {
        ServerConfig::new(ServerCapabilities::builder().enable_tools().build())
            .with_server_info(Implementation::new("larchctl", env!("CARGO_PKG_VERSION")))
            .with_instructions(INSTRUCTIONS)
    }

    async fn list_tools(
        &self,
        _: Option<PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        Ok(ListToolsResult::with_all_items(Tool::ALL.map(Tool::describe).into()))
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let Some(tool) = Tool::ALL.into_iter().find(|tool| tool.name() == request.name) else {
            let names = Tool::ALL.map(Tool::name).join(", ");
            return Err(ErrorData::invalid_params(format!("there is no such tool, only: {names}"), None));
        };
        // Dropping the call closes its connection, which stops the query on the server.
        let call = Box::pin(self.call(tool, request.arguments.unwrap_or_default()));
        let result = match context.ct.run_until_cancelled(call).await {
            Some(Ok(text)) => CallToolResult::success(vec![ContentBlock::text(text)]),
            Some(Err(error)) => CallToolResult::error(vec![ContentBlock::text(error.render())]),
            None => CallToolResult::error(vec![ContentBlock::text("The call was cancelled.")]),
        };
        Ok(result.into())
    }
}

fn parse_limit(text: &str) -> Result<ByteSize, &'static str> {
    let size = text.parse().ok().filter(|size: &ByteSize| size.as_u64() > 0);
    size.ok_or("write a positive size, such as 500MB or 10GB")
}

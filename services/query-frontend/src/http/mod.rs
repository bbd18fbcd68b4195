//! HTTP endpoints of the query API.

mod compress;
mod detected;
mod execute;
mod fields;
mod format_query;
mod handler;
mod index;
mod labels;
mod query;
mod request;
mod response;
mod routes;
mod rows;
mod rule_queries;
mod sql;
mod statement;

pub(crate) use routes::routes;
pub(crate) use rule_queries::RuleQueries;

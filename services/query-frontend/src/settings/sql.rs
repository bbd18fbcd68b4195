//! `sql`: the processes that run SQL statements.

use larch_types::{ByteSize, InvalidSetting, Section, ensure};
use serde::{Deserialize, Serialize};

/// An idle process takes up to a quarter of this.
const MIN_STATEMENT_MEMORY: ByteSize = ByteSize::mib(48);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SqlSettings {
    /// Path of `larch-sql`. Empty looks for it in the directory of this program.
    pub binary: String,
    /// Memory of the process that runs one statement.
    pub max_statement_memory: ByteSize,
    /// Memory of all running statements of a query-frontend. Beyond it, the largest one of the tenant that uses most fails.
    pub max_memory: ByteSize,
    /// Statements of a tenant that a query-frontend runs at the same time. Further ones wait.
    pub max_statements_per_tenant: u32,
    /// The same for all tenants together.
    pub max_statements: u32,
}

impl Default for SqlSettings {
    fn default() -> Self {
        Self {
            binary: String::new(),
            max_statement_memory: ByteSize::mib(256),
            max_memory: ByteSize::mib(1024),
            max_statements_per_tenant: 4,
            max_statements: 16,
        }
    }
}

impl Section for SqlSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        let memory = self.max_statement_memory;
        ensure(memory >= MIN_STATEMENT_MEMORY, "max_statement_memory", "must be at least 48MB")?;
        ensure(self.max_memory >= memory, "max_memory", "must not be less than max_statement_memory")?;
        ensure(self.max_statements_per_tenant > 0, "max_statements_per_tenant", "must be above 0")?;
        ensure(self.max_statements > 0, "max_statements", "must be above 0")
    }
}

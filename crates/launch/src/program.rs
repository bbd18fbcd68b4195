//! A binary: its name and the roles that it can run.

use larch_role::Role;

pub struct Program {
    pub name: &'static str,
    pub roles: Vec<Box<dyn Role>>,
}

impl Program {
    pub(crate) fn role_names(&self) -> Vec<&'static str> {
        self.roles.iter().map(|role| role.name()).collect()
    }
}

//! A binary: its name and the roles that it can run.

use axum::Router;
use larch_role::Role;

pub struct Program {
    pub name: &'static str,
    pub roles: Vec<Box<dyn Role>>,
    /// The files of the web interface. They come from the binary, so that this crate does not change with them.
    pub pages: Router,
}

impl Program {
    /// A program without pages.
    pub fn new(name: &'static str, roles: Vec<Box<dyn Role>>) -> Self {
        Self { name, roles, pages: Router::new() }
    }

    pub(crate) fn role_names(&self) -> Vec<&'static str> {
        self.roles.iter().map(|role| role.name()).collect()
    }
}

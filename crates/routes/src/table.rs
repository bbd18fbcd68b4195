//! All routes, in the order of the reference.

use http::Method;

use crate::route::Route;
use crate::{
    cluster, deletes, explore, inputs, keys, labels, login, operations, pushes, queries, rows, rules, sql,
    usage,
};

/// The routes of one task.
pub struct Section {
    pub title: &'static str,
    pub routes: &'static [&'static Route],
}

pub static SECTIONS: &[Section] = &[
    Section { title: "Push logs", routes: pushes::ROUTES },
    Section { title: "Push from clients of Seq and Elasticsearch", routes: inputs::ROUTES },
    Section { title: "Query logs", routes: queries::ROUTES },
    Section { title: "Page through logs", routes: rows::ROUTES },
    Section { title: "Ask with SQL", routes: sql::ROUTES },
    Section { title: "List labels and series, measure volumes", routes: labels::ROUTES },
    Section { title: "Explore fields and patterns", routes: explore::ROUTES },
    Section { title: "Manage and watch rules", routes: rules::ROUTES },
    Section { title: "Delete logs", routes: deletes::ROUTES },
    Section { title: "Manage keys", routes: keys::ROUTES },
    Section { title: "Log in with a browser", routes: login::ROUTES },
    Section { title: "Watch the cluster and a tenant", routes: cluster::ROUTES },
    Section { title: "Report usage", routes: usage::ROUTES },
    Section { title: "Operate the server", routes: operations::ROUTES },
];

pub fn all_routes() -> impl Iterator<Item = &'static Route> {
    SECTIONS.iter().flat_map(|section| section.routes).copied()
}

/// The route of a path as it is declared, such as `/ui/{name}`.
///
/// A method that the path lacks gets its route with the most effect, so that the guard asks for that route's role before the 405.
pub fn find(path: &str, method: &Method) -> Option<&'static Route> {
    let on_path = all_routes().filter(|route| route.path == path || route.aliases.contains(&path));
    on_path.max_by_key(|route| {
        (route.methods.contains(method), route.effect, route.methods[..] != [Method::GET])
    })
}

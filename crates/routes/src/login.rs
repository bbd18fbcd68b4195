//! The web interface, and the logins of browsers.

use serde::Serialize;

use crate::content::{Content, HTML, NO_CONTENT, NOT_FOUND, OK_TEXT, REDIRECT, Reply, TEXT, reply};
use crate::parameter::{family, segment, text};
use crate::route::{JsonRoute, Need, PAGE, POST, Route, json_route};

const PUBLIC: Route = Route { need: Need::Nothing, ..PAGE };
const PROVIDER_FAILED: Reply = reply(502, TEXT);
const UNCHANGED: Reply = reply(304, Content::Empty);

pub static UI: Route = Route {
    name: "ui",
    description: "The web interface.",
    path: "/ui/",
    replies: &[reply(200, HTML), UNCHANGED],
    ..PUBLIC
};

pub static UI_FILE: Route = Route {
    name: "ui_file",
    description: "A file of the web interface. `licenses.txt` has the licences of the libraries in it.",
    path: "/ui/{name}",
    parameters: &[segment("name", "The name of the file.").example("licenses.txt")],
    replies: &[reply(200, Content::Binary("*/*")), UNCHANGED, NOT_FOUND],
    ..PUBLIC
};

pub static UI_WITHOUT_SLASH: Route = Route {
    name: "ui_without_slash",
    description: "Redirects to `/ui/`.",
    path: "/ui",
    status: 302,
    replies: &[REDIRECT],
    ..PUBLIC
};

pub static LOGIN_METHODS: JsonRoute<LoginMethods> = json_route!(Route {
    name: "login_methods",
    description: "Lists the ways to log in.",
    path: "/larch/api/v1/login",
    ..PUBLIC
});

pub static LOG_IN: Route = Route {
    name: "log_in",
    description: "Sets the cookie for the key or password in `Authorization`, up to 20 times a minute.",
    path: LOGIN_METHODS.route.path,
    methods: POST,
    need: Need::Credential,
    status: 204,
    replies: &[NO_CONTENT, NOT_FOUND],
    ..PAGE
};

pub static BEGIN_LOGIN: Route = Route {
    name: "begin_login",
    description: "Redirects to the provider. It returns 404 without `access.oidc.client_id`.",
    path: "/login",
    parameters: &[text("next", "The path to open afterwards, without the path prefix.")],
    status: 303,
    replies: &[reply(303, Content::Empty), NOT_FOUND, PROVIDER_FAILED],
    ..PUBLIC
};

pub static FINISH_LOGIN: Route = Route {
    name: "finish_login",
    description: "The provider sends the browser back here. It sets a cookie for eight hours.",
    path: "/login/callback",
    parameters: &[family("*", "The response of the provider.")],
    replies: &[reply(200, HTML), NOT_FOUND, PROVIDER_FAILED],
    ..PUBLIC
};

pub static LOG_OUT: Route = Route {
    name: "log_out",
    description: "Ends either login in all processes, but not at the provider.",
    path: "/logout",
    methods: POST,
    replies: &[OK_TEXT, NOT_FOUND],
    ..PUBLIC
};

pub(crate) static ROUTES: &[&Route] =
    &[&UI, &UI_FILE, &UI_WITHOUT_SLASH, &LOGIN_METHODS.route, &LOG_IN, &BEGIN_LOGIN, &FINISH_LOGIN, &LOG_OUT];

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LoginMethods {
    /// Any of `key`, `password` and `oidc`.
    pub methods: Vec<&'static str>,
}

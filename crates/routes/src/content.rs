//! The bodies of requests and responses.

#[derive(Debug, Clone, Copy)]
pub enum Content {
    Empty,
    Json(Schema),
    /// The route's parameters, as `application/x-www-form-urlencoded`.
    Form,
    /// Text of this media type.
    Text(&'static str),
    /// Bytes of this media type.
    Binary(&'static str),
}

/// The JSON of a Rust type. Only the generators look inside.
#[derive(Debug, Clone, Copy)]
pub struct Schema {
    #[cfg(test)]
    pub(crate) generate: fn(&mut schemars::SchemaGenerator) -> schemars::Schema,
}

/// A response. Several replies with one status are its media types.
#[derive(Debug, Clone, Copy)]
pub struct Reply {
    pub status: u16,
    pub content: Content,
}

/// The [`Content`] for a type. Only tests have `schemars`, so a function could not ask for its trait.
macro_rules! json_of {
    ($body:ty) => {{
        let _: std::marker::PhantomData<$body> = std::marker::PhantomData;
        $crate::Content::Json($crate::Schema {
            #[cfg(test)]
            generate: schemars::SchemaGenerator::subschema_for::<$body>,
        })
    }};
}
pub(crate) use json_of;

pub(crate) const TEXT: Content = Content::Text("text/plain");
pub(crate) const HTML: Content = Content::Text("text/html");
pub(crate) const YAML: Content = Content::Text("application/yaml");
pub(crate) const JSON_LINES: Content = Content::Text("application/x-ndjson");
pub(crate) const PROTOBUF: Content = Content::Binary("application/x-protobuf");
/// An object whose members another product defines.
pub(crate) const OBJECT: Content = json_of!(serde_json::Map<String, serde_json::Value>);

pub(crate) const OK_TEXT: Reply = reply(200, TEXT);
pub(crate) const NO_CONTENT: Reply = reply(204, Content::Empty);
pub(crate) const REDIRECT: Reply = reply(302, Content::Empty);
pub(crate) const NOT_FOUND: Reply = reply(404, TEXT);
pub(crate) const CONFLICT: Reply = reply(409, TEXT);

pub(crate) const fn reply(status: u16, content: Content) -> Reply {
    Reply { status, content }
}

/// In place of a status: each error of the route can have this content too.
pub(crate) const ANY_ERROR: u16 = 0;

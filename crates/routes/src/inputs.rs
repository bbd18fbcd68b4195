//! The calls of Seq's and Elasticsearch's clients. Those products define the members of the bodies.

use http::Method;

use crate::content::{ANY_ERROR, Content, JSON_LINES, OBJECT, Reply, TEXT, reply};
use crate::parameter::{Parameter, boolean, segment, text};
use crate::pushes::{LABEL_FIELDS, MESSAGE_FIELD, TIME_FIELD, TIME_OFFSET, UNSUPPORTED};
use crate::route::{GET_OR_POST, Need, PAGE, POST_OR_PUT, PUSH, Route};

const INDEX: Parameter = segment("index", "The name of an index.").example("logs");
const NAME: Parameter = segment("name", "Any name.");
const TYPE: Parameter =
    segment("type", "`_doc`, `_create` or any name without a leading `_`.").example("_doc");
const PIPELINE: Parameter = text("pipeline", "Pipelines do not run: the response has a warning.");
const CLEF: Content = Content::Text("application/vnd.serilog.clef");
const REFUSED: Reply = reply(ANY_ERROR, OBJECT);
const CREATED: &[Reply] = &[reply(201, OBJECT), REFUSED, UNSUPPORTED, reply(422, TEXT)];
const HEALTH: &[Reply] = &[reply(200, OBJECT), reply(503, OBJECT)];

/// Its answer is constant. Shippers make these calls with the credential of their pushes.
const SETUP: Route = Route { need: Need::Credential, replies: &[reply(200, OBJECT)], ..PAGE };

pub static SEQ_EVENTS: Route = Route {
    name: "seq_events",
    description: "Stores events of Seq.",
    path: "/api/events/raw",
    parameters: &[
        boolean("clef", "The body is CLEF, whatever its type."),
        TIME_FIELD,
        TIME_OFFSET,
        MESSAGE_FIELD,
        LABEL_FIELDS,
    ],
    body: &[OBJECT, CLEF],
    status: 201,
    replies: CREATED,
    ..PUSH
};

pub static SEQ_CLEF: Route = Route {
    name: "seq_clef",
    description: "Stores events of Seq in CLEF.",
    path: "/ingest/clef",
    parameters: &[TIME_FIELD, TIME_OFFSET, MESSAGE_FIELD, LABEL_FIELDS],
    body: &[CLEF],
    status: 201,
    replies: CREATED,
    ..PUSH
};

pub static SEQ_HEALTH: Route = Route {
    name: "seq_health",
    description: "Seq's health check: 200 if the process is ready. It lists no events.",
    path: "/health",
    aliases: &["/api/events"],
    need: Need::Nothing,
    replies: HEALTH,
    ..PAGE
};

pub static ELASTICSEARCH_BULK: Route = Route {
    name: "elasticsearch_bulk",
    description: "Stores documents, and returns a status for each. An index in the path is their default.",
    path: "/elasticsearch/_bulk",
    aliases: &["/elasticsearch/{index}/_bulk"],
    methods: POST_OR_PUT,
    parameters: &[INDEX, PIPELINE, TIME_FIELD, TIME_OFFSET, MESSAGE_FIELD, LABEL_FIELDS],
    body: &[JSON_LINES],
    status: 200,
    replies: &[reply(200, OBJECT), REFUSED, UNSUPPORTED, reply(422, TEXT)],
    ..PUSH
};

pub static ELASTICSEARCH_DOCUMENT: Route = Route {
    name: "elasticsearch_document",
    description: "Stores one document.",
    path: "/elasticsearch/{index}/{type}",
    parameters: &[INDEX, TYPE, PIPELINE, TIME_FIELD, TIME_OFFSET, MESSAGE_FIELD, LABEL_FIELDS],
    body: &[OBJECT],
    status: 201,
    replies: CREATED,
    ..PUSH
};

pub static ELASTICSEARCH_NAMED_DOCUMENT: Route = Route {
    name: "elasticsearch_named_document",
    description: "Stores one document with an id. The id `_bulk` makes it a bulk request.",
    path: "/elasticsearch/{index}/{type}/{id}",
    methods: POST_OR_PUT,
    parameters: &[
        INDEX,
        TYPE,
        segment("id", "The id of the document."),
        PIPELINE,
        TIME_FIELD,
        TIME_OFFSET,
        MESSAGE_FIELD,
        LABEL_FIELDS,
    ],
    body: &[OBJECT],
    status: 201,
    replies: &[reply(201, OBJECT), reply(200, OBJECT), REFUSED, UNSUPPORTED, reply(422, TEXT)],
    ..PUSH
};

pub static ELASTICSEARCH_INFO: Route = Route {
    name: "elasticsearch_info",
    description: "Returns a version of Elasticsearch, or 503 if the process is not ready.",
    path: "/elasticsearch",
    aliases: &["/elasticsearch/"],
    replies: HEALTH,
    ..SETUP
};

pub static ELASTICSEARCH_HEALTH: Route = Route {
    name: "elasticsearch_health",
    description: "Returns the status `green`, or 503 if the process is not ready.",
    path: "/elasticsearch/_cluster/health",
    aliases: &["/elasticsearch/_cat/health"],
    replies: HEALTH,
    ..SETUP
};

pub static ELASTICSEARCH_INDEX: Route = Route {
    name: "elasticsearch_index",
    description: "Does nothing: all indexes exist.",
    path: "/elasticsearch/{index}",
    methods: &[Method::GET, Method::PUT],
    parameters: &[INDEX],
    replies: &[reply(200, OBJECT), reply(400, OBJECT)],
    ..SETUP
};

pub static ELASTICSEARCH_DATA_STREAM: Route = Route {
    name: "elasticsearch_data_stream",
    description: "Does nothing: all data streams exist.",
    path: "/elasticsearch/_data_stream/{name}",
    methods: &[Method::GET, Method::PUT],
    parameters: &[NAME],
    ..SETUP
};

pub static ELASTICSEARCH_TEMPLATE: Route = Route {
    name: "elasticsearch_template",
    description: "Does nothing: all templates exist.",
    path: "/elasticsearch/_index_template/{name}",
    aliases: &["/elasticsearch/_component_template/{name}", "/elasticsearch/_template/{name}"],
    methods: &[Method::GET, Method::PUT, Method::POST],
    parameters: &[NAME],
    ..SETUP
};

pub static ELASTICSEARCH_REFRESH: Route = Route {
    name: "elasticsearch_refresh",
    description: "Does nothing: queries find a document as soon as it is acknowledged.",
    path: "/elasticsearch/_refresh",
    aliases: &["/elasticsearch/{index}/_refresh"],
    methods: GET_OR_POST,
    parameters: &[INDEX],
    ..SETUP
};

pub static ELASTICSEARCH_LICENSE: Route = Route {
    name: "elasticsearch_license",
    description: "Returns an active basic licence.",
    path: "/elasticsearch/_license",
    ..SETUP
};

pub static ELASTICSEARCH_FEATURES: Route = Route {
    name: "elasticsearch_features",
    description: "Returns the licence, and that lifecycle policies are not available.",
    path: "/elasticsearch/_xpack",
    ..SETUP
};

pub(crate) static ROUTES: &[&Route] = &[
    &SEQ_EVENTS,
    &SEQ_CLEF,
    &SEQ_HEALTH,
    &ELASTICSEARCH_BULK,
    &ELASTICSEARCH_DOCUMENT,
    &ELASTICSEARCH_NAMED_DOCUMENT,
    &ELASTICSEARCH_INFO,
    &ELASTICSEARCH_HEALTH,
    &ELASTICSEARCH_INDEX,
    &ELASTICSEARCH_DATA_STREAM,
    &ELASTICSEARCH_TEMPLATE,
    &ELASTICSEARCH_REFRESH,
    &ELASTICSEARCH_LICENSE,
    &ELASTICSEARCH_FEATURES,
];

//! Reads the options of a request from its URL, and starts its push.

use std::sync::Arc;

use axum::extract::{Query, Request};
use http::Uri;
use http::header::CONTENT_TYPE;
use jiff::tz::Offset;
use larch_types::quoted;

use crate::decode::{LabelField, MAX_FIELDS, RecordFormat, RecordOptions};
use crate::distributor::Distributor;
use crate::error::PushError;
use crate::head::Endpoint;
use crate::label_rules::is_name;
use crate::media_type::media_type;
use crate::outcome::Receipt;
use crate::settings::InputSettings;

/// Each stream of a request gets a copy of the labels in the URL. Proxies often allow half of this.
const MAX_QUERY_BYTES: usize = 16 << 10;
/// Each label is compared with all others. A stream has at most 15 by default.
const MAX_LABELS: usize = 256;

/// One input with its configured options.
pub(super) struct Input {
    distributor: Arc<Distributor>,
    pub(super) defaults: RecordOptions,
}

/// The parameters of a URL.
pub(super) struct Parameters {
    pub(super) options: RecordOptions,
    /// Those that are no options.
    pub(super) others: Vec<(String, String)>,
}

impl Input {
    pub(super) fn new(distributor: &Arc<Distributor>, settings: &InputSettings) -> Self {
        let defaults =
            RecordOptions { time_fields: settings.time_fields.clone(), ..RecordOptions::default() };
        Self { distributor: Arc::clone(distributor), defaults }
    }

    /// The check of the settings has refused invalid fields.
    pub(super) fn with_label_fields(&self, fields: &[String]) -> Self {
        let label_fields = fields.iter().filter_map(|field| LabelField::parse(field).ok()).collect();
        let defaults = RecordOptions { label_fields, ..self.defaults.clone() };
        Self { distributor: Arc::clone(&self.distributor), defaults }
    }

    pub(super) fn parameters(&self, uri: &Uri) -> Result<Parameters, PushError> {
        if uri.query().is_some_and(|query| query.len() > MAX_QUERY_BYTES) {
            return Err(PushError::Parameter(format!(
                "the parameters have more than {MAX_QUERY_BYTES} bytes"
            )));
        }
        let Query(pairs) = Query::<Vec<(String, String)>>::try_from_uri(uri)
            .map_err(|error| PushError::Parameter(error.body_text()))?;
        let mut options = self.defaults.clone();
        let mut others = Vec::new();
        for (name, value) in pairs {
            let invalid = |problem: String| PushError::Parameter(format!("{name}: {problem}"));
            match name.as_str() {
                "_time_field" => {
                    options.time_fields = vec![value];
                    options.is_time_strict = true;
                }
                "_time_offset" => options.time_offset = Some(read_offset(&value).map_err(invalid)?),
                "_message_field" => options.message_field = value,
                "_label_fields" => options.label_fields = read_label_fields(&value).map_err(invalid)?,
                _ => others.push((name, value)),
            }
        }
        Ok(Parameters { options, others })
    }

    pub(super) async fn push(
        &self,
        mut request: Request,
        format: RecordFormat,
        options: RecordOptions,
    ) -> Result<Receipt, PushError> {
        request.extensions_mut().insert(options);
        self.distributor.push(request, Endpoint::Records(format)).await
    }
}

impl Parameters {
    /// Makes a label of each parameter that is no option.
    pub(super) fn with_labels(self) -> Result<RecordOptions, PushError> {
        let Self { mut options, others } = self;
        if others.len() > MAX_LABELS {
            return Err(PushError::Parameter(format!("the URL has more than {MAX_LABELS} labels")));
        }
        for (name, value) in others {
            let problem = if name.starts_with('_') {
                "is none of _time_field, _time_offset, _message_field and _label_fields"
            } else if !is_name(&name) {
                "is no name for a label: use letters, digits and underscores"
            } else if options.labels.iter().any(|(known, _)| *known == name) {
                "is given twice"
            } else {
                options.labels.push((name, value));
                continue;
            };
            return Err(PushError::Parameter(format!("{} {problem}", quoted(&name))));
        }
        Ok(options)
    }
}

pub(super) fn has_type(request: &Request, wanted: &str) -> bool {
    let header = request.headers().get(CONTENT_TYPE);
    header.is_some_and(|header| media_type(header.as_bytes()).is_ok_and(|found| found == wanted))
}

/// Reads `+02:00`. In a URL, a plus that is not encoded arrives as a space.
fn read_offset(text: &str) -> Result<Offset, String> {
    let signed = text.replacen(' ', "+", 1);
    let offset = jiff::fmt::strtime::parse("%:z", signed).ok().and_then(|parsed| parsed.offset());
    offset.ok_or_else(|| format!("{} is no offset such as +02:00", quoted(text)))
}

fn read_label_fields(text: &str) -> Result<Vec<LabelField>, String> {
    let fields = text.split(',').filter(|field| !field.is_empty());
    if fields.clone().count() > MAX_FIELDS {
        return Err(format!("it has more than {MAX_FIELDS} fields"));
    }
    fields.map(LabelField::parse).collect()
}

//! Copies the parameters of a request, or the beginning of its body, while the handler reads it.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::body::Body;
use http::Method;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http_body::{Body as _, Frame};
use larch_api::Denial;
use larch_logql::MAX_QUERY_BYTES;
use larch_routes::Effect;
use larch_runtime::{FramePoll, intercept_body};
use parking_lot::Mutex;

use super::allowance::QueryAllowance;
use super::record::{Call, MAX_EXCERPT_BYTES, Record, decode, json_bytes, json_prefix, prefix};

/// For all parameters but the query. That has room for the longest that can run, so that padding cannot hide it.
const MAX_OTHER_BYTES: usize = 4 << 10;
/// For all parameters of a denied request. Strangers must not fill the disk.
const MAX_DENIED_BYTES: usize = 1 << 10;
/// Enough for a usual rule group.
const MAX_BODY_BYTES: usize = 16 << 10;
/// The JSON around a parameter.
const PARAMETER_OVERHEAD: usize = 8;

/// Larch reads no credential from a parameter, but clients of other systems send them there.
const SECRET_NAMES: [&str; 7] = ["token", "password", "secret", "key", "auth", "credential", "signature"];

/// Parameters of SQL have any names, such as `$keyword` or `$author`. Only these whole words tell of a secret.
const SECRET_WORDS: [&str; 5] = ["key", "auth", "authorization", "signature", "passphrase"];

/// So do words with these endings, as in `$dbpassword_prod`.
const SECRET_ENDINGS: [&str; 9] =
    ["password", "passwd", "secret", "token", "credential", "apikey", "accesskey", "secretkey", "privatekey"];

pub(super) struct Capture {
    url: Parameters,
    /// `None` if the body is not recorded.
    body: Option<Arc<Mutex<CapturedBody>>>,
}

enum CapturedBody {
    /// The verdict on its query is `None` until the form has ended.
    Form { parameters: Parameters, verdict: Option<Result<(), Denial>> },
    /// One byte more than is recorded tells that there is more.
    Prefix(Vec<u8>),
}

/// Lets a body fail instead of ending if the query in its form is refused. So its handler never runs that query.
struct BodyCopier {
    captured: Arc<Mutex<CapturedBody>>,
    allowance: QueryAllowance,
}

/// Parses a form in pieces, with bounded memory.
#[derive(Clone, Default)]
struct Parameters {
    query: Option<String>,
    others: Vec<(String, String)>,
    other_bytes: usize,
    /// The encoded `name=value` that has not ended yet.
    current: Vec<u8>,
    is_truncated: bool,
}

impl Capture {
    /// Returns the body for the handler. Nothing is read that the handler does not read. Fails if the query in the URL is
    /// refused.
    pub(super) fn tee(
        call: &Call<'_>,
        head: &Parts,
        body: Body,
        allowance: QueryAllowance,
    ) -> Result<(Self, Body), Denial> {
        let mut url = Parameters::default();
        url.feed(head.uri.query().unwrap_or_default().as_bytes());
        url.end_parameter();
        allowance.admit(url.query.as_deref())?;
        let has_document = call.route.contains("/rules") || call.route.ends_with("/keys");
        let captured = if call.effect == Effect::Change && has_document {
            CapturedBody::Prefix(Vec::new())
        } else if has_form(head) {
            CapturedBody::Form { parameters: Parameters::default(), verdict: None }
        } else {
            return Ok((Self { url, body: None }, body));
        };
        let captured = Arc::new(Mutex::new(captured));
        let copier = BodyCopier { captured: Arc::clone(&captured), allowance };
        Ok((Self { url, body: Some(captured) }, intercept_body(body, move |body, cx| copier.poll(body, cx))))
    }

    /// The reason why the body has failed, if the query in its form was refused.
    pub(super) fn denial(&self) -> Option<Denial> {
        let captured = self.body.as_ref()?.lock();
        match &*captured {
            CapturedBody::Form { verdict: Some(Err(denial)), .. } => Some(denial.clone()),
            _ => None,
        }
    }

    /// Adds what has been read so far. As for handlers, the query in a form wins over that in the URL.
    pub(super) fn describe(&self, record: &mut Record) {
        if let Some(body) = &self.body {
            match &*body.lock() {
                CapturedBody::Form { parameters, verdict } => {
                    let mut form = parameters.clone();
                    if *verdict != Some(Ok(())) {
                        form.shorten_query();
                    }
                    form.describe(record);
                }
                CapturedBody::Prefix(bytes) if bytes.is_empty() => {}
                CapturedBody::Prefix(bytes) => {
                    let text = String::from_utf8_lossy(bytes);
                    let kept = json_prefix(&text, MAX_BODY_BYTES);
                    record.truncated |= kept.len() < text.len();
                    record.body = Some(kept.to_owned());
                }
            }
        }
        self.url.clone().describe(record);
    }
}

/// Adds the first parameters in the URL. The body of a denied request is never read.
pub(super) fn describe_denied(effect: Effect, head: &Parts, record: &mut Record) {
    // The URL of a push has labels and ids that no ingest rule has searched.
    if effect == Effect::Push {
        record.path = None;
        return;
    }
    let all = head.uri.query().unwrap_or_default();
    let mut url = Parameters::default();
    url.feed(prefix(all, MAX_DENIED_BYTES).as_bytes());
    url.describe(record);
    record.truncated |= all.len() > MAX_DENIED_BYTES;
}

fn has_form(head: &Parts) -> bool {
    let content_type =
        head.headers.get(CONTENT_TYPE).map(|header| String::from_utf8_lossy(header.as_bytes()));
    let media_type = content_type.as_deref().and_then(|text| text.split(';').next()).unwrap_or_default();
    head.method != Method::GET && media_type.trim().eq_ignore_ascii_case("application/x-www-form-urlencoded")
}

fn is_secret(name: &str) -> bool {
    let Some(name) = name.strip_prefix('$') else {
        let name = name.to_ascii_lowercase();
        return SECRET_NAMES.iter().any(|secret| name.contains(secret));
    };
    // Alone, it usually names a field.
    if name.eq_ignore_ascii_case("key") {
        return false;
    }
    spaced_words(name).split(' ').any(|word| {
        let word = word.strip_suffix('s').unwrap_or(word);
        SECRET_WORDS.contains(&word) || SECRET_ENDINGS.iter().any(|ending| word.ends_with(ending))
    })
}

/// `signingKey_old` becomes `signing key old`.
fn spaced_words(name: &str) -> String {
    let mut words = String::new();
    let mut follows_lowercase = false;
    for character in name.chars() {
        if follows_lowercase && character.is_ascii_uppercase() {
            words.push(' ');
        }
        words.push(if character.is_ascii_alphabetic() { character.to_ascii_lowercase() } else { ' ' });
        follows_lowercase = character.is_ascii_lowercase();
    }
    words
}

impl CapturedBody {
    fn feed(&mut self, bytes: &[u8]) {
        match self {
            Self::Form { parameters, .. } => parameters.feed(bytes),
            Self::Prefix(kept) => kept.extend(bytes.iter().take(MAX_BODY_BYTES + 1 - kept.len())),
        }
    }

    fn end(&mut self, allowance: &QueryAllowance) -> Result<(), Denial> {
        let Self::Form { parameters, verdict } = self else { return Ok(()) };
        parameters.end_parameter();
        verdict.get_or_insert_with(|| allowance.admit(parameters.query.as_deref())).clone()
    }
}

impl BodyCopier {
    fn poll(&self, mut body: Pin<&mut Body>, cx: &mut Context<'_>) -> FramePoll {
        let frame = ready!(body.as_mut().poll_frame(cx)?);
        let mut captured = self.captured.lock();
        if let Some(data) = frame.as_ref().and_then(Frame::data_ref) {
            captured.feed(data);
        }
        // A reader that knows the length may stop at the last frame.
        if frame.is_none() || body.is_end_stream() || body.size_hint().upper() == Some(0) {
            captured.end(&self.allowance).map_err(axum::Error::new)?;
        }
        Poll::Ready(frame.map(Ok))
    }
}

impl Parameters {
    fn feed(&mut self, bytes: &[u8]) {
        for (index, piece) in bytes.split(|byte| *byte == b'&').enumerate() {
            if index > 0 {
                self.end_parameter();
            }
            // A byte is encoded in at most three. The margin is for the name, and shows that there is more.
            let room = 3 * (MAX_QUERY_BYTES + 16) - self.current.len();
            self.current.extend(piece.iter().take(room));
        }
    }

    fn end_parameter(&mut self) {
        if self.current.is_empty() {
            return;
        }
        let mut parts = self.current.splitn(2, |byte| *byte == b'=').map(|part| decode(part, b' '));
        let name = parts.next().unwrap_or_default();
        let mut value = parts.next().unwrap_or_default();
        self.current.clear();
        if name == "query" && self.query.is_none() {
            self.is_truncated |= value.len() > MAX_QUERY_BYTES;
            self.query = Some(prefix(&value, MAX_QUERY_BYTES).to_owned());
            return;
        }
        let name_bytes = json_bytes(&name) + PARAMETER_OVERHEAD;
        let Some(room) = MAX_OTHER_BYTES.checked_sub(self.other_bytes + name_bytes) else {
            self.is_truncated = true;
            return;
        };
        if is_secret(&name) {
            value = "***".to_owned();
        }
        // Half of the room stays for later parameters.
        let kept = json_prefix(&value, room / 2);
        self.is_truncated |= kept.len() < value.len();
        self.other_bytes += name_bytes + json_bytes(kept);
        self.others.push((name, kept.to_owned()));
    }

    /// For a query that has not run, and is therefore not charged.
    fn shorten_query(&mut self) {
        self.end_parameter();
        if let Some(query) = &mut self.query {
            let kept = json_prefix(query, MAX_EXCERPT_BYTES).len();
            self.is_truncated |= kept < query.len();
            query.truncate(kept);
        }
    }

    fn describe(mut self, record: &mut Record) {
        self.end_parameter();
        record.truncated |= self.is_truncated;
        match self.query {
            Some(query) if record.query.is_some() => {
                let kept = json_prefix(&query, MAX_EXCERPT_BYTES);
                record.truncated |= kept.len() < query.len();
                self.others.insert(0, ("query".to_owned(), kept.to_owned()));
            }
            Some(query) => record.query = Some(query),
            None => {}
        }
        for (name, value) in self.others {
            record.parameters.entry(name).or_default().push(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(form: &str, piece: usize) -> Record {
        let mut parameters = Parameters::default();
        let mut record = Record::default();
        form.as_bytes().chunks(piece).for_each(|chunk| parameters.feed(chunk));
        parameters.describe(&mut record);
        record
    }

    #[test]
    fn a_form_can_arrive_in_any_pieces() {
        for piece in 1..20 {
            let record =
                describe("match[]=a&&quer%79=%7Ba%3D%22b+c%22%7D&match[]=b&access_token=hunter2", piece);
            assert_eq!(record.query.as_deref(), Some(r#"{a="b c"}"#));
            assert_eq!(
                format!("{:?}", record.parameters),
                r#"{"access_token": ["***"], "match[]": ["a", "b"]}"#
            );
            assert!(!record.truncated);
        }
    }

    #[test]
    fn the_url_of_a_denied_push_is_not_recorded() {
        let (head, ()) =
            http::Request::post("/elasticsearch/u/_doc/a@b.c?to=a@b.c").body(()).unwrap().into_parts();
        for (effect, copies) in [(Effect::Push, 0), (Effect::Change, 2)] {
            let mut record = Record::of_request(&Default::default(), &head, larch_types::Timestamp::EPOCH);
            describe_denied(effect, &head, &mut record);
            assert_eq!(record.to_json().matches("a@b.c").count(), copies);
        }
    }

    #[test]
    fn padding_does_not_hide_the_query() {
        for padding in ["a=b&".repeat(50_000), format!("a={}&", "%01".repeat(200_000))] {
            let record = describe(&format!("{padding}query=up"), 1000);
            assert_eq!((record.query.as_deref(), record.truncated), (Some("up"), true));
            assert!(record.to_json().len() < 2 * MAX_OTHER_BYTES);
        }
        let record = describe(&format!("query={}", "%20".repeat(200_000)), 1000);
        assert_eq!((record.query.unwrap().len(), record.truncated), (MAX_QUERY_BYTES, true));
    }

    #[test]
    fn any_word_in_a_parameter_of_sql_can_tell_of_a_secret() {
        let secrets = "$db_password_prod $password_hash $secret_value $authorization $auth $signing_key $token_a \
                       $signature $signingKeyOld $APIKEY $dbpassword2 $credentials";
        for name in secrets.split(' ') {
            assert!(is_secret(name), "{name}");
        }
        for name in ["$keyword", "$author", "$key", "$monkey", "$tokenizer", "$secretary_id"] {
            assert!(!is_secret(name), "{name}");
        }
    }
}

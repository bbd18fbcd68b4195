//! Turns a syslog message into a line and its `__syslog_message_*` labels.

use jiff::tz::TimeZone;
use larch_types::Timestamp;
use serde::{Deserialize, Serialize};
use syslog_loose::{IncompleteDate, Protocol, Variant};

use crate::intake::LabelMap;
use crate::sources::lines::{label_name, set};

/// Promtail's names, by their number.
const SEVERITIES: [&str; 8] =
    ["emergency", "alert", "critical", "error", "warning", "notice", "informational", "debug"];

/// Each parameter repeats the id of its element, so a short message could have megabytes of label names. RFC 5424
/// allows 32 characters for an id.
const MAX_ID_BYTES: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SyslogFormat {
    Rfc5424,
    Rfc3164,
}

#[derive(Debug)]
pub(super) struct Message<'a> {
    pub(super) text: &'a str,
    pub(super) timestamp: Option<Timestamp>,
    pub(super) labels: LabelMap,
}

/// Without a `format`, both are tried. Returns `None` if the message has another one.
pub(super) fn parse(
    whole: &str,
    format: Option<SyslogFormat>,
    labels_structured_data: bool,
    now: Timestamp,
) -> Option<Message<'_>> {
    let variant = match format {
        Some(SyslogFormat::Rfc5424) => Variant::RFC5424,
        Some(SyslogFormat::Rfc3164) => Variant::RFC3164,
        None => Variant::Either,
    };
    let year = |date: IncompleteDate| year_of(date.0, now);
    let parsed = syslog_loose::parse_message_with_year_exact(whole, year, variant).ok()?;
    let mut labels = LabelMap::new();
    let process = parsed.procid.as_ref().map(ToString::to_string);
    for (name, value) in [
        ("severity", parsed.severity.map(|severity| SEVERITIES[severity as usize])),
        ("facility", parsed.facility.map(|facility| facility.as_str())),
        ("hostname", parsed.hostname),
        ("app_name", parsed.appname),
        ("proc_id", process.as_deref()),
        ("msg_id", parsed.msgid),
    ] {
        set(&mut labels, format!("__syslog_message_{name}"), value.unwrap_or_default());
    }
    let mut text = parsed.msg.strip_prefix('\u{feff}').unwrap_or(parsed.msg);
    if parsed.protocol == Protocol::RFC3164 {
        // This format has no structured data. The parser takes `[a b="c"]` for it, which is part of the text.
        if let Some(element) = parsed.structured_data.first() {
            let bracket = element.id.as_ptr().addr().wrapping_sub(whole.as_ptr().addr() + 1);
            text = whole.get(bracket..).unwrap_or(text);
        } else if let Some(dash) = leading_dash(whole, parsed.msg) {
            text = whole[dash..].trim_end();
        }
    } else if labels_structured_data {
        for element in parsed.structured_data.iter().filter(|element| element.id.len() <= MAX_ID_BYTES) {
            for (name, value) in element.params() {
                set(&mut labels, label_name(&format!("__syslog_message_sd_{}_{name}", element.id)), &value);
            }
        }
    }
    let timestamp = parsed.timestamp.and_then(|time| time.timestamp_nanos_opt()).map(Timestamp::from_nanos);
    Some(Message { text, timestamp, labels })
}

/// The parser also takes a `-` behind the tag for "no structured data", and leaves it out of `text`.
fn leading_dash(whole: &str, text: &str) -> Option<usize> {
    let head = whole.get(..text.as_ptr().addr().wrapping_sub(whole.as_ptr().addr()))?;
    let head = head.trim_end().strip_suffix('-')?;
    head.trim_end().ends_with([':', ']']).then_some(head.len())
}

/// RFC 3164 has no year. Around New Year, the sender and the agent can be in different ones.
fn year_of(month: u32, now: Timestamp) -> i32 {
    let today =
        TimeZone::UTC.to_datetime(jiff::Timestamp::from_millisecond(now.millis()).unwrap_or_default());
    let shift = match (month, today.month()) {
        (12, 1) => -1,
        (1, 12) => 1,
        _ => 0,
    };
    i32::from(today.year()) + shift
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn both_formats_give_labels() {
        let mut shown = String::new();
        for (whole, format) in [
            (
                "<165>1 2026-03-04T05:06:07.5+01:00 shed pump 88 M1 [at@32473 row.no=\"a\\\"b\"] \u{feff}on",
                None,
            ),
            ("<14>1 - - - - - - bare", Some(SyslogFormat::Rfc5424)),
            ("<27>2026-03-04T05:06:07Z shed cron[88]: [job id=\"7\"] done", Some(SyslogFormat::Rfc3164)),
            ("<27>Mar  4 05:06:07 shed cron: done", Some(SyslogFormat::Rfc5424)),
            ("no header", None),
        ] {
            let Some(message) = parse(whole, format, true, Timestamp::EPOCH) else {
                shown += "invalid\n";
                continue;
            };
            let labels = format!("{:?}", message.labels).replace("__syslog_message_", "");
            shown += &format!("{:?} {} {labels}\n", message.timestamp.map(Timestamp::millis), message.text);
        }
        expect![[r#"
            Some(1772597167500) on {"app_name": "pump", "facility": "local4", "hostname": "shed", "msg_id": "M1", "proc_id": "88", "sd_at_32473_row_no": "a\"b", "severity": "notice"}
            None bare {"facility": "user", "severity": "informational"}
            Some(1772600767000) [job id="7"] done {"app_name": "cron", "facility": "daemon", "hostname": "shed", "proc_id": "88", "severity": "error"}
            invalid
            invalid
        "#]]
        .assert_eq(&shown);
    }

    #[test]
    fn a_text_keeps_its_first_dash() {
        for text in ["-5 degrees", "-- MARK --", "- item", "-", "a - b"] {
            let whole = format!("<14>Mar  4 05:06:07 shed probe[8]: {text}");
            assert_eq!(parse(&whole, None, false, Timestamp::EPOCH).unwrap().text, text);
        }
    }

    #[test]
    fn a_date_without_a_year_is_near_the_present() {
        for (month, now, year) in [(12, "2027-01-01", 2026), (1, "2026-12-31", 2027), (3, "2026-03-04", 2026)]
        {
            assert_eq!(year_of(month, format!("{now}T12:00:00Z").parse().unwrap()), year);
        }
    }
}

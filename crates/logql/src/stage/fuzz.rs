//! Fuzzes every stage that reads lines.

use std::sync::LazyLock;

use larch_types::{Labels, Timestamp};

use crate::ast::{LineOp, LineOperand};
use crate::pattern::PatternPart;
use crate::stage::{
    CompiledStage, Decolorize, Hints, IpPattern, Json, JsonPath, JsonPaths, LabelRef, LineFilter, LineFormat,
    Logfmt, LogfmtFlags, LogfmtKeys, Pattern, Regexp, Row, StageError, Unpack,
};

/// The stages are built once, because that takes far longer than running them.
static STAGES: LazyLock<Result<Vec<CompiledStage>, StageError>> = LazyLock::new(stages);
static FILTERS: LazyLock<Result<Vec<[LineFilter; 2]>, StageError>> = LazyLock::new(filters);

/// Runs stages on the bytes as a line, and checks invariants of the result. Also parses the bytes as the path
/// of an extraction and as an IP pattern.
pub fn fuzz_stages(line: &[u8]) -> Result<(), StageError> {
    let stream = Labels::default();
    let mut row = Row::new(Timestamp::EPOCH);
    for stage in STAGES.as_ref().map_err(StageError::clone)? {
        row.load(&stream, Timestamp::EPOCH, line);
        stage.run(&mut row);
        check_labels(&row.labels().sorted());
        // Each stage runs twice, so that parsers also see their own labels and changed lines.
        stage.run(&mut row);
        check_labels(&row.labels().sorted());
    }
    check_hints(line);
    for [filter, opposite] in FILTERS.as_ref().map_err(StageError::clone)? {
        let kept = filter.keeps(line);
        assert_ne!(kept, opposite.keeps(line), "a filter and its opposite divide all lines");
    }
    let text = String::from_utf8_lossy(line);
    drop(JsonPath::parse(&text));
    drop(IpPattern::parse(&text));
    let keys = vec![("a".to_owned(), text.into_owned())];
    drop(LogfmtKeys::new(LogfmtFlags::default(), keys, Hints::all()));
    Ok(())
}

fn stages() -> Result<Vec<CompiledStage>, StageError> {
    let all = Hints::all;
    let strict = LogfmtFlags { strict: true, keep_empty: true };
    let paths =
        ["a", "b.a", "[0].a", "a[1][0]"].map(|path| JsonPath::parse(path).map(|p| (path.to_owned(), p)));
    let paths = paths.into_iter().collect::<Result<Vec<_>, _>>()?;
    let parts =
        [PatternPart::Unnamed, PatternPart::Literal(b"=".to_vec()), PatternPart::Capture("a".to_owned())];
    let keys = vec![("a".to_owned(), "b".to_owned()), ("c".to_owned(), "a".to_owned())];
    Ok(vec![
        CompiledStage::Json(Json::new(all())),
        CompiledStage::JsonPaths(JsonPaths::new(paths, all())),
        CompiledStage::Logfmt(Logfmt::new(LogfmtFlags::default(), all())),
        CompiledStage::Logfmt(Logfmt::new(strict, all())),
        CompiledStage::LogfmtKeys(LogfmtKeys::new(strict, keys, all())?),
        CompiledStage::Unpack(Unpack::new(all())),
        CompiledStage::Pattern(Pattern::new(&parts, all())),
        CompiledStage::Regexp(Box::new(Regexp::new(r"(?P<a>\w+)[^a](?P<b>.)?", all())?)),
        CompiledStage::Decolorize(Decolorize),
        CompiledStage::LineFormat(LineFormat::new("{{ __line__ | trunc 9 | upper }}{{ .a }}")?),
    ])
}

/// Every label name occurs once and is not empty.
fn check_labels(labels: &[LabelRef<'_>]) {
    assert!(labels.windows(2).all(|pair| pair[0].name < pair[1].name), "{labels:?}");
    assert!(labels.iter().all(|label| !label.name.is_empty()), "{labels:?}");
}

/// A parser with hints finds the same value for the hinted label.
fn check_hints(line: &[u8]) {
    let stream = Labels::default();
    let mut full = Row::new(Timestamp::EPOCH);
    let mut hinted = Row::new(Timestamp::EPOCH);
    for (all, some) in [
        (CompiledStage::Json(Json::new(Hints::all())), CompiledStage::Json(Json::new(Hints::only(&["a"])))),
        (
            CompiledStage::Logfmt(Logfmt::new(LogfmtFlags::default(), Hints::all())),
            CompiledStage::Logfmt(Logfmt::new(LogfmtFlags::default(), Hints::only(&["a"]))),
        ),
    ] {
        full.load(&stream, Timestamp::EPOCH, line);
        hinted.load(&stream, Timestamp::EPOCH, line);
        all.run(&mut full);
        some.run(&mut hinted);
        // The parser with hints skips some objects, so it continues after errors in them.
        if let Some(value) = full.labels().get("a") {
            assert_eq!(hinted.labels().get("a"), Some(value));
        }
    }
}

/// Pairs of a filter and its negation.
fn filters() -> Result<Vec<[LineFilter; 2]>, StageError> {
    let texts = [LineOperand::Text("a".into()), LineOperand::Text("=1".into())];
    let ip = [LineOperand::Ip("10.0.0.0/8".to_owned())];
    let pattern = [LineOperand::Text("<_>a".into())];
    let mut pairs = Vec::new();
    for (op, opposite, operands) in [
        (LineOp::Contains, LineOp::NotContains, &texts[..]),
        (LineOp::Regex, LineOp::NotRegex, &texts[..]),
        (LineOp::Contains, LineOp::NotContains, &ip[..]),
        (LineOp::Pattern, LineOp::NotPattern, &pattern[..]),
    ] {
        pairs.push([LineFilter::new(op, operands)?, LineFilter::new(opposite, operands)?]);
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests {
    use larch_testkit::fuzz::mutation_count;

    use super::*;
    use crate::discover::{fuzz_fields, fuzz_level};
    use crate::regex::fuzz_regex;

    const LINES: [&str; 20] = [
        r#"{"a":{"b":[1,{"a":"x"}],"c":null},"b":{"a":true},"level":"warn","n":-1.5e3}"#,
        r#"{"a":[["x","y"],[1,2]],"_entry":"hello \u00e9\ud83d\ude00","b":"\t"}"#,
        r#"[{"a":1},{"a":2}]"#,
        r#"{"a":"unterminated"#,
        r#"{"\u0061\"b":{"":{" ":1}},"9":"","a":1,}"#,
        r#"a=1 b="x y" c= d e="q\"r" level=error f==g =h a=2"#,
        r#"ts=2026-10-01T00:00:00Z msg="caf\u00e9 \x" a="#,
        "10.0.0.1 - - [01/Oct/2026:00:00:23 +0000] \"GET / HTTP/1.1\" 200 5 ::1",
        "\u{1b}[31merror\u{1b}[0m \u{9b}1m\u{1b}]0;x\u{7} a=b",
        "2026-10-01 [WARNING] disk (error) info: x",
        "",
        "\u{fffd}\u{20ac} \u{a0}naïve ключ 🚀",
        r#"(a|b)*c{2,3}?[^x-z\d[:alpha:]]|^\bfoo\Q.*\E$"#,
        r"(?i)err(?P<x>or)?(?:\pL|\p{Greek})+\x41\07",
        r"x.*a|x.*b|(?s:.)*|[\]a-]{0,5}",
        "fe80::1%eth0 1.2.3.4/32 300.1.2.3 ::ffff:1.2.3.4 1:2:3:4:5:6:7:8",
        r#"a.b["c d"][1].e"#,
        "level=debug severity=WARN lvl=x \"quoted\" k=\"v\"",
        "\0\x01\x02a=\x7f",
        r#"{"a":12abc,"b":tru}"#,
    ];

    /// The numbers are the same in every run.
    struct Random(u64);

    impl Random {
        fn below(&mut self, bound: usize) -> usize {
            self.0 ^= self.0 << 13;
            self.0 ^= self.0 >> 7;
            self.0 ^= self.0 << 17;
            (self.0 % bound.max(1) as u64) as usize
        }
    }

    fn mutated(random: &mut Random) -> Vec<u8> {
        let mut bytes = LINES[random.below(LINES.len())].as_bytes().to_vec();
        for _ in 0..=random.below(5) {
            let at = random.below(bytes.len() + 1);
            match random.below(5) {
                0 => bytes.insert(at, random.below(256) as u8),
                1 => bytes.insert(at, br#"{}[]":,=\ ."#[random.below(11)]),
                2 => bytes.truncate(at),
                3 => {
                    let other = LINES[random.below(LINES.len())].as_bytes();
                    let from = random.below(other.len());
                    bytes.splice(at..at, other[from..].iter().copied());
                }
                _ => {
                    if let Some(byte) = bytes.get_mut(at) {
                        *byte ^= 1 << random.below(8);
                    }
                }
            }
        }
        bytes
    }

    #[test]
    fn mutated_lines_do_no_harm() {
        let mut random = Random(0x2545_F491_4F6C_DD1D);
        for _ in 0..mutation_count() {
            let line = mutated(&mut random);
            fuzz_stages(&line).unwrap();
            fuzz_level(&line);
            fuzz_fields(&line);
        }
    }

    #[test]
    fn the_error_of_a_row_replaces_labels_with_its_names() {
        let line = br#"__error__=mine __error_details__=mine ""#;
        fuzz_stages(line).unwrap();
        let stream = Labels::default();
        let mut row = Row::new(Timestamp::EPOCH);
        row.load(&stream, Timestamp::EPOCH, line);
        CompiledStage::Logfmt(Logfmt::new(LogfmtFlags { strict: true, keep_empty: false }, Hints::all()))
            .run(&mut row);
        assert_eq!(row.labels().sorted()[0].value, b"LogfmtParserErr");
    }

    #[test]
    fn mutated_patterns_do_no_harm() {
        let mut random = Random(0x9E37_79B9_7F4A_7C15);
        for _ in 0..mutation_count() {
            fuzz_regex(&mutated(&mut random));
        }
    }
}

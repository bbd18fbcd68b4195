use proptest::prelude::*;

use crate::column::blobs::{PageBuffers, Pages};
use crate::column::encode::put_column;
use crate::column::stored::{Codec, OpenColumn, StoredColumn, in_pages};
use crate::column::templates::Templates;
use crate::compress::{Decoder, Encoder};
use crate::fuzz::{check_lines, read_as_head};
use crate::split::Value;
use crate::testing::Rng;
use crate::texts::Texts;

/// Replaces `#` by a number, `%` by a hexadecimal digit, `@` by a word, `~` by a time and `^` by a random byte.
fn fill(template: &str, row: usize, rng: &mut Rng) -> Vec<u8> {
    let mut line = Vec::new();
    for byte in template.bytes() {
        let seconds = row * 1_234_567_891 / 1_000_000_000;
        match byte {
            b'#' => {
                let limit = 1 << rng.below(24);
                line.extend(rng.below(limit).to_string().bytes());
            }
            b'%' => line.push(b"0123456789abcdef"[rng.below(16)]),
            b'@' => line.extend(["ann", "Bo", "cy", "error", "é", "ms"][rng.below(6)].bytes()),
            b'~' => {
                line.extend(format!("2026-10-01T00:{:02}:{:02}", seconds / 60 % 60, seconds % 60).bytes())
            }
            b'^' => line.push(rng.next() as u8),
            _ => line.push(byte),
        }
    }
    line
}

/// The tree of a column as text.
fn describe(column: &StoredColumn, pages: &Pages) -> String {
    match &column.codec {
        Codec::Text(_) => "text".to_owned(),
        Codec::Dictionary(..) => "dictionary".to_owned(),
        Codec::Numbers(numbers) => {
            format!("{:?}{}", numbers.notation, if column.needs_times { " of row" } else { "" })
        }
        Codec::HexIds(_) => "hex".to_owned(),
        Codec::Templates(templates, columns) => {
            describe_templates(templates, &in_pages(columns, pages), pages)
        }
    }
}

fn describe_templates(templates: &Templates, columns: &[OpenColumn<'_>], pages: &Pages) -> String {
    let text = |pieces: Vec<&[u8]>| String::from_utf8_lossy(&pieces.join("▯".as_bytes())).into_owned();
    let templates: Vec<String> =
        templates.iter(&pages.head).map(|one| text(one.pieces().collect())).collect();
    let columns: Vec<String> = columns.iter().map(|open| describe(open.column, open.pages)).collect();
    format!("{} ({})", templates.join(" | "), columns.join(", "))
}

#[test]
fn each_kind_of_value_gets_its_codec() {
    for (template, want) in [
        (
            r#"{"n":#,"u":{"w":"@"},"z":null,"l":[1]}"#,
            r#"{"n":▯,"u":{"w":"▯"},"z":null,"l":[▯]} (Decimal, dictionary, dictionary)"#,
        ),
        (
            r#"ts=~Z id="%%%%-4%%%%" e= took=#.#ms"#,
            r#"ts=▯ id="▯" e= took=▯ (▯Z (Time of row), hex, ▯ms (Decimal))"#,
        ),
        ("[~] @ got -#.5 from v2", "[▯] ▯ got -▯ from v2 (Time of row, dictionary, Decimal)"),
        (r#"{"a":#,"a":"@","a":#}"#, r#"{"a":▯,"a":"▯","a":▯} (Decimal, dictionary, Decimal)"#),
        (r#"{"a":#,}"#, r#"{"a":▯,} (Decimal)"#),
        ("^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^", "▯ (text)"),
    ] {
        let mut rng = Rng::new(1);
        let lines: Vec<Vec<u8>> = (0..1000).map(|row| fill(template, row, &mut rng)).collect();
        let stored = check_lines(&Texts::from_all(lines.iter().map(Vec::as_slice)), &[b"0"]).unwrap();
        let columns = stored.all_columns(&mut Decoder::new()).unwrap();
        assert_eq!(describe_templates(&stored.skeletons, &columns, &stored.pages), want);
    }
}

#[test]
fn lines_with_thousands_of_keys_come_back() {
    let mut rng = Rng::new(1);
    for (keys, name) in [(3000, ""), (5000, ""), (50, "#")] {
        let members: Vec<String> = (0..keys).map(|key| format!(r#""k{key}{name}":#"#)).collect();
        let template = format!("{{{}}}", members.join(","));
        let lines: Vec<Vec<u8>> = (0..200_000 / keys).map(|row| fill(&template, row, &mut rng)).collect();
        check_lines(&Texts::from_all(lines.iter().map(Vec::as_slice)), &[br#"7,"k2"#]).unwrap();
    }
}

/// The path of this key has the same hash as the slot of the other lines.
#[test]
fn fields_and_words_never_share_a_column() {
    let lines = ["Is:1", "Is:2", "Is:3", "Is:4", r#"{"T72Vulb7":99}"#];
    check_lines(&Texts::from_all(lines.map(str::as_bytes)), &[]).unwrap();
}

/// Each field could be split into 1,500 columns.
#[test]
fn trees_stay_within_the_limits_of_readers() {
    let line = |row: usize| {
        let letter = ["g", "h"][row / 2 % 2];
        let sign = " !#$%&'()*+,;<=>".as_bytes()[row / 4] as char;
        let value = format!("{letter}{}{}", row % 2, format!("{sign}{letter}1").repeat(23));
        format!("{{{}}}", (0..750).map(|key| format!(r#""k{key}":"{value}""#)).collect::<Vec<_>>().join(","))
    };
    let lines: Vec<String> = (0..64).map(line).collect();
    check_lines(&Texts::from_all(lines.iter().map(String::as_bytes)), &[]).unwrap();
}

const VALUES: [&str; 22] = [
    "#",
    "-#",
    "0#",
    "#.#",
    "00.0#",
    "#e+#",
    "###########",
    "true",
    "null",
    r#""@""#,
    r#""""#,
    r#""~.#Z""#,
    r#""@ @ #ms""#,
    r#""\"@\\\u00%%\q""#,
    r#""%%%%%%%%-%%%%-4%%%-a%%%-%%%%%%%%%%%%""#,
    r#""10.0.#.1""#,
    r#""^""#,
    r#"[#,"]",{"@":[]}]"#,
    "[]",
    r#"{"a":#, "@":"@"}"#,
    "{ }",
    "1790812###",
];

fn template() -> impl Strategy<Value = String> {
    let pair = (prop::sample::select(vec!["a", "b", "@", "k#", ""]), prop::sample::select(&VALUES[..]));
    let damage = prop::option::weighted(0.2, (any::<prop::sample::Index>(), "[\"{}\\[\\],:= \t\n\\\\\0^]?"));
    (prop::collection::vec(pair, 0..5), 0..4, damage).prop_map(|(pairs, syntax, damage)| {
        let join =
            |pair: fn(&(&str, &str)) -> String, gap| pairs.iter().map(pair).collect::<Vec<_>>().join(gap);
        let mut text = match syntax {
            0 => format!("{{{}}}", join(|(key, value)| format!(r#""{key}":{value}"#), ",")),
            1 => format!(" {{\t{}}}\n", join(|(key, value)| format!(r#""{key}" : {value} "#), ",\r\n")),
            2 => join(|(key, value)| format!("{key}={value}"), " "),
            _ => join(|(key, value)| format!("{key} {}", value.trim_matches('"')), "/"),
        };
        if let Some((at, new)) = damage.filter(|_| !text.is_empty()) {
            let at = at.index(text.len());
            text.replace_range(at..=at, &new);
        }
        text
    })
}

fn lines(templates: &[String], rows: usize, rng: &mut Rng) -> Texts {
    let lines: Vec<Vec<u8>> =
        (0..rows).map(|row| fill(&templates[rng.below(templates.len())], row, rng)).collect();
    Texts::from_all(lines.iter().map(Vec::as_slice))
}

proptest! {
    #[test]
    fn lines_come_back_and_are_found(
        templates in prop::collection::vec(template(), 1..5),
        rows in prop_oneof![1_usize..60, 1_usize..1500],
        seed in any::<u64>(),
    ) {
        let mut rng = Rng::new(seed);
        let lines = lines(&templates, rows, &mut rng);
        // Some needles run from one line into the next.
        let mut needle = |_| {
            let rest = &lines.bytes[rng.below(lines.bytes.len())..];
            let limit = 1 << rng.below(6);
            &rest[..rest.len().min(rng.below(limit) + 1)]
        };
        let needles: Vec<&[u8]> = (0..8).map(&mut needle).chain([&b""[..], br#""""#]).collect();
        check_lines(&lines, &needles).unwrap();
    }

    #[test]
    fn damaged_heads_never_panic(templates in prop::collection::vec(template(), 1..4), rows in 1_usize..90, seed in any::<u64>()) {
        let mut rng = Rng::new(seed);
        let lines = lines(&templates, rows, &mut rng);
        let stored = check_lines(&lines, &[]).unwrap();
        let values: Vec<Value<'_>> = lines.iter().map(|text| Value { text, time: 0 }).collect();
        let mut encoder = Encoder::new(1);
        let mut column = PageBuffers::new(&mut encoder);
        put_column(&values, &mut column);
        for round in 0..50 {
            let mut head = [&stored.pages.head, &column.head][round % 2].clone();
            let at = rng.below(head.len());
            head[at] = [rng.next() as u8, head[at].wrapping_add(1), 0][rng.below(3)];
            let _refused = read_as_head(&head.into(), rows);
        }
    }
}

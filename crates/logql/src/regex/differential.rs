//! Random regexes on random lines, compared with the `regex` crate.
//!
//! Each regex is written twice, in Go's syntax for us and in Rust's for the `regex` crate: `(?:\da)*` and
//! `(?:[0-9]a)*`. Both must match the same lines and find the same groups. Literals that we extract from a
//! regex must be in every line that matches.

use proptest::prelude::*;
use proptest::sample::select;

use super::*;

/// A character, class or assertion.
#[derive(Debug, Clone, Copy)]
struct Leaf {
    go: &'static str,
    rust: &'static str,
    /// An example text that matches.
    example: &'static str,
}

const fn leaf(go: &'static str, rust: &'static str, example: &'static str) -> Leaf {
    Leaf { go, rust, example }
}

const LEAVES: &[Leaf] = &[
    leaf("a", "a", "a"),
    leaf("b", "b", "b"),
    leaf("c", "c", "c"),
    leaf("k", "k", "k"),
    leaf("é", "é", "é"),
    leaf("{", r"\{", "{"),
    leaf(r"\x61", "a", "a"),
    leaf(r"\Qb.\E", r"b\.", "b."),
    leaf("\u{fffd}", "\u{fffd}", "\u{fffd}"),
    leaf(".", ".", "c"),
    leaf("[ab]", "[ab]", "b"),
    leaf("[^a]", "[^a]", "\n"),
    leaf(r"\d", "[0-9]", "1"),
    leaf(r"\w", "[0-9A-Za-z_]", "a"),
    leaf(r"[\D]", "[^0-9]", "é"),
    leaf(r"\pL", r"\pL", "é"),
    leaf("^", "^", ""),
    leaf("$", "$", ""),
    leaf(r"\z", r"\z", ""),
    leaf(r"\b", r"(?-u:\b)", ""),
    leaf(r"\B", r"(?-u:\B)", ""),
];

const GROUPS: &[&str] = &["(", "(?:", "(?:", "(?i:", "(?-i:", "(?s:", "(?m:", "(?U:", "(?:(?i)"];

const REPETITIONS: &[&str] = &["*", "+", "?", "*?", "+?", "??", "{2}", "{0}", "{0,2}", "{1,}", "{1,2}?"];

#[derive(Debug, Clone)]
enum Node {
    Leaf(Leaf),
    Text(&'static str),
    Concat(Vec<Node>),
    /// Valid only in a group.
    Alternate(Vec<Node>),
    Group(&'static str, Box<Node>),
    /// Repeats a leaf or a group.
    Repeat(Box<Node>, &'static str),
}

fn nodes() -> impl Strategy<Value = Node> {
    let text = select(&["ab", "abc", "50", "dup-", "k"][..]).prop_map(Node::Text);
    let leaf = prop_oneof![2 => select(LEAVES).prop_map(Node::Leaf), 1 => text];
    leaf.prop_recursive(4, 24, 4, |inner| {
        let several = || prop::collection::vec(inner.clone(), 1..4);
        let body =
            prop_oneof![2 => several().prop_map(Node::Concat), 1 => several().prop_map(Node::Alternate)];
        let group = (select(GROUPS), body).prop_map(|(open, body)| Node::Group(open, Box::new(body)));
        let repeated = prop_oneof![1 => select(LEAVES).prop_map(Node::Leaf), 2 => group.clone()];
        let repeat = (repeated, select(REPETITIONS)).prop_map(|(body, op)| Node::Repeat(Box::new(body), op));
        prop_oneof![2 => several().prop_map(Node::Concat), 1 => group, 2 => repeat]
    })
}

fn write(node: &Node, out: &mut String, of_leaf: fn(&Leaf) -> &'static str, before_branches: &str) {
    match node {
        Node::Leaf(leaf) => out.push_str(of_leaf(leaf)),
        Node::Text(text) => out.push_str(text),
        Node::Concat(parts) => {
            for part in parts {
                write(part, out, of_leaf, before_branches);
            }
        }
        Node::Alternate(branches) => {
            out.push_str(before_branches);
            for (index, branch) in branches.iter().enumerate() {
                if index > 0 {
                    out.push('|');
                }
                write(branch, out, of_leaf, before_branches);
            }
        }
        Node::Group(open, body) => {
            out.push_str(open);
            write(body, out, of_leaf, before_branches);
            out.push(')');
        }
        Node::Repeat(body, op) => {
            write(body, out, of_leaf, before_branches);
            out.push_str(op);
        }
    }
}

fn in_go(node: &Node) -> String {
    let mut text = String::new();
    write(node, &mut text, |leaf| leaf.go, "");
    text
}

/// The `regex` crate factors out a common start of all branches, which changes the groups of `a*b|a*c`. An
/// empty expression before the first branch prevents this.
fn in_rust(node: &Node) -> String {
    let mut text = String::new();
    write(node, &mut text, |leaf| leaf.rust, r"(?:\A|)");
    text
}

/// Appends a text that the regex matches, if its assertions allow. The choices decide between branches.
fn write_match(node: &Node, choices: &mut impl Iterator<Item = usize>, out: &mut String) {
    match node {
        Node::Leaf(leaf) => out.push_str(leaf.example),
        Node::Text(text) => out.push_str(text),
        Node::Concat(parts) => parts.iter().for_each(|part| write_match(part, choices, out)),
        Node::Alternate(branches) => {
            write_match(&branches[choices.next().unwrap_or(0) % branches.len()], choices, out);
        }
        Node::Group(_, body) => write_match(body, choices, out),
        Node::Repeat(body, op) => {
            let times = match *op {
                "{0}" => 0,
                "{2}" => 2,
                "+" | "+?" | "{1,}" | "{1,2}?" => 1 + choices.next().unwrap_or(0) % 2,
                _ => choices.next().unwrap_or(0) % 3,
            };
            for _ in 0..times {
                write_match(body, choices, out);
            }
        }
    }
}

/// The groups of the first match, with U+FFFD for bytes that are not UTF-8.
fn groups_of(regex: &Regex, line: &[u8]) -> Vec<Option<String>> {
    let mut groups = Vec::new();
    regex.first_match(line, |_, group| {
        groups.push(group.map(|text| String::from_utf8_lossy(text).into_owned()));
    });
    groups
}

fn check(node: &Node, line: &[u8]) {
    let go = in_go(node);
    let rust = in_rust(node);
    // Go sees U+FFFD where a byte is not UTF-8.
    let text = String::from_utf8_lossy(line);
    // Only the `regex` crate matches `\B` between the bytes of one character.
    if go.contains(r"\B") && !text.is_ascii() {
        return;
    }
    for (flavor, rust) in [
        (Flavor::Search, rust.clone()),
        (Flavor::Whole, format!(r"\A(?:{rust})\z")),
        (Flavor::WholeDotAll, format!(r"\A(?s:{rust})\z")),
    ] {
        let theirs = ::regex::bytes::Regex::new(&rust).unwrap();
        let ours = Regex::new(&go, flavor).unwrap();
        let matches = theirs.is_match(text.as_bytes());
        assert_eq!(ours.is_match(line), matches, "{go:?} on {text:?}, {flavor:?}");
        assert!(
            !matches || required(&go).unwrap().may_match(line),
            "literals of {go:?} in {text:?}, {flavor:?}"
        );

        let ours = groups_of(&Regex::with_groups(&go, flavor).unwrap(), line);
        let mut groups: Vec<Option<String>> = theirs.captures(text.as_bytes()).map_or(Vec::new(), |groups| {
            let text =
                |group: ::regex::bytes::Match<'_>| String::from_utf8_lossy(group.as_bytes()).into_owned();
            groups.iter().map(|group| group.map(text)).collect()
        });
        // The `regex` crate forgets the last groups if they are in `(){0}`.
        groups.resize(ours.len(), None);
        assert_eq!(ours, groups, "groups of {go:?} in {text:?}, {flavor:?}");
        if flavor == Flavor::Search {
            let (required, is_whole) = required_whole(&go).unwrap();
            assert!(!matches || required.may_match(line), "literals of {go:?} in {text:?}");
            assert!(!is_whole || required.may_match(line) == matches, "{go:?} is its literals, on {text:?}");
        }
    }
    let matches_nothing = Regex::new(&go, Flavor::WholeDotAll).unwrap().is_match(b"");
    assert_eq!(matches_empty(&go), Ok(matches_nothing), "{go:?} on the empty text");
}

proptest! {
    #[test]
    fn regexes_match_as_in_the_regex_crate(
        node in nodes(),
        choices in prop::collection::vec(0..6_usize, 0..12),
        before in "[abck1\n .\u{e9}\u{212a}{-]{0,4}",
        after in "[abck1\n .\u{e9}\u{212a}{-]{0,4}",
        random in "[abck1\n .\u{e9}\u{212a}{50-]{0,8}",
        bad in any::<bool>(),
    ) {
        let mut matching = String::new();
        write_match(&node, &mut choices.into_iter(), &mut matching);
        check(&node, matching.as_bytes());
        let bad: &[u8] = if bad { b"\xff" } else { b"" };
        check(&node, &[before.as_bytes(), matching.as_bytes(), bad, after.as_bytes()].concat());
        check(&node, random.as_bytes());
    }
}

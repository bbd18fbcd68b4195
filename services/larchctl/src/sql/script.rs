//! Splits a text into statements, at each `;` outside of quotes and comments.

/// The beginning and the end of texts and names. A doubled quote reads as two texts in a row.
const QUOTES: [(&str, &str); 3] = [("'", "'"), ("\"", "\""), ("`", "`")];
const COMMENTS: [(&str, &str); 3] = [("--", "\n"), ("#", "\n"), ("/*", "*/")];

pub(super) struct Script<'a> {
    pub(super) statements: Vec<Source<'a>>,
    /// Whether the last statement has its `;`, and no comment is open.
    pub(super) is_complete: bool,
}

/// A statement without its `;`, and without the comments before it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) text: &'a str,
    /// The part of the script before the statement.
    pub(super) before: &'a str,
}

pub(super) fn split(text: &str) -> Script<'_> {
    let source =
        |start: usize, end: usize| Source { text: text[start..end].trim_end(), before: &text[..start] };
    let mut statements = Vec::new();
    let mut start = None;
    let mut at = 0;
    while let Some(character) = text[at..].chars().next() {
        let rest = &text[at..];
        if let Some(length) = enclosed(rest, &COMMENTS) {
            // The server reports a comment without an end.
            if rest.strip_prefix("/*").is_some_and(|inside| !inside.contains("*/")) {
                start.get_or_insert(at);
            }
            at += length;
            continue;
        }
        if character == ';' {
            statements.extend(start.take().map(|start| source(start, at)));
        } else if !character.is_whitespace() {
            start.get_or_insert(at);
        }
        at += enclosed(rest, &QUOTES).unwrap_or(character.len_utf8());
    }
    statements.extend(start.map(|start| source(start, at)));
    Script { statements, is_complete: start.is_none() }
}

/// The length of the quote or comment with which a text begins. One without an end takes the whole text.
fn enclosed(text: &str, kinds: &[(&str, &str)]) -> Option<usize> {
    let (open, close) = kinds.iter().find(|(open, _)| text.starts_with(open))?;
    let inside = text[open.len()..].find(close);
    Some(inside.map_or(text.len(), |inside| open.len() + inside + close.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_semicolon_ends_a_statement() {
        let cases: [(&str, &[&str], bool); 10] = [
            (" -- nothing;\n;; # here", &[], true),
            ("select 1", &["select 1"], false),
            ("select 'ü';\n select\n2 ; -- done", &["select 'ü'", "select\n2"], true),
            ("select 1; select", &["select 1", "select"], false),
            (r#"select 'a'';', "b;", '\';"#, &[r#"select 'a'';', "b;", '\'"#], true),
            ("select ';", &["select ';"], false),
            ("select 1 # it's;\n;", &["select 1 # it's;"], true),
            ("/* a; */ select '--', /* ; */ 2;", &["select '--', /* ; */ 2"], true),
            ("select 1 -- ;", &["select 1 -- ;"], false),
            ("select 1; /*/ a;", &["select 1", "/*/ a;"], false),
        ];
        for (text, want, is_complete) in cases {
            let script = split(text);
            let texts = Vec::from_iter(script.statements.iter().map(|source| source.text));
            assert_eq!((&texts[..], script.is_complete), (want, is_complete), "{text}");
        }
    }
}

//! Replaces `${NAME}` and `${NAME:-default}` in a configuration file. The default may be another variable.

use larch_config::{Environment, Origin, Problem, expand_environment};

/// `requested` is the value of `-config.expand-env`.
///
/// With `true`, this works as in Promtail, but keeps the `${1}` of relabelling. Without the flag, only names in capitals
/// are variables, and they must be set: a forgotten flag must not send `${TOKEN}` as a token.
pub(crate) fn expand_variables(
    name: &str,
    text: &str,
    requested: Option<bool>,
    environment: &Environment,
) -> Result<String, Problem> {
    if requested == Some(false) {
        return Ok(text.to_owned());
    }
    let text = choose_among_nested(text, environment);
    match requested {
        Some(_) => {
            // YAML allows no NUL, so it can stand in for the dollar.
            let hide =
                |text: String, digit: char| text.replace(&format!("${{{digit}"), &format!("\0{{{digit}"));
            Ok(expand_environment(name, &('0'..='9').fold(text, hide), environment)?.replace('\0', "$"))
        }
        None => {
            let expand = |(index, line): (usize, &str)| {
                let origin = Origin::File { name: name.into(), line: index + 1 };
                expand_capitals(line, environment).map_err(|text| Problem::new(origin, "", text))
            };
            text.split_inclusive('\n').enumerate().map(expand).collect()
        }
    }
}

/// Reduces `${A:-${B:-c}}` to `${A}` if that is not empty, and otherwise to `${B:-c}`.
fn choose_among_nested(text: &str, environment: &Environment) -> String {
    let mut text = text.to_owned();
    // The last one is the innermost, so its default ends at the next brace.
    while let Some(at) = text.rfind(":-${")
        && let Some(start) = text[..at].rfind("${").filter(|start| !text[*start..at].contains(['}', '\n']))
        && let Some(length) = text[at..].find('}').filter(|length| text[at + length..].starts_with("}}"))
    {
        let variable = &text[start + 2..at];
        let is_set = environment.get(variable).is_some_and(|value| !value.is_empty());
        let chosen = if is_set { format!("${{{variable}}}") } else { text[at + 2..=at + length].to_owned() };
        text.replace_range(start..at + length + 2, &chosen);
    }
    text
}

fn expand_capitals(line: &str, environment: &Environment) -> Result<String, String> {
    let mut parts = line.split("${");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (reference, rest) = part.split_once('}').unwrap_or_default();
        let (variable, default) =
            reference.split_once(":-").map_or((reference, None), |(name, value)| (name, Some(value)));
        let is_variable = variable.starts_with(|first: char| first.is_ascii_uppercase())
            && variable
                .bytes()
                .all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_');
        let may_be_comment = out.trim_start().starts_with('#') || out.contains(" # ");
        match environment.get(variable).filter(|value| !value.is_empty() || default.is_none()).or(default) {
            Some(value) if is_variable => out += &format!("{value}{rest}"),
            None if is_variable && !may_be_comment => {
                return Err(format!(
                    "the variable {variable} is not set: set it, or pass -config.expand-env=false to keep the text"
                ));
            }
            _ => out += &format!("${{{part}"),
        }
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_and_groups() {
        let environment = Environment::from_pairs([("ORG", "acme"), ("low", "x")]);
        let check = |text: &str, requested, expected: &str| {
            let result = expand_variables("a.yaml", text, requested, &environment);
            let result = result.unwrap_or_else(|problem| problem.to_string());
            assert_eq!(result.split(": set").next(), Some(expected));
        };
        check(r"${ORG} ${1} ${low} ${NO:-d} \\d", None, r"acme ${1} ${low} d \\d");
        check(r"${ORG} ${1} ${low} ${NO} \\d", Some(true), r"acme ${1} x  \d");
        for requested in [None, Some(true)] {
            check(
                "${NO:-${ORG:-${NONE:-d}}} ${ORG:-${NO}} {a: ${NO:-${NONE:-d}}}",
                requested,
                "acme acme {a: d}",
            );
        }
        check("${ORG}", Some(false), "${ORG}");
        check("# ${NO}\na: ${NO}", None, "a.yaml:2: the variable NO is not set");
    }
}

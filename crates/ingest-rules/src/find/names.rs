//! Finds values by their names: `"password":"…"`, `api_key=…`, `'Authorization': '…'`, `--token …`.
//!
//! Names are compared without case and punctuation, so `user_id` is also `userId`. A built-in name is the end
//! of a name: `token` finds `access_token`, but not `token_lifetime`. The module `words` judges names such as `TOKEN_CI`.

use std::ops::Range;
use std::sync::LazyLock;

use larch_limits::BuiltInPattern;
use larch_logql::normalized_name;
use memchr::{memchr2_iter, memmem};

use super::found::Findings;
use super::lists::{flag_at, pair_at};
use super::neighbours::meanings;
use super::parents::Parents;
use super::values::{Assignment, OpenQuotes, is_name_byte, is_quote, read_value};
use super::words::{self, DESCRIBING_WORDS};
use crate::rule_set::RuleSet;
use crate::unescape::Unescaped;

const PASSWORD_NAMES: &str = "password passwords password1 password2 passwordhash passwordconfirm passwordconfirmation \
    passwd pwd pw pass passphrase passcode dbpass smtppass userpass pin otp totp otpcode totpcode mfacode 2facode onetimecode \
    verificationcode resetcode recoverycode backupcode";
const TOKEN_NAMES: &str = "token secret secrets apikey accesskey secretkey privatekey signingkey encryptionkey accountkey \
    apikeys masterkey secretkeybase authorization credential credentials jwt cookie cookies jsessionid phpsessid amzsignature \
    appkey authkey jwtkey licensekey sharedkey subscriptionkey";
const CARD_NAMES: &str = "cardnumber cvv cvc";

/// Before `Token`, these show that it is no secret. Windows logs `PublicKeyToken` and `ElevatedToken` all the time.
const HARMLESS_STARTS: [&[u8]; 2] = [b"PublicKey", b"Elevated"];

/// Queries depend on these names, so a field such as `name` or `id` does not hide them.
const OWN_NAMES: [&[u8]; 4] = [b"service_name", b"detected_level", b"trace_id", b"span_id"];

/// A shorter built-in name must be a whole word, because `spin` has no `pin`.
const MIN_SUFFIX_BYTES: usize = 5;

static DASHES: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new("--"));

#[derive(Debug, Default)]
pub(crate) struct Names {
    /// By their last letter.
    names: [Vec<Name>; 32],
    /// Fields with letters beyond ASCII, as the name of a label spells them: `contrase_a`.
    normalized: Vec<(String, RuleSet)>,
    rules: RuleSet,
    /// The rules with these patterns.
    passwords: RuleSet,
    tokens: RuleSet,
    /// A bit for the last two letters of each name. It rules out most names of a line at once.
    endings: [u32; 32],
    /// The same for the two letters before the last, which tell `flowId` from `jsessionid`.
    before_endings: [u32; 32],
}

#[derive(Debug)]
struct Name {
    /// In lower case, without separators.
    letters: Vec<u8>,
    is_built_in: bool,
    rules: RuleSet,
}

/// How the end of a wanted name and a written one agree.
enum Overlap {
    None,
    /// The wanted name starts at this offset of the written one.
    Whole(usize),
    /// The written name is the end of the wanted one, of which this many letters remain.
    Tail(usize),
}

impl Names {
    pub(super) fn add_pattern(&mut self, pattern: BuiltInPattern, rule: usize) {
        let names = match pattern {
            BuiltInPattern::Password => {
                self.passwords |= RuleSet::of(rule);
                PASSWORD_NAMES
            }
            BuiltInPattern::Token => {
                self.tokens |= RuleSet::of(rule);
                TOKEN_NAMES
            }
            BuiltInPattern::Card => CARD_NAMES,
            BuiltInPattern::Email | BuiltInPattern::Ip => "",
        };
        names.split_whitespace().for_each(|name| self.add(name, true, rule));
    }

    pub(crate) fn add_field(&mut self, name: &str, rule: usize) {
        self.add(name, false, rule);
        if name.is_ascii() {
            return;
        }
        // Searches ignore only the case of ASCII.
        let lower = name.to_lowercase();
        let upper = name.to_uppercase();
        let capitalized: String = upper.chars().take(1).chain(lower.chars().skip(1)).collect();
        for spelling in [lower, upper, capitalized] {
            self.add(&spelling, false, rule);
        }
        self.normalized.extend(normalized_name(name).map(|name| (name.into_owned(), RuleSet::of(rule))));
    }

    fn add(&mut self, name: &str, is_built_in: bool, rule: usize) {
        let letters: Vec<u8> =
            name.bytes().filter(|byte| !is_separator(*byte)).map(|byte| byte.to_ascii_lowercase()).collect();
        let Some((last, others)) = letters.split_last() else { return };
        self.endings[slot(*last)] |= others.last().map_or(u32::MAX, |first| 1 << slot(*first));
        match *others {
            [.., first, second] if is_built_in => self.before_endings[slot(second)] |= 1 << slot(first),
            // The `id` of `user.id` may follow anything.
            [.., second] => self.before_endings[slot(second)] = u32::MAX,
            [] => self.before_endings.fill(u32::MAX),
        }
        self.rules |= RuleSet::of(rule);
        let names = &mut self.names[slot(*last)];
        match names.iter_mut().find(|known| known.letters == letters && known.is_built_in == is_built_in) {
            Some(known) => known.rules |= RuleSet::of(rule),
            None => names.push(Name { letters, is_built_in, rules: RuleSet::of(rule) }),
        }
    }

    /// Returns those of the rules that name a label or metadata, or an object that it may come from. Nesting and dots have
    /// become underscores, so `password_new` counts as `{"password":{"new":…}}`.
    pub(super) fn rules_for_path(&self, path: &[u8], rules: RuleSet) -> RuleSet {
        if (rules & self.rules).is_empty() || OWN_NAMES.contains(&path) {
            return self.rules_for(path, rules);
        }
        let ends_part = |end: &usize| {
            path.get(*end).is_none_or(|byte| is_separator(*byte)) && !is_separator(path[end - 1])
        };
        // The loop below finds the secret words of all other names.
        let has_capital = path.iter().any(u8::is_ascii_uppercase);
        let mut naming = if has_capital { self.rules_for_words(path) } else { RuleSet::default() };
        for (_, wanting) in self.normalized.iter().filter(|(name, _)| has_parts(path, name.as_bytes())) {
            naming |= *wanting;
        }
        for end in (1..=path.len()).filter(ends_part).filter(|end| self.may_end_with_name(&path[..*end])) {
            let (written, below) = path.split_at(end);
            for name in self.ending_like(written) {
                let Overlap::Whole(start) = overlap(&name.letters, written) else { continue };
                let is_named = if name.is_built_in {
                    name.may_start_at(written, start) && !only_describes(below)
                } else {
                    starts_part(written, start)
                };
                if is_named {
                    naming |= name.rules;
                }
            }
        }
        naming & rules
    }

    /// Returns those of the rules that name exactly this value: a field must be the whole name.
    pub(crate) fn rules_for(&self, written: &[u8], rules: RuleSet) -> RuleSet {
        let mut naming = RuleSet::default();
        if (rules & self.rules).is_empty() || !self.may_end_with_name(written) {
            return naming;
        }
        for name in self.ending_like(written) {
            if let Overlap::Whole(start) = overlap(&name.letters, written)
                && if name.is_built_in { name.may_start_at(written, start) } else { is_start(written, start) }
            {
                naming |= name.rules;
            }
        }
        naming & rules
    }

    fn rules_for_words(&self, written: &[u8]) -> RuleSet {
        if (self.passwords | self.tokens).is_empty() {
            return RuleSet::default();
        }
        match words::pattern_of(written) {
            Some(BuiltInPattern::Password) => self.passwords,
            Some(_) => self.tokens,
            None => RuleSet::default(),
        }
    }

    /// Whether a member at the top of a JSON object, or a part of it, may have a wanted name.
    pub(super) fn may_name_member(&self, name: &str, value: &str) -> bool {
        let written = name.as_bytes();
        let is_named = |wanted: &Name| match overlap(&wanted.letters, written) {
            Overlap::Whole(start) => wanted.may_start_at(written, start),
            Overlap::Tail(_) | Overlap::None => false,
        };
        let is_opaque = value.starts_with(['{', '[']) || name.contains('\\');
        (is_opaque && !self.rules.is_empty())
            || (self.may_end_with_name(written) && self.ending_like(written).iter().any(is_named))
            || !self.rules_for_words(written).is_empty()
    }

    /// Finds the values in a text. `choose` picks one of the rules that name a value.
    pub(crate) fn find(
        &self,
        findings: &mut Findings<'_, '_>,
        rules: RuleSet,
        choose: impl Fn(RuleSet) -> Option<usize>,
    ) {
        if (rules & self.rules).is_empty() {
            return;
        }
        let text = findings.text;
        let choose = |naming: RuleSet| choose(naming & rules);
        let by_words = |assignment: &Assignment| self.rules_for_words(&text.bytes[assignment.name.clone()]);
        // Most names are ruled out by their last letters. The few with a secret word get a pass of their own.
        let separators = memchr2_iter(b':', b'=', &text.bytes).filter(|at| self.may_be_named(text, *at));
        let assigned = separators.filter_map(|at| assignment_at(text, at));
        self.read_values(findings, assigned, |_| RuleSet::default(), choose);
        if !(rules & (self.passwords | self.tokens)).is_empty() {
            let separators = words::candidate_ends(text).filter_map(|end| separator_after(text, end));
            let assigned = separators.filter_map(|at| assignment_at(text, at));
            self.read_values(
                findings,
                assigned.filter(|found| !by_words(found).is_empty()),
                by_words,
                choose,
            );
        }
        let flags = DASHES.find_iter(&text.bytes).filter_map(|at| flag_at(text, at));
        self.read_values(findings, flags, by_words, choose);
        let pairs = memchr2_iter(b'(', b'[', &text.bytes).filter_map(|at| pair_at(text, at));
        self.read_values(findings, pairs, by_words, choose);
    }

    /// `by_words` returns further rules that name a value.
    fn read_values(
        &self,
        findings: &mut Findings<'_, '_>,
        assignments: impl Iterator<Item = Assignment>,
        by_words: impl Fn(&Assignment) -> RuleSet,
        choose: impl Fn(RuleSet) -> Option<usize>,
    ) {
        let text = findings.text;
        let mut quotes = OpenQuotes::default();
        let mut parents = Parents::below(findings.name);
        let mut hidden = 0;
        for assignment in assignments {
            // Reading a value again for each name in it would take quadratic time.
            if assignment.separator < hidden {
                continue;
            }
            let naming = self.rules_in_text(text, &assignment, &mut parents) | by_words(&assignment);
            let Some(rule) = choose(naming) else { continue };
            if is_hole_with_format(text, &assignment) {
                continue;
            }
            if let Some((range, shape)) = read_value(text, &assignment, &mut quotes) {
                hidden = range.end;
                findings.add(range, rule, shape);
            }
        }
    }

    /// Whether the name before a colon or an equals sign may end with a wanted one.
    #[inline]
    fn may_be_named(&self, text: &Unescaped<'_>, separator: usize) -> bool {
        let before = &text.bytes[..name_end(text, text.run_start(separator, is_blank))];
        self.may_end_with_name(before) || before.ends_with(b"alue")
    }

    fn may_end_with_name(&self, text: &[u8]) -> bool {
        let has = |table: &[u32; 32], first, second| table[slot(second)] >> slot(first) & 1 == 1;
        match *text {
            [.., first, second, last] if second.is_ascii_alphanumeric() => {
                has(&self.endings, second, last)
                    && (is_separator(first) || has(&self.before_endings, first, second))
            }
            [.., first, b'_' | b'-' | b'.', last] if first.is_ascii_alphanumeric() => {
                has(&self.endings, first, last)
            }
            [.., last] => self.endings[slot(last)] != 0,
            [] => false,
        }
    }

    /// The names that may have the same last letter.
    fn ending_like(&self, written: &[u8]) -> &[Name] {
        written.iter().rfind(|byte| !is_separator(**byte)).map_or(&[], |last| &self.names[slot(*last)])
    }

    fn rules_in_text(
        &self,
        text: &Unescaped<'_>,
        assignment: &Assignment,
        parents: &mut Parents<'_>,
    ) -> RuleSet {
        let written = &text.bytes[assignment.name.clone()];
        let mut naming = RuleSet::default();
        for name in self.ending_like(written) {
            let is_named = match overlap(&name.letters, written) {
                Overlap::Whole(_) if name.is_built_in && is_test_result(text, assignment) => false,
                Overlap::Whole(start) => name.may_start_at(written, start),
                Overlap::Tail(rest) if !name.is_built_in && rest < name.letters.len() => {
                    let letters = &name.letters[..rest];
                    let start = assignment.name.start;
                    // `patient[name]=`.
                    (text.before(start) == b'[' && ends_with_parts(&text.bytes[..start], letters))
                        || is_below(letters, parents.outermost, text, parents.at(text, assignment.separator))
                }
                Overlap::Tail(_) | Overlap::None => false,
            };
            if is_named {
                naming |= name.rules;
            }
        }
        for meaning in meanings(text, assignment) {
            naming |= self.rules_for(meaning, self.rules) | self.rules_for_words(meaning);
        }
        naming
    }
}

impl Name {
    fn may_start_at(&self, written: &[u8], start: usize) -> bool {
        let Some(before) = written[..start].last() else { return true };
        if !self.is_built_in {
            return *before == b'.' || is_start(written, start);
        }
        if self.letters == b"token"
            && HARMLESS_STARTS.iter().any(|harmless| written[..start].ends_with(harmless))
        {
            return false;
        }
        let is_hump = !before.is_ascii_uppercase() && written[start].is_ascii_uppercase();
        self.letters.len() >= MIN_SUFFIX_BYTES || is_separator(*before) || is_hump
    }
}

/// Reads the name before a colon or an equals sign.
fn assignment_at(text: &Unescaped<'_>, separator: usize) -> Option<Assignment> {
    let last = text.run_start(separator, is_blank);
    let end = name_end(text, last);
    let name = text.run_start(end, is_name_byte)..end;
    let quote = is_quote(text.before(last)).then(|| last - 1);
    let is_colon = text.bytes[separator] == b':';
    // `token::parse` and `/etc/passwd: no such file`.
    let is_path = text.byte(separator + 1) == b':' || text.before(name.start) == b'/';
    if is_colon && quote.is_none() && is_path {
        return None;
    }
    // In the log of `sudo`, this is the working directory.
    if text.bytes[..separator].ends_with(b" ; PWD") && text.byte(separator + 1) == b'/' {
        return None;
    }
    let is_long = matches!(text.bytes[separator..], [b'=', b'>', ..] | [_, b'=', b' ', ..]);
    let from = separator + if is_long { 2 } else { 1 };
    // In `password= user=ann`, the password is empty.
    let from = match (quote, is_colon || last < separator) {
        (Some(_), _) => text.run_end(from, |byte| byte.is_ascii_whitespace()),
        (None, true) => text.run_end(from, is_blank),
        (None, false) => from,
    };
    Some(Assignment { name, quote, separator, from })
}

/// Skips the end of `"user[password]"` and `form['password']`.
#[inline]
fn name_end(text: &Unescaped<'_>, last: usize) -> usize {
    text.run_start(last, is_closer)
}

fn separator_after(text: &Unescaped<'_>, name_end: usize) -> Option<usize> {
    let at = text.run_end(text.run_end(name_end, is_closer), is_blank);
    b":=".contains(&text.byte(at)).then_some(at)
}

fn is_closer(byte: u8) -> bool {
    is_quote(byte) || byte == b']'
}

/// Go and Automake print `PASS: TestSignIn`.
fn is_test_result(text: &Unescaped<'_>, assignment: &Assignment) -> bool {
    text.bytes[assignment.name.start..].starts_with(b"PASS: ") && !is_quote(text.byte(assignment.from))
}

/// The message templates of .NET have `{Pin:000}`, `{Pin:D4}` and `{@Token:l}`.
fn is_hole_with_format(text: &Unescaped<'_>, assignment: &Assignment) -> bool {
    let Assignment { name, separator, .. } = assignment;
    let start = name.start - usize::from(b"@$".contains(&text.before(name.start)));
    if text.before(start) != b'{' || text.byte(name.end) != b':' {
        return false;
    }
    let from = separator + 1;
    let end = if text.byte(from).is_ascii_alphabetic() {
        from + 1 + usize::from(text.byte(from + 1).is_ascii_digit())
    } else {
        text.run_end(from, |byte| b"0#.,".contains(&byte))
    };
    text.byte(end) == b'}'
}

/// Whether the innermost names around a value spell these letters.
fn is_below(mut letters: &[u8], outermost: &[u8], text: &Unescaped<'_>, parents: &[Range<usize>]) -> bool {
    for parent in parents.iter().rev() {
        let written = end_for(letters, &text.bytes[parent.clone()]);
        match overlap(letters, written) {
            Overlap::Whole(start) => return is_start(written, start) || written[start - 1] == b'.',
            Overlap::Tail(rest) => letters = &letters[..rest],
            Overlap::None => return false,
        }
    }
    ends_with_parts(outermost, letters)
}

/// Whether the last words of a path spell these letters.
fn ends_with_parts(path: &[u8], letters: &[u8]) -> bool {
    let written = end_for(letters, path);
    matches!(overlap(letters, written), Overlap::Whole(start) if starts_part(written, start))
}

/// Whether a path has these whole words, with the same underscores.
fn has_parts(path: &[u8], parts: &[u8]) -> bool {
    path.windows(parts.len()).enumerate().any(|(start, window)| {
        window.eq_ignore_ascii_case(parts)
            && (parts[0] == b'_' || starts_part(path, start))
            && path.get(start + parts.len()).is_none_or(|byte| is_separator(*byte))
    })
}

/// A key of dots could be as long as the line, and would be read again for each value below it.
fn end_for<'w>(letters: &[u8], written: &'w [u8]) -> &'w [u8] {
    &written[written.len().saturating_sub(4 * letters.len())..]
}

/// Whether the rest of a path has words, and all of them only describe a secret.
fn only_describes(rest: &[u8]) -> bool {
    let mut words = rest.split(|byte| is_separator(*byte)).filter(|word| !word.is_empty()).peekable();
    words.peek().is_some() && words.all(|word| words::is_in(DESCRIBING_WORDS, word))
}

fn starts_part(path: &[u8], start: usize) -> bool {
    path[..start].last().is_none_or(|byte| is_separator(*byte))
}

fn overlap(letters: &[u8], written: &[u8]) -> Overlap {
    let mut rest = letters.len();
    for (at, byte) in written.iter().enumerate().rev().filter(|(_, byte)| !is_separator(**byte)) {
        rest -= 1;
        if byte.to_ascii_lowercase() != letters[rest] {
            return Overlap::None;
        }
        if rest == 0 {
            return Overlap::Whole(at);
        }
    }
    Overlap::Tail(rest)
}

/// Whether only separators come before an offset, as in `_id` and `--id`.
fn is_start(written: &[u8], start: usize) -> bool {
    written[..start].iter().all(|byte| is_separator(*byte))
}

fn is_blank(byte: u8) -> bool {
    byte == b' ' || byte == b'\t'
}

/// In the name of metadata, all of these become underscores.
fn is_separator(byte: u8) -> bool {
    byte.is_ascii() && !byte.is_ascii_alphanumeric()
}

/// Equal for both cases of a letter.
fn slot(byte: u8) -> usize {
    usize::from(byte % 32)
}

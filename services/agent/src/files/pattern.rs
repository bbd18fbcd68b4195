//! Patterns of paths, with `*`, `?`, `[a-z]`, `{a,b}` and `**` for any number of directories.
//!
//! A node has a pattern for each container, and they all start in one directory. So patterns are matched without
//! compiling them, and share the listings of one search.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::disk::{DirEntry, Disk, EntryKind, is_missing};

/// Bounds the expansion of braces, which multiplies.
const MAX_ALTERNATIVES: usize = 1000;

#[derive(Debug, Clone)]
pub(crate) struct Pattern {
    /// The names below the root, for each choice in braces.
    alternatives: Vec<Vec<String>>,
}

/// The directories that one search has read.
pub(crate) struct Listings<'a> {
    disk: &'a dyn Disk,
    entries: BTreeMap<PathBuf, Rc<[DirEntry]>>,
    /// Directories that exist.
    pub(crate) directories: BTreeSet<PathBuf>,
    pub(crate) errors: Vec<(PathBuf, io::Error)>,
}

impl Pattern {
    /// A relative pattern starts in the working directory.
    pub(crate) fn new(text: &str) -> Result<Self, String> {
        let invalid = |problem| format!("invalid pattern {text:?}: {problem}");
        let absolute = std::path::absolute(text).map_err(|error| invalid(error.to_string()))?;
        let mut texts = vec![absolute.to_string_lossy().into_owned()];
        let mut alternatives = Vec::new();
        while let Some(text) = texts.pop() {
            match expand_first_braces(&text).map_err(|problem| invalid(problem.to_owned()))? {
                Some(expanded) => texts.extend(expanded),
                None => alternatives.push(text.split('/').skip(1).map(str::to_owned).collect()),
            }
            if texts.len() + alternatives.len() > MAX_ALTERNATIVES {
                return Err(invalid(format!("its braces give more than {MAX_ALTERNATIVES} paths")));
            }
        }
        Ok(Self { alternatives })
    }

    /// A pattern that matches only this path.
    pub(crate) fn escape(path: &str) -> String {
        path.chars()
            .flat_map(|character| "*?[{\\".contains(character).then_some('\\').into_iter().chain([character]))
            .collect()
    }

    pub(crate) fn matches(&self, path: &Path) -> bool {
        let path = path.to_string_lossy();
        let names: Vec<&str> = path.split('/').skip(1).collect();
        self.alternatives.iter().any(|parts| matches_names(parts, &names))
    }

    /// The matching paths that are not directories.
    pub(crate) fn find(&self, listings: &mut Listings<'_>) -> Vec<PathBuf> {
        let mut found = Vec::new();
        for parts in &self.alternatives {
            listings.walk(Path::new("/"), parts, &mut found);
        }
        found
    }
}

impl<'a> Listings<'a> {
    pub(crate) fn new(disk: &'a dyn Disk) -> Self {
        Self { disk, entries: BTreeMap::new(), directories: BTreeSet::new(), errors: Vec::new() }
    }

    fn walk(&mut self, directory: &Path, parts: &[String], found: &mut Vec<PathBuf>) {
        let Some((part, rest)) = parts.split_first() else { return };
        if !rest.is_empty() && !part.contains(['*', '?', '[', '\\']) {
            return self.walk(&directory.join(part), rest, found);
        }
        if part == "**" {
            self.walk(directory, rest, found);
        }
        for entry in self.list(directory).iter() {
            if !matches_name(part, &entry.name.to_string_lossy()) {
                continue;
            }
            let path = directory.join(&entry.name);
            match entry.kind {
                // `**` does not follow links, which can form circles.
                EntryKind::Directory if part == "**" => self.walk(&path, parts, found),
                EntryKind::File | EntryKind::Other if rest.is_empty() => found.push(path),
                EntryKind::Directory | EntryKind::Other if part != "**" => self.walk(&path, rest, found),
                _ => {}
            }
        }
    }

    fn list(&mut self, directory: &Path) -> Rc<[DirEntry]> {
        if let Some(entries) = self.entries.get(directory) {
            return Rc::clone(entries);
        }
        let entries: Rc<[DirEntry]> = match self.disk.list(directory) {
            Ok(entries) => {
                self.directories.insert(directory.to_owned());
                entries.into()
            }
            Err(error) => {
                self.errors.extend((!is_missing(&error)).then(|| (directory.to_owned(), error)));
                Rc::default()
            }
        };
        self.entries.insert(directory.to_owned(), Rc::clone(&entries));
        entries
    }
}

/// `a{b,c}d` becomes `abd` and `acd`. `None` if the text has no braces.
fn expand_first_braces(text: &str) -> Result<Option<Vec<String>>, &'static str> {
    let mut depth = 0;
    let mut cuts = Vec::new();
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => drop(characters.next()),
            '[' if !text[at..].contains(']') => return Err("a [ is not closed"),
            '{' => {
                cuts.extend((depth == 0).then_some(at));
                depth += 1;
            }
            ',' if depth == 1 => cuts.push(at),
            '}' if depth == 1 => {
                cuts.push(at);
                let before = &text[..cuts[0]];
                let after = &text[at + 1..];
                let choices =
                    cuts.windows(2).map(|cut| format!("{before}{}{after}", &text[cut[0] + 1..cut[1]]));
                return Ok(Some(choices.collect()));
            }
            '}' if depth > 1 => depth -= 1,
            _ => {}
        }
    }
    if depth > 0 { Err("a { is not closed") } else { Ok(None) }
}

fn matches_names(parts: &[String], names: &[&str]) -> bool {
    match (parts.split_first(), names.split_first()) {
        (Some((part, rest)), Some((_, below))) if part == "**" => {
            rest.is_empty() || matches_names(rest, names) || matches_names(parts, below)
        }
        (Some((part, rest)), Some((name, below))) => matches_name(part, name) && matches_names(rest, below),
        _ => parts.is_empty() && names.is_empty(),
    }
}

/// After a mismatch, the last `*` takes one more character. Earlier ones never need to.
fn matches_name(mut pattern: &str, mut name: &str) -> bool {
    if let Some(end) = pattern.strip_prefix('*').filter(|end| !end.contains(['*', '?', '[', '\\'])) {
        return name.ends_with(end);
    }
    let mut last_star = None;
    loop {
        if let Some(rest) = pattern.strip_prefix('*') {
            pattern = rest;
            last_star = Some((rest, name));
            continue;
        }
        let Some(character) = name.chars().next() else { return pattern.is_empty() };
        if let Some(rest) = match_character(pattern, character) {
            pattern = rest;
            name = &name[character.len_utf8()..];
            continue;
        }
        let Some((after_star, from)) = last_star else { return false };
        pattern = after_star;
        name = &from[from.ceil_char_boundary(1)..];
        last_star = Some((pattern, name));
    }
}

/// Returns the rest of the pattern if its first element matches.
fn match_character(pattern: &str, character: char) -> Option<&str> {
    let mut rest = pattern.chars();
    let is_match = match rest.next()? {
        '?' => true,
        '\\' => rest.next()? == character,
        '[' => {
            let (class, after) = rest.as_str().split_once(']')?;
            let members: Vec<char> = class.strip_prefix(['!', '^']).unwrap_or(class).chars().collect();
            let is_range = |range: &[char]| range[1] == '-' && (range[0]..=range[2]).contains(&character);
            let is_listed = members.contains(&character) && (character != '-' || class.ends_with('-'));
            rest = after.chars();
            (is_listed || members.windows(3).any(is_range)) != class.starts_with(['!', '^'])
        }
        literal => literal == character,
    };
    is_match.then_some(rest.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::OsDisk;

    #[test]
    fn searching_and_matching_agree() {
        let folder = tempfile::tempdir().unwrap();
        let files = ["a.log", "b1.log", "b2.txt", "d/c.log", "d/e/ü.log", "x[1].log"];
        std::fs::create_dir_all(folder.path().join("d/e")).unwrap();
        for file in files {
            std::fs::write(folder.path().join(file), "").unwrap();
        }
        let cases = [
            ("*.log", "a.log b1.log x[1].log"),
            ("**/*.log", "a.log b1.log d/c.log d/e/ü.log x[1].log"),
            ("d/**", "d/c.log d/e/ü.log"),
            ("*/*/?.l*g", "d/e/ü.log"),
            ("b[0-9].{log,txt}", "b1.log b2.txt"),
            ("b[!1]*", "b2.txt"),
            ("{a,d/{c,q}}.log", "a.log d/c.log"),
            (&Pattern::escape("x[1].log"), "x[1].log"),
            ("missing/*", ""),
        ];
        for (text, expected) in cases {
            let pattern = Pattern::new(&format!("{}/{text}", folder.path().display())).unwrap();
            let found = pattern.find(&mut Listings::new(&OsDisk::new(|| {})));
            let select = |test: &dyn Fn(&PathBuf) -> bool| {
                files.into_iter().filter(|file| test(&folder.path().join(file))).collect::<Vec<_>>().join(" ")
            };
            assert_eq!(select(&|path| found.contains(path)), expected, "{text}");
            assert_eq!(select(&|path| pattern.matches(path)), expected, "{text}");
        }
        assert!(Pattern::new("/a{b").is_err() && Pattern::new("/a[b").is_err());
    }
}

//! Finds sibling modules that use each other in a circle.
//!
//! A folder counts as one module. `a/b.rs` with `use crate::c` and `c.rs` with `use crate::a::d` are the
//! circle `a → c → a`, even if `a/b.rs` and `a/d.rs` do not use each other. A module and its child may use
//! each other.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::Violation;
use super::sources::Source;
use crate::syntax::CodePath;

/// How many re-exports to follow from a name to its module.
const MOST_EXPORTS: usize = 8;

/// A path from the root of the crate: `["a", "b"]` is `crate::a::b`, and the root is empty.
type ModulePath = Vec<String>;

/// The modules of a crate, except inline modules.
type Modules<'a> = BTreeMap<ModulePath, Module<'a>>;

struct Module<'a> {
    /// The file, relative to the root of the repository.
    file: &'a str,
    paths: Vec<&'a CodePath>,
}

/// The first place where a module uses another one.
struct Arrow<'a> {
    file: &'a str,
    line: usize,
}

/// Modules with the same parent, each with the modules that it uses.
type Siblings<'a> = BTreeMap<&'a str, BTreeMap<&'a str, Arrow<'a>>>;

pub(super) fn check(sources: &[Source]) -> Vec<Violation> {
    let mut violations = Vec::new();
    for modules in find_modules(sources).values() {
        for siblings in find_arrows(modules).values() {
            check_siblings(siblings, &mut violations);
        }
    }
    violations
}

/// Reports each circle once.
fn check_siblings(siblings: &Siblings<'_>, violations: &mut Vec<Violation>) {
    let mut reported = BTreeSet::new();
    for module in siblings.keys() {
        let Some(circle) = shortest_circle(siblings, module) else { continue };
        if reported.contains(module) {
            continue;
        }
        let next = circle[1];
        let arrow = &siblings[module][next];
        let circle_text = circle.join(" → ");
        let message = format!(
            "`{module}` and `{next}` use each other in a circle: {circle_text}. Move what both need into a module \
             below them"
        );
        violations.push(Violation::new(arrow.file, arrow.line, message));
        reported.extend(circle);
    }
}

/// Returns the modules of the circle. The first and last one are `module`.
fn shortest_circle<'a>(siblings: &'a Siblings<'a>, module: &'a str) -> Option<Vec<&'a str>> {
    let mut reached_from: BTreeMap<&str, &str> = BTreeMap::new();
    let mut queue = VecDeque::from([module]);
    while let Some(from) = queue.pop_front() {
        for to in siblings.get(from).into_iter().flat_map(BTreeMap::keys) {
            if reached_from.contains_key(to) {
                continue;
            }
            reached_from.insert(to, from);
            queue.push_back(to);
        }
        if reached_from.contains_key(module) {
            let mut circle = vec![module];
            let mut at = reached_from[module];
            while at != module {
                circle.push(at);
                at = reached_from[at];
            }
            circle.push(module);
            circle.reverse();
            return Some(circle);
        }
    }
    None
}

/// Finds the modules of all crates, by `src` folder.
fn find_modules(sources: &[Source]) -> BTreeMap<String, Modules<'_>> {
    let mut crates: BTreeMap<String, Modules<'_>> = BTreeMap::new();
    for source in sources {
        let Some((package, file)) = source.path.split_once("/src/") else { continue };
        let mut module: ModulePath = file.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
        let is_root = module.len() == 1 && matches!(module[0].as_str(), "lib" | "main");
        if is_root || module.last().is_some_and(|last| last == "mod") {
            module.pop();
        }
        let modules = crates.entry(format!("{package}/src")).or_default();
        // `lib.rs` and `main.rs` are both the root.
        modules
            .entry(module)
            .or_insert_with(|| Module { file: &source.path, paths: Vec::new() })
            .paths
            .extend(&source.outline.paths);
    }
    crates
}

/// Finds which sibling modules use each other, by parent module.
fn find_arrows<'a>(modules: &'a Modules<'_>) -> BTreeMap<&'a [String], Siblings<'a>> {
    let mut all: BTreeMap<&[String], Siblings<'_>> = BTreeMap::new();
    for (user, module) in modules {
        for path in &module.paths {
            let Some(used) = resolve(modules, user, path) else { continue };
            let used = module_of(modules, &used, MOST_EXPORTS);
            let shared = user.iter().zip(used).take_while(|(user, used)| user == used).count();
            // If one module contains the other, they are not siblings.
            let (Some(from), Some(to)) = (user.get(shared), used.get(shared)) else { continue };
            let siblings = all.entry(&user[..shared]).or_default();
            let arrow = Arrow { file: module.file, line: path.line };
            siblings.entry(from).or_default().entry(to).or_insert(arrow);
        }
    }
    all
}

/// Resolves a path to one from the root of the crate. `None` if it leads to another crate.
fn resolve(modules: &Modules<'_>, user: &ModulePath, path: &CodePath) -> Option<ModulePath> {
    let here = || user.iter().chain(&path.inside).cloned().collect::<ModulePath>();
    let mut rest = path.segments.as_slice();
    let mut from = match rest.first()?.as_str() {
        "crate" => ModulePath::new(),
        "self" | "super" => here(),
        child => {
            let mut module = here();
            module.push(child.to_owned());
            modules.contains_key(&module).then(here)?
        }
    };
    if matches!(rest[0].as_str(), "crate" | "self") {
        rest = &rest[1..];
    }
    while let [first, others @ ..] = rest
        && first == "super"
    {
        from.pop();
        rest = others;
    }
    from.extend_from_slice(rest);
    Some(from)
}

/// Finds the module that defines the name at a path, through re-exports.
fn module_of<'a>(modules: &'a Modules<'_>, path: &ModulePath, most_exports: usize) -> &'a [String] {
    let mut found: &[String] = &[];
    for (index, name) in path.iter().enumerate() {
        if let Some((module, _)) = modules.get_key_value(&path[..=index]) {
            found = module;
            continue;
        }
        let Some((user, module)) = modules.get_key_value(found) else { return found };
        let import = module.paths.iter().find(|import| import.name.as_ref() == Some(name));
        let import = import.and_then(|import| resolve(modules, user, import));
        return match import {
            Some(mut import) if most_exports > 0 => {
                import.extend_from_slice(&path[index + 1..]);
                module_of(modules, &import, most_exports - 1)
            }
            _ => found,
        };
    }
    found
}

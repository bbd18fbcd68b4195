//! The patterns of one job, and what they allow for a path.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use larch_types::Monotonic;

use crate::files::{Listings, Pattern};
use crate::intake::{FileTarget, FileTargets};
use crate::ledger::Pairs;

/// A removed target still finds files for this long. A container's last lines may follow the deletion of its pod.
const GRACE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone)]
pub(super) enum Access {
    Read(Arc<Pairs>),
    /// The labels may come later.
    Held,
    /// A rule forbids reading.
    Dropped,
    Unknown,
}

#[derive(Default)]
pub(super) struct Targets {
    by_discovery: BTreeMap<String, Published>,
    /// With the end of their grace.
    removed: Vec<(Target, Monotonic)>,
    /// Whether [`Self::find`] has run, and whether targets were published after that.
    pub(super) is_searched: bool,
    pub(super) has_news: bool,
}

#[derive(Default)]
struct Published {
    targets: Vec<Target>,
    dropped: Vec<Pattern>,
    held: Vec<Pattern>,
}

struct Target {
    text: String,
    pattern: Pattern,
    exclude: Option<Pattern>,
    labels: Arc<Pairs>,
}

impl Targets {
    /// Replaces the targets of one discovery. Returns the errors of invalid ones.
    pub(super) fn publish(&mut self, files: FileTargets, now: Monotonic) -> Vec<String> {
        let compile = |texts: &[String]| texts.iter().filter_map(|text| Pattern::new(text).ok()).collect();
        let mut published =
            Published { targets: Vec::new(), dropped: compile(&files.dropped), held: compile(&files.held) };
        let mut errors = Vec::new();
        for target in &files.targets {
            match Target::new(target) {
                Ok(target) => published.targets.push(target),
                Err(error) => errors.push(error),
            }
        }
        self.has_news = true;
        let earlier = self.by_discovery.insert(files.discovery, published).unwrap_or_default();
        let is_removed = |old: &Target| files.targets.iter().all(|target| target.pattern != old.text);
        self.removed.extend(earlier.targets.into_iter().filter(is_removed).map(|old| (old, now.plus(GRACE))));
        errors
    }

    pub(super) fn count(&self) -> usize {
        self.current().count()
    }

    /// The existing paths that may be opened. Of two targets with the same file, the first gives the labels.
    pub(super) fn find(&mut self, listings: &mut Listings<'_>, now: Monotonic) -> BTreeMap<PathBuf, Access> {
        self.is_searched = true;
        self.has_news = false;
        self.removed.retain(|(_, end)| now < *end);
        let mut found = BTreeMap::new();
        for target in self.current() {
            for path in target.pattern.find(listings).into_iter().filter(|path| !target.excludes(path)) {
                found.entry(path).or_insert_with(|| Access::Read(Arc::clone(&target.labels)));
            }
        }
        let held = self.by_discovery.values().flat_map(|published| &published.held);
        for pattern in self.removed.iter().map(|(target, _)| &target.pattern).chain(held) {
            for path in pattern.find(listings) {
                found.entry(path).or_insert_with_key(|path| self.access(path));
            }
        }
        found.retain(|_, access| matches!(access, Access::Read(_) | Access::Held));
        found
    }

    /// Also works for a path that does not exist at present.
    pub(super) fn access(&self, path: &Path) -> Access {
        let read = |target: &Target| {
            (target.pattern.matches(path) && !target.excludes(path))
                .then(|| Access::Read(Arc::clone(&target.labels)))
        };
        let any = |patterns: fn(&Published) -> &Vec<Pattern>| {
            self.by_discovery.values().flat_map(patterns).any(|pattern| pattern.matches(path))
        };
        self.current()
            .find_map(read)
            .or_else(|| any(|published| &published.dropped).then_some(Access::Dropped))
            .or_else(|| self.removed.iter().find_map(|(target, _)| read(target)))
            .unwrap_or_else(|| if any(|published| &published.held) { Access::Held } else { Access::Unknown })
    }

    fn current(&self) -> impl Iterator<Item = &Target> {
        self.by_discovery.values().flat_map(|published| &published.targets)
    }
}

impl Target {
    fn new(target: &FileTarget) -> Result<Self, String> {
        Ok(Self {
            text: target.pattern.clone(),
            pattern: Pattern::new(&target.pattern)?,
            exclude: target.exclude.as_deref().map(Pattern::new).transpose()?,
            labels: Arc::new(Pairs::of_labels(&target.labels)),
        })
    }

    fn excludes(&self, path: &Path) -> bool {
        self.exclude.as_ref().is_some_and(|exclude| exclude.matches(path))
    }
}

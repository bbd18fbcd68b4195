//! Starts a tail behind the lines that its files already have, for `tail_from_end`.

use std::path::Path;

use super::{Surroundings, Tail};
use crate::files::content::Content;
use crate::files::mark::import_position;
use crate::ledger::{Imports, Mark};

impl Tail {
    /// Like [`Self::import`], but a file without a position starts behind its last whole line.
    pub(crate) fn start_at_end(&mut self, imports: &Imports, around: &Surroundings<'_>) {
        let mut ends = Imports::default();
        for path in self.matched.iter().map(|(path, _)| path).chain([&self.path]) {
            let name = path.to_string_lossy().into_owned();
            if let Some(mark) = imports.files.get(&name).copied().or_else(|| end_of(path, around)) {
                ends.files.insert(name, mark);
            }
        }
        self.import(&ends);
    }
}

fn end_of(path: &Path, around: &Surroundings<'_>) -> Option<Mark> {
    let size = around.disk.stat(path).ok()??.size;
    // An even offset keeps the units of UTF-16 whole.
    let start = size.saturating_sub(around.format.max_line_bytes as u64) & !1;
    let mut content = Content::new(around.disk.open(path, &[]).ok()?, None);
    let bytes = content.bytes_at(start, (size - start) as usize).ok()?;
    import_position(around.disk, path, start + around.format.whole_lines(&bytes) as u64)
}

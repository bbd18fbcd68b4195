//! Finds out, without Node.js, whether the embedded web interface was built from the current sources.

use std::path::Path;

use super::Violation;
use crate::failure::Failure;
use crate::ui::{HASH_FILE, hash_sources};

pub(super) fn check(root: &Path) -> Result<Vec<Violation>, Failure> {
    let recorded = std::fs::read_to_string(root.join(HASH_FILE)).ok();
    if hash_sources(root)? == recorded {
        return Ok(Vec::new());
    }
    Ok(vec![Violation::new(HASH_FILE, 1, "the sources in ui/ have changed: run `cargo xtask ui`")])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn sources_outdate_the_bundle_and_tests_do_not() {
        for (changed, violations) in [
            ("ui/src/main.tsx", 1),
            ("ui/src/new.css", 1),
            ("ui/package-lock.json", 1),
            ("ui/src/main.test.ts", 0),
            ("ui/e2e/tasks.spec.ts", 0),
            ("ui/node_modules/a/index.js", 0),
        ] {
            let scratch = Scratch::new();
            scratch.write(".gitignore", "/ui/node_modules\n");
            scratch.write("ui/src/main.tsx", "a");
            scratch.write(HASH_FILE, &hash_sources(scratch.root()).unwrap().unwrap());
            scratch.write(changed, "b");
            assert_eq!(check(scratch.root()).unwrap().len(), violations, "{changed}");
        }
    }
}

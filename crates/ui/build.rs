//! Lists the files of the bundle for `include_bytes!`.

use std::error::Error;
use std::fmt::Write;
use std::path::Path;

#[expect(clippy::disallowed_methods, reason = "cargo sets the variable; it is not a setting")]
fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=assets");
    let mut names = Vec::new();
    for entry in std::fs::read_dir("assets")? {
        names.extend(entry?.file_name().to_string_lossy().strip_suffix(".gz").map(str::to_owned));
    }
    names.sort();
    let mut list = String::new();
    for name in names {
        let path = format!("/assets/{name}.gz");
        writeln!(list, "({name:?}, include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),")?;
    }
    std::fs::write(Path::new(&std::env::var("OUT_DIR")?).join("assets.rs"), format!("&[\n{list}]\n"))?;
    Ok(())
}

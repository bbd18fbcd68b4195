//! Rule files in a directory: `<directory>/<tenant>/<file>`. Each file is a namespace.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use larch_rules::{GroupProgram, RuleBudget, RuleGroup, RuleNamespaces, read_file};
use larch_types::TenantId;

use super::RuleStoreError;
use crate::work::Workers;

#[derive(Debug)]
pub(crate) struct RuleDirectory {
    pub(crate) path: PathBuf,
}

/// Large generated files have a few megabytes.
const MAX_FILE_BYTES: u64 = 16 << 20;

impl RuleDirectory {
    /// Folders whose names are no tenants are skipped. A missing directory has no tenants.
    pub(super) async fn tenants(&self) -> Result<Vec<TenantId>, RuleStoreError> {
        let mut tenants = Vec::new();
        for name in names(&self.path, Kind::Folder).await? {
            if let Ok(tenant) = name.parse::<TenantId>()
                && tenant.as_str() == name
            {
                tenants.push(tenant);
            }
        }
        Ok(tenants)
    }

    pub(super) async fn load(
        &self,
        tenant: &TenantId,
        workers: &Workers,
        max_bytes: u64,
    ) -> Result<RuleNamespaces, RuleStoreError> {
        let folder = self.path.join(tenant.as_str());
        let mut namespaces = RuleNamespaces::new();
        let mut bytes = 0;
        for name in names(&folder, Kind::File).await? {
            let path = folder.join(&name);
            let text = read(&path).await.map_err(|source| failed(&path, source))?;
            let file_bytes = text.len();
            let groups = workers.run(tenant, move |_| read_file(&path.display().to_string(), &text)).await?;
            let groups = groups.map_err(|error| RuleStoreError::Invalid(error.to_string()))?;
            // Aliases make groups larger than their file.
            bytes += file_bytes.max(groups.iter().map(RuleGroup::text_bytes).sum()) as u64;
            if bytes > max_bytes {
                return Err(RuleStoreError::TooLarge(max_bytes));
            }
            namespaces.insert(name, groups.into_iter().map(Arc::new).collect());
        }
        Ok(namespaces)
    }

    /// Fails for the first file with a rule that cannot be evaluated.
    pub(crate) async fn verify(&self) -> Result<(), RuleStoreError> {
        for tenant in self.tenants().await? {
            let folder = self.path.join(tenant.as_str());
            for name in names(&folder, Kind::File).await? {
                let path = folder.join(name);
                let text = read(&path).await.map_err(|source| failed(&path, source))?;
                check_file(&path.display().to_string(), &text).map_err(RuleStoreError::Invalid)?;
            }
        }
        Ok(())
    }
}

fn check_file(name: &str, text: &str) -> Result<(), String> {
    for group in read_file(name, text).map_err(|error| error.to_string())? {
        let program = GroupProgram::new(Arc::new(group), &mut RuleBudget::default())
            .map_err(|error| format!("{name}: {error}"))?;
        if let Some(error) = program.log_query_error() {
            return Err(format!("{name}: {error}"));
        }
    }
    Ok(())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    File,
    Folder,
}

/// Sorted names in a folder. Links are followed, because Kubernetes mounts files of a ConfigMap as links. Its hidden
/// folders begin with dots.
async fn names(folder: &Path, kind: Kind) -> Result<Vec<String>, RuleStoreError> {
    let mut entries = match tokio::fs::read_dir(folder).await {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(source) => return Err(failed(folder, source)),
    };
    let mut names = Vec::new();
    while let Some(entry) = entries.next_entry().await.map_err(|source| failed(folder, source))? {
        let Ok(name) = entry.file_name().into_string() else { continue };
        if name.starts_with('.') {
            continue;
        }
        let path = entry.path();
        let info = tokio::fs::metadata(&path).await.map_err(|source| failed(&path, source))?;
        if info.is_dir() == (kind == Kind::Folder) {
            names.push(name);
        }
    }
    names.sort();
    Ok(names)
}

async fn read(path: &Path) -> io::Result<String> {
    if tokio::fs::metadata(path).await?.len() > MAX_FILE_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "larger than 16 MB"));
    }
    tokio::fs::read_to_string(path).await
}

fn failed(path: &Path, source: io::Error) -> RuleStoreError {
    RuleStoreError::Read { path: path.display().to_string(), source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn files_are_namespaces() {
        let root = tempfile::tempdir().unwrap();
        let rules = RuleDirectory { path: root.path().to_owned() };
        let tenant: TenantId = "fake".parse().unwrap();
        let workers = Workers::new(&larch_runtime::Env::system());
        assert!(rules.load(&tenant, &workers, 100).await.unwrap().is_empty());
        let folder = root.path().join("fake");
        std::fs::create_dir_all(folder.join("..data")).unwrap();
        std::fs::write(folder.join("shop.yaml"), "groups: [{name: a}, {name: b}]").unwrap();
        std::fs::write(folder.join(".hidden"), "no rules").unwrap();
        assert_eq!(rules.tenants().await.unwrap(), std::slice::from_ref(&tenant));
        let namespaces = rules.load(&tenant, &workers, 100).await.unwrap();
        assert_eq!(namespaces["shop.yaml"].len(), 2);
        assert!(matches!(rules.load(&tenant, &workers, 10).await, Err(RuleStoreError::TooLarge(10))));
        std::fs::write(folder.join("broken.yaml"), "groups:\n- nam: a").unwrap();
        let error = rules.load(&tenant, &workers, 100).await.unwrap_err().to_string();
        assert!(error.contains("broken.yaml:2: unknown key nam"), "{error}");
    }
}

//! Gives command line tools access to the store and catalog of an installation, with the configuration of its
//! servers.

use std::future::Future;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use larch_config::{ArgumentError, Environment, Problems, without_value};
use larch_role::TenantLimits;
use larch_runtime::{Env, StartError};
use larch_settings::DEFAULT_PATH_PREFIX;
use larch_store::{Catalog, OpenError, S3Access, Store};
use larch_types::with_causes;

use crate::arguments;
use crate::assemble::{choose_store, open_store, store_options};
use crate::load::{load, schema};
use crate::loaded::LoadedSettings;
use crate::overrides::OverridesModule;
use crate::program::Program;
use crate::run::registry;
use crate::store_change::is_directory;

/// The environment of a command.
pub struct Tool {
    pub env: Env,
    pub store: Store,
    /// Where the store is. `None` if it is in memory.
    pub location: Option<String>,
    pub catalog: Catalog,
    /// Limits with the overrides of all tenants.
    pub limits: TenantLimits,
    /// `access.file`. Empty while access control is off.
    pub access_file: String,
}

/// The reason why a command cannot use the store. Its text includes all causes.
#[derive(Debug, thiserror::Error)]
pub enum ToolError {
    #[error(transparent)]
    Arguments(#[from] ArgumentError),
    /// The argument, without its value.
    #[error("unexpected argument: {0}")]
    UnexpectedArgument(String),
    #[error("failed parsing config: {0}")]
    Config(Problems),
    #[error("{}", with_causes(.0))]
    Backend(OpenError),
    #[error(
        "there is no store in {location}: name the configuration of the server with -config.file, and use its \
         working directory"
    )]
    NoStore { location: String },
    #[error("{} is a symbolic link, which may lead out of the store; remove it", .0.display())]
    Link(PathBuf),
    #[error("read {}: {error}", folder.display())]
    ReadFolder { folder: PathBuf, error: io::Error },
    #[error("start worker threads: {0}")]
    Threads(io::Error),
    /// A server with these settings would not start either.
    #[error("{}", with_causes(.0))]
    Start(StartError),
}

/// Splits the command line of a tool into the flags of a server with their values, and all other arguments.
pub fn separate_settings(arguments: &[String]) -> (Vec<String>, Vec<String>) {
    arguments::separate(arguments, &schema(&mut Vec::new()))
}

/// Loads the settings like a server (`-config.file`, other flags, environment), opens the store, and runs the
/// command.
pub fn with_store<T, F>(arguments: &[String], command: impl FnOnce(Tool) -> F) -> Result<T, ToolError>
where
    F: Future<Output = T>,
{
    let loaded = settings(arguments, &Environment::of_process())?;
    // Most likely, the user forgot the configuration.
    if loaded.config_file.is_none()
        && Path::new(&loaded.shared.common.storage.filesystem.chunks_directory)
            .starts_with(DEFAULT_PATH_PREFIX)
    {
        require_store(&loaded)?;
    }
    run(&loaded, command)
}

/// Like [`with_store`], but creates no directory: a store that does not exist must not look intact.
pub fn with_existing_store<T, F>(
    arguments: &[String],
    command: impl FnOnce(Tool) -> F,
) -> Result<T, ToolError>
where
    F: Future<Output = T>,
{
    let loaded = settings(arguments, &Environment::of_process())?;
    require_store(&loaded)?;
    run(&loaded, command)
}

fn require_store(loaded: &LoadedSettings) -> Result<(), ToolError> {
    match locate(loaded)? {
        Some(location) if is_directory(&location) && !Path::new(&location).is_dir() => {
            Err(ToolError::NoStore { location })
        }
        _ => Ok(()),
    }
}

fn locate(loaded: &LoadedSettings) -> Result<Option<String>, ToolError> {
    choose_store(&loaded.shared).and_then(|backend| backend.location()).map_err(ToolError::Backend)
}

fn run<T, F>(loaded: &LoadedSettings, command: impl FnOnce(Tool) -> F) -> Result<T, ToolError>
where
    F: Future<Output = T>,
{
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder.enable_all().build().map_err(ToolError::Threads)?;
    runtime.block_on(async { Ok(command(open(loaded).await?).await) })
}

/// Loads the settings like a server and returns their S3 bucket, or `None` if they name another kind of store.
pub fn configured_bucket(arguments: &[String]) -> Result<Option<S3Access>, ToolError> {
    let loaded = settings(arguments, &Environment::of_process())?;
    let metrics = registry(&loaded.shared).map_err(cannot_start)?;
    let variable = |name: &str| loaded.environment.get(name).map(str::to_owned);
    choose_store(&loaded.shared)
        .and_then(|backend| backend.s3_access(&variable, &metrics))
        .map_err(ToolError::Backend)
}

impl Tool {
    /// Opens another store: a directory, or that of a configuration file.
    pub async fn open_other(&self, target: &str) -> Result<Self, ToolError> {
        let is_file = Path::new(target).is_file();
        let key = if is_file { "config.file" } else { "common.storage.filesystem.chunks_directory" };
        // Settings of the first store in the environment must not apply to a directory.
        let environment = if is_file { Environment::of_process() } else { Environment::default() };
        let loaded = settings(&[format!("-{key}={target}")], &environment)?;
        open(&loaded).await
    }
}

fn settings(arguments: &[String], environment: &Environment) -> Result<LoadedSettings, ToolError> {
    let mut program = Program::new("larchctl", Vec::new());
    let schema = schema(&mut program.roles);
    let arguments = arguments::parse(arguments, &schema)?;
    if let Some(word) = arguments.words.first() {
        return Err(ToolError::UnexpectedArgument(without_value(word)));
    }
    load(&schema, &arguments, environment, &mut program).map_err(ToolError::Config)
}

async fn open(loaded: &LoadedSettings) -> Result<Tool, ToolError> {
    let metrics = registry(&loaded.shared).map_err(cannot_start)?;
    let env = Env::system();
    if let Some(root) = choose_store(&loaded.shared).map_err(ToolError::Backend)?.directory() {
        refuse_links(root)?;
    }
    let backing = open_store(loaded, &metrics).map_err(ToolError::Start)?;
    let limits = loaded.tenant_limits();
    OverridesModule::new(loaded, limits.clone(), env.clone(), &metrics).load().await.map_err(cannot_start)?;
    let options = store_options(&loaded.shared, &limits).map_err(ToolError::Start)?;
    let store = Store::new(backing, options, env.clone(), &metrics);
    let catalog = Catalog::new(store.clone(), env.clone(), &metrics);
    Ok(Tool {
        env,
        store,
        location: locate(loaded)?,
        catalog,
        limits,
        access_file: loaded.access.file.clone(),
    })
}

fn cannot_start(reason: String) -> ToolError {
    ToolError::Start(StartError::new(reason))
}

/// Larch creates no symbolic links. Through a planted one, a command would copy, replace or delete its user's files.
fn refuse_links(root: &Path) -> Result<(), ToolError> {
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        let failed = |error| ToolError::ReadFolder { folder: folder.clone(), error };
        let entries = match std::fs::read_dir(&folder) {
            Ok(entries) => entries,
            // The store is new, or a server has removed an empty folder.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            // No key leads into this folder of a mounted disk, which only root may read.
            Err(_) if folder == root.join("lost+found") => continue,
            Err(error) => return Err(failed(error)),
        };
        for entry in entries {
            let entry = entry.map_err(failed)?;
            match entry.file_type() {
                Ok(kind) if kind.is_symlink() => return Err(ToolError::Link(entry.path())),
                Ok(kind) if kind.is_dir() => folders.push(entry.path()),
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(failed(error)),
                _ => {}
            }
        }
    }
    Ok(())
}

//! Runs the same tests against every type of store.

use larch_store::{Backing, StoreOptions};
use serde_json::{Value, json};

use crate::conformance::{conformance, conformance_of_short_names};
use crate::harness::{Server, Trouble, open, store};

#[tokio::test]
async fn memory() {
    conformance(&store(Backing::memory(), StoreOptions::default())).await;
    let below = StoreOptions { prefix: "a/b".to_owned(), ..StoreOptions::default() };
    conformance(&store(Backing::memory(), below)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn directory() {
    let folder = tempfile::tempdir().unwrap();
    let settings =
        json!({"filesystem": {"directory": folder.path().join("x/objects")}, "object_prefix": "p/q"});
    conformance(&open(&settings, "filesystem")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s3() {
    let server = Server::start(Trouble::default()).await;
    // This server uses the whole key as a file name.
    conformance_of_short_names(&open(&server.settings(), "s3")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s3_that_refuses_and_loses_answers() {
    let server = Server::start(Trouble { refuse_every: 7, lose_every: 11, ..Trouble::default() }).await;
    let mut settings = server.settings();
    settings["object_prefix"] = "below/this".into();
    conformance_of_short_names(&open(&settings, "s3")).await;
}

/// Runs against any store. `LARCH_TEST_STORE` contains a `storage_config` block as JSON, and `LARCH_TEST_STORE_KIND`
/// its type.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a store; `cargo xtask peers` runs it with MinIO and Azurite"]
#[expect(clippy::disallowed_methods, reason = "the target of a test is not a setting of Larch")]
async fn the_store_that_the_environment_names() {
    let settings = std::env::var("LARCH_TEST_STORE").expect("LARCH_TEST_STORE describes a store");
    let kind = std::env::var("LARCH_TEST_STORE_KIND").expect("LARCH_TEST_STORE_KIND names its type");
    let settings: Value = serde_json::from_str(&settings).unwrap();
    conformance(&open(&settings, &kind)).await;
}

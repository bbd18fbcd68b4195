//! The certificate and the authorities with which a process connects to other members. They follow their files.

use std::path::PathBuf;
use std::sync::Arc;

use larch_http::{ClientTls, TlsError, TlsVersion};
use larch_telemetry::Registry;
use parking_lot::Mutex;
use rustls::ClientConfig;

use super::CertificateNames;
use crate::{Env, FileWatch, Scope};

/// TLS with configured certificates. Clones share the same state.
#[derive(Debug, Clone)]
pub struct ClientCertificates {
    source: Arc<Source>,
    current: Arc<Mutex<Version>>,
    /// Name that the server's certificate must contain. `None` means the host of the address.
    pub(super) server_name: Option<String>,
}

/// A [`ClientTls`] that owns its paths.
#[derive(Debug)]
struct Source {
    /// Certificate, key and authorities.
    paths: [String; 3],
    insecure_skip_verify: bool,
    min_version: TlsVersion,
    protocols: Vec<Vec<u8>>,
}

/// The content of the files at one time. Each version has its own sessions, so none outlives its authority.
#[derive(Debug, Clone)]
pub(super) struct Version {
    pub(super) config: Arc<ClientConfig>,
    pub(super) names: CertificateNames,
}

impl ClientCertificates {
    /// Reads the files. `protocols` are offered to servers (ALPN).
    pub fn read(
        tls: ClientTls<'_>,
        protocols: &[&[u8]],
        server_name: Option<String>,
    ) -> Result<Self, TlsError> {
        let ClientTls { cert_path, key_path, ca_path, insecure_skip_verify, min_version } = tls;
        let paths = [cert_path, key_path, ca_path].map(str::to_owned);
        let protocols = protocols.iter().map(|name| name.to_vec()).collect();
        let source = Arc::new(Source { paths, insecure_skip_verify, min_version, protocols });
        Ok(Self { current: Arc::new(Mutex::new(source.read()?)), source, server_name })
    }

    /// Reloads the files of these clients when they change. `name` appears in the metric and in logs.
    pub fn watch(clients: Vec<Self>, name: &'static str, env: &Env, metrics: &Registry, scope: &Scope) {
        let paths = clients.iter().flat_map(|client| &client.source.paths);
        let paths: Vec<PathBuf> = paths.filter(|path| !path.is_empty()).map(PathBuf::from).collect();
        if paths.is_empty() {
            return;
        }
        let reload = move || {
            let mut result = Ok(());
            // Broken files of one client must not let the certificates of the others expire.
            for client in &clients {
                match client.source.read() {
                    Ok(version) => *client.current.lock() = version,
                    Err(error) => result = Err(error),
                }
            }
            result
        };
        FileWatch::new(env, metrics, name, paths, reload).spawn(scope);
    }

    pub(super) fn current(&self) -> Version {
        self.current.lock().clone()
    }
}

impl Source {
    fn read(&self) -> Result<Version, TlsError> {
        let [cert_path, key_path, ca_path] = &self.paths;
        let insecure_skip_verify = self.insecure_skip_verify;
        let min_version = self.min_version;
        let (mut config, chain) =
            ClientTls { cert_path, key_path, ca_path, insecure_skip_verify, min_version }.read()?;
        config.alpn_protocols.clone_from(&self.protocols);
        Ok(Version { config: Arc::new(config), names: CertificateNames::of_chain(&chain) })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use larch_testkit::certificates::TestCertificate;

    use super::*;
    use crate::Compute;

    #[tokio::test(start_paused = true)]
    async fn a_client_follows_its_files_unless_they_are_broken() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = file.path().to_str().unwrap();
        let write = |name: &str, has_its_key: bool| {
            let own = TestCertificate::self_signed(&[name]);
            let key = if has_its_key { own.key } else { TestCertificate::self_signed(&[]).key };
            std::fs::write(path, own.pem + &key).unwrap();
        };
        write("first", true);
        let tls = ClientTls { cert_path: path, key_path: path, ca_path: path, ..ClientTls::default() };
        let client = ClientCertificates::read(tls, &[b"h2"], None).unwrap();
        let env = Env { compute: Compute::InPlace, ..Env::system() };
        let scope = Scope::default();
        ClientCertificates::watch(vec![client.clone()], "test", &env, &Registry::default(), &scope);

        for (name, has_its_key, used) in [("second", true, "second"), ("third", false, "second")] {
            write(name, has_its_key);
            env.sleep(Duration::from_secs(5)).await;
            let Version { config, names } = client.current();
            assert_eq!(names.0[..], [used]);
            assert_eq!(config.alpn_protocols, [b"h2"]);
        }
    }
}

//! Which servers the client trusts, and how it identifies itself.

use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;

use larch_client::{Client, ClientCertificate, ClientError, ClientOptions, Retries, TlsOptions};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use tempfile::TempDir;

use crate::server::{connect, options, read_head, response, serve_once};

/// A CA with a folder for its files.
struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    folder: TempDir,
}

impl Authority {
    fn new() -> Self {
        let mut parameters = CertificateParams::new([]).unwrap();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.distinguished_name.push(DnType::CommonName, "authority");
        let issuer = CertifiedIssuer::self_signed(parameters, KeyPair::generate().unwrap()).unwrap();
        Self { issuer, folder: tempfile::tempdir().unwrap() }
    }

    fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        path
    }

    fn issue(&self, name: &str) -> (rcgen::Certificate, KeyPair) {
        let key = KeyPair::generate().unwrap();
        (CertificateParams::new([name.to_owned()]).unwrap().signed_by(&key, &self.issuer).unwrap(), key)
    }

    /// Options that trust only this authority.
    fn trusted(&self) -> TlsOptions {
        TlsOptions { ca_file: Some(self.write("ca.pem", &self.issuer.pem())), client_certificate: None }
    }

    fn client_certificate(&self) -> ClientCertificate {
        let (certificate, key) = self.issue("client");
        ClientCertificate {
            cert_file: self.write("client.pem", &certificate.pem()),
            key_file: self.write("client.key", &key.serialize_pem()),
        }
    }

    fn server(&self, name: &str, verifies_clients: bool) -> ServerConfig {
        let builder = if verifies_clients {
            let mut roots = RootCertStore::empty();
            roots.add(self.issuer.der().clone()).unwrap();
            let verifier = WebPkiClientVerifier::builder(Arc::new(roots)).build().unwrap();
            ServerConfig::builder().with_client_cert_verifier(verifier)
        } else {
            ServerConfig::builder().with_no_client_auth()
        };
        let (certificate, key) = self.issue(name);
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        builder.with_single_cert(vec![certificate.der().clone()], key).unwrap()
    }
}

/// The server accepts one connection, so a retry would change the error.
fn call(
    server: ServerConfig,
    scheme: &str,
    tls: TlsOptions,
    retries: Retries,
) -> Result<String, ClientError> {
    let (address, _) = serve_once(|stream| {
        let mut stream = StreamOwned::new(ServerConnection::new(Arc::new(server)).unwrap(), stream);
        if read_head(&mut stream).is_some() {
            stream.write_all(response(200, "up 1").as_bytes()).unwrap();
        }
    });
    let client = connect(format!("{scheme}://{address}"), &ClientOptions { tls, retries, ..options() });
    client.wait(client.metrics())
}

#[test]
fn the_server_needs_a_trusted_certificate_for_its_name() {
    let ours = Authority::new();
    let other = Authority::new();
    for (signer, name, is_trusted) in
        [(&ours, "127.0.0.1", true), (&ours, "elsewhere", false), (&other, "127.0.0.1", false)]
    {
        match call(signer.server(name, false), "https", ours.trusted(), Retries::default()) {
            Ok(body) => assert!(is_trusted && body == "up 1", "{name}"),
            Err(error) => assert!(!is_trusted && matches!(error, ClientError::Tls { .. }), "{name}: {error}"),
        }
        call(signer.server(name, false), "https+insecure", TlsOptions::default(), Retries::NONE).unwrap();
    }
}

#[test]
fn the_client_shows_its_certificate() {
    let ours = Authority::new();
    let other = Authority::new();
    for (client_certificate, is_accepted) in
        [(Some(ours.client_certificate()), true), (Some(other.client_certificate()), false), (None, false)]
    {
        let tls = TlsOptions { client_certificate, ..ours.trusted() };
        assert_eq!(call(ours.server("127.0.0.1", true), "https", tls, Retries::NONE).is_ok(), is_accepted);
    }
}

/// Runs again in a process whose `SSL_CERT_FILE` names the authority, which is how a system's roots are found.
#[test]
fn the_authorities_of_the_system_are_the_default() {
    const ADDRESS: &str = "LARCH_TEST_ADDRESS";
    if let Ok(address) = std::env::var(ADDRESS) {
        let client = connect(address, &options());
        client.wait(client.metrics()).unwrap();
        return;
    }
    let authority = Authority::new();
    let config = Arc::new(authority.server("127.0.0.1", false));
    let (address, _) = serve_once(|stream| {
        let mut stream = StreamOwned::new(ServerConnection::new(config).unwrap(), stream);
        read_head(&mut stream).unwrap();
        stream.write_all(response(200, "").as_bytes()).unwrap();
    });
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .arg("the_authorities_of_the_system_are_the_default")
        .env("SSL_CERT_FILE", authority.trusted().ca_file.unwrap())
        .env(ADDRESS, format!("https://{address}"))
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
}

#[test]
fn errors_name_the_file() {
    let authority = Authority::new();
    let ClientCertificate { cert_file: cert, key_file: key } = authority.client_certificate();
    let other_key = authority.write("other.key", &KeyPair::generate().unwrap().serialize_pem());
    let missing = authority.folder.path().join("missing.pem");
    for ([ca_file, cert_file, key_file], want) in [
        ([&missing, &cert, &key], "missing.pem: No such file"),
        ([&key, &cert, &key], "client.key holds no certificate in PEM form"),
        ([&cert, &cert, &cert], "client.pem holds no private key in PEM form"),
        ([&cert, &cert, &other_key], "other.key do not belong together"),
    ] {
        let certificate = ClientCertificate { cert_file: cert_file.clone(), key_file: key_file.clone() };
        let tls = TlsOptions { ca_file: Some(ca_file.clone()), client_certificate: Some(certificate) };
        let refusal =
            Client::new("https://host".parse().unwrap(), &ClientOptions { tls, ..options() }).unwrap_err();
        assert!(refusal.to_string().contains(want), "{refusal}");
    }
}

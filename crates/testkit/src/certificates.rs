//! Certificates for tests of TLS. A name is a host, an IP address, or a URI such as `spiffe://test/agent`.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, SanType};

/// A certificate and its private key, both as PEM.
#[derive(Debug, Clone)]
pub struct TestCertificate {
    pub pem: String,
    pub key: String,
}

impl TestCertificate {
    /// Peers can trust this certificate like an authority.
    pub fn self_signed(names: &[&str]) -> Self {
        let key = KeyPair::generate().expect("a key");
        let certificate = parameters(names).self_signed(&key).expect("a certificate");
        Self { pem: certificate.pem(), key: key.serialize_pem() }
    }

    /// The content of a file that holds both the certificate and its key.
    pub fn with_key(&self) -> String {
        format!("{}{}", self.pem, self.key)
    }
}

/// A certificate authority.
pub struct TestAuthority(CertifiedIssuer<'static, KeyPair>);

impl TestAuthority {
    pub fn new(name: &str) -> Self {
        let mut parameters = CertificateParams::default();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().expect("a key");
        Self(CertifiedIssuer::self_signed(parameters, key).expect("a certificate"))
    }

    /// The certificate that peers trust.
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// Only `names` identify the holder. Tests check that the common name does not.
    pub fn issue(&self, common_name: &str, names: &[&str]) -> TestCertificate {
        let mut parameters = parameters(names);
        parameters.distinguished_name.push(DnType::CommonName, common_name);
        let key = KeyPair::generate().expect("a key");
        let certificate = parameters.signed_by(&key, &self.0).expect("a certificate");
        TestCertificate { pem: certificate.pem(), key: key.serialize_pem() }
    }
}

fn parameters(names: &[&str]) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    for &name in names {
        parameters.subject_alt_names.push(match name.parse() {
            Ok(address) => SanType::IpAddress(address),
            Err(_) if name.contains("://") => SanType::URI(name.try_into().expect("ASCII")),
            Err(_) => SanType::DnsName(name.try_into().expect("ASCII")),
        });
    }
    parameters
}

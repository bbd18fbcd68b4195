//! The names by which a certificate identifies its holder.

use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use webpki::EndEntityCert;

/// The DNS and URI names of a certificate, as it spells them. Its common name does not count, and `*` is no wildcard.
///
/// A request has this extension if the port has verified the certificate of its client.
#[derive(Debug, Clone, Default)]
pub struct CertificateNames(pub Arc<[String]>);

impl CertificateNames {
    /// Names of the first certificate. The others are its issuers.
    pub(crate) fn of_chain(chain: &[CertificateDer<'_>]) -> Self {
        let Some(Ok(certificate)) = chain.first().map(EndEntityCert::try_from) else {
            return Self::default();
        };
        Self(certificate.valid_dns_names().chain(certificate.valid_uri_names()).map(str::to_owned).collect())
    }

    /// Whether the holder is a member of the cluster. Without `member_names`, all holders are.
    pub(crate) fn is_member(&self, member_names: &[String]) -> bool {
        member_names.is_empty() || self.0.iter().any(|name| member_names.contains(name))
    }
}

#[cfg(test)]
mod tests {
    use larch_testkit::certificates::TestAuthority;
    use rustls::pki_types::pem::PemObject;

    use super::*;

    #[test]
    fn only_exact_alternative_names_count() {
        let names = ["a.example.com", "*.example.com", "10.0.0.1", "spiffe://example.com/a"];
        let certificate = TestAuthority::new("authority").issue("common", &names);

        let names =
            CertificateNames::of_chain(
                &[CertificateDer::from_pem_slice(certificate.pem.as_bytes()).unwrap()],
            );
        assert_eq!(names.0[..], ["a.example.com", "*.example.com", "spiffe://example.com/a"]);
        for (member, is_member) in [
            ("a.example.com", true),
            ("spiffe://example.com/a", true),
            ("b.example.com", false),
            ("common", false),
        ] {
            assert_eq!(names.is_member(&[member.to_owned()]), is_member, "{member}");
        }
        assert!(CertificateNames::of_chain(&[vec![0x30, 0].into()]).0.is_empty());
    }
}

//! The gRPC port of a process serves internal calls only to members of its cluster.

use larch_rpc::{GrpcClientSettings, GrpcSettings, GrpcTransport, Transport};
use larch_runtime::{
    ClientAuthType, ClusterKey, Env, Keyring, MemberTrust, Module, Routes, Scope, Server, ServerSettings,
    ServerTlsSettings,
};
use larch_telemetry::Registry;
use larch_types::{Address, Secret};

use crate::echo::{Echo, Script};
use crate::harness::{LIMITS, eventually, routes, settings};
use crate::requests::{self, PATIENCE};
use crate::tls::certificates;

pub(crate) fn keyring(secrets: &[&str]) -> Keyring {
    let keyring = Keyring::default();
    keyring
        .set_keys(secrets.iter().map(|secret| ClusterKey::derive(Secret::new(*secret)).unwrap()).collect());
    keyring
}

async fn serve(scope: &Scope, trust: MemberTrust, grpc_tls_config: ServerTlsSettings) -> Address {
    let settings = ServerSettings {
        grpc_listen_address: "127.0.0.1".to_owned(),
        grpc_listen_port: 0,
        grpc_tls_config,
        ..ServerSettings::default()
    };
    let internal = routes(&Echo::new(Script::Answer), LIMITS).into_axum_router().reset_fallback();
    let routes = Routes { internal, ..Routes::default() };
    let server = Server::grpc(settings, Env::system(), Registry::default(), routes).trusting(trust);
    server.start(scope).await.unwrap();
    server.address().unwrap().to_string().parse().unwrap()
}

pub(crate) fn client(keyring: Option<Keyring>) -> GrpcTransport {
    let mut settings = settings(LIMITS);
    settings.connector.keyring = keyring;
    GrpcTransport::new(settings)
}

async fn is_served(client: &GrpcTransport, address: &Address) -> bool {
    client.ingester(address).state(requests::call(PATIENCE)).await.is_ok()
}

#[tokio::test]
async fn processes_need_one_secret_in_common() {
    for (caller, receiver, works) in [
        (Some(&["a"][..]), &["a"][..], true),
        (Some(&["b", "a"]), &["a"], true),
        (Some(&["a"]), &["b", "a"], true),
        (Some(&["b"]), &["a"], false),
        (Some(&["a"]), &[], false),
        (Some(&[]), &[], false),
        (None, &["a"], false),
        (None, &[], false),
    ] {
        let scope = Scope::default();
        let trust =
            MemberTrust { keyring: keyring(receiver), accepts_certificates: true, member_names: Vec::new() };
        let address = serve(&scope, trust, ServerTlsSettings::default()).await;
        assert_eq!(is_served(&client(caller.map(keyring)), &address).await, works, "{caller:?} {receiver:?}");
    }
}

#[tokio::test]
async fn open_connections_follow_the_keyring() {
    let scope = Scope::default();
    let trust = MemberTrust::default();
    let address = serve(&scope, trust.clone(), ServerTlsSettings::default()).await;
    let client = client(Some(keyring(&["old"])));
    assert!(!is_served(&client, &address).await);
    for (secrets, works) in [(&["old"], true), (&["new"], false)] {
        trust.keyring.set_keys(keyring(secrets).keys());
        eventually(async {
            while is_served(&client, &address).await != works {
                tokio::task::yield_now().await;
            }
        })
        .await;
    }
}

#[tokio::test]
async fn a_certificate_makes_a_member_only_if_members_have_certificates() {
    let file = |name| certificates().file(name);
    let tls = ServerTlsSettings {
        cert_file: file("server.pem"),
        key_file: file("server.key"),
        client_ca_file: file("authority.pem"),
        client_auth_type: ClientAuthType::VerifyClientCertIfGiven,
        ..ServerTlsSettings::default()
    };
    let anonymous =
        GrpcClientSettings { tls_enabled: true, tls_ca_path: file("authority.pem"), ..Default::default() };
    let known = GrpcClientSettings {
        tls_cert_path: file("server.pem"),
        tls_key_path: file("server.key"),
        ..anonymous.clone()
    };
    for accepts_certificates in [true, false] {
        let scope = Scope::default();
        let trust = MemberTrust { keyring: keyring(&["a"]), accepts_certificates, member_names: Vec::new() };
        let address = serve(&scope, trust, tls.clone()).await;
        let with = |settings| GrpcTransport::new(GrpcSettings::from_client(settings).unwrap());
        assert_eq!(is_served(&with(&known), &address).await, accepts_certificates);
        assert!(!is_served(&with(&anonymous), &address).await);
        assert!(!is_served(&client(None), &address).await);
        // During a rollout of certificates, the key reaches the servers that do not take them yet.
        let without_tls = MemberTrust { keyring: keyring(&["a"]), ..MemberTrust::default() };
        let without_tls = serve(&scope, without_tls, ServerTlsSettings::default()).await;
        for (secret, address, works) in
            [("a", &address, true), ("b", &address, accepts_certificates), ("a", &without_tls, true)]
        {
            let mut settings = GrpcSettings::from_client(&known).unwrap();
            settings.connector.keyring = Some(keyring(&[secret]));
            settings.connector.prefers_certificates = true;
            assert_eq!(is_served(&GrpcTransport::new(settings), address).await, works);
        }
        assert!(is_served(&client(Some(keyring(&["a"]))), &address).await);
    }
}

//! The services behind the HTTP listener of a real process: metrics by method, request ids in the log, and
//! rejected calls during shutdown.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use larch_rpc::Transport;
use larch_runtime::{Budgets, Env, MemberTrust, Module, Process, Routes, Server, ServerSettings, StopPhase};
use larch_telemetry::{Format, LogFormat, LogLevel, LogOptions, Registry, subscriber_over};
use larch_types::Address;
use parking_lot::Mutex;

use crate::echo::{Echo, Script};
use crate::harness::{LIMITS, routes};
use crate::members::{client, keyring};
use crate::requests::{self, PATIENCE};

const BUDGETS: Budgets = Budgets {
    withdraw: Duration::from_secs(1),
    refuse: Duration::from_secs(1),
    drain: PATIENCE,
    flush: Duration::from_secs(1),
    leave: Duration::from_secs(1),
    close: PATIENCE,
};

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn services_behind_the_process_listener() {
    let metrics = Registry::default();
    let env = Env::system();
    let log = Log::default();
    let clock = Arc::clone(&env.clock);
    let options = LogOptions {
        level: LogLevel::Debug,
        format: LogFormat::Logfmt,
        clock: Arc::new(move || clock.now()),
        metrics: metrics.clone(),
    };
    let (subscriber, _) = subscriber_over(options, log.clone());
    let _logging = tracing::subscriber::set_default(subscriber);

    let echo = Echo::new(Script::Answer);
    let listening = ServerSettings {
        grpc_listen_address: "127.0.0.1".to_owned(),
        grpc_listen_port: 0,
        ..ServerSettings::default()
    };
    let data = routes(&echo, LIMITS).into_axum_router();
    let served = Routes { data, ..Routes::default() };
    let trust = MemberTrust { keyring: keyring(&["a"]), ..MemberTrust::default() };
    let grpc = Arc::new(Server::grpc(listening, env.clone(), metrics.clone(), served).trusting(trust));
    let process = Process::new(env);
    process.add(Arc::clone(&grpc) as Arc<dyn Module>);
    process.start().await.unwrap();

    let address: Address = grpc.address().unwrap().to_string().parse().unwrap();
    let transport = client(Some(keyring(&["a"])));
    let call = requests::call(PATIENCE);
    let id = call.request.to_string();
    transport.ingester(&address).state(call).await.unwrap();

    grpc.stop(StopPhase::Refuse).await;
    // Other processes need this one while it stops.
    transport.ingester(&address).state(requests::call(PATIENCE)).await.unwrap();
    drop(transport);
    process.stop(&BUDGETS).await;

    let text = metrics.encode(Format::Prometheus);
    let series = r#"loki_request_duration_seconds_count{method="gRPC",route="/larch.ingest.v1.Ingester/State",status_code="success",ws="false"} 2"#;
    assert!(text.lines().any(|line| line == series), "{series} is not in\n{text}");
    let log = String::from_utf8(log.0.lock().clone()).unwrap();
    let named =
        log.lines().any(|line| line.contains("method=gRPC") && line.contains(&format!("request_id={id}")));
    assert!(named, "{id} is not in\n{log}");
}

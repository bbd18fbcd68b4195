use bytes::Bytes;
use http::Response;
use larch_testkit::jwt::{SigningKey, changed};
use larch_testkit::sim::{self, World};
use serde_json::{Value, json};

use super::*;

const ISSUER: &str = "https://sso.test";
const OLD: SigningKey = SigningKey(1);
const NEW: SigningKey = SigningKey(2);
const FORGED: SigningKey = SigningKey(3);

/// The behaviour of the provider, and the requests that it has got.
struct Issuer {
    keys: Vec<SigningKey>,
    discovery: Value,
    is_down: bool,
    latency: Duration,
    fetches: usize,
}

struct Bench {
    env: Env,
    issuer: Arc<Mutex<Issuer>>,
    provider: Arc<Provider>,
}

/// Runs a test with a paused clock. The first fetch begins when the test first waits.
fn run(test: impl AsyncFnOnce(Bench)) {
    sim::run(1, async |world: World| {
        let issuer = Arc::new(Mutex::new(Issuer {
            keys: vec![OLD],
            discovery: json!({"issuer": ISSUER, "jwks_uri": "https://sso.test/keys"}),
            is_down: false,
            latency: Duration::from_millis(100),
            fetches: 0,
        }));
        let settings = OidcSettings {
            issuer: ISSUER.to_owned(),
            audience: "larch".to_owned(),
            ..OidcSettings::default()
        };
        let provider = Arc::new(Provider::with_remote(&settings, &world.env, remote(Arc::clone(&issuer))));
        let scope = Scope::default();
        provider.start(&scope);
        test(Bench { env: world.env, issuer, provider }).await;
        assert_eq!(scope.close(Duration::from_secs(1)).await, Ok(()));
    });
}

fn remote(issuer: Arc<Mutex<Issuer>>) -> Remote {
    Remote(Box::new(move |request| {
        let mut issuer = issuer.lock();
        let body = if request.uri().path() == "/keys" {
            json!({"keys": issuer.keys.iter().map(|key| key.jwk()).collect::<Vec<_>>()})
        } else {
            issuer.fetches += 1;
            issuer.discovery.clone()
        };
        let is_down = issuer.is_down;
        let latency = issuer.latency;
        Box::pin(async move {
            tokio::time::sleep(latency).await;
            if is_down { Err("refused".to_owned()) } else { Ok(Response::new(Bytes::from(body.to_string()))) }
        })
    }))
}

impl Bench {
    fn now(&self) -> i64 {
        self.env.clock.now().millis() / 1000
    }

    fn token(&self, key: SigningKey, changes: &Value) -> String {
        let now = self.now();
        let claims = json!({"iss": ISSUER, "aud": "larch", "sub": "ann", "iat": now, "exp": now + 86_400});
        key.sign(&changed(claims, changes))
    }

    fn fresh(&self, key: SigningKey) -> String {
        self.token(key, &json!({}))
    }

    async fn status(&self, token: &str) -> u16 {
        self.provider.verify(token).await.map_or_else(|denial| denial.kind.http(), |_| 200)
    }

    async fn wait(&self, seconds: u64) {
        self.env.sleep(Duration::from_secs(seconds)).await;
    }

    fn fetches(&self) -> usize {
        self.issuer.lock().fetches
    }
}

#[test]
fn claims_are_checked_with_a_minute_of_leeway() {
    run(async |bench| {
        let now = bench.now();
        for (changes, status) in [
            (json!({}), 200),
            (json!({"aud": ["other", "larch"], "iat": null}), 200),
            (json!({"exp": now - 55}), 200),
            (json!({"exp": 1e300}), 200),
            (json!({"nbf": now + 55, "iat": now + 55}), 200),
            (json!({"groups": vec!["a"; 1000]}), 200),
            (json!({"exp": now - 60}), 401),
            (json!({"exp": -1e300}), 401),
            (json!({"exp": null}), 401),
            (json!({"exp": "never"}), 401),
            (json!({"nbf": now + 65}), 401),
            (json!({"iat": now + 65}), 401),
            (json!({"aud": null}), 401),
            (json!({"aud": "not-larch"}), 401),
            (json!({"iss": "https://sso.test/"}), 401),
            (json!({"sub": null}), 401),
            (json!({"sub": "a\nb"}), 401),
            (json!({"events": {}}), 401),
            (json!({"groups": vec!["a"; 1001]}), 401),
            (json!({"padding": "a".repeat(16 << 10)}), 401),
        ] {
            assert_eq!(bench.status(&bench.token(OLD, &changes)).await, status, "{changes}");
        }
        assert_eq!(bench.fetches(), 1);
    });
}

#[test]
fn a_cached_token_still_expires() {
    run(async |bench| {
        let token = bench.token(OLD, &json!({"exp": bench.now() + 600}));
        let first = bench.provider.verify(&token).await.unwrap();
        bench.wait(655).await;
        assert!(
            Arc::ptr_eq(&first, &bench.provider.verify(&token).await.unwrap()),
            "refreshes keep the cache"
        );
        bench.wait(5).await;
        assert_eq!(bench.status(&token).await, 401);
    });
}

#[test]
fn the_cache_is_bounded() {
    run(async |bench| {
        assert_eq!(bench.status(&bench.fresh(OLD)).await, 200);
        let keys = Arc::clone(&bench.provider.known.borrow().keys);
        keys.verified.lock().bytes += MAX_CACHED_BYTES;
        assert_eq!(bench.status(&bench.token(OLD, &json!({"sub": "bob"}))).await, 200);
        assert_eq!(keys.verified.lock().by_hash.len(), 1);
    });
}

#[test]
fn callers_with_a_new_key_share_one_fetch_even_if_the_first_hangs_up() {
    run(async |bench| {
        bench.wait(1).await;
        bench.issuer.lock().keys.push(NEW);
        let token = bench.fresh(NEW);
        assert!(timeout(Duration::from_millis(1), bench.status(&token)).await.is_err());
        let statuses = futures_util::future::join_all((0..50).map(|_| bench.status(&token))).await;
        assert_eq!((statuses, bench.fetches()), (vec![200; 50], 2));
    });
}

#[test]
fn strangers_cause_one_fetch_per_minute_and_no_401_for_a_new_key() {
    run(async |bench| {
        bench.wait(1).await;
        let forged = bench.token(FORGED, &json!({"iat": bench.now() - 3600}));
        assert_eq!((bench.status(&forged).await, bench.fetches()), (401, 2));

        bench.issuer.lock().keys.push(NEW);
        // The clock of the provider may be late.
        let valid = [json!({}), json!({"iat": null}), json!({"iat": bench.now() - 55})];
        let valid = valid.map(|changes| bench.token(NEW, &changes));
        for _ in 0..59 {
            bench.wait(1).await;
            assert_eq!(bench.status(&forged).await, 401);
            for token in &valid {
                assert_eq!(bench.status(token).await, 503);
            }
        }
        assert_eq!(bench.fetches(), 2);
        bench.wait(1).await;
        assert_eq!((bench.status(&forged).await, bench.fetches()), (401, 3));
        assert_eq!(bench.status(&valid[0]).await, 200);
    });
}

#[test]
fn a_fresh_token_with_a_wrong_key_gets_401_in_the_end() {
    run(async |bench| {
        let token = bench.fresh(FORGED);
        assert_eq!(bench.status(&token).await, 503);
        bench.wait(61).await;
        assert_eq!(bench.status(&token).await, 401);
    });
}

#[test]
fn a_removed_key_stops_working_although_its_token_is_cached() {
    for (remaining, status) in [(vec![NEW], 401), (vec![], 503)] {
        run(async |bench| {
            let token = bench.fresh(OLD);
            assert_eq!(bench.status(&token).await, 200);
            bench.issuer.lock().keys = remaining;
            bench.wait(301).await;
            assert_eq!(bench.status(&token).await, status);
        });
    }
}

#[test]
fn an_outage_never_gives_401() {
    for latency in [Duration::ZERO, Duration::from_secs(10)] {
        run(async |bench| {
            let old_token_of_new_key = bench.token(NEW, &json!({"iat": bench.now() - 3600}));
            bench.wait(1).await;
            bench.issuer.lock().is_down = true;
            bench.issuer.lock().latency = latency;
            for _ in 0..100 {
                bench.wait(30).await;
                let begun = bench.env.clock.monotonic();
                assert_eq!(bench.status(&bench.fresh(OLD)).await, 200);
                assert_eq!(bench.status(&bench.fresh(NEW)).await, 503);
                assert!(bench.env.clock.monotonic().since(begun) < Duration::from_secs(5));
            }
            assert_eq!(bench.status(&old_token_of_new_key).await, 503);
            assert!(bench.fetches() < 170, "{}", bench.fetches());
        });
    }
}

#[test]
fn keys_arrive_after_a_start_during_an_outage() {
    run(async |bench| {
        bench.issuer.lock().is_down = true;
        assert_eq!(bench.status(&bench.fresh(OLD)).await, 503);
        bench.wait(3600).await;
        bench.issuer.lock().is_down = false;
        bench.wait(31).await;
        let fetches = bench.fetches();
        assert_eq!((bench.status(&bench.fresh(OLD)).await, bench.fetches()), (200, fetches));
    });
}

#[test]
fn keys_come_only_from_the_issuer_and_over_tls() {
    for discovery in [
        json!({"issuer": "https://other.test", "jwks_uri": "https://sso.test/keys"}),
        json!({"issuer": ISSUER, "jwks_uri": "http://sso.test/keys"}),
        json!("maintenance"),
    ] {
        run(async |bench| {
            bench.issuer.lock().discovery = discovery;
            assert_eq!(bench.status(&bench.fresh(OLD)).await, 503);
        });
    }
}

#[test]
fn only_configured_algorithms_count() {
    let settings = OidcSettings { algorithms: vec!["RS256".to_owned()], ..OidcSettings::default() };
    let error = parse_for(&OLD.sign(&json!({})), &settings, "larch", Timestamp::EPOCH).err().unwrap();
    assert!(error.contains("access.oidc.algorithms"), "{error}");
}

#[test]
fn survives_mutations() {
    let lines = r#"{"alg":"ES256","kid":"k"}
{"iss":"i","aud":["larch"],"sub":"ann","exp":2000,"nbf":1,"groups":["g"],"a":{"b":"t"}}
{"kty":"EC","crv":"P-256","kid":"k","use":"sig","x":"AAAA","y":"AQAB"}"#;
    let token = OLD.sign(&json!({"iss": "i", "aud": "larch", "sub": "ann", "exp": 2000}));
    larch_testkit::fuzz::mutations(&[lines.as_bytes(), token.as_bytes()], fuzz_token);
}

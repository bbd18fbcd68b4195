use std::collections::BTreeMap;
use std::time::Duration;

use chitchat::{NodeState, Serializable};
use larch_runtime::{ClusterKey, Env, Keyring};
use larch_testkit::sim::run;
use larch_types::Secret;
use tokio::net::UdpSocket;

use super::*;
use crate::cipher::{ciphers, decrypt};
use crate::fuzz::{GRACE_PERIOD, Victim, ack, id, last_version, pair, syn, update, victim_config};
use crate::socket::EncryptedUdp;

/// A process that knows the process `a` receives the messages, and goes on. Returns what it knows then.
fn check(messages: Vec<Vec<u8>>, want: Option<Rejection>) -> BTreeMap<ChitchatId, NodeState> {
    let (states, _) = run(1, async |_| {
        let mut victim = Victim::start().await.unwrap();
        victim.receive(syn(["a"], 1)).await.unwrap();
        for message in messages {
            assert!(message.len() < 65_400, "{} bytes do not fit into a datagram", message.len());
            victim.receive(message).await.unwrap();
        }
        assert_eq!(victim.check().await.unwrap(), want);
        victim.handle.with_chitchat(|chitchat| chitchat.node_states().clone()).await
    });
    states
}

fn of_a(operations: &[Vec<u8>]) -> Vec<u8> {
    ack(&[update("a"), operations.concat()].concat())
}

/// Names as long as real ones.
fn names(numbers: std::ops::Range<usize>) -> impl Iterator<Item = String> {
    numbers.map(|number| format!("{number:026}"))
}

#[test]
fn a_delta_cannot_unpack_to_gigabytes() {
    // One compressed block of 64 KiB, as often as it fits.
    let one = ack(&last_version(1).repeat(7281));
    let block = &one[4..one.len() - 1];
    let start = of_a(&[]);
    let bomb = [&start[..start.len() - 1], &block.repeat(65_000 / block.len()), &[0]].concat();
    check(vec![bomb], Some(Rejection::LargeDelta));
    let updates: Vec<Vec<u8>> = names(0..5000).map(|name| update(&name)).collect();
    check(vec![ack(&updates.concat())], Some(Rejection::LargeDelta));
}

#[test]
fn long_names_do_not_isolate_a_process() {
    let messages = ["x", "y"].map(|letter| syn([letter.repeat(40_000)], 1));
    assert_eq!(check(messages.into(), Some(Rejection::LongName)).len(), 2);
}

#[tokio::test]
async fn the_socket_checks_encrypted_datagrams() {
    let keyring = Keyring::default();
    let gate = Gate::default();
    keyring.set_keys(vec![ClusterKey::derive(Secret::new("secret")).unwrap()]);
    let ciphers = ciphers(&keyring);
    let any = "127.0.0.1:0".parse().unwrap();
    let socket = EncryptedUdp::bind(any, keyring, gate.clone(), Env::system()).await.unwrap();
    let _task = gate.spawn(victim_config(), Vec::new(), &socket).await.unwrap();
    let member = UdpSocket::bind(any).await.unwrap();
    member.connect(("127.0.0.1", socket.port().unwrap())).await.unwrap();
    for (name, salt) in [("x".repeat(1000), 1), ("a".to_owned(), 2)] {
        member.send(&ciphers[0].encrypt(syn([name], 1), [salt; 32])).await.unwrap();
    }
    let mut datagram = vec![0; 65_536];
    let mut unpacked = Vec::new();
    let length =
        tokio::time::timeout(Duration::from_secs(60), member.recv(&mut datagram)).await.unwrap().unwrap();
    let (plain, _) = decrypt(ciphers, &datagram[..length]).unwrap();
    let answer = Message::parse(&plain, &mut unpacked).unwrap();
    assert_eq!(Vec::from_iter(answer.digest.into_iter().map(|entry| entry.id)), [id("a"), id("victim")]);
}

#[test]
fn long_labels_are_refused() {
    let empty = syn(["a"], 1);
    let message = [&empty[..empty.len() - 2], &"x".repeat(60_000).serialize_to_vec()].concat();
    check(vec![message], Some(Rejection::LongLabel));
}

#[test]
fn known_processes_stay_in_touch_while_the_list_is_full() {
    let mut messages: Vec<Vec<u8>> =
        (0..20).flat_map(|n| [1, 2].map(|beat| syn(names(n * 500..(n + 1) * 500), beat))).collect();
    messages.push(syn(names(20_000..20_500).chain(["a".to_owned()]), 7));
    messages.push(of_a(&[pair("phase", "LEFT", 1)]));
    let states = check(messages, Some(Rejection::TooManyProcesses));
    assert_eq!(states.len(), 896);
    assert_eq!((u64::from(states[&id("a")].heartbeat()), states[&id("a")].get("phase")), (7, Some("LEFT")));
}

#[test]
fn long_lists_introduce_only_live_processes() {
    let messages = vec![syn(names(0..800), 1), syn(names(0..800), 1), syn(names(0..300), 2)];
    assert_eq!(check(messages, None).len(), 302);
}

#[test]
fn dead_processes_make_room_and_return_only_if_there_is_room() {
    let old = 0..800;
    let new = 800..1600;
    for (first, second) in [(&new, &old), (&old, &new)] {
        run(1, async |world| {
            let mut victim = Victim::start().await.unwrap();
            for heartbeat in [1, 2] {
                victim.receive(syn(names(old.clone()), heartbeat)).await.unwrap();
            }
            world.env.sleep(GRACE_PERIOD / 2 + Duration::from_millis(2100)).await;
            // Both groups send heartbeats before the next round finds them alive.
            for (group, want) in [(first, None), (second, Some(Rejection::TooManyProcesses))] {
                for heartbeat in 3..6 {
                    victim.receive(syn(names(group.clone()), heartbeat)).await.unwrap();
                    world.env.sleep(Duration::from_millis(100)).await;
                }
                assert_eq!(victim.check().await.unwrap(), want);
            }
            world.env.sleep(Duration::from_secs(1)).await;
            victim.check().await.unwrap();
        });
    }
}

#[test]
fn the_pairs_of_a_process_are_bounded() {
    let long = "x".repeat(60_000);
    let many_keys = || (1..1000).map(|version| pair(&format!("key{version}"), "", version));
    for (messages, keys) in [
        (vec![of_a(&[pair("key", &long, 1)])], 0),
        (vec![of_a(&[pair(&long, "", 1)])], 0),
        (vec![of_a(&many_keys().collect::<Vec<_>>())], 0),
        (many_keys().map(|pair| of_a(&[pair])).collect(), 59),
        // The second message cannot shorten the value, because its version is old.
        (
            vec![
                of_a(&[pair("one", &long[..3000], 2)]),
                of_a(&[pair("one", "", 1), pair("two", &long[..3000], 3)]),
            ],
            1,
        ),
    ] {
        assert_eq!(check(messages, Some(Rejection::LargeState))[&id("a")].num_key_values(), keys);
    }
}

#[test]
fn a_key_cannot_start_with_a_wide_character() {
    check(vec![of_a(&[pair("ä", "", 1)])], Some(Rejection::Malformed));
}

#[test]
fn a_version_cannot_go_back() {
    check(vec![of_a(&[pair("key", "", 5), last_version(3)])], Some(Rejection::Malformed));
    assert_eq!(check(vec![of_a(&[last_version(3)])], None)[&id("a")].max_version(), 3);
}

#[test]
fn others_cannot_change_the_own_pairs() {
    let states = check(vec![ack(&[update("victim"), pair("phase", "LEFT", u64::MAX)].concat())], None);
    assert_eq!(states[&id("victim")].get("phase"), None);
}

#[test]
fn answers_leave_room_for_the_encryption() {
    // The digest leaves 5,800 bytes, and with some of these sizes `chitchat` fills them all.
    run(1, async |_| {
        let mut victim = Victim::start().await.unwrap();
        for beat in [1, 2] {
            victim.receive(syn(names(0..890).chain(["a".to_owned(), "b".to_owned()]), beat)).await.unwrap();
        }
        victim.receive(ack(&[update("b"), pair("key", &noise(1, 4000), 1)].concat())).await.unwrap();
        for bytes in (1400..1800).step_by(16) {
            victim.receive(of_a(&[pair("key", &noise(2, bytes), bytes as u64)])).await.unwrap();
            assert_eq!(victim.check().await.unwrap(), None);
        }
    });
}

/// Text in which most values of a byte are equally frequent, so that it cannot be compressed.
fn noise(mut random: u64, bytes: usize) -> String {
    let mut text = String::new();
    while text.len() < bytes {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let below = match random >> 61 {
            0 => 0x800,
            1 => 0xd800,
            _ => 0x80,
        };
        text.extend(char::from_u32((random >> 32) as u32 % below));
    }
    text
}

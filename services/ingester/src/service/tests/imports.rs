//! Imports take nothing from live pushes, and tails do not get them.

use larch_proto::AppendRequest;

use super::*;

/// Returns the refusal of the stream.
async fn append(node: &TestNode, is_import: bool, stream: &str, line: &str) -> Result<String, CallError> {
    let request = AppendRequest { is_import, ..Arc::unwrap_or_clone(push(1, &[(stream, 1, line)])) };
    let mut answer = node.service.append(context(), request).await?;
    Ok(answer.outcomes.remove(0).refusal.map(|refusal| refusal.text).unwrap_or_default())
}

#[test]
fn imported_streams_have_their_own_limits_also_after_a_replay() {
    let (result, _) = run(1, |world| async move {
        let limits = limits(|limits| {
            limits.max_global_streams_per_user = 1;
            limits.import_max_streams = 2;
            limits.per_stream_rate_limit = ByteSize::bytes(4);
            limits.per_stream_rate_limit_burst = ByteSize::bytes(4);
        });
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        assert_eq!(append(&node, true, APP, "longer than the burst").await?, "");
        assert_eq!(append(&node, true, "{app=\"b\"}", "b").await?, "");
        world.wal_dir.power_cut();
        drop(node.scope.close(Duration::from_secs(1)).await);
        let node = start(&world, SyncMode::Always, &limits, usize::MAX);
        let refusal = append(&node, true, "{app=\"c\"}", "c").await?;
        assert!(refusal.ends_with("(limit: 2): wait, or raise its limit import_max_streams"), "{refusal}");
        assert_eq!(append(&node, false, "{app=\"live\"}", "live").await?, "");
        assert_eq!(append(&node, true, APP, "longer than the burst").await?, "");
        let want = ["b", "live", "longer than the burst"].map(|line| (line.to_owned(), 1));
        assert_eq!(rows(&node.service).await?, BTreeMap::from(want));
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn tails_get_no_imports_from_memory_or_from_the_log() {
    let (result, _) = run(2, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), usize::MAX);
        append(&node, true, APP, "imported before").await?;
        append(&node, false, APP, "missed").await?;
        let request = SubscribeRequest {
            selection: selection(&[], 0, i64::MAX),
            needles: Vec::new(),
            from: None,
            missed_for: Some(Duration::from_secs(60)),
        };
        let mut tail = node.service.subscribe(context(), request).await?;
        append(&node, true, APP, "imported meanwhile").await?;
        append(&node, false, APP, "live").await?;
        for want in ["missed", "live"] {
            let Some(Ok(TailEvent::Rows { batch, .. })) = tail.body.next().await else { panic!() };
            assert_eq!(Vec::from_iter(batch.rows.iter().map(|row| &row.line[..])), [want.as_bytes()]);
        }
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

#[test]
fn imports_leave_memory_for_live_pushes() {
    let (result, _) = run(3, |world| async move {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), 200_000);
        // Flushes would free the memory.
        world.wal_dir.refuse_names(Some(".seg-new"));
        let mut refusal = None;
        for number in 0..200 {
            let line = format!("{number}{}", "x".repeat(1000));
            refusal = append(&node, true, APP, &line).await.err();
            if refusal.is_some() {
                break;
            }
        }
        assert!(refusal.unwrap().to_string().contains("keeps its remaining memory and disk for live pushes"));
        assert_eq!(append(&node, false, APP, &"y".repeat(10_000)).await?, "");
        Ok::<(), CallError>(())
    });
    result.unwrap();
}

//! Pushes that try to take more than their share of memory.

use super::*;

#[test]
fn refusals_of_one_push_have_a_size_limit() {
    run(1, async |world| {
        let limits = limits(|limits| limits.max_global_streams_per_user = 1);
        let node = start(&world, SyncMode::Always, &limits, 1 << 30);
        let labels: Vec<String> = (0..2_000).map(|number| format!("{{app=\"{number:02000}\"}}")).collect();
        let lines: Vec<_> = labels.iter().map(|labels| (labels.as_str(), 1, "x")).collect();
        let response = node.service.append(context(), Arc::unwrap_or_clone(push(1, &lines))).await.unwrap();
        let texts: Vec<String> =
            response.outcomes.into_iter().filter_map(|outcome| Some(outcome.refusal?.text)).collect();
        assert_eq!(texts.len(), 1_999);
        assert!(texts.concat().len() < 2 << 20);
        assert!(texts[1_998].contains(&labels[1_999]), "the client gets the last text");
    });
}

#[test]
fn a_tenant_leaves_memory_for_the_rows_of_others() {
    run(1, async |world| {
        let node = start(&world, SyncMode::Always, &limits(|_| {}), 1_000_000);
        let other = TenantContext { tenant: "other".parse().unwrap(), ..context() };
        node.service.append(other, Arc::unwrap_or_clone(push(1, &[(APP, 1, "x")]))).await.unwrap();
        let line = "x".repeat(900_000);
        let refused = node
            .service
            .append(context(), Arc::unwrap_or_clone(push(2, &[(APP, 1, &line)])))
            .await
            .map(drop)
            .unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::TooMany, "{refused}");
        node.service
            .append(context(), Arc::unwrap_or_clone(push(3, &[(APP, 1, &line[..800_000])])))
            .await
            .unwrap();
    });
}

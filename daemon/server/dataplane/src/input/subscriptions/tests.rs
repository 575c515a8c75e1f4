//! Requests for a pass while an InfluxDB hangs.

use std::sync::Arc;

use super::*;

#[tokio::test]
async fn requests_for_a_pass_beyond_the_limit_wait_and_are_answered() {
    let (ask, mut asked) = mpsc::channel(MAX_REQUESTS);
    let id = uuid::Uuid::from_u128(1);
    let names = SubscriberIdentity {
        cluster: ClusterId::from_uuid(id),
        member: MemberId::from_uuid(id),
        in_cluster: false,
        joining: false,
    };
    let all = Arc::new(Subscriptions::new(names));
    all.add("one", ask);
    let mut callers = tokio::task::JoinSet::new();
    for _ in 0..MAX_REQUESTS + 4 {
        let all = all.clone();
        callers.spawn(async move { all.sync_now().await });
    }
    // The runtime has one thread, so all of them have run by the time this task resumes.
    tokio::task::yield_now().await;
    assert_eq!((asked.len(), callers.try_join_next().is_none()), (MAX_REQUESTS, true));
    for _ in 0..MAX_REQUESTS + 4 {
        let Some(SyncRequest::Pass(answer)) = asked.recv().await else {
            panic!("somebody asks for a pass")
        };
        answer.send(Ok(())).expect("and waits for the answer");
    }
    assert_eq!(callers.join_all().await, vec![Ok(()); MAX_REQUESTS + 4]);
}

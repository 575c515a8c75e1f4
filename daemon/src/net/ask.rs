//! Questions that daemons ask each other, as JSON, over the RPC port: what a member knows that the others have not.
//! `rpc_port.rs` answers them.

use std::time::Duration;

use member::Member;
use model::{MemberId, Str};
use rpc::{Question, Reply, Request};
use tokio::task::JoinSet;

use super::call::Caller;
use crate::member_handle::MemberHandle;

/// What became of alerts: [`alert::HistoryQuery`], answered by [`alert::History`].
pub(crate) const HISTORY: &str = "history";

/// Asks all other members that are up, and gives their answers: JSON, or why there is none.
pub(crate) async fn ask_others(
    member: &MemberHandle,
    caller: &Caller,
    question: Question,
    deadline: Duration,
) -> Vec<(MemberId, Result<Str, String>)> {
    let others = member.look(Member::others).await.unwrap_or_default();
    let mut calls = JoinSet::new();
    for other in others.into_iter().filter(|other| other.is_up) {
        let (caller, request) = (caller.clone(), Request::Ask(question.clone()));
        calls.spawn(async move {
            let said = match caller.call(&other.address, &other.header, &request, deadline).await {
                Ok(Ok(Reply::Text(json))) => Ok(json),
                Ok(Ok(_)) => Err("it gave an answer to another question".to_owned()),
                Ok(Err(refusal)) => Err(refusal.to_string()),
                Err(error) => Err(error.to_string()),
            };
            (other.member, said)
        });
    }
    calls.join_all().await
}

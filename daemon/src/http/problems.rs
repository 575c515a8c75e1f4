//! `GET /problems`: what keeps alerts from being raised or delivered, on any member.

use std::sync::Arc;

use axum::Extension;
use serde_json::{Value as Json, json};

use super::answer::{Reply, ok};
use crate::problems::Problems;
use crate::problems::{ClusterProblem, Problem};

/// `GET /problems`
pub(crate) async fn list(Extension(problems): Extension<Arc<Problems>>) -> Reply {
    let all: Vec<Json> = problems.all().iter().map(show).collect();
    Ok(ok(&json!({"problems": all})))
}

fn show(ClusterProblem { problem, members }: &ClusterProblem) -> Json {
    let Problem { kind, subject, since, count, text, remedy } = problem;
    let members: Vec<&str> = members.iter().map(|member| &**member).collect();
    json!({
        "kind": kind, "subject": subject, "since": since.to_string(), "count": count, "text": text,
        "remedy": remedy, "members": members,
    })
}

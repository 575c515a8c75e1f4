//! `/ui/members`: the members of the cluster, as this one sees them.

use maud::{Html, html};
use member::{Member, MemberView};
use model::Duration;

use super::PageResult;
use super::layout::{self, Tab};
use super::text::period;
use super::viewer::Viewer;
use crate::api::AppState;

pub(super) async fn show(app: AppState, viewer: Viewer) -> PageResult {
    let cluster = app.member.look(Member::cluster_view).await?;
    let up = cluster.members.iter().filter(|member| member.status.is_active()).count();
    let content = html! {
        div .heading {
            h1 { "Members" }
            p .meta { (up) " of " (cluster.members.len()) " up" }
        }
        ul .rows .card {
            @for member in &cluster.members { (row(member, member.id == cluster.member)) }
        }
        p .meta { "Cluster ID " code { (cluster.cluster) } }
    };
    layout::page(&app, &viewer, Tab::Members, "Members", content).await
}

fn row(member: &MemberView, is_me: bool) -> Html {
    let (tone, state) = match member.status.as_str() {
        state if !member.status.is_active() => ("critical", state),
        _ if !member.ready => ("warning", "not ready"),
        state => ("ok", state),
    };
    html! {
        li .row id={ "member-" (member.id) } {
            div .line {
                span .state { span .badge .(tone) { (state.to_uppercase()) } }
                span .what {
                    span .title { (member.addresses.api) @if is_me { " " span .tag { "this member" } } }
                    span .meta {
                        @if let Some(release) = &member.release { span { "version " (release) } " " }
                        code { (member.id) }
                    }
                }
                span .age { "for " (period(Duration(member.since.as_nanos() as i64))) }
            }
        }
    }
}

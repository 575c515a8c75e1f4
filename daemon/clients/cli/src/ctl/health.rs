//! `kapacitorctl health`

use crate::command::{Call, Command, CommandResult};

pub(crate) const COMMAND: Command = Command {
    name: "health",
    arguments: "",
    about: "Checks that a member is ready. This needs no credentials.",
    flags: &[],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    call.client()?.check_ready().await?;
    Ok("ready\n".to_owned().into())
}

#[cfg(test)]
mod tests {
    use crate::ctl::KAPACITORCTL;
    use crate::fake_member::FakeMember;

    #[test]
    fn only_a_ready_member_passes() {
        let ready = FakeMember::start(|_| (200, "", r#"{"ready": true}"#.to_owned()));
        assert_eq!(ready.run(&KAPACITORCTL, &["health"]).code, 0);
        assert!(ready.last().line.starts_with("GET /kapacitor/v1/ready"));

        let leaving = FakeMember::start(|_| (503, "", r#"{"state": "leaving"}"#.to_owned()));
        let outcome = leaving.run(&KAPACITORCTL, &["health"]);
        assert!(outcome.code == 1 && outcome.err.contains("leaving"), "{}", outcome.err);
    }
}

//! The agent of `docs/udf.md`, as a user would run it.

use std::path::Path;
use std::process::Command;

use e2e::program::root;
use e2e::{Member, Receiver, until};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value as Json;

/// Returns the page's first code block in this language.
fn block(language: &str) -> String {
    let page = std::fs::read_to_string(root().join("docs/udf.md")).expect("the page");
    let block = page.split(&format!("```{language}\n")).nth(1).expect("a block");
    block.split("```").next().expect("its end").to_owned()
}

/// Writes the agent into a folder, and returns the Python interpreter that runs it.
fn install(folder: &Path) -> String {
    let installed = Command::new(root().join("e2e/install/python_tools.sh")).arg("agents").status();
    assert!(installed.expect("it runs").success(), "the packages of Python agents are installed");
    let python = root().join("target/agents/bin/python").display().to_string();
    let compiled = Command::new(&python)
        .args(["-m", "grpc_tools.protoc", "-I", "examples", "udf.proto"])
        .arg(format!("--python_out={}", folder.display()))
        .current_dir(root())
        .status();
    assert!(compiled.expect("it runs").success(), "the protocol compiles");
    std::fs::write(folder.join("ewma.py"), block("python")).expect("written");
    python
}

/// The last value that left the task.
fn last(receiver: &Receiver) -> Option<f64> {
    let received = receiver.received();
    let body: Json = serde_json::from_slice(&received.last()?.body).ok()?;
    let series = &body["series"][0];
    let at = series["columns"].as_array()?.iter().position(|name| name == "ewma")?;
    series["values"][0][at].as_f64()
}

#[test]
fn the_agent_of_the_docs_works_and_its_state_outlives_agent_and_member_and_reaches_a_new_member() {
    let mut member = Member::prepare();
    let python = install(member.directory());
    let agent = member.directory().join("ewma.py");
    let run = |member: &mut Member| {
        member.set("[udf.functions.ewma]", "prog", &format!("{python:?}"));
        member.set("[udf.functions.ewma]", "args", &format!("[{:?}]", agent.display().to_string()));
        member.set("[udf.functions.ewma]", "timeout", "\"10s\"");
        member.set("[cluster]", "align-windows", "false").run();
    };
    run(&mut member);
    let receiver = Receiver::start();
    let call = "@ewma().field('usage').weight(0.5)";
    let script = format!("stream|from(){call}|httpPost('{}')", receiver.url("/"));
    member.define("averages", &script);
    member.define("of_the_docs", block("").trim_start());
    let becomes = |member: &Member, value: f64, average: f64| {
        member.write(&format!("cpu,host=a usage={value}")).expect("written");
        until("the average is there", || match last(&receiver) {
            Some(last) if (last - average).abs() < 1e-9 => Ok(()),
            other => Err(format!("{other:?} in place of {average}: {}", member.log())),
        });
    };
    becomes(&member, 10.0, 10.0);
    becomes(&member, 20.0, 15.0);

    member.stop();
    member.run();
    kill(&agent);
    until("another agent takes its place", || {
        let task = member.json("/tasks/averages")?;
        let restarts = &task["stats"]["node-stats"]["ewma2"]["restarts"];
        if restarts == 1 && task["executing"] == true { Ok(()) } else { Err(task.to_string()) }
    });
    becomes(&member, 25.0, 20.0);

    let mut joiner = Member::prepare();
    run(&mut joiner);
    e2e::cluster::add(&member, &joiner);
    e2e::cluster::all_warm(std::slice::from_ref(&joiner), 2, 2);
    becomes(&joiner, 30.0, 25.0);
}

/// Kills every process that was started with this file.
fn kill(script: &Path) {
    let mut killed = 0;
    for process in std::fs::read_dir("/proc").expect("readable").flatten() {
        let words = std::fs::read(process.path().join("cmdline")).unwrap_or_default();
        let mut words = words.split(|byte| *byte == 0);
        let id = process.file_name().to_str().and_then(|name| name.parse().ok());
        if let Some(id) = id.and_then(Pid::from_raw)
            && words.any(|word| word == script.as_os_str().as_encoded_bytes())
        {
            kill_process(id, Signal::KILL).expect("it is ours");
            killed += 1;
        }
    }
    assert!(killed > 0, "agents run");
}

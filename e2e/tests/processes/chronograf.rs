//! The log view of Chronograf 1.11.4, as read in its source. Its other requests are in
//! `daemon/tests/it/chronograf.rs`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use e2e::{DEADLINE, Member};
use serde_json::{Value as Json, json};

#[test]
fn the_log_view_gets_the_lines_of_its_task_at_once() {
    let member = Member::start();
    for id in ["other", "shown"] {
        member.define(id, &format!("stream|from().measurement('{id}')|log().prefix('marked')"));
    }
    let mut stream = TcpStream::connect(member.http()).expect("the member listens");
    stream.set_read_timeout(Some(DEADLINE)).expect("a timeout");
    let request = format!(
        "GET /kapacitor/v1preview/logs?task=shown HTTP/1.1\r\nHost: {}\r\n\
         Authorization: Bearer {}\r\n\
         Content-Type: application/json\r\nAccept: application/json\r\n\
         Accept-Encoding: gzip, deflate\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n",
        member.http(),
        member.token()
    );
    stream.write_all(request.as_bytes()).expect("sent");
    let mut lines = BufReader::new(stream).lines().map(|line| line.expect("a line in time"));
    let head: Vec<String> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
    assert_eq!(head[0], "HTTP/1.1 200 OK");
    // Compression would hold the lines back.
    assert!(!head.concat().to_lowercase().contains("content-encoding"), "{head:?}");

    member.write("other,host=a load=1\nshown,host=a load=2").expect("written");
    // The lines in between are the sizes of chunks.
    for line in lines.filter(|line| line.starts_with('{')) {
        let entry: Json = serde_json::from_str(&line).expect("one object in each line");
        assert_eq!(entry["task"], "shown", "{line}");
        for key in ["ts", "lvl", "service", "msg"] {
            assert!(entry[key].is_string(), "{key} of {line}");
        }
        if entry["msg"] == "point" {
            let shown = json!([entry["service"], entry["prefix"], entry["tag"], entry["field"]]);
            assert_eq!(shown, json!(["kapacitor", "marked", {"host": "a"}, {"load": 2}]));
            return;
        }
    }
    panic!("the log ended before the point");
}

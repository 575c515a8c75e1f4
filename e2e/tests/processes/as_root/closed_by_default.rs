//! A member with the default options, as a client in another network namespace sees it.

use e2e::{Lab, Member};

use crate::logins::ask;
use crate::remote_clients::assert_closed;

#[test]
fn another_host_needs_credentials_and_one_command_provides_each() {
    let lab = Lab::enter(1);
    let mut member = Member::prepare_on(lab.host(0));
    member.run();
    let api = member.http();
    assert_closed(api);
    let as_if_local = [("Host", "localhost:9092"), ("X-Forwarded-For", "127.0.0.1")];
    for headers in [&as_if_local[..1], &as_if_local] {
        let answer = e2e::http::request(api, "GET", "/kapacitor/v1/alerts", headers, b"");
        assert_eq!(answer.expect("it responds").status, 401);
    }

    let login = |name: &str, words: &[&str]| {
        let said = member.ctl(words);
        assert_eq!(said.code, Some(0), "{said:?}");
        format!("{name}:{}", said.out.trim_end())
    };
    let write = |login: &str| ask(api, login, "POST /cluster/write?db=d", "cpu v=1").status;
    let old = login("telegraf", &["write-token", "show"]);
    let new = login("telegraf", &["write-token", "rotate"]);
    assert_eq!([write(&old), write(&new)], [204, 204]);
    assert_eq!(login("telegraf", &["write-token", "show"]), new);

    let look = |login: &str| ask(api, login, "GET /ui/alerts", "").status;
    let ann = login("ann", &["user", "add", "ann"]);
    assert_eq!([look(&ann), write(&ann)], [200, 403]);
    assert!(member.ctl(&["user", "list"]).out.contains("read,silence"));
    let changed = login("ann", &["user", "password", "ann"]);
    assert_eq!([look(&ann), look(&changed)], [401, 200]);
    assert_eq!(member.ctl(&["user", "remove", "anne"]).code, Some(1));
    login("ann", &["user", "remove", "ann"]);
    assert_eq!(look(&changed), 401);

    member.stop();
    member.set("[auth]", "anonymous", r#"["read", "write_points", "silence"]"#).run();
    assert_eq!([look(""), write("")], [200, 204], "the line from the changelog opens it");
}

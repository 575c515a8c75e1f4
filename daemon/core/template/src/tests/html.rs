//! HTML mode.

use super::check_all;
use crate::Mode;

#[test]
fn recorded_details_render_as_in_kapacitor() {
    check_all(
        Mode::Html,
        &[
            (
                r#"<a href="/x?q={{ index .Fields "s" }}">{{ .ID }}</a>"#,
                r#"<a href="/x?q=a%3cb%3e%26%27c%27">kiln:bay=north 1</a>"#,
            ),
            (
                r#"<p title="{{ index .Tags "bay" }}">{{ index .Fields "s" }} {{ .Message }}</p>"#,
                r#"<p title="north 1">a&lt;b&gt;&amp;&#39;c&#39; m &lt;CRITICAL&gt;</p>"#,
            ),
            (
                r#"{{ .Level }} {{ .Name }} "quoted" {{ index .Fields "s" }}"#,
                r#"CRITICAL kiln "quoted" a&lt;b&gt;&amp;&#39;c&#39;"#,
            ),
            ("d <{{ .Level }}>", "d &lt;CRITICAL>"),
        ],
    );
}

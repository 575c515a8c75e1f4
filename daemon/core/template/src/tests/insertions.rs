//! Which parts of the output are values.

use super::Alert;
use crate::{Insertion, Mode, Template};

/// The output with each value in `«»`, or in `‹›` if `html` has escaped it.
fn marked(text: &str) -> String {
    let template = Template::parse("message", text, Mode::Text).expect(text);
    let (mut out, insertions) = template.render_with_insertions(&Alert).expect(text);
    assert_eq!(template.render(&Alert).as_ref(), Ok(&out));
    for Insertion { range, is_html } in insertions.into_iter().rev() {
        out.insert(range.end, if is_html { '›' } else { '»' });
        out.insert(range.start, if is_html { '‹' } else { '«' });
    }
    out
}

#[test]
fn values_are_told_from_the_text_of_the_author() {
    for (text, expect) in [
        ("*{{ .Name }}* {{ .Fields.t }}{{ .Tags.none }}", "*«kiln»* «35.5»«<no value>»"),
        (r#"{{ "<!here>" }}{{ index .Tags "none" }}"#, "<!here>"),
        (r#"{{ $who := "<!here>" }}{{ $name := .Name }}{{ $who }} {{ $name }}"#, "<!here> «kiln»"),
        (r#"{{ or .Tags.team "<!here>" }} {{ or .Tags.row "<!here>" }}"#, "<!here> «r2»"),
        (r#"{{ define "b" }}*{{ . }}*{{ end }}{{ template "b" .Name }}"#, "*«kiln»*"),
        (
            "{{ range $key, $tag := .Tags }}{{ $key }}={{ $tag }};{{ end }}",
            "«bay»=«north 1»;«row»=«r2»;",
        ),
        (r#"{{ printf "<%s|%.2f%%>" .Name .Fields.t }}"#, "<«kiln»|«35.50»%>"),
        (r#"{{ printf "%s %.2s" "<b>" .Name }}"#, "<b> «ki»"),
        (r#"{{ printf "*" .Name }}"#, "*«%!(EXTRA string=kiln)»"),
        ("{{ printf .Name }}", "«kiln»"),
        (r#"{{ print "*" .Name "*" 1 2 }}{{ println "_" .Name }}"#, "*«kiln»*«1» «2»_ «kiln»\n"),
        (r#"{{ printf "_%s_" (print "*" .Name "*") }}"#, "_*«kiln»*_"),
        ("{{ .Fields.s | html }}", "‹a&lt;b&gt;&amp;&#39;c&#39;›"),
        (r#"{{ .Name | html | printf "<b>%6s</b>" }}"#, "<b>  ‹kiln›</b>"),
        ("{{ slice .Fields.s 1 4 }}", "«<b>»"),
    ] {
        assert_eq!(marked(text), expect, "{text}");
    }
}

#[test]
fn values_beyond_the_limit_are_never_taken_for_the_text_of_the_author() {
    let out = marked("{{ range 1002 }}{{ $.Name }},{{ end }}");
    assert!(out.ends_with("«kiln»,«kiln,kiln,kiln»,"), "{out}");
}

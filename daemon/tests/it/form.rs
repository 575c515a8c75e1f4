//! Fills in and submits a form of the web UI, as a browser without JavaScript would for an admin.

use crate::daemon::Daemon;
use crate::http_client::{Answer, request};

#[derive(Clone, Debug)]
pub(crate) struct Form {
    action: String,
    fields: Vec<(String, String)>,
}

impl Form {
    /// The first form on the page at `path` that is sent to `action`.
    pub(crate) async fn open(member: &Daemon, path: &str, action: &str) -> Self {
        Self::find(&member.shows(path, &format!("action=\"{action}\"")).await, action)
    }

    pub(crate) fn find(page: &str, action: &str) -> Self {
        let (_, rest) = page.split_once(&format!("action=\"{action}\"")).expect(page);
        let (form, _) = rest.split_once("</form>").expect("the form ends");
        let is_sent = |tag: &&str| {
            let is_unchecked = tag.contains("type=\"radio\"") && !tag.contains(" checked");
            (tag.starts_with("input") && !is_unchecked) || tag.contains("name=\"token\"")
        };
        let field =
            |tag| Some((attribute(tag, "name")?, attribute(tag, "value").unwrap_or_default()));
        let fields = tags(form).filter(is_sent).filter_map(field).collect();
        Self { action: action.to_owned(), fields }
    }

    pub(crate) fn get(&self, name: &str) -> &str {
        self.fields.iter().find(|(own, _)| own == name).map_or("", |(_, value)| value)
    }

    /// Changes the first field with this name, or adds one.
    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        match self.fields.iter_mut().find(|(own, _)| own == name) {
            Some((_, own)) => value.clone_into(own),
            None => self.fields.push((name.to_owned(), value.to_owned())),
        }
        self
    }

    pub(crate) async fn submit(&self, member: &Daemon) -> Answer {
        let encode =
            |text: &str| text.bytes().map(|byte| format!("%{byte:02X}")).collect::<String>();
        let pairs = self.fields.iter().map(|(name, value)| format!("{name}={}", encode(value)));
        let body = pairs.collect::<Vec<_>>().join("&");
        let path = format!("/ui/{}", self.action);
        request(
            member.http(),
            "POST",
            &path,
            &[("Authorization", &member.login())],
            body.as_bytes(),
        )
        .await
    }

    /// Submits it twice, as a double click does. Both must lead to another page.
    pub(crate) async fn submit_twice(&self, member: &Daemon) {
        for _ in 0..2 {
            let answer = self.submit(member).await;
            assert_eq!(answer.status, 303, "{self:?}: {}", answer.text());
        }
    }
}

/// The form for the selected rows of a list, with its first row selected.
pub(crate) async fn first_row(member: &Daemon, path: &str) -> Form {
    let page = member.shows(path, "name=\"row\"").await;
    let row = tags(&page)
        .find(|tag| tag.contains("name=\"row\""))
        .and_then(|tag| attribute(tag, "value"));
    Form::find(&page, "selected-rows").with("row", &row.expect("a row"))
}

/// The address of the first link whose tag or text contains `text`.
pub(crate) fn link(page: &str, text: &str) -> String {
    let found = page.split('<').find(|part| part.starts_with("a ") && part.contains(text));
    format!("/ui/{}", found.and_then(|tag| attribute(tag, "href")).expect(page))
}

fn tags(html: &str) -> impl Iterator<Item = &str> {
    html.split('<').filter_map(|part| Some(part.split_once('>')?.0))
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (value, _) = tag.split_once(&format!(" {name}=\""))?.1.split_once('"')?;
    Some(
        value
            .replace("&quot;", "\"")
            .replace("&lt;", "<")
            .replace("&gt;", ">")
            .replace("&amp;", "&"),
    )
}

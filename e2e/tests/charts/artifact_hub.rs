//! What Artifact Hub shows of the charts is true. The operator's tests check the examples in the
//! annotations.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_yaml::Value;

use super::tool::{CHARTS, helm, output, root};

fn read(path: &Path) -> Value {
    serde_yaml::from_str(&std::fs::read_to_string(path).expect("readable")).expect("YAML")
}

fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

/// One field of each entry of an annotation.
fn listed(chart: &str, annotation: &str, field: &str) -> BTreeSet<String> {
    let chart = read(&root().join("charts").join(chart).join("Chart.yaml"));
    let list = text(&chart["annotations"][format!("artifacthub.io/{annotation}")]);
    let list: Vec<Value> = serde_yaml::from_str(&list).expect("a list");
    list.iter().map(|entry| text(&entry[field])).collect()
}

#[test]
fn annotations_list_the_images_and_all_resources() {
    let values = read(&root().join("charts/kapacitor-operator/values.yaml"));
    let [operator, member] = ["image", "memberImage"]
        .map(|name| format!("{}:{}", text(&values[name]["repository"]), env!("CARGO_PKG_VERSION")));
    assert_eq!(listed("kapacitor", "images", "image"), [member.clone()].into());
    assert_eq!(listed("kapacitor-operator", "images", "image"), [operator, member].into());

    let files = std::fs::read_dir(root().join("crds")).expect("readable");
    let crds = files.map(|file| read(&file.expect("readable").path()));
    let kinds: BTreeSet<String> = crds.map(|crd| text(&crd["spec"]["names"]["kind"])).collect();
    for annotation in ["crds", "crdsExamples"] {
        assert_eq!(listed("kapacitor-operator", annotation, "kind"), kinds, "{annotation}");
    }
}

#[test]
fn links_of_published_charts_lead_to_files_of_the_repository() {
    let repository = "https://git.example.com/owner/repository";
    let folder = tempfile::tempdir().expect("a folder");
    for chart in CHARTS {
        let copy = folder.path().join(chart);
        let original = root().join("charts").join(chart);
        output(Command::new("cp").arg("-r").arg(original).arg(&copy)).expect("copied");
        let script = root().join("release/link_charts.sh");
        output(Command::new(script).args([repository, "v1"]).arg(&copy)).expect("linked");
        output(helm().args(["lint", "--strict"]).arg(&copy)).expect("a valid chart");

        let metadata = read(&copy.join("Chart.yaml"));
        assert_eq!(metadata["home"], repository);
        let icon = text(&metadata["icon"]).replace("/raw/", "/blob/");
        let readme = std::fs::read_to_string(copy.join("README.md")).expect("readable");
        let links = readme.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        for link in links.chain([&*icon]) {
            let file = link.strip_prefix(&format!("{repository}/blob/v1/"));
            assert!(file.is_some_and(|file| root().join(file).is_file()), "{chart}: {link}");
        }
    }
}

//! The scripts of `make release` and `make publish`, without the hour of compiling: the programs
//! are only ELF headers. `make test-release` covers the real programs, the registry and the
//! signatures.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use serde_json::Value as Json;

use super::tool::{output, root};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Each architecture and its number in an ELF header.
const ARCHITECTURES: [(&str, u8); 2] = [("amd64", 62), ("arm64", 183)];

/// Each image and its programs.
const IMAGES: [(&str, &[&str]); 2] = [
    ("kapacitord", &["kapacitord", "kapacitorctl", "kapacitor"]),
    ("kapacitor-operator", &["kapacitor-operator"]),
];

/// Runs a line of bash in a folder. `$ROOT` is the project.
fn bash(folder: &Path, line: &str) -> Result<String, String> {
    output(Command::new("bash").args(["-ec", line]).current_dir(folder).env("ROOT", root()))
}

/// A folder with a folder of programs for each architecture.
fn programs() -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    for (architecture, machine) in ARCHITECTURES {
        std::fs::create_dir(folder.path().join(architecture)).expect("created");
        for name in IMAGES.iter().flat_map(|(_, programs)| *programs) {
            let file = folder.path().join(architecture).join(name);
            std::fs::write(&file, [&[0; 18][..], &[machine, 0]].concat()).expect("written");
            std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o755)).expect("set");
        }
    }
    folder
}

/// A file of an archive.
fn inside(archive: &Path, file: &str) -> Json {
    let text = output(Command::new("tar").arg("-xOf").arg(archive).arg(file));
    serde_json::from_str(&text.unwrap_or_else(|error| panic!("{error}"))).expect("JSON")
}

/// The blob that a descriptor points to.
fn blob(archive: &Path, descriptor: &Json) -> Json {
    let digest = descriptor["digest"].as_str().expect("a digest").replace(':', "/");
    inside(archive, &format!("blobs/{digest}"))
}

fn check_image(release: &Path, name: &str, programs: &[&str]) {
    let archive = release.join(format!("{name}-{VERSION}.oci.tar"));
    let index = blob(&archive, &inside(&archive, "index.json")["manifests"][0]);
    for (n, (architecture, machine)) in ARCHITECTURES.into_iter().enumerate() {
        assert_eq!(index["manifests"][n]["platform"]["architecture"], architecture, "{name}");
        let manifest = blob(&archive, &index["manifests"][n]);
        assert_eq!(manifest["layers"].as_array().expect("layers").len(), 1, "FROM scratch");
        let config = &blob(&archive, &manifest["config"])["config"];
        assert_eq!(config["User"], "65532:65532", "{name}");
        assert_eq!(config["Entrypoint"][0], format!("/usr/bin/{name}"));
        let label = |label: &str| &config["Labels"][format!("org.opencontainers.image.{label}")];
        assert_eq!(["title", "version", "licenses"].map(label), [name, VERSION, "Apache-2.0"]);
        assert!(label("revision").is_string(), "{name}");

        let layer = manifest["layers"][0]["digest"].as_str().expect("a digest").replace(':', "/");
        let layer = format!("tar -xOf {} blobs/{layer}", archive.display());
        let files = bash(release, &format!("{layer} | tar -tz | grep -v '/$'")).expect("a layer");
        let mut expected: String = programs.iter().map(|p| format!("usr/bin/{p}\n")).collect();
        if name == "kapacitord" {
            expected += "etc/kapacitor/kapacitor.conf\n";
        }
        assert_eq!(files, expected, "no shell, no libraries");
        let header =
            bash(release, &format!("{layer} | tar -xzO usr/bin/{name} | od -An -tu2 -j18"));
        assert_eq!(header.expect("a program").trim(), machine.to_string(), "{name}");

        let bill = std::fs::read(release.join(format!("{name}-{VERSION}-{architecture}.cdx.json")));
        let bill: Json = serde_json::from_slice(&bill.expect("written")).expect("JSON");
        let parts = bill["components"].as_array().expect("components");
        assert!(parts.len() > 50 && parts.iter().any(|part| part["name"] == "tokio"), "{name}");
    }
}

#[test]
fn a_release_has_all_files_and_two_runs_give_the_same_bytes() {
    let [first, second] = ["umask 022", "umask 077; export TZ=Asia/Tokyo"].map(|setting| {
        let folder = programs();
        let assemble = "$ROOT/release/assemble.sh $PWD/out amd64=$PWD/amd64 arm64=$PWD/arm64";
        bash(folder.path(), &format!("{setting}; {assemble}")).unwrap_or_else(|e| panic!("{e}"));
        folder
    });
    let [first, second] = [&first, &second].map(|folder| folder.path().join("out"));
    assert_eq!(bash(&first, "cat SHA256SUMS"), bash(&second, "cat SHA256SUMS"));
    let checked = bash(&first, "LC_ALL=C sha256sum --check SHA256SUMS").expect("they match");
    let expected = [
        "kapacitor-V-linux-amd64.tar.gz",
        "kapacitor-V-linux-arm64.tar.gz",
        "kapacitor-V.tgz",
        "kapacitor-crds-V.yaml",
        "kapacitor-kustomize-V.tar.gz",
        "kapacitor-kustomize-references-V.yaml",
        "kapacitor-library-V.yaml",
        "kapacitor-operator-V-amd64.cdx.json",
        "kapacitor-operator-V-arm64.cdx.json",
        "kapacitor-operator-V.oci.tar",
        "kapacitor-operator-V.tgz",
        "kapacitor_V_amd64.deb",
        "kapacitor_V_arm64.deb",
        "kapacitord-V-amd64.cdx.json",
        "kapacitord-V-arm64.cdx.json",
        "kapacitord-V.oci.tar",
    ];
    assert_eq!(checked.replace(VERSION, "V"), expected.map(|f| format!("{f}: OK\n")).concat());
    for (name, programs) in IMAGES {
        check_image(&first, name, programs);
    }
    for line in [
        "tar -xzf out/kapacitor-*-amd64.tar.gz; diff -r -x handlers $ROOT/library kapacitor-*-amd64/library",
        "dpkg-deb -x out/kapacitor_*_amd64.deb deb; diff -r -x handlers $ROOT/library deb/usr/share/kapacitor/library",
        "diff -r $ROOT/schemas kapacitor-*-amd64/schemas",
        "diff -r $ROOT/schemas deb/usr/share/kapacitor/schemas",
        "diff $ROOT/library/kubernetes.yaml out/kapacitor-library-*.yaml",
    ] {
        let folder = first.parent().expect("a folder");
        bash(folder, line).unwrap_or_else(|error| panic!("{line}: {error}"));
    }
}

#[test]
fn invalid_arguments_are_refused_with_the_reason() {
    let folder = programs();
    for (line, reason) in [
        ("assemble.sh $PWD/out arm64=$PWD/amd64", "is not built for arm64"),
        ("version.sh ''", "expected three numbers"),
        ("version.sh v1.0.0", "expected three numbers"),
        ("version.sh 1.02.0", "expected three numbers"),
        ("version.sh 0.0.1", "is older than"),
        ("version.sh 999.0.0", "add a section \"## 999.0.0\""),
        ("publish.sh ''", "invalid registry"),
        ("publish.sh owner/repository", "invalid registry"),
        ("publish.sh ghcr.io/Owner", "invalid registry"),
        ("publish.sh oci://ghcr.io/owner", "invalid registry"),
    ] {
        let said = bash(folder.path(), &format!("$ROOT/release/{line}")).expect_err(line);
        assert!(said.contains(reason), "{line}: {said}");
    }
}

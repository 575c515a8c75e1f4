//! A directory of YAML and JSON files, each a flat map.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use client::yaml::Limit;
use client::{document, text_file};
use model::Value;
use serde_yaml::Value as Yaml;
use xxhash_rust::xxh3::Xxh3;

use super::{SOURCE_BYTES, Values};

/// Lists all files below a directory. Top-level entries that start with a dot are skipped, because
/// Kubernetes volumes keep their versions there.
fn list(directory: &Path) -> Result<Vec<PathBuf>, String> {
    let words = |path: &Path, error: std::io::Error| match error.kind() {
        ErrorKind::NotFound => format!("lstat {}: no such file or directory", path.display()),
        _ => format!("{}: {error}", path.display()),
    };
    let mut found = Vec::new();
    let mut folders = vec![directory.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).map_err(|e| words(&folder, e))? {
            let entry = entry.map_err(|e| words(&folder, e))?;
            let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
            if is_hidden && folder == directory {
                continue;
            }
            // Follow links to files, but not links to directories.
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                folders.push(entry.path());
            } else if entry.path().is_file() {
                found.push(entry.path());
            }
        }
    }
    found.sort();
    Ok(found)
}

/// A hash of the names, sizes and modification times of the files.
pub(super) fn fingerprint(directory: &Path) -> u64 {
    let mut hash = Xxh3::new();
    for file in list(directory).unwrap_or_default() {
        hash.update(file.as_os_str().as_encoded_bytes());
        if let Ok(data) = std::fs::metadata(&file) {
            let changed = data.modified().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
            hash.update(&data.len().to_le_bytes());
            hash.update(&changed.unwrap_or_default().as_nanos().to_le_bytes());
        }
    }
    hash.digest()
}

/// Reads every file that ends in `.yaml`, `.yml` or `.json`, in any case.
pub(super) fn read(directory: &Path) -> Result<Values, String> {
    let mut values = Values::new();
    let mut bytes = 0;
    for file in list(directory)? {
        if !document::has_extension(&file, &document::EXTENSIONS) {
            continue;
        }
        let text = text_file::read(&file, SOURCE_BYTES as u64)
            .map_err(|e| format!("{}: {e}", file.display()))?;
        bytes += text.len();
        if bytes > SOURCE_BYTES {
            return Err(format!("the files are larger than {SOURCE_BYTES} bytes"));
        }
        let mut keys: Yaml = document::parse(&file, &text, Limit::File)
            .map_err(|e| format!("{}: {e}", file.display()))?;
        // Kapacitor 1.8 reads YAML 1.1, in which `<<` includes the keys of another map.
        keys.apply_merge().map_err(|e| format!("{}: {e}", file.display()))?;
        let path = file.strip_prefix(directory).unwrap_or(&file);
        values.insert(path.to_string_lossy().into_owned(), scalars(keys));
    }
    Ok(values)
}

/// The scalar entries of a map.
pub(super) fn scalars(map: Yaml) -> BTreeMap<String, Value> {
    let Yaml::Mapping(map) = map else { return BTreeMap::new() };
    let scalar = |value: &Yaml| match value {
        Yaml::Bool(b) => Some(Value::Bool(*b)),
        Yaml::Number(n) => n.as_i64().map(Value::Int).or_else(|| n.as_f64().map(Value::Float)),
        Yaml::String(text) => Some(Value::Str(text.as_str().into())),
        _ => None,
    };
    let entry = |(key, value): (&Yaml, &Yaml)| Some((key.as_str()?.to_owned(), scalar(value)?));
    map.iter().filter_map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_flat_maps_below_a_directory() {
        let dir = tempfile::tempdir().expect("a directory");
        for (path, text) in [
            ("a.yml", "n: 1\nf: 2.5\nt: x\nb: true\nlist: [1]\n"),
            ("in/b.json", "{\"n\": \"2\"}"),
            ("in/notes.txt", "n: 3"),
            (".old/a.yml", "n: 0"),
        ] {
            let path = dir.path().join(path);
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            std::fs::write(path, text).expect("written");
        }
        let before = fingerprint(dir.path());
        let values = read(dir.path()).expect("readable");
        assert_eq!(values.keys().collect::<Vec<_>>(), ["a.yml", "in/b.json"]);
        assert_eq!(values["a.yml"].len(), 4);
        assert_eq!(values["a.yml"]["f"], Value::Float(2.5));
        assert_eq!(values["in/b.json"]["n"], Value::Str("2".into()));
        std::fs::write(dir.path().join("a.yml"), "n: [").expect("written");
        assert_ne!(fingerprint(dir.path()), before);
        assert!(read(dir.path()).is_err_and(|error| error.contains("a.yml")));
        assert!(
            read(&dir.path().join("no")).is_err_and(|e| e.ends_with("no such file or directory"))
        );
    }

    #[test]
    fn a_file_may_include_the_keys_of_another_map() {
        let dir = tempfile::tempdir().expect("a directory");
        let text = "usual: &usual {limit: 1, hold: 2}\n<<: *usual\nhold: 3\n";
        std::fs::write(dir.path().join("a.yml"), text).expect("written");
        let values = read(dir.path()).expect("readable");
        assert_eq!(values["a.yml"]["limit"], Value::Int(1));
        assert_eq!(values["a.yml"]["hold"], Value::Int(3));
    }
}

//! The file of a batch recording, `ID.brpl`, in the original's format. It is a zip archive with an
//! entry `0`, `1`, … for each query of the task. Each entry has one JSON object per batch, in order
//! of time.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use flate2::read::DeflateDecoder;
use model::{Batch, BatchPoint, Dimensions, Group, Str, Tags, Time, Value};
use serde::{Deserialize, Serialize};
use serde_json::de::IoRead;
use serde_json::{Map, StreamDeserializer, Value as Json};
use zip::CompressionMethod::Deflated;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use super::disk_reserve::RecordingFile;

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct StoredBatch {
    name: Str,
    tmax: String,
    group: String,
    byname: bool,
    tags: Option<BTreeMap<Str, Str>>,
    points: Option<Vec<StoredPoint>>,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct StoredPoint {
    fields: Map<String, Json>,
    tags: Option<BTreeMap<Str, Str>>,
    time: String,
}

pub(super) struct BatchWriter(ZipWriter<BufWriter<RecordingFile>>);

impl BatchWriter {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Ok(Self(ZipWriter::new(BufWriter::new(RecordingFile::create(path)?))))
    }

    /// Starts the entry for the query with this index.
    pub(super) fn begin_query(&mut self, index: usize) -> io::Result<()> {
        let options = SimpleFileOptions::default().compression_method(Deflated).large_file(true);
        Ok(self.0.start_file(index, options)?)
    }

    pub(super) fn write(&mut self, batch: &Batch) -> io::Result<()> {
        serde_json::to_writer(&mut self.0, &StoredBatch::from_batch(batch))?;
        self.0.write_all(b"\n")
    }

    /// Completes the file, and waits until it is on disk.
    pub(super) fn finish(self) -> io::Result<()> {
        self.0.finish()?.into_inner()?.sync()
    }
}

type Entry =
    StreamDeserializer<'static, IoRead<BufReader<DeflateDecoder<io::Take<File>>>>, StoredBatch>;

/// Reads the batches of all queries, merged in order of time.
pub(crate) struct BatchReader {
    entries: Vec<Entry>,
    /// The next batch of each query, by its time and the index of the query.
    heads: BTreeMap<(Time, usize), Batch>,
}

impl BatchReader {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let mut archive = ZipArchive::new(File::open(path)?)?;
        let mut this = Self { entries: Vec::new(), heads: BTreeMap::new() };
        for query in 0..archive.len() {
            let entry = archive.by_name(&query.to_string())?;
            let start = if entry.compression() == Deflated { entry.data_start() } else { None };
            let start = start.ok_or(io::Error::other(format!("entry {query} is not deflated")))?;
            // The entries are read side by side, so each needs a separate file handle.
            let mut file = File::open(path)?;
            file.seek(SeekFrom::Start(start))?;
            let json = BufReader::new(DeflateDecoder::new(file.take(entry.compressed_size())));
            this.entries.push(serde_json::Deserializer::from_reader(json).into_iter());
            this.advance(query)?;
        }
        Ok(this)
    }

    pub(crate) fn queries(&self) -> usize {
        self.entries.len()
    }

    /// Returns the next batch and the index of its query.
    pub(crate) fn read(&mut self) -> io::Result<Option<(usize, Batch)>> {
        let Some(((_, query), batch)) = self.heads.pop_first() else { return Ok(None) };
        self.advance(query).map(|()| Some((query, batch)))
    }

    fn advance(&mut self, query: usize) -> io::Result<()> {
        if let Some(stored) = self.entries[query].next() {
            let batch = stored?.into_batch().map_err(io::Error::other)?;
            self.heads.insert((batch.tmax, query), batch);
        }
        Ok(())
    }
}

impl StoredBatch {
    fn from_batch(batch: &Batch) -> Self {
        let tags = |tags: &Tags| Some(tags.iter().map(|(k, v)| (k.clone(), v.clone())).collect());
        let point = |point: &BatchPoint| StoredPoint {
            fields: point.fields.iter().map(|(k, v)| (k.to_string(), to_json(v))).collect(),
            tags: tags(&point.tags),
            time: point.time.to_string(),
        };
        Self {
            name: batch.name.clone(),
            tmax: batch.tmax.to_string(),
            group: batch.group.id(),
            byname: batch.group.dimensions().by_name,
            tags: tags(batch.group.tags()),
            points: Some(batch.points.iter().map(point).collect()),
        }
    }

    fn into_batch(self) -> anyhow::Result<Batch> {
        let group_tags: Tags = self.tags.into_iter().flatten().collect();
        let names = group_tags.iter().map(|(key, _)| key.clone()).collect();
        let group =
            Group::new(&Dimensions { by_name: self.byname, tags: names }, &self.name, &group_tags);
        let mut points = Vec::new();
        for StoredPoint { fields, tags, time } in self.points.unwrap_or_default() {
            let fields =
                fields.into_iter().filter_map(|(name, v)| Some((name.into(), from_json(v)?)));
            let tags = tags.map_or_else(|| group_tags.clone(), Tags::from_iter);
            points.push(BatchPoint { fields: fields.collect(), tags, time: time.parse()? });
        }
        let tmax = points.iter().map(|point| point.time).fold(self.tmax.parse()?, Time::max);
        Ok(Batch { group, name: self.name, tmax, points: points.into() })
    }
}

/// NaN and infinities become `null`.
fn to_json(value: &Value) -> Json {
    match value {
        Value::Float(n) => (*n).into(),
        Value::Int(n) => (*n).into(),
        Value::Duration(d) => d.0.into(),
        Value::Str(text) => text.to_string().into(),
        Value::Bool(b) => (*b).into(),
        Value::Nil => Json::Null,
    }
}

/// All numbers become floats, as in the result of a query.
fn from_json(json: Json) -> Option<Value> {
    match json {
        Json::Number(n) => n.as_f64().map(Value::Float),
        Json::String(text) => Some(Value::Str(text.into())),
        Json::Bool(b) => Some(Value::Bool(b)),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(host: &str, tmax: i64) -> Batch {
        let tags: Tags = [("host".into(), host.into())].into_iter().collect();
        let fields: model::Fields =
            [("v".into(), 1.5.into()), ("s".into(), Value::Str("x\ny".into()))]
                .into_iter()
                .collect();
        let point =
            |time| BatchPoint { fields: fields.clone(), tags: tags.clone(), time: Time(time) };
        let dimensions = Dimensions { by_name: true, tags: vec!["host".into()] };
        Batch {
            name: "m".into(),
            group: Group::new(&dimensions, &"m".into(), &tags),
            tmax: Time(tmax),
            points: [point(tmax - 2), point(tmax - 1)].into(),
        }
    }

    #[test]
    fn batches_of_all_queries_come_back_in_order_of_time() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("r.brpl");
        let mut writer = BatchWriter::create(&path).expect("created");
        let all = [[batch("a", 10), batch("b", 30)], [batch("c", 20), batch("d", 30)]];
        for (query, batches) in all.iter().enumerate() {
            writer.begin_query(query).expect("begun");
            for batch in batches {
                writer.write(batch).expect("written");
            }
        }
        writer.begin_query(2).expect("begun");
        writer.finish().expect("finished");
        let mut reader = BatchReader::open(&path).expect("opened");
        assert_eq!(reader.queries(), 3);
        for (query, n) in [(0, 0), (1, 0), (0, 1), (1, 1)] {
            let (read_query, batch) = reader.read().expect("read").expect("there is one");
            let expect = &all[query][n];
            assert_eq!(
                (read_query, batch.tmax, &batch.points),
                (query, expect.tmax, &expect.points)
            );
            assert_eq!((&batch.name, &batch.group), (&expect.name, &expect.group));
        }
        assert!(reader.read().expect("read").is_none());
    }
}

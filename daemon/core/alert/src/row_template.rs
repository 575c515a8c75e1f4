//! Templates over a row: the URL of `httpPost` and the body of an endpoint with a row template.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use model::{Fields, Tags, Time};
use template::{Mode, Object, Template, Value};

use crate::data::template_tags;
use crate::{RowValues, SeriesRow, template_value};

/// A template over `.Name`, `.Tags` and `.Values` (a list of maps from column to value). Plain text
/// is not rendered.
#[derive(Debug)]
pub enum RowTemplate {
    Plain(String),
    Parsed(Template),
}

impl RowTemplate {
    /// `name` appears in error messages.
    ///
    /// # Errors
    /// If the template has a syntax error, or uses a field that no row has.
    pub fn parse(name: &str, text: &str, zone: &TimeZone) -> Result<Self, String> {
        if !text.contains("{{") {
            return Ok(Self::Plain(text.to_owned()));
        }
        let template = Template::parse(name, text, Mode::TextWithJson)?.in_zone(zone.clone());
        let row = SeriesRow::from_parts(&"test".into(), &Tags::empty(), &Fields::empty(), Time(0));
        template.check(&RowObject(row))?;
        Ok(Self::Parsed(template))
    }

    /// Calls `row` only if the template needs it.
    ///
    /// # Errors
    /// If the template fails on this row. A plain text never fails.
    pub fn render(&self, row: impl Fn() -> SeriesRow) -> Result<String, String> {
        match self {
            Self::Plain(text) => Ok(text.clone()),
            Self::Parsed(template) => template.render(&RowObject(row())),
        }
    }
}

/// A row as template data.
struct RowObject(SeriesRow);

impl Object for RowObject {
    fn fields(&self) -> &'static [&'static str] {
        &["Name", "Tags", "Values"]
    }

    fn field(&self, name: &str) -> Option<Value> {
        let SeriesRow { name: measurement, tags, columns, values } = &self.0;
        Some(match name {
            "Name" => Value::Str(measurement.clone()),
            "Tags" => template_tags(tags),
            "Values" => {
                let line = |line: &RowValues| {
                    let cells = columns.iter().map(ToString::to_string).zip(line.cells.iter());
                    let mut map: BTreeMap<String, Value> =
                        cells.map(|(column, cell)| (column, template_value(cell))).collect();
                    map.insert("time".to_owned(), Value::Time(line.time.0));
                    Value::Map(map.into())
                };
                Value::List(values.iter().map(line).collect())
            }
            _ => return None,
        })
    }
}

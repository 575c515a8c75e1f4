//! Text tables in the layout of the original.

use std::array;

use crate::terminal::escape;

#[derive(Clone, Copy)]
pub(crate) struct Column {
    title: &'static str,
    /// Minimum width in characters, including the spacing to the next column. The title always
    /// fits.
    min: usize,
    /// Spaces after the longest value.
    spacing: usize,
    is_right_aligned: bool,
}

/// A left-aligned column.
pub(crate) const fn left(title: &'static str, min: usize) -> Column {
    Column { title, min, spacing: 1, is_right_aligned: false }
}

/// A right-aligned column.
pub(crate) const fn right(title: &'static str, min: usize) -> Column {
    Column { is_right_aligned: true, ..left(title, min) }
}

impl Column {
    pub(crate) const fn spacing(self, spacing: usize) -> Self {
        Self { spacing, ..self }
    }
}

/// Renders the header and one line for each row, without trailing spaces.
pub(crate) fn render<const N: usize>(
    columns: [Column; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    // Values are untrusted, and must not be able to forge a row.
    let cell = |value: String| escape(&value.replace(['\n', '\t'], " "));
    let rows: Vec<[String; N]> = rows.into_iter().map(|row| row.map(cell)).collect();
    let widths: [usize; N] = array::from_fn(|at| {
        let Column { title, min, spacing, is_right_aligned } = columns[at];
        let least = min.max(title.len() + usize::from(!is_right_aligned));
        rows.iter().map(|row| row[at].chars().count() + spacing).fold(least, usize::max)
    });
    let line = |row: &[String; N]| {
        let padded = |at: usize| {
            // Not `{:width$}`, which panics if a value is longer than 65 535 characters.
            let spaces = " ".repeat(widths[at] - row[at].chars().count());
            if columns[at].is_right_aligned { spaces + &row[at] } else { row[at].clone() + &spaces }
        };
        (0..N).map(padded).collect::<String>().trim_end_matches(' ').to_owned() + "\n"
    };
    [columns.map(|column| column.title.to_owned())].iter().chain(&rows).map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_is_one_wider_than_its_longest_value() {
        let columns = [left("ID", 0), left("Level", 9), right("N", 4)];
        let table = |rows: &[[&str; 3]]| render(columns, rows.iter().map(|r| r.map(str::to_owned)));
        assert_eq!(table(&[]), "ID Level       N\n");
        assert_eq!(
            table(&[["längst", "OK", "7"], ["b", "CRITICAL", "12345"]]),
            "ID     Level         N\nlängst OK            7\nb      CRITICAL  12345\n"
        );
        assert_eq!(table(&[["a\nb", "OK\t", "1"]]), "ID  Level       N\na b OK          1\n");
    }
}

//! CSV: cuts and reads input files and result files.

mod spreadsheet;

pub use cortado_formats::csv::{
    Cut, Cutter, Dialect, HeaderRead, HeaderReadError, ROW_END, Records, ResultRow, ResultRows,
    Row, Survey, read_header,
};
pub use spreadsheet::FormulaGuard;

//! Writes the lag of an audit file for Prometheus.

use std::path::Path;

use crate::{Error, files};

/// A file for the textfile collector of Prometheus's node exporter.
#[derive(Clone, Copy, Debug)]
pub(super) struct LagFile<'a> {
    /// Its path; the collector reads those that end in `.prom`.
    pub(super) path: &'a Path,
    pub(super) stream: &'a str,
}

impl LagFile<'_> {
    /// Writes the number of events that the audit file lacks.
    pub(super) fn write(self, lag: u64) -> Result<(), Error> {
        files::write(self.path, text(self.stream, lag).as_bytes(), false)
    }
}

fn text(stream: &str, lag: u64) -> String {
    let stream = stream.replace('\\', r"\\").replace('"', "\\\"");
    format!(
        "# HELP cortado_audit_lag_events Events of a stream that an audit file lacks\n\
         # TYPE cortado_audit_lag_events gauge\n\
         cortado_audit_lag_events{{stream=\"{stream}\"}} {lag}\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_quotes_is_one_label() {
        let text = text(r#"a "b" \"#, 7);
        let last = text.lines().last();
        assert_eq!(last, Some(r#"cortado_audit_lag_events{stream="a \"b\" \\"} 7"#));
    }
}

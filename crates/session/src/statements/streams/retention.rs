//! Keeps the history of views when their stream gets a shorter retention.

use std::sync::Arc;

use cortado_protocol::view::{FOREVER_MS, ViewOptions, ViewRequest};
use cortado_sdk::Error;

use crate::Run;
use crate::statements::views::successors::ChangedView;
use crate::views::{options, requests};

/// A stream's retention is about to change. A view without a retention of its own gets the old one, if that is longer.
pub(super) async fn keep_history(
    run: &mut Run<'_>,
    views: &[ChangedView],
    retentions_ms: [Option<i64>; 2],
) -> Result<(), Error> {
    let [old_ms, new_ms] = retentions_ms.map(|ms| ms.unwrap_or(FOREVER_MS).min(FOREVER_MS));
    let port = Arc::clone(&run.txn.remote()?.port);
    for ChangedView { named: view, open } in views {
        // A view without a window drops nothing.
        if new_ms >= old_ms || open.view.window_column().is_none() {
            continue;
        }
        let (name, old) = (view.name(), options::retention_text(old_ms));
        match view.options(&*port).await?.retention_ms {
            None => {
                let kept = ViewOptions { retention_ms: Some(old_ms), ..ViewOptions::default() };
                let request = ViewRequest::Alter(view.id, kept);
                requests::record(&*port, view.stream.job(), request).await?;
                run.cx.note(&format!(
                    "the view '{name}' keeps the retention '{old}'; ALTER MATERIALIZED VIEW {name} SET \
                     (retention = …) changes it"
                ));
            }
            Some(own_ms) if own_ms < old_ms => run.cx.warn(&format!(
                "the view '{name}' has the retention '{}', so it drops the windows that it has kept only for \
                 the stream's '{old}'",
                options::retention_text(own_ms)
            )),
            Some(_) => {}
        }
    }
    Ok(())
}

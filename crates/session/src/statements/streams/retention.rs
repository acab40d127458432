//! Says what a shorter retention of a stream means for its views.

use std::sync::Arc;

use cortado_protocol::view::FOREVER_MS;
use cortado_sdk::Error;

use crate::Run;
use crate::views::named::OpenView;
use crate::views::options;

/// A stream's retention is about to change. A view keeps its windows at least as long as the stream keeps events.
pub(super) async fn warn_of_dropped_windows(
    run: &mut Run<'_>,
    views: &[Arc<OpenView>],
    retentions_ms: [Option<i64>; 2],
) -> Result<(), Error> {
    let [old_ms, new_ms] = retentions_ms.map(|ms| ms.unwrap_or(FOREVER_MS).min(FOREVER_MS));
    let port = Arc::clone(&run.txn.remote()?.port);
    for open in views {
        let view = &open.named;
        // A view without a window drops nothing.
        if new_ms >= old_ms || open.view.window_column().is_none() {
            continue;
        }
        if let Some(own_ms) = view.options(&*port).await?.retention_ms.filter(|ms| *ms < old_ms) {
            let [own, old] = [own_ms, old_ms].map(options::retention_text);
            run.cx.warn(&format!(
                "the view '{}' has the retention '{own}', so it drops the windows that it has kept only for \
                 the stream's '{old}'",
                view.name()
            ));
        }
    }
    Ok(())
}

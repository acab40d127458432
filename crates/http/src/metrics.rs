//! `/metrics`, in the text format of Prometheus: what the node reports, and the metrics of HTTP and of the data folder.

pub(crate) mod meters;
pub(crate) mod sheet;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderValue;
use axum::response::Response;
use cortado_protocol::rights::Caller;
use prometheus_client::encoding::prometheus_text;

use self::sheet::Sheet;
use crate::answer::{Answer, Refused};
use crate::datasets::disk::DiskSpace;
use crate::node::{Metrics, Started};
use crate::site::Site;
use crate::visit::Visit;

const TEXT: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
/// Time limit for the metrics of the disk; without them, the others are still sent.
const PATIENCE: Duration = Duration::from_secs(1);

/// The metrics of this node, for Prometheus.
#[utoipa::path(get, path = "/metrics", tag = "node", security((), ("token" = [])), responses(
    (status = 200, body = String, content_type = "text/plain"),
))]
pub(crate) async fn metrics(visit: Visit) -> Result<Response, Refused> {
    visit.answer(&visit.question("metrics"), text).await
}

async fn text(site: Arc<Site>, caller: Caller) -> Result<Answer, Refused> {
    let Metrics { meters, node: mut sheet, process } = site.monitor.metrics(&caller).await;
    sheet.one("http_connections", "Open HTTP connections", site.places.taken());
    let help = "How many HTTP connections may be open";
    sheet.one("http_connections_limit", help, site.places.limit);
    if let Some(started) = site.parts() {
        disk(started, &mut sheet).await;
    }
    let mut text = String::new();
    for registry in
        [meters, &site.meters.registry, &sheet.registry("cortado"), &process.registry("process")]
    {
        // Writing to memory does not fail.
        let _ = prometheus_text::encode(&mut text, registry);
    }
    Ok(Answer::new(TEXT, text.into()))
}

async fn disk(started: &Started, sheet: &mut Sheet) {
    let help = "Free space below which this node takes no batch";
    sheet.one("disk_reserve_bytes", help, started.reserve);
    let folder = started.data.clone();
    // A disk that does not answer must not delay other requests.
    let look = tokio::task::spawn_blocking(move || (size_of(&folder), DiskSpace::of(&folder)));
    if let Ok(Ok((size, disk))) = tokio::time::timeout(PATIENCE, look).await {
        sheet.one("data_bytes", "Size of the files in the data folder", size);
        if let Ok(disk) = disk {
            sheet.one("disk_free_bytes", "Free space where the data folder is", disk.free);
            sheet.one("disk_size_bytes", "Size of the disk where the data folder is", disk.size);
        }
    }
}

/// The size of the files in a folder.
fn size_of(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(data) if data.is_dir() => size_of(&entry.path()),
        Ok(data) => data.len(),
        Err(_) => 0,
    };
    entries.map(size).sum()
}

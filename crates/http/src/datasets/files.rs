//! Datasets and their files, a request each.

use std::io;
use std::time::SystemTime;

use axum::body::Body;
use axum::extract::Path;
use axum::http::StatusCode;
use axum::http::header::CONTENT_LENGTH;
use axum::response::Response;
use cortado_protocol::rights::Right;
use serde::Serialize;
use utoipa::ToSchema;

use super::asked::{Asked, FileNamed, Named, UploadNamed};
use super::disk::on_disk;
use super::folder::{self, Dataset, FileReport, KEPT, Reader};
use super::{receiving, tus};
use crate::answer::{Answer, Problem, Refused};
use crate::body;
use crate::visit::{Holder, Params, Visit};

/// A dataset on this node.
#[derive(Serialize, ToSchema)]
pub(crate) struct DatasetReport {
    /// Its name.
    dataset: String,
    /// Its files.
    files: Vec<FileReport>,
    /// The jobs that read it, and those that could not.
    jobs: Vec<Reader>,
    /// When it is deleted unless it changes or a job reads it, in seconds since the Unix epoch.
    expires: u64,
}

impl DatasetReport {
    fn of(dataset: Dataset) -> io::Result<Self> {
        let (files, changed) = dataset.files()?;
        let expires = (changed + KEPT).duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let (jobs, dataset) = (dataset.readers()?, dataset.name);
        Ok(Self { dataset, files, jobs, expires: expires.as_secs() })
    }
}

/// The datasets that the holder of the token has on this node.
#[utoipa::path(get, path = "/api/v1/datasets", tag = "datasets",
    security(("token" = [])),
    responses(
        (status = 200, body = [DatasetReport]),
    )
)]
pub(crate) async fn all(Holder(visit): Holder) -> Result<Response, Refused> {
    let Visit { site, caller, headers, .. } = visit;
    caller.may(Right::Submit)?;
    let root = site.datasets()?.root.clone();
    let all = move || {
        let all = folder::of_owner(&root, &caller.name)?;
        all.into_iter().map(DatasetReport::of).collect::<io::Result<Vec<_>>>()
    };
    Ok(Answer::json(&on_disk(all).await?).to(&headers))
}

/// One dataset: its files, and the jobs that read it.
#[utoipa::path(get, path = "/api/v1/datasets/{name}", tag = "datasets",
    params(Named),
    security(("token" = [])),
    responses(
        (status = 200, body = DatasetReport),
        (status = 404, body = Problem, description = "there is no such dataset on this node"),
    )
)]
pub(crate) async fn one(visit: Visit, Path(named): Path<Named>) -> Result<Response, Refused> {
    let asked = Asked::new(&visit, &named.name)?.existing()?;
    let report = on_disk(move || DatasetReport::of(asked.dataset)).await?;
    Ok(Answer::json(&report).to(&visit.headers))
}

/// Deletes a dataset with its files.
#[utoipa::path(delete, path = "/api/v1/datasets/{name}", tag = "datasets", params(Named), responses(
    (status = 204, description = "it is gone"),
    (status = 404, body = Problem, description = "there is no such dataset on this node"),
    (status = 409, body = Problem, description = "a job reads it"),
))]
pub(crate) async fn delete(visit: Visit, Path(named): Path<Named>) -> Result<StatusCode, Refused> {
    let asked = Asked::new(&visit, &named.name)?.existing()?;
    asked.is_free().await?;
    on_disk(move || std::fs::remove_dir_all(asked.dataset.path)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Takes a whole file; it replaces one of the same name. If the connection breaks, the bytes that have
/// arrived stay: `HEAD` returns their number, and `PATCH` continues behind them.
#[utoipa::path(put, path = "/api/v1/datasets/{name}/{path}", tag = "datasets",
    params(FileNamed),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses(
        (status = 204, description = "it is on this node's disk"),
        (status = 408, body = Problem, description = "nothing came for 30 s"),
        (status = 409, body = Problem, description = "a job reads the dataset"),
        (status = 411, body = Problem, description = "the request does not say how long the file is"),
        (status = 423, body = Problem, description = "another request sends this file now"),
        (status = 507, body = Problem, description = "this node has no room for it"),
    )
)]
pub(crate) async fn put(
    visit: Visit,
    Path(file): Path<FileNamed>,
    mut body: Body,
) -> Result<StatusCode, Refused> {
    let taken = take(&visit, &file, &mut body).await;
    if taken.is_err() {
        body::drop_rest(&mut body).await;
    }
    taken.map(|()| StatusCode::NO_CONTENT)
}

async fn take(visit: &Visit, file: &FileNamed, body: &mut Body) -> Result<(), Refused> {
    let asked = Asked::new(visit, &file.name)?;
    let length = visit.headers.get(CONTENT_LENGTH);
    let Some(length) = length.and_then(|length| length.to_str().ok()?.parse().ok()) else {
        let message = "the length of the file is missing: send a file, not a pipe";
        return Err(Refused::new(StatusCode::LENGTH_REQUIRED, message));
    };
    let (place, held) = asked.change(&file.path).await?;
    asked.check_room(length).await?;
    let target = place.clone();
    let stored = on_disk(move || target.create(length)).await?;
    if length > 0 {
        receiving::receive(&asked.datasets, &place, stored, &held, body).await?;
    }
    Ok(())
}

/// Deletes a file.
#[utoipa::path(delete, path = "/api/v1/datasets/{name}/{path}", tag = "datasets",
    params(FileNamed, UploadNamed),
    responses(
        (status = 204, description = "it is gone"),
        (status = 404, body = Problem, description = "there is no such file or upload on this node"),
        (status = 409, body = Problem, description = "a job reads the dataset"),
        (status = 412, body = Problem, description = "another version of tus"),
    )
)]
pub(crate) async fn remove(
    visit: Visit,
    Path(file): Path<FileNamed>,
    Params(named): Params<UploadNamed>,
) -> Result<StatusCode, Refused> {
    let asked = Asked::new(&visit, &file.name)?;
    tus::check_version(&visit.headers)?;
    // The plain URL deletes the file, whatever upload it belongs to.
    let is_upload = named.upload.is_some();
    if is_upload {
        tus::check_upload(&asked.dataset.place(&file.path)?, &named, &file).await?;
    }
    let (place, _lock) = asked.change(&file.path).await?;
    if is_upload {
        tus::check_upload(&place, &named, &file).await?;
    }
    if on_disk(move || place.remove()).await? {
        return Ok(StatusCode::NO_CONTENT);
    }
    Err(tus::missing(&file))
}

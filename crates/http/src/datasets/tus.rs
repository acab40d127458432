//! Uploads that continue after an interruption, by the protocol tus 1.0.0
//! (<https://tus.io/protocols/resumable-upload>) with its extensions creation and termination: its clients
//! exist for browsers, phones and scripts.

use axum::body::Body;
use axum::extract::{Path, Request};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, LOCATION};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use data_encoding::BASE64;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::asked::{Asked, FileNamed, Named, UploadNamed};
use super::disk::on_disk;
use super::folder::{DatasetFile, Stored};
use super::receiving;
use super::upload::Upload;
use crate::answer::{Problem, Refused};
use crate::body;
use crate::visit::{Params, Visit};

const VERSION: &str = "1.0.0";
const TUS_RESUMABLE: HeaderName = HeaderName::from_static("tus-resumable");
const TUS_VERSION: HeaderName = HeaderName::from_static("tus-version");
const UPLOAD_LENGTH: HeaderName = HeaderName::from_static("upload-length");
const UPLOAD_METADATA: HeaderName = HeaderName::from_static("upload-metadata");
const UPLOAD_OFFSET: HeaderName = HeaderName::from_static("upload-offset");
/// The paths of tus begin with this.
const PATHS: &str = "/api/v1/datasets/";
/// Characters that stand in a URL's path as they are.
const PLAIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');

/// Adds the version of the protocol to all answers on its paths, whoever has refused the request.
pub(crate) async fn add_version(request: Request, next: Next) -> Response {
    let is_tus = request.uri().path().starts_with(PATHS);
    let mut response = next.run(request).await;
    if is_tus {
        let version = HeaderValue::from_static(VERSION);
        if response.status() == StatusCode::PRECONDITION_FAILED {
            response.headers_mut().insert(TUS_VERSION, version.clone());
        }
        response.headers_mut().insert(TUS_RESUMABLE, version);
    }
    response
}

/// Refuses requests of another version.
pub(super) fn check_version(headers: &HeaderMap) -> Result<(), Refused> {
    match headers.get(TUS_RESUMABLE) {
        Some(version) if version != VERSION => {
            let message = format!("this node knows version {VERSION} of the protocol tus");
            Err(Refused::new(StatusCode::PRECONDITION_FAILED, message))
        }
        _ => Ok(()),
    }
}

fn number(headers: &HeaderMap, name: &HeaderName) -> Result<u64, Refused> {
    let value = headers.get(name).and_then(|value| value.to_str().ok()?.parse().ok());
    value.ok_or_else(|| Refused::bad(format!("the header {name} must be a number of bytes")))
}

/// The name of the file in `Upload-Metadata`: pairs of a key and a value in Base64, separated by commas.
fn file_name(metadata: &str) -> Option<String> {
    let value = metadata.split(',').find_map(|pair| pair.trim().strip_prefix("filename "))?;
    String::from_utf8(BASE64.decode(value.trim().as_bytes()).ok()?).ok()
}

/// What this node knows of the protocol tus.
#[utoipa::path(options, path = "/api/v1/datasets/{name}", tag = "datasets",
    params(Named),
    security((), ("token" = [])),
    responses((status = 204, description = "see the headers")),
)]
pub(crate) async fn options() -> Response {
    let extensions = (HeaderName::from_static("tus-extension"), "creation,termination");
    (StatusCode::NO_CONTENT, [(TUS_VERSION, VERSION), extensions]).into_response()
}

/// Begins an upload of a file: `Location` is where its bytes go, by `PATCH`. It replaces an earlier upload
/// of that file, whose `Location` is not found any more.
#[utoipa::path(post, path = "/api/v1/datasets/{name}", tag = "datasets",
    params(
        Named,
        ("Upload-Length" = u64, Header, description = "bytes of the whole file"),
        ("Upload-Metadata" = String, Header,
            description = "`filename` and, in Base64, the file's path in the dataset"),
    ),
    responses(
        (status = 201, description = "`Location` is the upload"),
        (status = 409, body = Problem, description = "a job reads the dataset"),
        (status = 412, body = Problem, description = "another version of tus"),
        (status = 507, body = Problem, description = "this node has no room for it"),
    )
)]
pub(crate) async fn create(visit: Visit, Path(named): Path<Named>) -> Result<Response, Refused> {
    let (asked, headers) = (Asked::new(&visit, &named.name)?, &visit.headers);
    check_version(headers)?;
    let length = number(headers, &UPLOAD_LENGTH)?;
    let metadata = headers.get(UPLOAD_METADATA).and_then(|value| value.to_str().ok());
    let metadata = metadata.unwrap_or_default().to_owned();
    let path = file_name(&metadata).ok_or_else(|| {
        Refused::bad(
            "the header Upload-Metadata must have a `filename`: the file's path in the dataset",
        )
    })?;
    let (place, _lock) = asked.change(&path).await?;
    asked.check_room(length).await?;
    let id = on_disk(move || place.create_upload(length, metadata)).await?;
    let encoded = |text| utf8_percent_encode(text, PLAIN).to_string();
    let location = format!("{PATHS}{}/{}?upload={id}", encoded(&named.name), encoded(&path));
    Ok((StatusCode::CREATED, [(LOCATION, location)]).into_response())
}

/// How much of a file has arrived, in the headers `Upload-Offset` and `Upload-Length`, with its
/// `Upload-Metadata`.
#[utoipa::path(head, path = "/api/v1/datasets/{name}/{path}", tag = "datasets",
    params(FileNamed, UploadNamed),
    security(("token" = [])),
    responses(
        (status = 200, description = "see the headers"),
        (status = 400, description = "no path in a dataset"),
        (status = 401, description = "no token"),
        (status = 403, description = "a reader has no datasets"),
        (status = 404, description = "there is no such file or upload on this node"),
        (status = 412, description = "another version of tus"),
        (status = 503, description = "the node reads its log"),
    )
)]
pub(crate) async fn head(
    visit: Visit,
    Path(file): Path<FileNamed>,
    Params(named): Params<UploadNamed>,
) -> Result<Response, Refused> {
    let asked = Asked::new(&visit, &file.name)?;
    check_version(&visit.headers)?;
    let place = asked.dataset.place(&file.path)?;
    check_upload(&place, &named, &file).await?;
    // A request that is still sending bytes would change the answer.
    let _lock = asked.datasets.locks.take(&place.path()).await;
    let upload = check_upload(&place, &named, &file).await?;
    let stored = on_disk(move || place.stored()).await?.ok_or_else(|| missing(&file))?;
    let only_name = || format!("filename {}", BASE64.encode(file.path.as_bytes()));
    let headers = [
        (UPLOAD_OFFSET, stored.offset.to_string()),
        (UPLOAD_LENGTH, stored.length.to_string()),
        (UPLOAD_METADATA, upload.map_or_else(only_name, |upload| upload.metadata)),
        (CACHE_CONTROL, "no-store".to_owned()),
    ];
    Ok(headers.into_response())
}

/// Refuses the URL of an upload that was replaced; returns the file's upload.
///
/// Requests check twice: before they have the lock, because taking it would end a running request of the newer upload,
/// and under the lock, when the answer can't change any more.
pub(super) async fn check_upload(
    place: &DatasetFile,
    named: &UploadNamed,
    FileNamed { name, path }: &FileNamed,
) -> Result<Option<Upload>, Refused> {
    let place = place.clone();
    let upload = on_disk(move || place.upload()).await?;
    let is_current = match &named.upload {
        Some(id) => upload.as_ref().is_some_and(|upload| upload.id == *id),
        None => upload.as_ref().is_none_or(|upload| !upload.hides_plain_url),
    };
    if is_current {
        return Ok(upload);
    }
    Err(Refused::not_found(format!(
        "this upload of '{path}' to '{name}' was replaced or deleted, or is on another node: begin a new one"
    )))
}

pub(super) fn missing(FileNamed { name, path }: &FileNamed) -> Refused {
    Refused::not_found(format!("'{name}' has no file '{path}' on this node"))
}

/// Takes the bytes of a file from `Upload-Offset` on.
#[utoipa::path(patch, path = "/api/v1/datasets/{name}/{path}", tag = "datasets",
    params(
        FileNamed,
        UploadNamed,
        ("Upload-Offset" = u64, Header, description = "bytes that are there, as `HEAD` says"),
    ),
    request_body(content = Vec<u8>, content_type = "application/offset+octet-stream"),
    responses(
        (status = 204, description = "`Upload-Offset` is how many bytes are there now"),
        (status = 404, body = Problem, description = "there is no such file or upload on this node"),
        (status = 408, body = Problem, description = "nothing came for 30 s"),
        (status = 409, body = Problem, description = "another number of bytes is there, or a job reads it"),
        (status = 412, body = Problem, description = "another version of tus"),
        (status = 413, body = Problem, description = "more bytes than were announced"),
        (status = 415, body = Problem, description = "another content type"),
        (status = 423, body = Problem, description = "another request goes on with this file"),
        (status = 507, body = Problem, description = "this node has no room for it"),
    )
)]
pub(crate) async fn patch(
    visit: Visit,
    Path(file): Path<FileNamed>,
    Params(named): Params<UploadNamed>,
    mut body: Body,
) -> Result<Response, Refused> {
    let stored = append(&visit, &file, &named, &mut body).await;
    if stored.is_err() {
        body::drop_rest(&mut body).await;
    }
    Ok((StatusCode::NO_CONTENT, [(UPLOAD_OFFSET, stored?.offset.to_string())]).into_response())
}

async fn append(
    visit: &Visit,
    file: &FileNamed,
    named: &UploadNamed,
    body: &mut Body,
) -> Result<Stored, Refused> {
    let (asked, headers) = (Asked::new(visit, &file.name)?, &visit.headers);
    check_version(headers)?;
    if headers.get(CONTENT_TYPE).is_none_or(|kind| kind != "application/offset+octet-stream") {
        let message = "bytes of a file have the content type application/offset+octet-stream";
        return Err(Refused::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
    }
    let offset = number(headers, &UPLOAD_OFFSET)?;
    check_upload(&asked.dataset.place(&file.path)?, named, file).await?;
    let (place, held) = asked.change(&file.path).await?;
    check_upload(&place, named, file).await?;
    let target = place.clone();
    let stored = on_disk(move || target.stored()).await?.ok_or_else(|| missing(file))?;
    if stored.offset != offset {
        let message = format!("{} bytes are there, and not {offset}", stored.offset);
        return Err(Refused::new(StatusCode::CONFLICT, message));
    }
    if stored.offset == stored.length {
        return Ok(stored);
    }
    receiving::receive(&asked.datasets, &place, stored, &held, body).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_name_is_one_of_several_pairs() {
        assert_eq!(file_name("size MTA=, filename YS9iLmNzdg==,x"), Some("a/b.csv".to_owned()));
        for wrong in ["", "filename", "filename ??", "name YQ==", "filename /w=="] {
            assert_eq!(file_name(wrong), None, "{wrong}");
        }
    }
}

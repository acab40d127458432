//! Submits jobs that read a dataset of this node.

use axum::body::Body;
use axum::http::header::LOCATION;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use cortado_protocol::client::{ClientRequest, ClientResponse};
use cortado_protocol::job::JobSpec;
use cortado_protocol::{JobId, Rules};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::asked::Asked;
use super::disk::on_disk;
use super::reading::{Files, Question};
use super::sending::Sending;
use crate::answer::{Answer, Problem, Refused};
use crate::visit::{Params, Visit};
use crate::{body, jobs};

/// What the job reads, and how.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct What {
    /// A dataset on this node.
    dataset: String,
    /// `coffee` for the plan that is built in, without a body.
    plan: Option<String>,
    /// The job's id, a UUID of the client's choice. A repeated request with it returns the same
    /// job.
    #[param(pattern = "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")]
    job: Option<String>,
}

/// A job that was submitted.
#[derive(Serialize, ToSchema)]
pub(crate) struct Submitted {
    /// Its id.
    job: String,
    /// What the files were taken for where the plan does not say it.
    note: String,
    /// Empty: what may be meant otherwise than it is read is an error.
    warnings: Vec<String>,
}

/// Submits a job: the body is its plan (TOML). This node sends what the plan names in the dataset, which must not
/// change until the job has ended.
#[utoipa::path(post, path = "/api/v1/jobs", tag = "jobs",
    params(What),
    request_body(content = String, content_type = "application/toml"),
    responses(
        (status = 201, body = Submitted, description = "`Location` is the job"),
        (status = 400, body = Problem, description = "the plan or the files have a mistake"),
        (status = 403, body = Problem, description = "a reader submits no jobs"),
        (status = 404, body = Problem, description = "there is no such dataset on this node"),
        (status = 408, body = Problem, description = "the body came too slowly"),
        (status = 409, body = Problem, description = "a file has not arrived as a whole, or the job has another plan"),
        (status = 413, body = Problem, description = "more than 512 KiB"),
        (status = 503, body = Problem, description = "the cluster takes no jobs now"),
    )
)]
pub(crate) async fn submit(
    visit: Visit,
    what: Result<Params<What>, Refused>,
    mut body: Body,
) -> Result<Response, Refused> {
    let submitted = begin(&visit, what, &mut body).await;
    if submitted.is_err() {
        body::drop_rest(&mut body).await;
    }
    let submitted = submitted?;
    let location = [(LOCATION, format!("/api/v1/jobs/{}", submitted.job))];
    let answer = Answer::json(&submitted).to(&HeaderMap::new());
    Ok((StatusCode::CREATED, location, answer).into_response())
}

async fn begin(
    visit: &Visit,
    what: Result<Params<What>, Refused>,
    body: &mut Body,
) -> Result<Submitted, Refused> {
    let (Visit { site, caller, headers, .. }, Params(What { dataset, plan, job })) = (visit, what?);
    let Asked { datasets, dataset } = Asked::new(visit, &dataset)?.existing()?;
    let job = match job {
        Some(chosen) => jobs::job_id(&chosen)?,
        None => JobId(uuid::Uuid::now_v7().as_u128()),
    };
    let text = body::read(headers, body).await?;
    let text = match (plan.as_deref(), text.is_empty()) {
        (Some("coffee"), true) => cortado_engine::COFFEE.to_owned(),
        (None, false) => {
            String::from_utf8(text.into()).map_err(|_| Refused::bad("the plan is no UTF-8 text"))?
        }
        _ => {
            let message = "expected a plan as the body, or ?plan=coffee and no body";
            return Err(Refused::bad(message));
        }
    };
    let source = dataset.clone();
    if let Some(message) = on_disk(move || source.incomplete()).await? {
        return Err(Refused::new(StatusCode::CONFLICT, message));
    }
    let inside = site.inside()?.acting_as(caller.clone());
    let slots = match inside.ask(ClientRequest::Cluster).await? {
        (ClientResponse::Cluster(view), _) => view.slots,
        (other, _) => return Err(Refused::unexpected(&other)),
    };
    let question = Question::Files { folder: dataset.path.clone(), plan: text };
    let files: Files = datasets.reads.find(question).await?;
    let spec = JobSpec {
        job,
        owner: String::new(),
        plan_name: files.name,
        plan_toml: files.plan,
        slots,
        tables: files.tables,
    };
    // The same request may be under way twice.
    let _lock = datasets.locks.take(&dataset.marker(job)).await;
    let source = dataset.clone();
    let is_new = on_disk(move || source.begin(job)).await?;
    if let Err(error) = inside.ask(ClientRequest::Submit(Rules::NEWEST, spec)).await {
        if is_new {
            on_disk(move || dataset.end(job, None)).await?;
        }
        return Err(error.into());
    }
    site.cache.job_changed();
    if is_new {
        tokio::spawn(Sending::new(inside, job, dataset.path.clone(), &datasets.reads).run(dataset));
    }
    Ok(Submitted { job: job.to_string(), note: files.note, warnings: Vec::new() })
}

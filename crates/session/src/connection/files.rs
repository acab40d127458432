//! A client answers the questions of its session about its files.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;

use cortado_engine::sql::Prepared;
use cortado_engine::{Budget, Plan};
use cortado_protocol::Rules;
use cortado_protocol::job::JobSpec;
use cortado_sdk::{Error, Observer};
use serde::Serialize;

use crate::client::Question;
use crate::files::Options;
use crate::files::finder::Finder;
use crate::files::machine::Machine;
use crate::files::staging::Staging;
use crate::port::Port;
use crate::results::csv::Csv;
use crate::statements::tables::resume::resumable;

/// The files of this machine, and what the present statement has made of them.
pub(super) struct ClientFiles {
    pub(super) options: Options,
    machine: Machine,
    /// The folder with the rows of views that the last job reads.
    pub(super) staging: Option<Staging>,
    /// The last job that this client was asked to upload, and the folder of its files.
    pub(super) job: Option<(Arc<JobSpec>, PathBuf)>,
    is_resumable: bool,
}

impl ClientFiles {
    pub(super) fn new(finder: Arc<dyn Finder>, options: Options) -> Self {
        Self {
            options,
            machine: Machine::own(finder),
            staging: None,
            job: None,
            is_resumable: false,
        }
    }

    pub(super) fn end_statement(&mut self) {
        self.machine.drop_downloads();
        (self.staging, self.job) = (None, None);
    }

    /// Whether its job stores the rows, by itself or when it is resumed.
    pub(super) fn stores(&self) -> bool {
        self.job.as_ref().is_some_and(|(spec, _)| spec.job.is_load() || self.is_resumable)
    }

    /// The reply to a question, before which these rows have arrived.
    pub(super) async fn reply(
        &mut self,
        question: Question,
        rows: Vec<Csv>,
        cluster: &dyn Port,
        observer: &dyn Observer,
    ) -> Result<String, Error> {
        let Self { options, machine, .. } = self;
        match question {
            Question::Consent => json(()),
            Question::Copy(pattern) => {
                json(machine.copy(&pattern, &options.data, &options.temporary).await?)
            }
            Question::Locate(patterns) => json(machine.locate(&options.data, patterns).await?),
            Question::Discover(search) => json(machine.discover(search).await?),
            Question::Scan { root, plan, rules } => {
                json(machine.scan(root.into(), prepared(plan, rules)?).await?)
            }
            Question::Stage { files, views } => {
                let views = views.into_iter().zip(rows);
                let views = views.map(|((name, head), csv)| (name, head.with(csv))).collect();
                let files = files.map(PathBuf::from);
                let staging =
                    Staging::of(&options.temporary, files.as_deref(), views, None).await?;
                json(OsString::from(&self.staging.insert(staging).path))
            }
            Question::Upload(spec, root) => {
                let plan = || Plan::parse_within(&spec.plan_toml, Budget::ACCEPTED);
                self.is_resumable = spec.job.is_writer()
                    && plan().is_ok_and(|plan| resumable(spec.job, &plan).is_ok());
                let (spec, root) = &*self.job.insert((spec.into(), root.into()));
                json(cluster.upload(spec, root, observer).await?)
            }
            Question::Wait(spec, root) => {
                json(cluster.wait(&spec.into(), root.as_ref(), observer).await?)
            }
        }
    }
}

/// The plan that a node has made.
pub(super) fn prepared(text: String, rules: Rules) -> Result<Prepared, Error> {
    let plan = Plan::parse_within(&text, Budget::ACCEPTED).map_err(|_| Error::unexpected())?;
    Ok(Prepared { plan: plan.under(rules), text })
}

fn json(reply: impl Serialize) -> Result<String, Error> {
    serde_json::to_string(&reply).map_err(|_| Error::unexpected())
}

//! What requests about datasets have in common: the client, the dataset, and whether it may be
//! changed.

use std::sync::Arc;

use axum::http::StatusCode;
use cortado_protocol::rights::Right;
use serde::Deserialize;
use utoipa::IntoParams;

use super::disk::on_disk;
use super::folder::{Dataset, DatasetFile};
use super::locks::FileLock;
use super::store::Datasets;
use crate::answer::Refused;
use crate::visit::Visit;

/// The client and the dataset of a request.
pub(super) struct Asked {
    pub(super) datasets: Arc<Datasets>,
    pub(super) dataset: Dataset,
}

impl Asked {
    pub(super) fn new(visit: &Visit, name: &str) -> Result<Self, Refused> {
        let caller = visit.holder()?;
        caller.may(Right::Submit)?;
        let datasets = visit.site.datasets()?;
        let dataset = Dataset::new(&datasets.root, &caller.name, name)?;
        Ok(Self { datasets, dataset })
    }

    /// Fails if the dataset does not exist.
    pub(super) fn existing(self) -> Result<Self, Refused> {
        if self.dataset.exists() {
            return Ok(self);
        }
        Err(Refused::not_found(format!("you have no dataset '{}' on this node", self.dataset.name)))
    }

    /// Waits for the lock to change a file of the dataset. Fails if a job reads the dataset.
    pub(super) async fn change(&self, path: &str) -> Result<(DatasetFile, FileLock), Refused> {
        let place = self.dataset.place(path)?;
        let held = self.datasets.locks.take(&place.path()).await;
        self.is_free().await?;
        Ok((place, held))
    }

    /// Refuses a file for which there is no room.
    pub(super) async fn check_room(&self, length: u64) -> Result<(), Refused> {
        // No client uses more than all clients together. So the files of one client are counted only if
        // the total is too large.
        if self.datasets.check_space(length, self.datasets.disk()?.used).is_ok() {
            return Ok(());
        }
        let dataset = self.dataset.clone();
        let used = on_disk(move || dataset.bytes_of_client()).await?;
        self.datasets.check_space(length, used)
    }

    pub(super) async fn is_free(&self) -> Result<(), Refused> {
        let dataset = self.dataset.clone();
        let Some(job) = on_disk(move || dataset.jobs()).await?.into_iter().next() else {
            return Ok(());
        };
        let name = &self.dataset.name;
        let message = format!("job {job} reads '{name}': wait for its end, or use another name");
        Err(Refused::new(StatusCode::CONFLICT, message))
    }
}

/// Which dataset is meant.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(crate) struct Named {
    /// The name that its client gave it.
    pub(super) name: String,
}

/// Which upload of a file is meant.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct UploadNamed {
    /// The id in the `Location` of a created upload; without it, the file's newest version.
    pub(super) upload: Option<String>,
}

/// Which file is meant.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(crate) struct FileNamed {
    /// The dataset.
    pub(super) name: String,
    /// The file's path in it, as plans name it.
    pub(super) path: String,
}

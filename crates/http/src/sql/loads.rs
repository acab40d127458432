//! Deletes a load, whose rows may lie in any part of its table.

use std::io;

use cortado_protocol::JobId;
use cortado_protocol::rights::Caller;
use cortado_session::inside;

use super::abandoned;
use super::failure::SqlProblem;
use super::permits::Account;
use crate::answer::Refused;
use crate::site::Site;

pub(crate) async fn delete_load(site: &Site, caller: Caller, load: JobId) -> Result<(), Refused> {
    let permit = site.permits.take(Account::of(&caller.name)).await?;
    permit.enter_slow_queue().await?;
    let (inside, data) = (site.inside()?.acting_as(caller), site.data()?.to_owned());
    let deleted = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        inside::run(inside, &abandoned::folder(&data), async |mut session| {
            session.delete_job(load).await
        })
    });
    let deleted = deleted.await.map_err(io::Error::other)??;
    site.cache.job_changed();
    deleted.map_err(|error| SqlProblem::from(error).into())
}

//! Fetches the schema sets by which a publisher tells valid events from dead letters.

use std::sync::Arc;

use cortado_protocol::Rules;
use cortado_protocol::client::{ClientError, ClientResponse};
use cortado_protocol::stream::{Publisher, StreamRequest, StreamResponse};
use cortado_stream::{SchemaSet, StreamPlan};

use crate::publisher::port::{Port, ask_patiently, unexpected};
use crate::streams::Schemas;

impl Schemas {
    pub(crate) async fn by(port: &impl Port, request: StreamRequest) -> Result<Self, ClientError> {
        match ask_patiently(port, request).await? {
            (ClientResponse::Stream(StreamResponse::Schemas { set, files, rules }), _) => {
                Ok(Self { set, files, rules })
            }
            _ => Err(unexpected()),
        }
    }

    pub(crate) async fn compile(self, plan: &StreamPlan) -> Result<Arc<SchemaSet>, ClientError> {
        let plan = plan.clone();
        blocking(move || SchemaSet::compile(&plan, &self.files, self.rules)).await?.map(Arc::new).map_err(|error| {
            let message = format!(
                "this program can't read the stream's schemas ({error}): use the version that the nodes run"
            );
            ClientError::bad_input(message)
        })
    }
}

/// Does work whose cost a schema decides. The thread of the runtime serves other streams meanwhile.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ClientError> {
    crate::blocking(|| Ok(work())).await.map_err(|_| ClientError::unavailable("the program stops"))
}

/// The newest schema set, and its number.
pub(crate) async fn newest(
    port: &impl Port,
    plan: &StreamPlan,
) -> Result<(u32, Arc<SchemaSet>), ClientError> {
    let newest = Schemas::by(port, StreamRequest::Schemas).await?;
    Ok((newest.set, newest.compile(plan).await?))
}

/// The rules of the newest schema set.
///
/// # Errors
/// Those of the port.
pub async fn newest_rules(port: &impl Port) -> Result<Rules, ClientError> {
    Ok(Schemas::by(port, StreamRequest::Schemas).await?.rules)
}

/// The schemas that decide which events move the watermark of batches that can be made again: those of their
/// generation. `None` if these have rules 1. Then every claimed time moves the watermark, because a program that
/// does not validate may have begun the generation, and a batch must get the same head again.
///
/// # Errors
/// Those of the port; [bad input](cortado_protocol::client::ErrorKind::BadInput) if this program can't read the schemas.
pub async fn repeatable_schemas(
    port: &impl Port,
    plan: &StreamPlan,
    publisher: &Publisher,
) -> Result<Option<Arc<SchemaSet>>, ClientError> {
    let mut own = Schemas::by(port, StreamRequest::Schemas).await?;
    // No set has newer rules than the newest one. Nodes that know only rules 1 can't be asked for an older set.
    if own.rules > Rules::V1 && own.set != publisher.schema_set {
        own = Schemas::by(port, StreamRequest::SchemaSet(publisher.schema_set)).await?;
    }
    if own.rules > Rules::V1 { own.compile(plan).await.map(Some) } else { Ok(None) }
}

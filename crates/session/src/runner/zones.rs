//! Warns of an export whose times would move if it were read into its stream again: files have them without offsets, and a column with
//! a `ZONE` takes such times for local ones.

use cortado_engine::Type;
use cortado_engine::sql::{Prepared, Statement};
use cortado_sdk::Error;

use crate::Run;
use crate::sources::Sources;
use crate::work::columns_of;

impl Run<'_> {
    pub(crate) async fn warn_of_zones(
        &mut self,
        sources: &Sources,
        prepared: &Prepared,
    ) -> Result<(), Error> {
        let (Some(port), Some(Statement::Copy { .. })) = (self.txn.port(), self.cx.statement())
        else {
            return Ok(());
        };
        let instants = columns_of(prepared).into_iter().filter(|(_, ty)| *ty == Type::Timestamp);
        let instants = Vec::from_iter(instants.map(|(name, _)| name));
        for (_, source) in
            sources.streams.iter().filter(|(key, _)| !instants.is_empty() && !sources.hides(key))
        {
            let columns = source.stream.schema(&*port).await?.columns;
            for (name, zone) in
                instants.iter().filter_map(|name| Some((name, columns.receiving(name)?.zone()?)))
            {
                self.cx.warn(&format!(
                    "the file has '{name}' without offsets, and a column with ZONE '{zone}' would read that as local times; for a file \
                     that returns to this stream, select {name} AT TIME ZONE '{zone}'"
                ));
            }
        }
        Ok(())
    }
}

//! `VACUUM` of streams.

use cortado_protocol::client::ClientRequest;
use cortado_protocol::rights::Right;
use cortado_protocol::stream::LetterFilter;

use super::{Session, Turn};
use crate::kind::Kind;
use crate::listener::Event;
use crate::views::snapshots;
use crate::{Error, requests, streams};

impl Session {
    /// Vacuums the stream that a name stands for, or whose view it does, or else all that the caller owns. Returns
    /// whether there was any.
    pub(super) async fn vacuum_streams(
        &mut self,
        turn: Turn<'_>,
        name: Option<&str>,
    ) -> Result<bool, Error> {
        let Some(port) = self.backend.port() else { return Ok(false) };
        let (_, directory) = self.backend.streams().await?;
        let mut all = Vec::new();
        match name {
            Some(name) => match self.backend.kind_of(name).await? {
                Some(Kind::Stream) => all.extend(directory.stream(name)),
                Some(Kind::View) => all.extend(directory.view(name).map(|view| view.stream)),
                _ => {}
            },
            None => {
                all.extend(directory.streams().into_iter().filter(|stream| {
                    stream.is_running() && stream.listed.owner == port.caller().name
                }))
            }
        }
        for stream in &all {
            port.caller().may_with(Right::Change, &stream.listed.owner)?;
            stream.check_running()?;
            let has_columns = stream.complete_schema(&*port).await?.0.plan.has_columns();
            // The coordinator has read all acknowledged corrections before it answers.
            snapshots::take((&*port, &self.shared), stream, &[], &(0..0), turn.listener).await?;
            let outcome = streams::vacuum(&*port, stream.job(), LetterFilter::default()).await?;
            turn.warn(streams::left_by(&outcome).iter().map(String::as_str));
            // In a stream with windows, the events that came too late lie among the others.
            let events = streams::status(&*port, stream.job()).await?.events;
            let has_late = !has_columns && events.retired > 0;
            if outcome.letters > 0 || has_late {
                let late = if has_late { ", besides the events that came too late" } else { "" };
                turn.listener.tell(Event::Warning(&format!(
                    "the stream keeps {} dead letters{late}; `cortado events dead delete --stream {} --containing TEXT` removes those with a text",
                    outcome.letters, stream.name)));
            }
            if events.dead > outcome.letters {
                turn.listener.tell(Event::Note(&format!("the rows of retired dead letters may quote values; `cortado events dead --stream {}` lists them", stream.name)));
            }
        }
        if !all.is_empty() {
            let jobs =
                requests::list(&*port, |after| ClientRequest::JobStates { after }).await?.jobs;
            let kept = jobs
                .iter()
                .filter(|of| !of.is_stream && of.plan == super::PLAN && !of.job.writes_table())
                .count();
            let results = if kept > 0 { format!("{kept} jobs and the") } else { "the".to_owned() };
            turn.listener.tell(Event::Note(&format!(
                "{results} kept results of earlier queries have what those have read, until they expire or `cortado delete JOB` removes them")));
        }
        Ok(!all.is_empty())
    }
}

//! `cortado log`.

use std::time::Duration;

use cortado_report::Event;

use super::output::Output;
use crate::events::Events;
use crate::{Cluster, Error};

/// How long a request waits for events. A node that has just joined is asked after this time at
/// most.
const ROUND: Duration = Duration::from_secs(1);

pub(super) async fn log(cluster: &Cluster, follow: bool, output: Output) -> Result<(), Error> {
    let mut events = Events::default();
    print(&events.next(cluster, Duration::ZERO).await?, output)?;
    if !follow {
        return Ok(());
    }
    loop {
        match events.next(cluster, ROUND).await {
            Ok(news) => print(&news, output)?,
            // `--follow` continues until the cluster returns.
            Err(Error::Unreachable(reason)) => super::output::note(&reason.to_string()),
            Err(error) => return Err(error),
        }
    }
}

fn print(events: &[Event], output: Output) -> Result<(), Error> {
    events.iter().try_for_each(|event| match output.json {
        true => output.value(event),
        false => output.line(&format!("{}  {}: {}", event.time, event.seen_by, event.message)),
    })
}

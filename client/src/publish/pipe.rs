//! Publishes standard input, whose batches can't be made again.

use cortado_protocol::Rules;
use cortado_sdk::publisher::{Events, Framer, Live, LiveOptions, Naming};
use cortado_sdk::upload::PublisherPort;
use cortado_stream::StreamPlan;
use tokio::sync::mpsc;

use super::options::{Input, Options};
use super::text::Text;
use super::threads;
use crate::Error;

/// Pieces of the input that are framed ahead of the network.
const AHEAD: usize = 16;

/// Publishes until the input ends. Events that arrive while a batch is under way share the next one.
pub(super) async fn publish(
    port: PublisherPort<'_>,
    plan: StreamPlan,
    options: &Options,
    input: Input,
) -> Result<(), Error> {
    let Options { backfill, disorder_ms, .. } = *options;
    let (name, naming) = (options.publisher.clone(), Naming::Exact);
    let mut live =
        Live::new(port, plan.clone(), LiveOptions { name, naming, backfill, disorder_ms });
    live.open().await?;
    let (sender, mut framed) = mpsc::channel(AHEAD);
    let read = threads::start(move || read(&input, plan, &sender))?;
    let mut carried = None;
    loop {
        let next = match carried.take() {
            Some(events) => Some(events),
            None => tokio::select! {
                events = framed.recv() => events,
                () = tokio::time::sleep(live.look_in()), if live.is_open() => {
                    live.look().await?;
                    continue;
                }
            },
        };
        let Some(mut events) = next else { break };
        carried =
            std::iter::from_fn(|| framed.try_recv().ok()).find(|more| !events.try_append(more));
        live.send(&events).await?;
    }
    // Windows must not wait for a publisher that can't go on. But a backfill keeps its hold for the next attempt.
    let read = read.await?;
    if read.is_ok() || !backfill {
        live.end().await?;
    }
    read
}

fn read(input: &Input, plan: StreamPlan, sender: &mpsc::Sender<Events>) -> Result<(), Error> {
    let mut text = Text::open_checked(input, &plan)?;
    let mut framer = Framer::new(plan, Rules::NEWEST);
    loop {
        let mut batches = Vec::new();
        let len = text.frame(&mut framer, &mut |_, line| Events::push_to(&mut batches, line))?;
        let is_wanted = batches.into_iter().all(|events| sender.blocking_send(events).is_ok());
        if len == 0 || !is_wanted {
            return text.check_overflow(&framer);
        }
    }
}

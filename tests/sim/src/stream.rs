//! Simulated streams: an owner that makes the stream, reads what is published and ends it;
//! publishers that die and come back; and a model that counts the same events in one set.

mod asking;
mod clock;
mod comparing;
mod feed;
mod lasting;
mod letters;
mod model;
mod opening;
mod owner;
mod plans;
mod publisher;
mod schemas;
mod views;
mod webhook;

pub(crate) use clock::Clock;
pub(crate) use feed::Feed;
pub(crate) use lasting::Progress;
pub(crate) use owner::StreamOwner;
pub(crate) use publisher::SimPublisher;
pub(crate) use views::{Analyst, Journal};
pub(crate) use webhook::Webhook;

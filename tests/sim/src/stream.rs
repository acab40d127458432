//! Simulated streams: an owner that makes the stream, reads what is published and ends it;
//! publishers that die and come back; and a model that counts the same events in one set.

mod answers;
mod asking;
mod clients;
mod clock;
mod comparing;
mod feed;
mod lasting;
mod letters;
mod model;
mod owner;
mod plans;
mod posting;
mod producer;
mod published;
mod schemas;
mod views;
mod webhook;

pub(crate) use clients::StreamClients;
pub(crate) use owner::StreamOwner;
pub(crate) use views::{Analyst, Journal};
pub(crate) use webhook::Webhook;

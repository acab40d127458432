//! Today's code writes the bytes that the releases wrote, and reads them back.

mod comparison;
mod corpus;
mod job;
mod keys;
mod late;
mod messages;
mod names;
mod payloads;
mod rules;
mod sql;
mod tails;
mod values;
mod views;

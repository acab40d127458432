//! Today's code writes the bytes that the releases wrote, and reads them back.

mod answers;
mod comparison;
mod corpus;
mod inherited;
mod job;
mod keys;
mod late;
mod messages;
mod names;
mod numbers;
mod parts;
mod payloads;
mod rules;
mod shards;
mod sql;
mod stages;
mod statements;
mod tables;
mod tails;
mod values;
mod views;

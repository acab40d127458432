//! Today's code writes the bytes that the releases wrote, and reads them back.

mod arrivals;
mod comparison;
mod corpus;
mod inherited;
mod job;
mod keys;
mod late;
mod names;
mod numbers;
mod parts;
mod payloads;
mod rules;
mod shards;
mod sql;
mod statements;
mod tables;
mod values;
mod views;

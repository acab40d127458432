//! Tests with real processes, containers and a browser: one program, since linking is what their build
//! spends its time on. `cargo nextest run -p tests gray::` runs one file.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cases;
mod catalog;
mod chaos;
mod commands;
mod cuts;
mod datasets;
mod disk_faults;
mod events;
mod exports;
mod finish_faults;
mod forget;
mod full_disk;
mod gray;
mod guidance;
mod healing;
mod health;
mod hosts;
mod http;
mod image;
mod input;
mod interface;
mod intruders;
mod jobs;
mod logs;
mod manual;
mod membership;
mod memory;
mod meters;
mod open_files;
mod operation;
mod outside;
mod package;
mod plans;
mod posting;
mod prometheus;
mod refill;
mod rights;
mod s3_mocks;
mod security;
mod sizes;
mod slow_node;
mod slt;
mod sql;
mod sql_http;
mod storm;
mod teams;
mod terminal;
mod traces;
mod upgrade;
mod upload_faults;
mod validate;
mod versions;
mod webhooks;

//! The simulator: shipped cores, detectors, logs and engine under a virtual clock.
//!
//! One heap has all events, ordered by time and number; every random choice comes from one seeded
//! generator. So a seed determines the run: the same trace, byte for byte. A simulated second costs
//! only what its events cost; waiting costs nothing.
//!
//! The model: links deliver in order and lose everything in flight when they break (QUIC repairs
//! loss, so what a stream sees of a bad network is delay and breaks); datagrams are lost, doubled
//! and reordered; a crash keeps any subset of what a disk had not synced.

mod actor;
mod agenda;
mod aim;
mod anywhere;
mod arrivals;
mod calls;
mod catalog_files;
mod checked;
mod checks;
mod copies;
mod data;
mod disk;
mod event;
mod faults;
mod gossip;
mod granting;
mod hosted;
mod job;
mod links;
mod losing;
mod loss;
mod maps;
mod meter;
mod moving;
mod net;
mod node;
mod opening;
mod operator;
mod outage;
mod outcome;
mod parts;
mod phases;
mod requests;
mod restoring;
mod retry;
mod round_trips;
mod scale;
mod scenario;
mod scratch;
mod shrink;
mod sql;
mod stream;
pub mod traffic;
mod twins;
mod upgrade;
mod world;
mod wrong_clock;

pub use aim::aimed_at;
pub use checked::Checked;
pub use data::Dataset;
pub use loss::{Loss, Step};
pub use meter::gateway::{GATEWAYS, gateway_costs, gateways_under_faults};
pub use meter::progress::{batches_beside, read_beside_a_full_disk};
pub use meter::{Cost, meter_costs};
pub use outage::Outage;
pub use outcome::{Outcome, Upgraded};
pub use round_trips::{round_trips, waves_of_syncs};
pub use scale::{Phase, run_at_scale};
pub use scenario::{Fault, Lasting, Retention, Scenario, Spilling, Strike, Views, WrongClock};
pub use scratch::BadScratch;
pub use shrink::{Shrunk, shrink};
pub use sql::{Changes, Metering, Statements};
pub use world::World;

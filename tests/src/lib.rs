//! End-to-end and fault tests of Cortado. Simulated clusters are in the crate `sim`, the expected
//! results in the crate `oracle`.
//!
//! - [`cluster`] runs the real programs as processes, [`containers`] runs them in containers.
//! - [`storm`] kills nodes for minutes, [`outage`] measures how long dead nodes are missed,
//!   [`chaos`] makes random faults of every kind.
//! - [`kernel`] filters ports and freezes disks, [`intruder`] breaks the protocols, [`forger`]
//!   forges addresses, [`hostile`] is a client with a certificate that means harm.
//! - [`browser`] is a real browser, [`minio`] a real S3 server, [`mock`] a made-up one, and [`packages`] are programs that others have written.

pub mod browser;
pub mod chaos;
pub mod cluster;
pub mod containers;
pub mod forger;
pub mod hostile;
pub mod intruder;
pub mod kernel;
pub mod minio;
pub mod mock;
pub mod outage;
pub mod packages;
pub mod storm;

// Only the tests use these. The manifest says why they are no dev-dependencies.
use {cortado_dataset as _, sqllogictest as _};

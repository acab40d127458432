//! Runs SQL, on a cluster or in this process. `cortado sql` is a thin layer on a [`Session`].
//!
//! ```
//! use cortado::sql::{Answer, Options, Session};
//!
//! # tokio::runtime::Runtime::new().unwrap().block_on(async {
//! let mut session = Session::in_process(Options::default());
//! let Answer::Rows(rows) = session.run("SELECT 1 + 1 AS two").await.unwrap() else { panic!() };
//! assert_eq!(rows.csv().unwrap(), "two\n2\n");
//! # });
//! ```

mod answer;
mod backend;
mod files;
mod job;
mod listener;
mod local;
mod remote;
mod rows;
mod scratch;
mod script;
mod session;

pub use self::answer::{Answer, Stage};
pub use self::files::{Options, Reading};
pub use self::listener::{Event, Listener};
pub use self::rows::Rows;
pub use self::script::Script;
pub use self::session::{Planned, Session};

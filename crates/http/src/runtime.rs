//! A further runtime of the node. It waits for nothing when it is dropped, so an error may drop it within another one.

use std::io;
use std::ops::Deref;
use std::panic::resume_unwind;
use std::thread;

use tokio::runtime::{Builder, Runtime};

/// Such a runtime.
pub struct SideRuntime(Option<Runtime>);

impl SideRuntime {
    /// Builds it with all drivers.
    ///
    /// # Errors
    /// If the system refuses a thread or a file.
    pub fn new(builder: &mut Builder) -> io::Result<Self> {
        // A build that fails drops what it has, so it runs outside any runtime.
        let built = thread::scope(|scope| {
            let building =
                thread::Builder::new().spawn_scoped(scope, || builder.enable_all().build())?;
            building.join().unwrap_or_else(|panic| resume_unwind(panic))
        });
        built.map(Some).map(Self)
    }
}

impl Deref for SideRuntime {
    type Target = Runtime;

    fn deref(&self) -> &Runtime {
        self.0.as_ref().expect("only a drop takes it")
    }
}

impl Drop for SideRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

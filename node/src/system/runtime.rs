//! A further runtime of the node. It waits for nothing when it is dropped, so an error may drop it within another one.

use std::io;
use std::ops::Deref;

use tokio::runtime::{Builder, Runtime};

pub(crate) struct SideRuntime(Option<Runtime>);

impl SideRuntime {
    pub(crate) fn new(builder: &mut Builder) -> io::Result<Self> {
        builder.enable_all().build().map(Some).map(Self)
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

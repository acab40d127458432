//! Clusters that a released program wrote (`tests/releases/`), run by today's programs.

use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;

use cortado_log::{FileStorage, Storage};

use super::ports::{self, Claim};
use super::preload::compile;
use super::shim::MOVED_PORT;
use super::{CatalogCrash, Cluster, Cortado, Webhook, path_text, wait_for};

/// The content of an archive of `scripts/release_data.sh`, in a temporary folder.
pub struct Released {
    // The nodes end before their webhook and their ports are given up.
    cluster: Cluster,
    webhook: Option<MovedWebhook>,
    _claims: Vec<Claim>,
}

/// The webhook of the cluster's streams. Their plans are in the logs and name the port that it had, so a
/// library in the nodes leads their connections to the port that it has now.
struct MovedWebhook {
    server: Webhook,
    library: PathBuf,
    old_url: String,
}

impl Released {
    /// Unpacks an archive, such as `6ca0030/data-killed`, and gives the nodes free ports. No node runs yet.
    ///
    /// # Panics
    /// If that fails, like all methods here.
    #[must_use]
    pub fn unpack(name: &str) -> Self {
        let cluster = Cluster::empty();
        let root = cluster.path("");
        golden::unpack(name, &root).expect("the archive can be unpacked");

        let others = std::fs::read_dir(root.join("profiles")).into_iter().flatten();
        let others = others.map(|entry| entry.expect("the folder can be read").path());
        let profiles: Vec<_> = others.chain([cluster.dir()]).collect();
        let claims = ports::move_to_free(&cluster.nodes(), &profiles);
        let old_url = std::fs::read_to_string(root.join("answers/webhook-url")).ok();
        let webhook = old_url.map(|old_url| MovedWebhook {
            server: Webhook::start(),
            library: compile(&root, "moved-port", MOVED_PORT),
            old_url,
        });
        Self { cluster, webhook, _claims: claims }
    }

    /// Migrates the data folders, so that a node starts without waiting for the others.
    pub fn migrate(&self) {
        for node in self.nodes() {
            let storage = FileStorage::open(node.path().join("data")).expect("no node runs");
            let storage: Arc<dyn Storage> = Arc::new(storage);
            cortado_upgrade::upgrade(&storage, node.name()).expect("a release has written it");
        }
    }

    /// Starts the nodes that do not run, with `cortado local up`.
    pub fn start_all(&self) {
        self.starting("up").run().ok();
    }

    /// Starts one node, and waits until it answers.
    pub fn start(&self, node: &str) {
        self.starting("start").args(&[node]).run().ok();
    }

    /// Starts all nodes with the library, waits until it has killed one, and returns the name of that one.
    #[must_use]
    pub fn start_until(&self, crash: &CatalogCrash) -> String {
        let libraries = self.webhook.iter().map(|webhook| &webhook.library).chain([&crash.library]);
        let libraries = Vec::from_iter(libraries.map(|library| path_text(library))).join(":");
        let nodes = Vec::from_iter(self.nodes().iter().map(|node| node.name().to_string()));
        for node in &nodes {
            let start = self.starting("start").args(&[node]).env("LD_PRELOAD", &libraries);
            // The command fails if the node crashes before it answers.
            let _ = crash.arm(start).run();
        }
        let crashed =
            wait_for("the crash", 60, || nodes.iter().find(|node| !self.is_running(node)));
        assert!(crash.has_struck(), "{crashed} has ended by itself");
        crashed.clone()
    }

    /// Kills all nodes (SIGKILL), and starts them again.
    pub fn restart(&self) {
        self.kill_all();
        self.start_all();
    }

    /// The server that gets the rows of the streams' webhooks.
    #[must_use]
    pub fn webhook(&self) -> &Webhook {
        &self.webhook.as_ref().expect("the release has webhooks").server
    }

    fn starting(&self, verb: &str) -> Cortado {
        let command = self.local(verb);
        let Some(MovedWebhook { server, library, old_url }) = &self.webhook else { return command };
        let command = command.env("LD_PRELOAD", library).env("MOVED_FROM", port_of(old_url));
        command.env("MOVED_TO", port_of(&server.url()))
    }
}

impl Deref for Released {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

fn port_of(url: &str) -> String {
    let url: ureq::http::Uri = url.parse().expect("a webhook has a URL");
    url.port_u16().expect("the URL names a port").to_string()
}

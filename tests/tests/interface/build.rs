//! The programs and sources that are probed: today's, or those of the last release.

use std::path::{Path, PathBuf};

use cortado_client::local::{NodeFolder, PortClaim};
use serde_json::Value;
use tests::cluster::{Cluster, Cortado, path_text, program};

/// A checkout and its programs.
pub(super) struct Build {
    pub(super) sources: PathBuf,
    /// The folder of `cortado` and `cortado-node`.
    pub(super) programs: PathBuf,
}

impl Build {
    pub(super) fn today() -> Self {
        let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        Self { sources, programs: program().parent().unwrap().to_owned() }
    }

    /// Prepares a call of one of the programs.
    pub(super) fn call(&self, program: &str, arguments: &[&str]) -> Cortado {
        Cortado::of(&self.programs.join(program), arguments)
    }

    /// Starts a local cluster of these programs.
    pub(super) fn up(&self, nodes: u16) -> Probed<'_> {
        let mut probed = Probed { build: self, cluster: Cluster::empty(), claims: Vec::new() };
        let dir = path_text(&probed.cluster.dir());
        probed
            .cortado(&format!("local up --allow-chaos --nodes {nodes} --dir"), &[&dir])
            .run()
            .ok();
        probed.claim_ports();
        probed
    }
}

/// A cluster that runs the programs of a build.
pub(super) struct Probed<'a> {
    pub(super) build: &'a Build,
    /// Owns the folder and the processes. Its own commands would call today's programs.
    pub(super) cluster: Cluster,
    claims: Vec<PortClaim>,
}

impl Probed<'_> {
    /// Prepares `cortado --json WORDS ARGUMENTS` for this cluster.
    pub(super) fn cortado(&self, words: &str, arguments: &[&str]) -> Cortado {
        let words: Vec<_> = words.split(' ').collect();
        let call = self.build.call("cortado", &words).args(arguments).args(&["--json"]);
        // The upgrade step of the changelog.
        let cleans = ["run", "resume"].contains(&words[0]) && !arguments.contains(&"--max-rejects");
        let call = if cleans { call.args(&["--max-rejects", "100%"]) } else { call };
        call.env("CORTADO_CLUSTER", self.cluster.dir())
    }

    /// Runs a command that must succeed; returns the JSON values that it prints.
    pub(super) fn json(&self, words: &str, arguments: &[&str]) -> Vec<Value> {
        values(&self.cortado(words, arguments).run().ok().stdout)
    }

    /// A path beside the cluster's folder.
    pub(super) fn path(&self, name: &str) -> String {
        path_text(&self.cluster.path(name))
    }

    /// Keeps other tests from taking the ports of the nodes while these are down.
    pub(super) fn claim_ports(&mut self) {
        let nodes = self.cluster.nodes();
        self.claims.extend(nodes[self.claims.len()..].iter().map(NodeFolder::claim_ports));
    }
}

/// The JSON values in a text.
pub(super) fn values(text: &str) -> Vec<Value> {
    let values = serde_json::Deserializer::from_str(text).into_iter();
    values.map(|value| value.unwrap_or_else(|error| panic!("{error} in {text}"))).collect()
}

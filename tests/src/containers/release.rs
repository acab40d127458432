//! A cluster that begins with other programs, and gets the new ones.

use std::path::PathBuf;
use std::process::Command;

use super::engine::{run, try_docker};
use super::{Containers, repository};

/// Names the commit of the release that the cluster begins with. Without it, that is this checkout.
const RELEASE: &str = "CORTADO_UPGRADE_FROM";

/// The programs that a cluster has begun with. Dropping this removes the image of a release.
#[derive(Debug)]
pub struct Former {
    client: PathBuf,
    profile: PathBuf,
    image: Option<String>,
}

impl Former {
    /// Runs their `cortado ARGUMENTS`, and returns its output.
    ///
    /// # Panics
    /// If it fails.
    #[must_use]
    pub fn cortado(&self, arguments: &[&str]) -> String {
        let mut client = Command::new(&self.client);
        client.args(["--timeout", "120", "--cluster"]).arg(&self.profile).args(arguments);
        output(&mut client)
    }
}

impl Drop for Former {
    fn drop(&mut self) {
        if let Some(image) = &self.image {
            let _ = try_docker(&["image", "rm", "--force", image]);
        }
    }
}

impl Containers {
    /// Starts a cluster with the programs and the compose file of the release in `CORTADO_UPGRADE_FROM`, which
    /// `scripts/build_release.sh` builds. Does not wait for the nodes.
    ///
    /// # Panics
    /// If there is no such release, or the cluster does not start.
    #[must_use]
    pub fn up_as_before(nodes: usize) -> Option<(Self, Former)> {
        let cluster = Self::prepare(nodes)?;
        let profile = cluster.dir();
        let mut former = Former { client: crate::cluster::program(), profile, image: None };
        if let Ok(release) = std::env::var(RELEASE) {
            let script = |name: &str| Command::new(repository().join("scripts").join(name));
            let programs = PathBuf::from(output(script("build_release.sh").arg(&release)));
            former.client = programs.join("cortado");
            let image = former.image.insert(format!("{}-former", cluster.name));
            output(script("image.sh").arg(&*image).env("PROGRAM", programs.join("cortado-node")));
            let mut git = Command::new("git");
            git.args(["show", &format!("{release}:scripts/compose.sh")]).current_dir(repository());
            let old_script = cluster.path("compose.sh");
            std::fs::write(&old_script, output(&mut git)).expect("the folder is ours");
            cluster.write_file_by(&old_script, image, nodes, &cluster.engine.socket);
        } else {
            cluster.write_file(nodes, &cluster.engine.socket);
        }
        let _ = cluster.compose(&["up", "-d"]);
        Some((cluster, former))
    }

    /// Takes this checkout's image and compose file, as an operator does before an upgrade. The nodes run on.
    pub fn check_out(&self) {
        self.write_file(self.nodes, &self.engine.socket);
    }

    /// Restarts all nodes without a drain, by the commands of the manual.
    pub fn restart_all(&self) {
        let _ = self.compose(&["kill", "-s", "SIGINT"]);
        let _ = self.compose(&["up", "-d", "--force-recreate"]);
    }
}

fn output(command: &mut Command) -> String {
    run(command).unwrap_or_else(|why| panic!("{why}"))
}

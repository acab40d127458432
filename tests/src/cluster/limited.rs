//! Clusters whose nodes run in control groups, or with few open files.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::groups::{Groups, Limit};
use super::{Cluster, path_text, program};

/// The script that runs in place of the daemon: it joins the group that has the node's name.
const DAEMON: &str = r#"#!/bin/sh
# Arguments: --config NODE/node.toml
echo $$ > "GROUPS/$(basename "$(dirname "$2")")/cgroup.procs" || exit 1
exec DAEMON "$@"
"#;

impl Cluster {
    /// Starts a cluster each of whose nodes has a control group with this limit, and these lines in its
    /// configuration. Returns `None` if this machine has no such groups; standard error then says that the
    /// test is skipped.
    #[must_use]
    pub fn up_in_groups(nodes: usize, limit: Limit, settings: &str) -> Option<Self> {
        let mut cluster = Self::up(nodes);
        cluster.local("down").run().ok();
        cluster.limit(limit).then(|| {
            cluster.set(settings);
            cluster
        })
    }

    /// Lets nodes start in control groups with this limit from now on. Returns whether this machine has such
    /// groups; if not, standard error says that the test is skipped.
    pub fn limit(&mut self, limit: Limit) -> bool {
        let names: Vec<_> = self.nodes().iter().map(|node| node.name().to_string()).collect();
        self.groups = None;
        let groups = match Groups::new(limit, &names) {
            Ok(groups) => groups,
            Err(why) => {
                eprintln!("SKIPPED: {why}");
                return false;
            }
        };
        self.wrap_daemon(&DAEMON.replace("GROUPS", &path_text(&groups.0)));
        self.groups = Some(groups);
        true
    }

    /// Lets nodes start with these limits of open files from now on.
    pub fn limit_files(&mut self, soft: u64, hard: u64) {
        self.wrap_daemon(&format!(
            "#!/bin/sh\nulimit -Sn {soft} && ulimit -Hn {hard} && exec DAEMON \"$@\"\n"
        ));
    }

    /// Lets a script start in place of the daemon, which it calls as `DAEMON`.
    fn wrap_daemon(&mut self, script: &str) {
        let daemon = path_text(&program().with_file_name("cortado-node"));
        let wrapper = self.path("limited-node");
        fs::write(&wrapper, script.replace("DAEMON", &format!("'{daemon}'")))
            .and_then(|()| fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)))
            .expect("a script can be written");
        self.daemon = Some(wrapper);
    }
}

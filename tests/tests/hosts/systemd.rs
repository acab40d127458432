//! `deploy/systemd/restart.sh` with real nodes. A folder stands in for each host, and scripts for ssh and systemd.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use cortado_client::local::ProcessId;
use cortado_transport::Authority;
use rustix::process::Signal;
use tests::cluster::{Cortado, path_text, program};
use tests::containers::repository;
use tests::kernel::{add_address, in_own_network};

use super::tls::curl;

const SSH: &str = "cd \"$1\" && exec sh -c \"$2\"";
/// As with the unit, `restart` sends SIGTERM to a node that still runs.
const SYSTEMCTL: &str = r#"
runs() { [ -f pid ] && grep -qs '^State:.[^Z]' /proc/"$(cat pid)"/task/*/status; }
case $1 in
kill) runs && kill -s "${2#--signal=}" "$(cat pid)" ;;
is-active) runs ;;
restart)
    ! runs || kill "$(cat pid)"
    while runs; do sleep 0.05; done
    cortado-node --config etc/node.toml --data data </dev/null >>log 2>&1 &
    echo $! >pid ;;
esac"#;

/// The folder of a host. Dropping it ends its node.
struct Host(PathBuf);

impl Host {
    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).unwrap_or_default()
    }

    fn process(&self) -> Option<ProcessId> {
        ProcessId::of(self.read("pid").trim().parse().ok()?).filter(ProcessId::is_running)
    }

    /// Installs a node's folder as release 0.3.0 has made it for `--published-http`, with a setting of the operator.
    fn install(root: &Path, number: u16) -> Self {
        let (host, cluster) = (Self(root.join(format!("host-{number}"))), root.join("c"));
        let (node, authority) = (format!("node-{number}"), cluster.join("authority"));
        let (folder, etc) = (cluster.join(&node), host.0.join("etc"));
        let authority = Authority::load(&authority.join("peer.pem"), &authority.join("peer.key"));
        let nameless = authority.unwrap().issue_node(node.parse().unwrap(), &[], &[]).unwrap();
        nameless.save(&folder.join("node.pem"), &folder.join("node.key")).unwrap();
        fs::create_dir_all(&etc).unwrap();
        for file in ["node.toml", "node.pem", "node.key", "peer-ca.pem", "client-ca.pem"] {
            fs::copy(folder.join(file), etc.join(file)).unwrap();
        }
        // All hosts are one here, so each node has its own address and HTTP port.
        let (text, port) = (host.read("etc/node.toml"), 8000 + number);
        let text = text.split_once('\n').unwrap().1.replace("7403", &port.to_string());
        let text = text.replace("bind = \"::\"", &format!("bind = \"fd00::{number}\""));
        let published = format!(
            "http_bind = '::'\nhttp_readers = 'everyone'\nhttp_advertise = '[fd00::1]:{port}'"
        );
        let own = "http_hosts = ['meter.test'] # mine";
        fs::write(etc.join("node.toml"), format!("{own}\n{published}\n{text}")).unwrap();
        host
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        let _ = self.process().map(|process| process.signal(Signal::KILL));
    }
}

#[test]
fn all_hosts_restart_together_with_renewed_files() {
    in_own_network("hosts::systemd::all_hosts_restart_together_with_renewed_files", || {
        let addresses = ["fd00::1", "fd00::2", "fd00::3"];
        addresses.iter().for_each(|address| add_address(address));
        let folder = tempfile::tempdir().unwrap();
        let (root, cluster) = (folder.path(), folder.path().join("c"));
        let init = ["init", "--dir", &path_text(&cluster), "--hosts", &addresses.join(",")];
        Cortado::new(&init).args(&["--timing", "shared"]).run().ok();
        let hosts = [1, 2, 3].map(|number| Host::install(root, number));
        for (name, script) in [("ssh", SSH), ("systemctl", SYSTEMCTL)] {
            fs::write(root.join(name), format!("#!/bin/sh\n{script}\n")).unwrap();
            fs::set_permissions(root.join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        let (programs, path) = (program().with_file_name(""), std::env::var("PATH").unwrap());
        let path = format!("{}:{}:{path}", root.display(), programs.display());
        let restart = || {
            let script = repository().join("deploy/systemd/restart.sh");
            let script = Cortado::of(&script, &[&path_text(&cluster)]).env("SSH", root.join("ssh"));
            let script =
                hosts.iter().fold(script, |script, host| script.args(&[&path_text(&host.0)]));
            script.env("PATH", &path).env("ETC", "etc").env("DATA", "data").run()
        };
        let processes = || hosts.each_ref().map(|host| host.process().unwrap());
        let sql = |statement: &str| Cortado::at(&cluster, &["sql", statement]).run().ok().stdout;

        restart().ok();
        let (settings, certificate) =
            (hosts[1].read("etc/node.toml"), hosts[1].read("etc/node.pem"));
        assert!(settings.contains("# mine") && !settings.contains("everyone"), "{settings}");
        assert_eq!(fs::read_to_string(cluster.join("node-2/node.pem")).unwrap(), certificate);
        let key = hosts[1].0.join("etc/node.key").metadata().unwrap();
        assert_eq!(key.permissions().mode() & 0o777, 0o600);
        sql("CREATE TABLE t AS SELECT 7 AS n");
        let token = Cortado::at(&cluster, &["init", "token", "me", "--role", "reader"]).run().ok();

        let (before, file) = (processes(), hosts[1].0.join("etc/node.toml"));
        fs::write(&file, format!("slots = 65\n{settings}")).unwrap();
        let _ = restart().exits(1, &["slots = 65", "no node was stopped"]);
        assert_eq!(processes(), before);
        fs::write(&file, &settings).unwrap();

        assert!(before[2].signal(Signal::STOP));
        restart().ok();
        assert!(before.iter().all(|process| !process.is_running()));
        assert!(hosts.iter().all(|host| !host.read("log").contains("handed over and left")));
        assert_eq!(
            (hosts[1].read("etc/node.toml"), hosts[1].read("etc/node.pem")),
            (settings, certificate)
        );
        assert_eq!(sql("SELECT n FROM t"), "n\n7\n");
        let get = |token: &str| curl(&cluster, token, "https://meter.test:8002/api/v1/jobs").code;
        assert_eq!(get(token.stdout.trim()), Some(0));
    });
}

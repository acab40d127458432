//! A node that listens beyond its host has TLS, with the certificate that `cortado init` has made.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use tests::cluster::{Cortado, Finished, Postgres, path_text, wait_for};
use tests::kernel::{add_address, in_own_network};

use super::Node;

/// Gets a URL with a token. It trusts the authority in the folder of a cluster, and finds every name at `fd00::1`.
pub(super) fn curl(cluster: &Path, token: &str, url: &str) -> Finished {
    let options = ["--silent", "--fail", "--globoff", "--noproxy", "*", "--max-time", "10"];
    Cortado::of(Path::new("curl"), &options)
        .args(&["--cacert", &path_text(&cluster.join("ca.pem")), "--connect-to", "::[fd00::1]:"])
        .args(&["--header", &format!("Authorization: Bearer {token}"), url])
        .run()
}

#[test]
fn a_node_beyond_its_host_has_tls_unless_one_setting_says_otherwise() {
    let name = "hosts::tls::a_node_beyond_its_host_has_tls_unless_one_setting_says_otherwise";
    in_own_network(name, || {
        add_address("fd00::1");
        let root = tempfile::tempdir().unwrap();
        let (cluster, folder) = (root.path().join("c"), root.path().join("c/node-1"));
        let init = ["init", "--dir", &path_text(&cluster), "--hosts", "fd00::1"];
        let said = Cortado::new(&init).args(&["--http-hosts", "meter.test"]).run().ok().stdout;
        assert!(said.contains(&format!("--cacert {}/ca.pem", cluster.display())), "{said}");
        for folder in [&cluster, &folder] {
            assert_eq!(folder.metadata().unwrap().permissions().mode() & 0o777, 0o700);
        }
        let configure = |line: &str| {
            let text = std::fs::read_to_string(folder.join("node.toml")).unwrap();
            std::fs::write(folder.join("node.toml"), format!("{line}\n{text}")).unwrap();
        };
        configure("pg_port = 5432");
        let node = Node::start(&folder, "fd00::1");
        let token = Cortado::at(&cluster, &["init", "token", "me", "--role", "reader"]).run().ok();
        let token = token.stdout.trim();
        let answers = |url: &str| curl(&cluster, token, url).stdout.contains("cortado_");
        let logs_in = || Postgres::log_in("[fd00::1]:5432".parse().unwrap(), "me", token).is_ok();

        wait_for("metrics", 20, || answers("https://[fd00::1]:7403/metrics").then_some(()));
        assert!(answers("https://meter.test:7403/metrics"));
        assert!(!answers("http://[fd00::1]:7403/metrics") && !logs_in());

        drop(node);
        configure("http_plain_text = true");
        let _node = Node::start(&folder, "fd00::1");
        wait_for("plain text", 20, || answers("http://[fd00::1]:7403/metrics").then_some(()));
        wait_for("a login without TLS", 20, || logs_in().then_some(()));
    });
}

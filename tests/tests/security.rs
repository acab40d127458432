//! Programs without the right certificate are refused, and both sides say why.

use std::path::Path;

use cortado_protocol::rights::Role;
use cortado_transport::{Authority, Party, Profile};
use tests::cluster::{Cluster, Coffee, Cortado, Finished, Shape, path_text, wait_for};

/// A copy of the cluster's profile, which the test changes.
fn profile_copy(cluster: &Cluster, name: &str) -> std::path::PathBuf {
    let copy = cluster.path(name);
    std::fs::create_dir(&copy).unwrap();
    for file in ["profile.toml", "ca.pem", "client.pem", "client.key"] {
        std::fs::copy(cluster.dir().join(file), copy.join(file)).unwrap();
    }
    copy
}

fn nodes(profile: &Path) -> Finished {
    Cortado::new(&["--cluster", &path_text(profile), "--timeout", "3", "nodes"]).run()
}

#[test]
fn wrong_and_missing_certificates_are_refused_with_a_clear_error() {
    let cluster = Cluster::up(1);
    nodes(&profile_copy(&cluster, "right")).ok();

    // No certificate.
    let profile = profile_copy(&cluster, "missing");
    std::fs::remove_file(profile.join("client.pem")).unwrap();
    let _ = nodes(&profile).exits(2, &["client.pem"]);

    // A client of another cluster: its own program notices first.
    let profile = profile_copy(&cluster, "foreign");
    let foreign = Authority::generate("other", Party::Client).unwrap();
    let issued = foreign.issue_client("guest", Role::Admin).unwrap();
    issued.save(&profile.join("client.pem"), &profile.join("client.key")).unwrap();
    let _ = nodes(&profile).exits(2, &["certificate", "other"]);

    // A client with a forged cluster name: the node refuses it, and both sides say so.
    let profile = profile_copy(&cluster, "forged");
    let name = cluster.json(&["nodes"])["cluster"].as_str().unwrap().to_owned();
    let forged = Authority::generate(&name, Party::Client).unwrap();
    let issued = forged.issue_client("intruder", Role::Admin).unwrap();
    issued.save(&profile.join("client.pem"), &profile.join("client.key")).unwrap();
    let _ = nodes(&profile).exits(5, &["certificate"]);
    let log = || std::fs::read_to_string(cluster.dir().join("node-1/node.log")).unwrap();
    wait_for("the node to say whom it refused", 10, || log().contains("certificate").then_some(()));

    // A node's certificate is no client certificate.
    let profile = profile_copy(&cluster, "node");
    let node = cluster.dir().join("node-1");
    std::fs::copy(node.join("node.pem"), profile.join("client.pem")).unwrap();
    std::fs::copy(node.join("node.key"), profile.join("client.key")).unwrap();
    let refused = nodes(&profile);
    assert_ne!(refused.code, Some(0));
    assert!(refused.stderr.contains("certificate"), "{}", refused.stderr);

    // The profile has another cluster's authority: the client refuses the node.
    let profile = profile_copy(&cluster, "other-cluster");
    let other = Authority::generate("other", Party::Peer).unwrap();
    std::fs::write(profile.join("ca.pem"), other.certificate_pem()).unwrap();
    let refused = nodes(&profile).exits(5, &["certificate"]);
    assert!(refused.stdout.is_empty());

    // Other clients are still served.
    nodes(&profile_copy(&cluster, "still-right")).ok();
}

#[test]
fn a_revoked_node_loses_its_links_and_its_clients() {
    let cluster = Cluster::up(3);
    let (other, revoked) = (profile_copy(&cluster, "other"), cluster.address("node-1"));
    let ask = |profile: &Path| {
        Cortado::at(profile, &["nodes", "--connect", &revoked, "--timeout", "2"]).run()
    };
    cluster.cortado(&["revoke", &path_text(&cluster.dir().join("node-1/node.pem"))]).run().ok();
    for peer in ["node-2", "node-3"] {
        wait_for("the links to end", 30, || {
            (cluster.members_seen_by(peer)?["node-1"] == "down").then_some(())
        });
    }
    wait_for("another client to hear of it", 30, || {
        ask(&other).stderr.contains("was revoked").then_some(())
    });
    nodes(&other).ok();
    cluster.kill_together(&["node-2", "node-3"]);
    for profile in [cluster.dir(), other] {
        let _ = ask(&profile).exits(5, &["was revoked"]);
    }
}

/// Restarts one node after the other, as an operator does to make them read their files.
fn restart_all(cluster: &Cluster) {
    for node in cluster.nodes() {
        let name = node.name().to_string();
        cluster.local("stop").args(&[&name]).run().ok();
        cluster.start(&name);
        cluster.await_members();
        cluster.await_moves();
    }
}

/// Clients read these files meanwhile: they get the old text or the new one, never a part.
fn replace_file(path: &Path, text: &str) {
    let new = path.with_extension("new");
    std::fs::write(&new, text).unwrap();
    std::fs::rename(&new, path).unwrap();
}

#[test]
fn certificates_and_their_authorities_are_replaced_during_uploads() {
    let cluster = Cluster::up(3);
    let name = cluster.json(&["nodes"])["cluster"].as_str().unwrap().to_owned();
    let folders = cluster.nodes();
    let new = |role| Authority::generate(&name, role).unwrap();
    let (peers, clients) = (new(Party::Peer), new(Party::Client));
    // Every file with trusted authorities, and the authority to add.
    let mut trusted = vec![(cluster.dir().join("ca.pem"), peers.certificate_pem())];
    for node in &folders {
        trusted.push((node.path().join("peer-ca.pem"), peers.certificate_pem()));
        trusted.push((node.path().join("client-ca.pem"), clients.certificate_pem()));
    }
    let data = Coffee::new(Shape::MIDDLE);
    let replace = || {
        // First all nodes and clients accept both authorities.
        for (file, new) in &trusted {
            let old = std::fs::read_to_string(file).unwrap();
            replace_file(file, &format!("{old}{new}"));
        }
        restart_all(&cluster);
        // Then all use certificates of the new authorities.
        for node in &folders {
            let issued = peers.issue_node(node.name(), &[], &[]).unwrap();
            issued.save(&node.path().join("node.pem"), &node.path().join("node.key")).unwrap();
        }
        let issued = clients.issue_client("renewed", Role::Admin).unwrap();
        // The profile names both at once: no client has one of the old pair and one of the new.
        let mut profile = Profile::load(&cluster.dir()).unwrap();
        (profile.cert, profile.key) = ("renewed.pem".into(), "renewed.key".into());
        issued.save(&cluster.dir().join(&profile.cert), &cluster.dir().join(&profile.key)).unwrap();
        profile.save().unwrap();
        restart_all(&cluster);
        // In the end the old authorities are removed.
        for (file, new) in &trusted {
            replace_file(file, new);
        }
        restart_all(&cluster);
    };
    let before = profile_copy(&cluster, "before");
    data.uploads_during(&cluster, Shape::SLOW, replace);
    let _ = nodes(&before).exits(5, &["certificate"]);
}

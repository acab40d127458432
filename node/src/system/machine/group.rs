//! The control group that limits this process's memory, of version 2 or 1 (kernel documentation,
//! admin-guide/cgroup-v2 and cgroup-v1/memory; proc(5)).

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// A hierarchy of groups: where it is mounted, and the names of its files.
struct Hierarchy {
    /// Its controller as `/proc/self/cgroup` names it; version 2 has no name there.
    controller: &'static str,
    folder: &'static str,
    limit: &'static str,
    events: &'static str,
}

const HIERARCHIES: [Hierarchy; 2] = [
    Hierarchy {
        controller: "",
        folder: "sys/fs/cgroup",
        limit: "memory.max",
        events: "memory.events",
    },
    Hierarchy {
        controller: "memory",
        folder: "sys/fs/cgroup/memory",
        limit: "memory.limit_in_bytes",
        events: "memory.oom_control",
    },
];

/// The folders of this process's group and of those above it, the innermost first.
fn folders(root: &Path, hierarchy: &Hierarchy) -> Vec<PathBuf> {
    let top = root.join(hierarchy.folder);
    let groups = std::fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    // `4:memory:/system.slice/cortado.service`, or `0::/…` of version 2.
    let path = groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        controllers.split(',').any(|name| name == hierarchy.controller).then_some(path)
    });
    let path = path.unwrap_or_default().trim_start_matches('/');
    // In a container the path may be the host's, while the group itself is mounted at the top.
    let inner = Path::new(path).ancestors().filter(|path| !path.as_os_str().is_empty());
    let inner = inner.map(|path| top.join(path)).filter(|folder| folder.is_dir());
    let inner: Vec<_> = inner.collect();
    inner.into_iter().chain([top]).collect()
}

/// The lowest limit of this process's group and of those above it, in bytes.
pub(super) fn limit(root: &Path) -> Option<u64> {
    let limits = HIERARCHIES.iter().flat_map(|hierarchy| {
        // Without a limit, the file has "max" or a number beyond any machine.
        let read = |folder: PathBuf| std::fs::read_to_string(folder.join(hierarchy.limit)).ok();
        folders(root, hierarchy).into_iter().filter_map(read)
    });
    limits.filter_map(|text| text.trim().parse().ok()).min()
}

/// Whether the kernel ends all processes of this group when it ends one for lack of memory, as in Kubernetes.
/// Only version 2 can do that.
pub(crate) fn ends_as_a_group(root: &Path) -> bool {
    let [version_2, _] = &HIERARCHIES;
    let read = |folder: PathBuf| std::fs::read_to_string(folder.join("memory.oom.group")).ok();
    folders(root, version_2).into_iter().filter_map(read).any(|value| value.trim() == "1")
}

/// Longest time between two counts that can concern one process, in seconds. If a node stayed away for
/// longer, it was stopped on purpose, or other processes may have run out of memory meanwhile.
const TELLS_FOR: u64 = 120;

/// The number of processes that the kernel has ended for lack of memory. Two counts show whether one
/// was ended between them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemoryKills {
    /// The id of the machine's boot: the counts start again with each boot.
    boot: String,
    /// Seconds since the boot.
    up: u64,
    /// The count of the whole machine.
    machine: u64,
    /// In this process's group: the group's inode, and the count.
    group: Option<(u64, u64)>,
}

impl MemoryKills {
    /// As of now.
    pub(crate) fn now() -> Self {
        Self::below(Path::new("/"))
    }

    fn below(root: &Path) -> Self {
        let read = |file: &str| std::fs::read_to_string(root.join(file)).unwrap_or_default();
        let in_group = |hierarchy: &Hierarchy| {
            let file = folders(root, hierarchy).first()?.join(hierarchy.events);
            let count = count(&std::fs::read_to_string(&file).ok()?)?;
            Some((std::fs::metadata(&file).ok()?.ino(), count))
        };
        Self {
            boot: read("proc/sys/kernel/random/boot_id").trim().to_owned(),
            up: seconds(&read("proc/uptime")),
            machine: count(&read("proc/vmstat")).unwrap_or_default(),
            group: HIERARCHIES.iter().find_map(in_group),
        }
    }

    /// Whether the kernel ended a process between `self` and `later`: one of the same group, or any
    /// one if the group has changed, as after the restart of a container.
    pub(crate) fn grew(&self, later: &Self) -> bool {
        match (self.group, later.group) {
            _ if self.boot != later.boot || self.up + TELLS_FOR < later.up => false,
            (Some((group, before)), Some((same, now))) if group == same => now > before,
            _ => later.machine > self.machine,
        }
    }
}

#[cfg(test)]
impl MemoryKills {
    /// This count on a machine that has run for this many seconds.
    pub(crate) fn of_machine(machine: u64, up: u64) -> Self {
        Self { machine, up, ..Self::default() }
    }
}

/// Parses `350735.47 234388.90`.
fn seconds(uptime: &str) -> u64 {
    let whole = uptime.split_once('.').map(|(whole, _)| whole.parse());
    whole.and_then(Result::ok).unwrap_or_default()
}

/// Parses `oom_kill 3` among other lines.
fn count(text: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix("oom_kill "))?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(root: &Path, file: &str, text: &str) {
        let path = root.join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    #[test]
    fn the_lowest_limit_from_the_own_group_upwards_counts() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        assert_eq!(limit(root), None);
        // A container with version 2 sees its group at the top.
        write(root, "proc/self/cgroup", "0::/\n");
        write(root, "sys/fs/cgroup/memory.max", "max\n");
        assert_eq!(limit(root), None);
        write(root, "sys/fs/cgroup/memory.max", "800\n");
        assert_eq!(limit(root), Some(800));
        // A service is further down, and a slice above it may have less.
        write(root, "proc/self/cgroup", "5:cpu:/x\n4:memory:/slice/service\n0::/slice/service\n");
        write(root, "sys/fs/cgroup/slice/service/memory.max", "700\n");
        assert_eq!(limit(root), Some(700));
        write(root, "sys/fs/cgroup/slice/memory.max", "600\n");
        assert_eq!(limit(root), Some(600));
        write(root, "sys/fs/cgroup/memory/slice/service/memory.limit_in_bytes", "500\n");
        assert_eq!(limit(root), Some(500));
        write(root, "sys/fs/cgroup/memory/other/memory.limit_in_bytes", "1\n");
        assert_eq!(limit(root), Some(500));
    }

    #[test]
    fn kills_are_those_of_the_own_group_while_it_is_the_same() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        let events = "sys/fs/cgroup/memory/a/memory.oom_control";
        write(root, "proc/self/cgroup", "4:memory:/a\n");
        write(root, "proc/sys/kernel/random/boot_id", "one\n");
        write(root, "proc/vmstat", "pgfault 7\noom_kill 3\n");
        write(root, events, "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n");
        let before = MemoryKills::below(root);
        write(root, "proc/vmstat", "oom_kill 4\n");
        assert!(!before.grew(&MemoryKills::below(root)), "it was a process of another group");
        write(root, events, "oom_kill 2\n");
        assert!(before.grew(&MemoryKills::below(root)));
        // Another group of the same name, as a container gets it when it is started again.
        std::fs::rename(root.join(events), root.join("aside")).unwrap();
        write(root, events, "oom_kill 0\n");
        assert!(before.grew(&MemoryKills::below(root)));
        write(root, "proc/vmstat", "oom_kill 3\n");
        assert!(!before.grew(&MemoryKills::below(root)));
        write(root, "proc/vmstat", "oom_kill 5\n");
        write(root, "proc/uptime", "120.99 7.00\n");
        assert!(before.grew(&MemoryKills::below(root)));
        write(root, "proc/uptime", "121.00 7.00\n");
        assert!(!before.grew(&MemoryKills::below(root)), "it was away for too long");
        write(root, "proc/uptime", "1.00 7.00\n");
        write(root, "proc/sys/kernel/random/boot_id", "two\n");
        write(root, "proc/vmstat", "oom_kill 9\n");
        assert!(!before.grew(&MemoryKills::below(root)), "the machine was started again");
    }
}

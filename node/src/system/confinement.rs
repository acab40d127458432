//! Limits the memory of the process that reads a dataset, so that a malicious file ends it and not the node.

use std::io;
use std::path::Path;

use rustix::process::{Resource, Rlimit, setrlimit};

use super::machine;

/// Most address space of the process, its program included.
const MEMORY: u64 = 1 << 30;
/// Where the kernel would end the node too, the process gets one of this many parts of the memory. Jobs
/// take half of it by default, several such processes run at once, and the node needs some for itself.
const PARTS: u64 = 8;

/// Most memory of the process, in bytes.
pub(crate) fn memory() -> u64 {
    memory_below(Path::new("/"), machine::memory())
}

/// `all` is the memory of the node and its processes together.
fn memory_below(root: &Path, all: Option<u64>) -> u64 {
    all.filter(|_| machine::ends_as_a_group(root)).map_or(MEMORY, |all| MEMORY.min(all / PARTS))
}

/// Puts this process under the limits.
pub(crate) fn enter() -> io::Result<()> {
    let limit = |bytes| Rlimit { current: Some(bytes), maximum: Some(bytes) };
    setrlimit(Resource::As, limit(MEMORY))?;
    // Unlike the address space, this does not count the program, which the node has loaded anyway.
    setrlimit(Resource::Data, limit(memory()))?;
    // If memory runs out all the same, the kernel has to end this process and not the node.
    std::fs::write("/proc/self/oom_score_adj", "1000")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_gets_a_part_of_a_group_that_ends_as_a_whole() {
        let root = tempfile::tempdir().unwrap();
        let write = |file: &str, text: &str| {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let mib = |all: u64| memory_below(root.path(), Some(all << 20)) >> 20;
        assert_eq!(mib(2048), 1024, "without groups of version 2");
        // A container sees its group at the top.
        write("proc/self/cgroup", "0::/\n");
        write("sys/fs/cgroup/memory.oom.group", "1\n");
        assert_eq!((mib(2048), mib(65_536)), (256, 1024));
        write("sys/fs/cgroup/memory.oom.group", "0\n");
        assert_eq!(mib(2048), 1024, "the kernel ends only the process");
        write("proc/self/cgroup", "0::/slice/service\n");
        write("sys/fs/cgroup/slice/memory.oom.group", "1\n");
        assert_eq!(mib(2048), 256);
    }
}

//! Memory, processors and disks that this process may use.

use std::io;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

mod group;

pub(crate) use group::MemoryKills;
pub(crate) use group::ends_as_a_group;

/// Enough for the segments that the log keeps open, and for all sockets but HTTP connections.
pub(crate) const RESERVED_FILES: u16 = 512;

/// Memory that this process may use, in bytes: the machine's, or its control group's if that is
/// less. `None` if neither can be read.
pub(crate) fn memory() -> Option<u64> {
    memory_below(Path::new("/"))
}

/// Resident memory of this process, in bytes; `None` if the system does not say (proc(5)).
pub(crate) fn resident() -> Option<u64> {
    let pages = std::fs::read_to_string("/proc/self/statm").ok()?;
    let pages: u64 = pages.split_whitespace().nth(1)?.parse().ok()?;
    Some(pages.saturating_mul(rustix::param::page_size() as u64))
}

/// Processors that this process may use.
pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// How many files this process may have open.
pub(crate) fn most_files() -> u64 {
    // Without a limit: as many as there are numbers.
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Raises the soft limit of open files to the hard one, and makes room for some hundred of them. Call it
/// before the process has a second thread.
///
/// Linux doubles a process's table of files when it is full. With several threads, each doubling waits for an RCU
/// grace period (`expand_fdtable` in fs/file.c): about 7 ms in which no file or socket can be opened.
pub(crate) fn reserve_files() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    // If this fails, HTTP takes fewer connections.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    // The table never shrinks. If this fails, it grows later.
    let _ = rustix::io::fcntl_dupfd_cloexec(io::stderr(), i32::from(RESERVED_FILES) - 1);
}

/// The system's metrics of this process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Process {
    /// Its processor time.
    pub(crate) cpu: Duration,
    /// Its resident memory, in bytes.
    pub(crate) resident: u64,
    /// Its open files.
    pub(crate) files: u64,
    /// How many it may open.
    pub(crate) most_files: u64,
    /// Its threads.
    pub(crate) threads: u64,
    /// When it was started, since the Unix epoch; to a hundredth of a second.
    pub(crate) started: Duration,
}

impl Process {
    /// As of now; `None` if the system does not say (proc(5)).
    pub(crate) fn now() -> Option<Self> {
        let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
        // The name, in parentheses, may have spaces.
        let fields: Vec<u64> = stat
            .rsplit_once(')')?
            .1
            .split_whitespace()
            .skip(1)
            .map(|field| field.parse().unwrap_or_default())
            .collect();
        let ticks = fields.get(10)? + fields.get(11)?;
        let per_second = rustix::param::clock_ticks_per_second().max(1);
        let since_boot = Duration::from_millis(fields.get(18)?.saturating_mul(1000) / per_second);
        let page = rustix::param::page_size() as u64;
        Some(Self {
            cpu: Duration::from_millis(ticks.saturating_mul(1000) / per_second),
            resident: fields.get(20)?.saturating_mul(page),
            files: std::fs::read_dir("/proc/self/fd").ok()?.count() as u64,
            most_files: most_files(),
            threads: *fields.get(16)?,
            // Computed once: the kernel corrects the time of the boot with its clock, and the process
            // must not appear to have been started again.
            started: *STARTED.get_or_init(|| booted().unwrap_or_default() + since_boot),
        })
    }
}

/// When this process was started.
static STARTED: OnceLock<Duration> = OnceLock::new();

/// When the machine was started, since the Unix epoch (proc(5)).
fn booted() -> Option<Duration> {
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let seconds = stat.lines().find_map(|line| line.strip_prefix("btime "))?;
    Some(Duration::from_secs(seconds.trim().parse().ok()?))
}

fn memory_below(root: &Path) -> Option<u64> {
    let machine = std::fs::read_to_string(root.join("proc/meminfo")).ok();
    let machine = machine.and_then(|text| total(&text));
    machine.into_iter().chain(group::limit(root)).min()
}

/// Parses `MemTotal:       24689764 kB`.
fn total(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_counts() {
        let root = tempfile::tempdir().unwrap();
        assert_eq!(memory_below(root.path()), None);
        let write = |file: &str, text: &str| {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        write("proc/meminfo", "MemTotal:        2097152 kB\nMemFree: 1 kB\n");
        assert_eq!(memory_below(root.path()), Some(2 << 30));
        write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
        assert_eq!(memory_below(root.path()), Some(2 << 30));
        write("sys/fs/cgroup/memory.max", "314572800\n");
        assert_eq!(memory_below(root.path()), Some(300 << 20));
    }

    #[test]
    fn the_table_of_files_stays_large_after_files_were_reserved() {
        reserve_files();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let size = status.lines().find_map(|line| line.strip_prefix("FDSize:")).unwrap();
        assert!(size.trim().parse::<u32>().unwrap() >= u32::from(RESERVED_FILES), "{size}");
    }

    #[test]
    fn this_machine_says_how_much_it_has() {
        assert!(memory().is_some_and(|bytes| bytes > 64 << 20));
        let process = Process::now().unwrap();
        assert!(process.resident > 1 << 20 && process.resident < 1 << 40);
        assert!(process.files > 2 && process.threads >= 1);
        assert!(process.most_files >= process.files);
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
        let age = now.saturating_sub(process.started);
        // A test may run for a while, and the time of the boot is rounded.
        assert!(age < Duration::from_secs(3600), "started {:?}, now {now:?}", process.started);
        assert!(process.started < now + Duration::from_secs(2));
    }
}

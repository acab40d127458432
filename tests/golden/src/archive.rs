//! The archives of `tests/releases/`: data folders that released programs wrote.

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use lzma_rust2::XzReader;

/// Unpacks an archive, such as `6ca0030/data-killed`, into a folder. The files get the present time, because a node
/// deletes datasets whose files are a day old.
///
/// # Errors
/// If the archive is missing or damaged, or `tar` fails.
pub fn unpack(name: &str, folder: &Path) -> io::Result<()> {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../releases/{name}.tar.xz"));
    // Every system has tar, but a small one lacks xz.
    let mut bytes = Vec::new();
    XzReader::new(BufReader::new(File::open(archive)?), false).read_to_end(&mut bytes)?;
    let mut tar = Command::new("tar")
        .args(["--extract", "--touch", "--no-same-owner", "--ignore-zeros", "--file=-"])
        .current_dir(folder)
        .stdin(Stdio::piped())
        .spawn()?;
    let written = tar.stdin.take().expect("the input is a pipe").write_all(&bytes);
    match tar.wait()? {
        status if status.success() => written,
        status => Err(io::Error::other(format!("tar can't unpack {name}: {status}"))),
    }
}

//! The revoked certificates that a client knows. Nodes send them with their view of the cluster, and the profile
//! keeps them, one fingerprint a line. So a client refuses a revoked node also when no other node answers.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use cortado_protocol::frame;
use cortado_transport::Register;

use crate::Error;

/// The name of the file in a profile's folder.
pub(crate) const FILE: &str = "revoked";

/// The file of a profile, and the register that its connections use.
pub(super) struct Revocations {
    file: PathBuf,
    register: Register,
}

impl Revocations {
    /// Bars the certificates that a profile lists.
    pub(super) fn load(profile: &Path, register: &Register) -> Result<Self, Error> {
        let file = profile.join(FILE);
        let text = match fs::read_to_string(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            read => read.map_err(|source| Error::io("read", &file, source))?,
        };
        // Nodes send a fingerprint again whose line was cut off.
        register.bar(text.lines().filter_map(|line| u64::from_str_radix(line, 16).ok()));
        Ok(Self { file, register: register.clone() })
    }

    /// Bars the certificates in the tail of a node's view; returns whether any is new.
    pub(super) fn learn(&self, tail: &[u8]) -> bool {
        let mut new: Vec<u64> = frame::from_postcard(tail).unwrap_or_default();
        new.retain(|fingerprint| !self.has(*fingerprint));
        if !new.is_empty() {
            self.add(&new);
        }
        !new.is_empty()
    }

    pub(super) fn has(&self, fingerprint: u64) -> bool {
        self.register.is_barred(fingerprint)
    }

    /// Bars these certificates, and appends them to the file, which other processes may do, too.
    pub(super) fn add(&self, fingerprints: &[u64]) {
        self.register.bar(fingerprints.iter().copied());
        let lines: String =
            fingerprints.iter().map(|fingerprint| format!("{fingerprint:016x}\n")).collect();
        let file = File::options().append(true).create(true).open(&self.file);
        if let Err(error) = file.and_then(|mut file| file.write_all(lines.as_bytes())) {
            // A read-only profile learns them anew in each process.
            tracing::debug!(%error, "the profile can't keep revocations");
        }
    }
}

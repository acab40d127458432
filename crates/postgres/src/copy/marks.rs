//! The bytes that have a meaning in the formats of `COPY`.

/// How the binary format begins: a signature, flags, and the length of an extension.
pub(crate) const BINARY_HEAD: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
pub(crate) const BINARY_END: &[u8] = b"\xff\xff";
/// The line that may end the other formats.
pub(super) const END: &[u8] = b"\\.";
/// The letters behind a backslash, and what they stand for.
pub(super) const ESCAPES: [(u8, u8); 7] =
    [(b'b', 8), (b't', 9), (b'n', 10), (b'v', 11), (b'f', 12), (b'r', 13), (b'\\', b'\\')];

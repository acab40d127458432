//! Gets every key of a listing past `object_store` unchanged.
//!
//! S3 allows any text as a key. `object_store` fails a whole listing for one key that is no path, such as `a//b`, and
//! trims others. So it sees the keys of a listing in hexadecimal.

use data_encoding::HEXLOWER;

/// A listing in XML, with each key in hexadecimal.
pub(crate) fn encode_all(listing: &str) -> String {
    let (mut encoded, mut rest) = (String::new(), listing);
    while let Some((before, from_key)) = rest.split_once("<Key>")
        && let Some((key, behind)) = from_key.split_once("</Key>")
    {
        // XML can't hold every character. Such a key stays as the service wrote it.
        let key = quick_xml::escape::unescape(key).unwrap_or(key.into());
        encoded.extend([before, "<Key>", &HEXLOWER.encode(key.as_bytes()), "</Key>"]);
        rest = behind;
    }
    encoded + rest
}

/// A key of [`encode_all`].
pub(crate) fn decode(key: &str) -> Option<String> {
    String::from_utf8(HEXLOWER.decode(key.as_bytes()).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_come_through_as_they_are() {
        let listing =
            "<KeyCount>2</KeyCount><Key>/a//../é </Key><Size>1</Size><Key>&lt;&amp;&#x1;</Key>";
        let encoded = encode_all(listing);
        let parts = Vec::from_iter(encoded.split("<Key>").flat_map(|part| part.split("</Key>")));
        assert_eq!([parts[0], parts[2]], ["<KeyCount>2</KeyCount>", "<Size>1</Size>"]);
        assert_eq!([parts[1], parts[3]].map(|key| decode(key).unwrap()), ["/a//../é ", "<&\u{1}"]);
    }
}

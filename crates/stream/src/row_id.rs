//! Ids that consist of several keys: those of rows, and the compound ids of events.

/// The start of an id, and behind it the keys with slashes between them.
pub fn with_keys(mut id: String, keys: &[impl AsRef<str>]) -> String {
    for (number, key) in (1..).zip(keys) {
        push_segment(&mut id, key.as_ref(), number == keys.len());
    }
    id
}

/// Appends one of the keys of an id. Different keys give different ids: in all keys but the last one, a slash is
/// written `%2F`, and a percent sign `%25` where it could be taken for the start of these two.
pub(crate) fn push_segment(id: &mut String, key: &str, is_last: bool) {
    if is_last {
        return id.push_str(key);
    }
    if !key.bytes().any(|byte| matches!(byte, b'/' | b'%')) {
        return id.extend([key, "/"]);
    }
    for (at, character) in key.char_indices() {
        match character {
            '/' => id.push_str("%2F"),
            '%' if key[at..].starts_with("%2F") || key[at..].starts_with("%25") => {
                id.push_str("%25")
            }
            other => id.push(other),
        }
    }
    id.push('/');
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn id(keys: &[impl AsRef<str>]) -> String {
        with_keys("m/".to_owned(), keys)
    }

    #[test]
    fn only_keys_that_could_collide_are_escaped() {
        assert_eq!(id(&["/shop", "a/b"]), "m/%2Fshop/a/b");
        assert_eq!(id(&["/shop/a", "b"]), "m/%2Fshop%2Fa/b");
        assert_eq!(id(&["5%", "/shop"]), "m/5%//shop");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn the_keys_can_be_read_back_from_an_id(first in "[/%25F]{0,8}", second in "[/%25F]{0,4}") {
            let id = id(&[&first, &second]);
            let (escaped, last) = id["m/".len()..].split_once('/').unwrap();
            let pieces: Vec<_> = escaped.split("%25").map(|piece| piece.replace("%2F", "/")).collect();
            prop_assert_eq!((pieces.join("%"), last), (first, second.as_str()));
        }
    }
}

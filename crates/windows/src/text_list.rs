//! The ids of events for a row: a list of texts that takes two pieces of memory, however many they are.

use serde::{Deserialize, Serialize};

/// Most events that a row lists by id. Of further ones a list keeps only that they are there.
pub(crate) const IDS: usize = 10_000;

/// A list of ids, stored as one text and their lengths. `T` owns or borrows the texts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TextList<T = String> {
    /// All texts, one behind the other.
    all: T,
    /// Their lengths, in bytes.
    lengths: Vec<u32>,
}

impl TextList {
    pub(crate) fn push(&mut self, text: &str) {
        let text = if self.lengths.len() < IDS { text } else { "" };
        self.all.push_str(text);
        self.lengths.push(text.len() as u32);
    }

    pub(crate) fn of<'t>(texts: impl Iterator<Item = &'t str> + Clone) -> Self {
        let all = String::with_capacity(texts.clone().take(IDS).map(str::len).sum());
        let mut list = Self { all, lengths: Vec::with_capacity(texts.size_hint().0) };
        texts.for_each(|text| list.push(text));
        list
    }
}

impl<'t> TextList<&'t str> {
    /// Lists come from peers: a text that is not there as a whole is empty.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &'t str> + Clone {
        self.lengths.iter().scan(self.all, |rest, length| {
            let text;
            (text, *rest) = rest.split_at_checked(*length as usize).unwrap_or_default();
            Some(text)
        })
    }
}

/// The number of ids in some lists, and the ids in the order of their bytes if a row lists so many.
pub(crate) fn listed<'l, 't: 'l>(
    lists: impl Iterator<Item = &'l TextList<&'t str>> + Clone,
) -> (usize, Option<Vec<&'t str>>) {
    let count = lists.clone().map(|list| list.lengths.len()).sum();
    let ids = (count <= IDS).then(|| {
        let mut ids: Vec<_> = lists.flat_map(TextList::texts).collect();
        ids.sort_unstable();
        ids
    });
    (count, ids)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn borrowed(list: &TextList) -> TextList<&str> {
        TextList { all: &list.all, lengths: list.lengths.clone() }
    }

    #[test]
    fn lists_are_joined_and_sorted_and_a_long_one_is_only_counted() {
        let mut first = TextList::of(["ü", "b", "", "a"].into_iter());
        assert_eq!(listed([&borrowed(&first)].into_iter()), (4, Some(vec!["", "a", "b", "ü"])));
        (0..2 * IDS).for_each(|_| first.push("id"));
        assert_eq!(listed([&borrowed(&first)].into_iter()), (2 * IDS + 4, None));
        assert!(first.all.len() <= 2 * IDS);
    }

    #[test]
    fn lengths_that_do_not_fit_the_texts_give_empty_ones() {
        let list = TextList { all: "aü", lengths: vec![1, 1, 9] };
        assert_eq!(listed([&list].into_iter()), (3, Some(vec!["", "", "a"])));
    }
}

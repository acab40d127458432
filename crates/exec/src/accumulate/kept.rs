//! One value for each group, out of all that it has: the least, the greatest, the first, the last.

use cortado_types::ColumnType;
use cortado_types::wire::Cell;

/// A number or a text for each group.
pub(super) struct Kept {
    pub(super) is_bytes: bool,
    pub(super) numbers: Vec<i128>,
    texts: Vec<Box<[u8]>>,
    /// Bytes of all texts.
    text_bytes: usize,
}

impl Kept {
    pub(super) fn new(ty: ColumnType) -> Self {
        Self { is_bytes: ty.ty.is_bytes(), numbers: Vec::new(), texts: Vec::new(), text_bytes: 0 }
    }

    pub(super) fn bytes(&self) -> usize {
        self.numbers.capacity() * size_of::<i128>()
            + self.texts.capacity() * size_of::<Box<[u8]>>()
            + self.text_bytes
    }

    pub(super) fn resize(&mut self, groups: usize) {
        if self.is_bytes {
            self.texts.resize(groups, Box::default());
        } else {
            self.numbers.resize(groups, 0);
        }
    }

    pub(super) fn get(&self, group: usize) -> Cell<'_> {
        if self.is_bytes {
            Cell::Text(&self.texts[group])
        } else {
            Cell::Number(self.numbers[group])
        }
    }

    pub(super) fn set(&mut self, group: usize, value: Cell<'_>) {
        match value {
            Cell::Number(number) => self.numbers[group] = number,
            Cell::Text(text) => {
                self.text_bytes += text.len();
                self.text_bytes -= self.texts[group].len();
                self.texts[group] = text.into();
            }
        }
    }
}

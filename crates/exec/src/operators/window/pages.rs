//! Sorted rows that can be read by their numbers, from memory or from scratch files.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::{Rc, Weak};

use cortado_types::Field;
use cortado_types::wire::DeltaError;

use crate::chunk::{Chunk, Spooled};
use crate::error::FinalError;
use crate::spill::Space;

/// Consecutive rows.
#[derive(Default)]
pub(super) struct Page {
    /// The number of the first one.
    start: usize,
    pub(super) chunk: Chunk,
}

impl Page {
    pub(super) fn rows(&self) -> Range<usize> {
        self.start..self.start + self.chunk.rows
    }
}

/// The first pages stay as they are, and the others are spooled. A spooled page is decoded once for all cursors that
/// are in it.
pub(super) struct Pages<'p> {
    fields: &'p [Field],
    space: &'p Space<'p>,
    rows: Range<usize>,
    resident: Vec<Rc<Page>>,
    resident_bytes: usize,
    spooled: Spooled,
    /// The first row of each spooled page, and the page while it is in use.
    decoded: Vec<(usize, RefCell<Weak<Page>>)>,
}

impl<'p> Pages<'p> {
    /// For the rows from this number on.
    pub(super) fn new(fields: &'p [Field], start: usize, space: &'p Space<'p>) -> Self {
        Self {
            fields,
            space,
            rows: start..start,
            resident: Vec::new(),
            resident_bytes: 0,
            spooled: Spooled::default(),
            decoded: Vec::new(),
        }
    }

    pub(super) fn rows(&self) -> Range<usize> {
        self.rows.clone()
    }

    /// Appends rows that take so many bytes.
    pub(super) fn push(&mut self, bytes: usize, chunk: Chunk) -> Result<(), FinalError> {
        if chunk.rows == 0 {
            return Ok(());
        }
        let mut start = self.rows.end;
        self.rows.end += chunk.rows;
        if self.resident_bytes <= self.space.working() / 8 {
            self.resident_bytes += bytes;
            self.resident.push(Rc::new(Page { start, chunk }));
            return Ok(());
        }
        self.spooled.push(&chunk, self.space)?;
        for (rows, _) in &self.spooled.chunks[self.decoded.len()..] {
            self.decoded.push((start, RefCell::default()));
            start += *rows as usize;
        }
        Ok(())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Result<Rc<Page>, FinalError>> {
        let resident = self.resident.iter().map(|page| page.start);
        resident.chain(self.decoded.iter().map(|(start, _)| *start)).map(|row| self.page_of(row))
    }

    fn page_of(&self, row: usize) -> Result<Rc<Page>, FinalError> {
        self.space.between()?;
        let Some(at) = self.decoded.partition_point(|(start, _)| *start <= row).checked_sub(1)
        else {
            let at = self.resident.partition_point(|page| page.rows().end <= row);
            return Ok(Rc::clone(self.resident.get(at).ok_or(DeltaError::Truncated)?));
        };
        let (start, shared) = &self.decoded[at];
        if let Some(page) = shared.borrow().upgrade() {
            return Ok(page);
        }
        let page = Rc::new(Page { start: *start, chunk: self.spooled.get(at, self.fields)? });
        shared.replace(Rc::downgrade(&page));
        Ok(page)
    }
}

/// Reads rows that are near each other. It keeps its last two pages, so it can go to and fro at their border.
#[derive(Default)]
pub(super) struct Cursor([Rc<Page>; 2]);

impl Cursor {
    /// The page with the row of this number, and the row's place in it.
    #[inline]
    pub(super) fn seek(
        &mut self,
        pages: &Pages<'_>,
        row: usize,
    ) -> Result<(&Chunk, usize), FinalError> {
        if !self.0[0].rows().contains(&row) {
            self.0.swap(0, 1);
            if !self.0[0].rows().contains(&row) {
                self.0[0] = pages.page_of(row)?;
            }
        }
        Ok((&self.0[0].chunk, row - self.0[0].start))
    }
}

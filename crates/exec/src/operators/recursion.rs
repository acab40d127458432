//! The rounds of `WITH RECURSIVE`. One task computes them all.

use std::rc::Rc;

use cortado_logical::{JoinKind, Side};
use cortado_types::budget::mebi;
use cortado_types::{Field, SqlState, rows_where};
use hashbrown::HashSet;

use super::join::{HashJoin, Input};
use crate::chunk::{Builder, COPY_BYTES, Chunk, Emit, Feed, Spooled, Vector};
use crate::error::FinalError;
use crate::spill::Space;

/// Most steps that add rows.
const ROUNDS: i64 = 100_000;
/// Most bytes of all rows, as a [`Builder`] counts them. That does not depend on their chunks.
const BYTES: usize = 1 << 30;
/// About what a hash set needs for a row, beside its bytes.
const ENTRY_BYTES: usize = 96;

/// Emits the rows of the start, or those that the step makes of the last round.
pub type Round<'r> = &'r dyn Fn(Option<Spooled>, Emit<'_>) -> Result<(), FinalError>;

/// See [`cortado_logical::Recursion`].
#[derive(Debug)]
pub struct Rounds {
    pub number: usize,
    pub name: String,
    pub(crate) is_distinct: bool,
}

impl Rounds {
    /// Emits the rows of all rounds. The last of the fields is the number of the round.
    pub fn run(
        &self,
        fields: &[Field],
        make: Round<'_>,
        (memory, space): (usize, &Space<'_>),
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let own = &fields[..fields.len() - 1];
        let mut seen = self.is_distinct.then(|| Seen::new(own, memory / 2));
        let (mut all, mut previous, mut bytes) = (Builder::new(fields), None, 0);
        for round in 0..=ROUNDS + 1 {
            space.between()?;
            let mut added = Spooled::default();
            let mut add = |chunk: Chunk| {
                let at_once = chunk.rows_within(COPY_BYTES);
                chunk.emit_by(at_once, &mut |mut chunk| {
                    added.push(&chunk, space)?;
                    chunk.vectors.push(Rc::new(Vector::numbers(vec![round; chunk.rows])));
                    let before = all.bytes();
                    all.append(&chunk);
                    bytes += all.bytes() - before;
                    if bytes > BYTES {
                        return Err(self.endless(&format!("{} of rows", mebi(BYTES))));
                    }
                    all.emit_full(emit)
                })
            };
            match &mut seen {
                Some(seen) => {
                    seen.only_new(&mut |emit| make(previous.take(), emit), space, &mut add)?
                }
                None => make(previous.take(), &mut add)?,
            }
            if round > 0 && added.rows() == 0 {
                return all.emit_rest(emit);
            }
            previous = Some(added);
        }
        Err(self.endless(&format!("{ROUNDS} rounds")))
    }

    fn endless(&self, limit: &str) -> FinalError {
        FinalError::Rows(SqlState::LIMIT.with(format!(
            "the recursive query '{}' has not ended within its limit of {limit}; end it with a condition in its own \
             WHERE, or with UNION instead of UNION ALL if its rows repeat",
            self.name
        )))
    }
}

/// The rows of the earlier rounds: the first ones in memory, and the others spooled.
struct Seen {
    first: HashSet<Vec<u8>>,
    /// Bytes that `first` may still take.
    room: usize,
    others: Spooled,
    /// Leaves out the rows that are among the others.
    except: HashJoin,
    join_memory: usize,
}

impl Seen {
    fn new(fields: &[Field], memory: usize) -> Self {
        let all = Vec::from_iter(0..fields.len());
        let side =
            |kept| Input { fields: fields.to_vec(), keys: all.clone(), tested: Vec::new(), kept };
        let except = HashJoin {
            kind: JoinKind::Anti,
            left: side(all.clone()),
            right: side(Vec::new()),
            nulls_match: vec![true; fields.len()],
            conditions: None,
        };
        Self {
            first: HashSet::new(),
            room: memory,
            others: Spooled::default(),
            except,
            join_memory: memory,
        }
    }

    /// Emits and notes those rows of a round that no earlier one had.
    fn only_new(
        &mut self,
        round: Feed<'_>,
        space: &Space<'_>,
        emit: Emit<'_>,
    ) -> Result<(), FinalError> {
        let mut unsure = Spooled::default();
        round(&mut |chunk| {
            let mut beyond = Vec::new();
            let new = rows_where((0..chunk.rows).map(|row| {
                let mut bytes = Vec::new();
                chunk.put_row(row, &mut bytes);
                if self.first.contains(&bytes) {
                    return false;
                }
                self.room = self.room.saturating_sub(bytes.capacity() + ENTRY_BYTES);
                beyond.extend((self.room == 0).then_some(row as u32));
                self.room > 0 && self.first.insert(bytes)
            }));
            unsure.push(&chunk.gather(&beyond), space)?;
            emit(chunk.select(&new))
        })?;
        if unsure.rows() == 0 {
            return Ok(());
        }
        let mut new = Spooled::default();
        self.except.run(
            (Side::Left, &unsure),
            &mut |_, emit| self.others.emit(&self.except.right.fields, space, emit),
            (self.join_memory, space),
            &mut |chunk| new.push(&chunk, space).and_then(|()| emit(chunk)),
        )?;
        self.others.chunks.extend(new.chunks);
        Ok(())
    }
}

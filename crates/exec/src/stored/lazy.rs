//! A column of a block that is read, but whose rows are decoded only when they are wanted.

use std::rc::Rc;

use bytes::Bytes;
use cortado_types::Type;
use cortado_types::packed::SomeRows;
use cortado_types::wire::DeltaError;

use super::fixed_point;
use crate::chunk::{Encoded, Vector};

pub enum LazyVector {
    /// The bytes, the type, and the number of rows.
    Encoded(Bytes, Type, usize),
    Decoded(Rc<Vector>),
}

impl From<Vector> for LazyVector {
    fn from(vector: Vector) -> Self {
        Self::Decoded(vector.into())
    }
}

impl LazyVector {
    /// Its encoding, if that has the values of its type.
    pub(crate) fn encoded(&self) -> Option<Encoded<'_>> {
        let Self::Encoded(bytes, ty, count) = self else { return None };
        Encoded::read(bytes, *ty, *count).ok()
    }

    pub fn decode(&self, rows: SomeRows<'_>) -> Result<Rc<Vector>, DeltaError> {
        Ok(match self {
            Self::Decoded(all) => {
                rows.map_or_else(|| Rc::clone(all), |rows| all.gather(rows).into())
            }
            Self::Encoded(bytes, Type::Numeric(scale) | Type::Quotient(scale), count)
                if Vector::has_numbers(bytes) =>
            {
                let decimals = Encoded::read(bytes, Type::Decimal(*scale), *count)?.decode(rows)?;
                fixed_point::numerics(decimals, *scale, rows.map_or(*count, <[u32]>::len)).into()
            }
            Self::Encoded(bytes, ty, count) => {
                Encoded::read(bytes, *ty, *count)?.decode(rows)?.into()
            }
        })
    }
}

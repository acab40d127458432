//! Compiles numbers: literals, and conversions to floats.

use cortado_types::decimal::{self, MAX_DIGITS};
use cortado_types::number::Spelling;
use cortado_types::{MAX_SCALE, Numeric, Type, float};

use super::{Compiled, Compiler};
use crate::program::{NodeId, Op};

impl Compiler<'_> {
    /// Compiles a literal. It is exact. One with an exponent and more than 38 digits is a float, if a float has its digits.
    pub(super) fn number(&mut self, text: &str) -> Compiled {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, ""));
        let digits = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len() as i64);
        let digits = digits.saturating_sub(exponent.parse().unwrap_or(0)).max(0);
        let exact = match u8::try_from(digits) {
            Ok(scale) if scale <= MAX_SCALE => {
                let number = decimal::parse(text.as_bytes(), scale, MAX_DIGITS, Spelling::PLAIN);
                let bad = || format!("{text} is not a number of at most {MAX_DIGITS} digits");
                number.map(|number| (number, scale)).map_err(|_| bad())
            }
            _ => Err(format!("{text} has more than {MAX_SCALE} fractional digits")),
        };
        if exact.is_err()
            && self.program.is_corrected()
            && let Ok(number) = Numeric::parse(text.as_bytes())
            && (exponent.is_empty() || Numeric::of_float(number.to_float()) != Some(number))
        {
            let mut bytes = Vec::new();
            number.encode(&mut bytes);
            return Ok(self.program.bytes(&bytes, Type::Numeric(0)));
        }
        let (number, ty) = match exact {
            Ok((number, 0)) if i64::try_from(number).is_ok() => (number, Type::Int),
            Ok((number, scale)) => (number, Type::Decimal(scale)),
            Err(message) if exponent.is_empty() => return Err(message.into()),
            Err(_) => {
                let number = float::parse(text.as_bytes(), Spelling::PLAIN);
                let number = number.map_err(|_| format!("{text} is beyond the range of double"))?;
                (i128::from(number), Type::Float)
            }
        };
        Ok(self.program.apply(Op::Number(number), ty))
    }

    /// A number as the nearest float.
    pub(super) fn float(&mut self, node: NodeId) -> Compiled {
        let ty = self.ty(node);
        if ty.is_numeric() {
            return self.convert(node, Type::Float);
        }
        let Some(scale) = ty.scale() else {
            let message = format!("{ty:#} can't be turned into double; expected a number");
            return if ty == Type::Float { Ok(node) } else { Err(message.into()) };
        };
        if let Op::Number(number) = self.program.nodes[node].op
            && let Some(packed) = float::pack(float::nearest(number, scale))
        {
            return Ok(self.program.apply(Op::Number(i128::from(packed)), Type::Float));
        }
        Ok(self.node(Op::Float(node), Type::Float, false))
    }
}

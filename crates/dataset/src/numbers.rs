//! Recognises columns of numbers, and finds the type that holds all their digits.

pub(crate) mod shapes;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use cortado_engine::sql::FileTable;
use cortado_engine::{ColumnSchema, Type, unit};

use self::shapes::{MOST_SHAPES, is_address, is_round, shape};
use crate::Error;

/// A decimal separator, and what stands between thousands.
pub(crate) type Spelling = (u8, Option<char>);

/// How SQL and JSON write numbers.
pub(crate) const PLAIN: Spelling = (b'.', None);

/// Most digits of a decimal.
const DECIMAL_DIGITS: usize = 38;
/// A float holds so many digits of any number, and prints as at most so many.
const FLOAT_DIGITS: std::ops::RangeInclusive<usize> = 15..=17;
/// No amount has so many fractional digits.
const COMPUTED_SCALE: usize = 10;
/// With a plus before it, a whole number of so many digits is a phone number.
const PHONE_DIGITS: usize = 7;

/// The values of a column, each of which is a number in some spelling.
pub(crate) struct Numbers<'c> {
    /// A column that reads them.
    reader: &'c ColumnSchema,
    /// The greatest value of each [`shape`], and the greatest round one, without their units.
    pub(crate) examples: Vec<Vec<u8>>,
    pub(crate) units: BTreeSet<String>,
    /// Whether a value has no unit, and is not 0.
    has_bare: bool,
    /// Whether letters touch a whole number, as in `R5`.
    has_prefix: bool,
    /// Whether all values are IP addresses.
    are_addresses: bool,
    /// Whether all values end in three zeros.
    are_round: bool,
}

/// The digits of a number, as it would be written without an exponent.
struct Digits {
    whole: usize,
    fraction: usize,
    /// Without the zeros in front.
    significant: usize,
    has_exponent: bool,
}

impl Digits {
    fn is_computed(&self) -> bool {
        self.fraction >= COMPUTED_SCALE && FLOAT_DIGITS.contains(&self.significant)
    }

    fn of(number: &[u8], point: u8) -> Self {
        let mantissa = number.split(|byte| matches!(byte, b'e' | b'E')).next().unwrap_or(number);
        let digits = || mantissa.iter().filter(|byte| byte.is_ascii_digit());
        let behind = mantissa.iter().skip_while(|byte| **byte != point);
        let fraction = behind.filter(|byte| byte.is_ascii_digit()).count();
        let significant = digits().skip_while(|byte| **byte == b'0').count();
        let exponent = number.get(mantissa.len() + 1..).map(String::from_utf8_lossy);
        let shift = exponent.as_ref().map_or(0, |text| text.trim().parse().unwrap_or(i16::MAX));
        let scale = fraction as isize - isize::from(shift);
        let (whole, fraction) = (significant.saturating_add_signed(-scale), scale.max(0) as usize);
        Self { whole, fraction, significant, has_exponent: exponent.is_some() }
    }
}

/// A column that reads any number.
pub(crate) fn any_number() -> Result<ColumnSchema, Error> {
    let columns = vec![("number".to_owned(), "float64".into())];
    let table = FileTable { pattern: "*".to_owned(), columns, ..FileTable::default() };
    Ok(table.schema(&[0]).map_err(Error::BadInput)?.columns.remove(0))
}

impl<'c> Numbers<'c> {
    /// `None` if there are no values, or if one is no number. `said` is the unit that the options give the column.
    pub(crate) fn of<'v>(
        values: impl Iterator<Item = &'v [u8]> + Clone,
        reader: &'c ColumnSchema,
        (said, spellings): (Option<&str>, &[Spelling]),
    ) -> Option<Self> {
        let (examples, units, has_bare, has_prefix) = Default::default();
        let (are_addresses, are_round) =
            (values.clone().all(is_address), values.clone().all(is_round));
        let mut numbers =
            Self { reader, examples, units, has_bare, has_prefix, are_addresses, are_round };
        let mut greatest = BTreeMap::new();
        for value in values {
            if greatest.len() > MOST_SHAPES {
                return None;
            }
            let known = match greatest.entry((shape(value), is_round(value))) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => {
                    let number = numbers.without_unit(value, said);
                    spellings.iter().find_map(|spelling| numbers.read(&number, *spelling))?;
                    new.insert(value)
                }
            };
            *known = value.max(known);
        }
        numbers.examples =
            greatest.values().map(|example| numbers.without_unit(example, said)).collect();
        (1..=MOST_SHAPES).contains(&numbers.examples.len()).then_some(numbers)
    }

    fn without_unit(&mut self, value: &[u8], said: Option<&str>) -> Vec<u8> {
        let mut number = Vec::new();
        // Spreadsheets write zero as the currency and a dash.
        let with_zero: Vec<_> =
            value.iter().map(|byte| if *byte == b'-' { b'0' } else { *byte }).collect();
        let unit = said.or_else(|| unit::find(value)).or_else(|| unit::find(&with_zero));
        let Some(unit) = unit.filter(|unit| unit::remove(value, unit, &mut number)) else {
            self.has_bare |= value.iter().any(|byte| matches!(byte, b'1'..=b'9'));
            return value.to_vec();
        };
        self.has_prefix |= said.is_none() && value.iter().all(u8::is_ascii_alphanumeric);
        self.units.insert(unit.to_owned());
        number
    }

    fn read(&self, number: &[u8], (point, thousands): Spelling) -> Option<i128> {
        self.reader.number(number, point, thousands)
    }

    fn digits(&self, point: u8) -> impl Iterator<Item = Digits> {
        self.examples.iter().map(move |number| Digits::of(number, point))
    }

    /// Those of some spellings that read all values.
    pub(crate) fn fitting(&self, spellings: &[Spelling]) -> Vec<Spelling> {
        let fits = |spelling: &Spelling| {
            self.examples.iter().all(|number| self.read(number, *spelling).is_some())
        };
        spellings.iter().copied().filter(fits).collect()
    }

    /// Whether a value has both.
    pub(crate) fn have_point_and_comma(&self) -> bool {
        self.examples.iter().any(|example| example.contains(&b'.') && example.contains(&b','))
    }

    /// A value that has different meanings in two of these spellings, which both read all values.
    pub(crate) fn in_doubt(&self, spellings: &[Spelling]) -> Option<&[u8]> {
        let fitting = self.fitting(spellings);
        let differs = |number: &&Vec<u8>| {
            fitting.windows(2).any(|pair| self.read(number, pair[0]) != self.read(number, pair[1]))
        };
        self.examples.iter().find(differs).map(Vec::as_slice)
    }

    /// Whether the values have no unit, and mean in each of these spellings what they mean in SQL.
    pub(crate) fn mean_what_a_cast_reads(&self, spellings: &[Spelling]) -> bool {
        self.units.is_empty()
            && !self.fitting(&[PLAIN]).is_empty()
            && self.in_doubt(&[spellings, &[PLAIN]].concat()).is_none()
    }

    /// Whether the values only look like numbers: `007`, `+4930123456`, `R5`, addresses, or `555 123 456` all along.
    pub(crate) fn are_codes(&self) -> bool {
        let is_code = |number: &Vec<u8>| {
            let start =
                number.iter().position(|byte| byte.is_ascii_digit() || b".,".contains(byte));
            let digits = &number[start.unwrap_or(0)..];
            let is_long = digits.len() >= PHONE_DIGITS
                && digits.iter().all(|byte| byte.is_ascii_digit() || *byte == b' ');
            matches!(digits, [b'0', b'0'..=b'9', ..]) || (number.starts_with(b"+") && is_long)
        };
        let is_grouped = |number: &[u8], by: u8| {
            let groups = || number.split(|byte| *byte == by);
            groups().count() > 2 && groups().all(|group| group.len() == 3)
        };
        let all_grouped = |by: &u8| self.examples.iter().all(|number| is_grouped(number, *by));
        self.has_prefix
            || self.are_addresses
            || self.examples.iter().any(is_code)
            || (self.units.is_empty() && b" .".iter().any(all_grouped))
    }

    /// A value such as `12E3`, which may be a code. Programs write an exponent with a sign, or behind a point.
    pub(crate) fn may_be_code(&self) -> Option<&[u8]> {
        let has_letter = |number: &&Vec<u8>| {
            number.iter().all(u8::is_ascii_alphanumeric) && !number.iter().all(u8::is_ascii_digit)
        };
        self.examples.iter().find(has_letter).map(Vec::as_slice)
    }

    /// Whether values such as `1.250` look like whole amounts: they have a currency, stand beside numbers without a point, or
    /// all end in three zeros.
    pub(crate) fn look_whole(&self) -> bool {
        let has_currency = self.units.iter().any(|unit| !["%", "$", "£"].contains(&&**unit));
        has_currency || self.examples.iter().any(|number| !number.contains(&b'.')) || self.are_round
    }

    /// Whether the values are dollars or pounds without a point.
    pub(crate) fn are_whole_dollars_or_pounds(&self) -> bool {
        self.units.iter().any(|unit| unit == "$" || unit == "£")
            && !self.examples.concat().contains(&b'.')
    }

    /// Whether the values can be added: they have one unit at most, and percentages stand alone.
    pub(crate) fn add_up(&self) -> bool {
        self.units.len() <= 1 && !(self.has_bare && self.units.contains("%"))
    }

    /// Whether all values have the same number of fractional digits, and at least one.
    pub(crate) fn are_amounts(&self) -> bool {
        let scales = self.digits(b'.').map(|number| number.fraction);
        matches!(Vec::from_iter(BTreeSet::from_iter(scales))[..], [scale] if scale > 0)
    }

    /// Whether the values have no unit, and fractions of several lengths.
    pub(crate) fn differ_in_scale(&self, point: u8) -> bool {
        let scales = self.digits(point).map(|number| number.fraction);
        let scales = BTreeSet::from_iter(scales.filter(|scale| *scale > 0));
        self.units.is_empty() && scales.len() > 1
    }

    /// The most fractional digits of a value.
    pub(crate) fn scale(&self, point: u8) -> u8 {
        self.digits(point).map(|number| number.fraction).max().unwrap_or(0).min(DECIMAL_DIGITS)
            as u8
    }

    /// Whether one scale holds all values within 38 digits.
    pub(crate) fn fit_decimals(&self, point: u8) -> bool {
        let (whole, scale) = self
            .digits(point)
            .fold((0, 0), |most, number| (number.whole.max(most.0), number.fraction.max(most.1)));
        whole + scale <= DECIMAL_DIGITS
    }

    /// Whether a value has more digits than a float holds of any number.
    pub(crate) fn has_long(&self, point: u8) -> bool {
        self.digits(point).any(|number| number.significant > *FLOAT_DIGITS.start())
    }

    /// Whether the values are written as results write numbers: with one scale, or else with a long fraction as a `numeric`.
    pub(crate) fn are_plain(&self) -> bool {
        let digits = || self.digits(b'.');
        (BTreeSet::from_iter(digits().map(|number| number.fraction)).len() == 1
            || digits()
                .any(|number| number.fraction > 0 && number.significant > *FLOAT_DIGITS.start()))
            && self.units.is_empty()
            && self.examples.concat().iter().all(|byte| b"0123456789-.".contains(byte))
    }

    /// Whether a value has an exponent, or looks like a printed float. The next one may have more digits.
    pub(crate) fn may_widen(&self, point: u8) -> bool {
        self.digits(point).any(|number| number.has_exponent || number.is_computed())
    }

    /// The type that holds all values exactly; text if none does.
    pub(crate) fn ty(&self, point: u8) -> Type {
        let digits = || self.digits(point);
        let is_whole = self.scale(point) == 0 && !digits().any(|number| number.has_exponent);
        let fits_int = |number: &Vec<u8>| {
            let digits = number.iter().filter(|byte| byte.is_ascii_digit());
            String::from_iter(digits.map(|byte| char::from(*byte))).parse::<i64>().is_ok()
        };
        if is_whole && self.examples.iter().all(fits_int) {
            Type::Int
        } else if self.fit_decimals(point) {
            Type::Decimal(self.scale(point))
        } else if !is_whole && digits().all(|number| number.significant <= DECIMAL_DIGITS) {
            Type::Numeric(0)
        } else {
            Type::Text
        }
    }
}

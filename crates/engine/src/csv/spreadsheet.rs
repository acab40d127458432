//! Keeps spreadsheets from running the texts of a result as formulas (CWE-1236). Such a text gets an apostrophe
//! before it. Numbers and times stay as they are.

use cortado_types::Type;

use crate::plan::Plan;

/// What a formula can begin with. East Asian spreadsheets take the wide forms, too.
const SIGNS: [&str; 11] = ["=", "+", "-", "@", "\t", "\r", "\n", "＝", "＋", "－", "＠"];

/// Rewrites a result file, which may arrive in pieces of any size.
///
/// ```
/// use cortado_engine::csv::FormulaGuard;
///
/// let (mut guard, mut safe) = (FormulaGuard::new(vec![true, false]), Vec::new());
/// guard.push(b"k,v\n=1+1,-2\n", &mut safe);
/// assert_eq!((&safe[..], guard.cells()), (&b"k,v\n'=1+1,-2\n"[..], 1));
/// ```
#[derive(Clone, Debug)]
pub struct FormulaGuard {
    /// Whether each column has texts.
    texts: Vec<bool>,
    is_header: bool,
    column: usize,
    is_quoted: bool,
    /// Whether the next byte is the first one of a cell.
    is_first: bool,
    /// The start of a text, while it is not known whether it is that of a formula.
    held: Option<Vec<u8>>,
    cells: u64,
}

impl FormulaGuard {
    /// For a file whose columns have texts or not.
    #[must_use]
    pub fn new(texts: Vec<bool>) -> Self {
        Self {
            texts,
            is_header: true,
            column: 0,
            is_quoted: false,
            is_first: true,
            held: None,
            cells: 0,
        }
    }

    /// For an output of a plan; `None` if the plan has no such output.
    #[must_use]
    pub fn of_output(plan: &Plan, output: &str) -> Option<Self> {
        let columns = plan.columns_of(output);
        (!columns.is_empty()).then(|| Self::of_types(columns.iter().map(|(_, column)| column.ty)))
    }

    /// For columns of these types. Intervals, JSON and arrays are texts to a spreadsheet.
    #[must_use]
    pub fn of_types(types: impl IntoIterator<Item = Type>) -> Self {
        Self::new(types.into_iter().map(|ty| ty == Type::Text || ty.is_compound()).collect())
    }

    /// How many cells got an apostrophe so far.
    #[must_use]
    pub const fn cells(&self) -> u64 {
        self.cells
    }

    /// Appends the next bytes of the file to `out`. Nothing is held back at the end of a line.
    pub fn push(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        // Most results have no quote and no such text. Only their first and last line are looked at byte by byte.
        if let (Some(first), Some(last)) =
            (memchr::memchr(b'\n', bytes), memchr::memrchr(b'\n', bytes))
        {
            bytes[..=first].iter().for_each(|byte| self.take(*byte, out));
            let harmless = !self.is_quoted && is_harmless(&bytes[first..=last]);
            let until = if harmless { last } else { first };
            out.extend_from_slice(&bytes[first + 1..=until]);
            bytes = &bytes[until + 1..];
        }
        bytes.iter().for_each(|byte| self.take(*byte, out));
    }

    fn take(&mut self, byte: u8, out: &mut Vec<u8>) {
        let is_first = std::mem::take(&mut self.is_first);
        if is_first && (self.is_header || self.texts.get(self.column).is_none_or(|text| *text)) {
            self.held = Some(Vec::new());
        }
        self.is_quoted ^= byte == b'"';
        let ends = !self.is_quoted && matches!(byte, b',' | b'\n');
        if ends {
            self.is_first = true;
            self.is_header &= byte == b',';
            self.column = if byte == b',' { self.column + 1 } else { 0 };
        }
        let Some(held) = self.held.as_mut().filter(|_| !(is_first && byte == b'"')) else {
            return out.push(byte);
        };
        held.push(byte);
        // Some spreadsheets skip blanks before a formula.
        let start = &held[held.iter().rposition(|byte| *byte == b' ').map_or(0, |at| at + 1)..];
        let mut signs = SIGNS.iter().map(|sign| sign.as_bytes()).filter(|_| !ends);
        match signs.find(|sign| sign.starts_with(start)) {
            Some(sign) if sign != start => return,
            Some(_) => {
                self.cells += 1;
                out.push(b'\'');
            }
            None => {}
        }
        out.extend(self.held.take().unwrap_or_default());
    }
}

/// Whether lines have no quote, and no cell that begins with a sign, a blank or a wide character.
fn is_harmless(lines: &[u8]) -> bool {
    // Without a branch, the compiler compares many bytes at once.
    let is_risky = |(before, byte): (&u8, &u8)| {
        let any =
            |byte: u8, bytes: &[u8]| bytes.iter().fold(false, |any, other| any | (byte == *other));
        (any(*before, b",\n") & any(*byte, b"=+-@\t\r \xef")) | (*byte == b'"')
    };
    !lines.iter().zip(lines.iter().skip(1)).fold(false, |any, pair| any | is_risky(pair))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_texts_that_begin_like_a_formula_change_however_the_file_arrives() {
        let file = "=k,v,note\n=1+1,-1,a-b\nplain,-2,\n\"=a,\"\"b\"\"\n-c\",3,\"x,\n=y\"\n  @a,4,＝1\n\
                    ,5,\"\nx\"\n ,6,ｘ\nplain,7,plain\nplain,8,-\n";
        let safe = "'=k,v,note\n'=1+1,-1,a-b\nplain,-2,\n\"'=a,\"\"b\"\"\n-c\",3,\"x,\n=y\"\n'  @a,4,'＝1\n\
                    ,5,\"'\nx\"\n ,6,ｘ\nplain,7,plain\nplain,8,'-\n";
        for size in 1..=file.len() {
            let (mut guard, mut out) = (FormulaGuard::new(vec![true, false, true]), Vec::new());
            file.as_bytes().chunks(size).for_each(|piece| guard.push(piece, &mut out));
            assert_eq!(
                (String::from_utf8(out).unwrap().as_str(), guard.cells()),
                (safe, 7),
                "{size}"
            );
        }
    }
}

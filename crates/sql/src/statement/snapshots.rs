//! `CREATE SNAPSHOT` and `DROP SNAPSHOT`.

use sqlparser::keywords::Keyword::{CREATE, DROP, EXISTS, IF, NOT};

use super::{Parsed, Reader, Statement};

const SNAPSHOT: &str = "snapshot";

impl Reader<'_> {
    pub(super) fn about_snapshots(&mut self) -> Parsed<Option<Statement>> {
        let creates = self.parser.peek_keyword(CREATE);
        if !self.has_word(1, SNAPSHOT)
            || self.parser.parse_one_of_keywords(&[CREATE, DROP]).is_none()
        {
            return Ok(None);
        }
        self.parser.advance_token();
        Ok(Some(match creates {
            true => Statement::CreateSnapshot {
                if_not_exists: self.takes(&[IF, NOT, EXISTS]),
                name: self.name(SNAPSHOT)?,
            },
            false => Statement::DropSnapshot {
                if_exists: self.takes(&[IF, EXISTS]),
                name: self.known_name(SNAPSHOT)?,
            },
        }))
    }
}

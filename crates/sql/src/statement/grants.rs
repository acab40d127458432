//! Reads the statements about schemas, roles, grants and owners.

use sqlparser::keywords::Keyword::{
    self, ALL, ALTER, AUTHORIZATION, CASCADE, CREATE, DROP, EXISTS, FROM, GRANT, GROUP, IF, IN,
    MATERIALIZED, NOT, ON, OWNER, PRIVILEGES, RESTRICT, REVOKE, ROLE, SCHEMA, SEQUENCE, SEQUENCES,
    SET, STREAM, TABLE, TABLES, TO, VIEW, WITH,
};
use sqlparser::tokenizer::Token;

use super::{NAME_BYTES, Parsed, Problem, Reader, Statement, unsupported, wrong};
use crate::definitions::Shown;
use crate::grants::{
    CURRENT_USER, Destination, EVERYONE, Grant, Granted, Privileges, RoleChange, SchemaChange,
};

const KINDS: [(&[Keyword], Shown); 5] = [
    (&[SEQUENCE], Shown::Table),
    (&[TABLE], Shown::Table),
    (&[STREAM], Shown::Stream),
    (&[VIEW], Shown::View),
    (&[MATERIALIZED, VIEW], Shown::MaterializedView),
];

impl Reader<'_> {
    /// `None` if the statement is about something else.
    pub(super) fn about_grants(&mut self) -> Parsed<Option<Statement>> {
        Ok(Some(if let Some(verb) = self.parser.parse_one_of_keywords(&[GRANT, REVOKE]) {
            self.grant(verb == REVOKE)?
        } else if self.takes(&[CREATE, SCHEMA]) {
            let (if_not_exists, name) = (self.takes(&[IF, NOT, EXISTS]), self.schema_name()?);
            let owner = self.after(&[AUTHORIZATION], Self::role)?;
            let owner = owner.unwrap_or_else(|| CURRENT_USER.to_owned());
            Statement::Schema(SchemaChange::Create { name, if_not_exists, owner })
        } else if self.takes(&[ALTER, SCHEMA]) {
            let name = self.schema_name()?;
            self.refuse(
                &[Keyword::RENAME],
                "create the new schema, and move each object with SET SCHEMA",
            )?;
            self.parser.expect_keywords(&[OWNER, TO])?;
            Statement::Schema(SchemaChange::Owner { name, owner: self.role()? })
        } else if self.takes(&[DROP, SCHEMA]) {
            let (if_exists, names) = (self.takes(&[IF, EXISTS]), self.several(Self::schema_name)?);
            Statement::Schema(SchemaChange::Drop { names, if_exists, cascade: self.cascades() })
        } else if self.takes(&[CREATE, ROLE]) {
            let name = self.role()?;
            self.takes(&[WITH]);
            while self.takes_word("nologin") || self.takes_word("inherit") {}
            if *self.peek(0) != Token::EOF {
                let message = "a role takes no such option; `cortado init token NAME --role member` makes a login";
                return Err(unsupported(message, self.here()));
            }
            Statement::Role(RoleChange::Create(name))
        } else if self.takes(&[DROP, ROLE]) {
            let (if_exists, names) = (self.takes(&[IF, EXISTS]), self.several(Self::role)?);
            Statement::Role(RoleChange::Drop { names, if_exists })
        } else {
            return self.moving();
        }))
    }

    /// `ALTER … SET SCHEMA` or `ALTER … OWNER TO`, if that follows.
    fn moving(&mut self) -> Parsed<Option<Statement>> {
        let start = self.parser.index();
        let kind = KINDS.into_iter().find(|(words, _)| self.takes(&[&[ALTER], *words].concat()));
        let Some((_, kind)) = kind else { return Ok(None) };
        let (if_exists, name) = (self.takes(&[IF, EXISTS]), self.known_name("table"));
        let to = match &name {
            Ok(_) if self.takes(&[SET, SCHEMA]) => Destination::Schema(self.schema_name()?),
            Ok(_) if self.takes(&[OWNER, TO]) => Destination::Owner(self.role()?),
            _ => {
                self.rewind(start);
                return Ok(None);
            }
        };
        Ok(Some(Statement::Relocate { kind, name: name?, if_exists, to }))
    }

    fn grant(&mut self, revokes: bool) -> Parsed<Statement> {
        let (at, before_names) = (self.here(), if revokes { FROM } else { TO });
        if self.has_word(1, "option") {
            return Err(no_option(self));
        }
        let words = match self.takes(&[ALL, PRIVILEGES]) || self.takes(&[ALL]) {
            true => Vec::new(),
            false => self.several(Self::role)?,
        };
        if *self.peek(0) == Token::LParen {
            let message = "a grant of some columns is not supported; grant a view that has them";
            return Err(unsupported(message, self.here()));
        }
        let statement = if !words.is_empty() && self.takes(&[before_names]) {
            let members = self.several(Self::role)?;
            Statement::Role(RoleChange::Membership { revokes, roles: words, members })
        } else {
            self.parser.expect_keyword_is(ON)?;
            let (on, names) = self.granted()?;
            let fitting = match on {
                Granted::Relations | Granted::AllIn => Privileges::OF_RELATIONS,
                Granted::Sequences | Granted::AllSequencesIn => Privileges::OF_SEQUENCES,
                Granted::Schemas => Privileges::OF_SCHEMAS,
                Granted::Snapshots => Privileges::SELECT,
            };
            let mut privileges = if words.is_empty() { fitting } else { Privileges::NONE };
            for word in words {
                let Some(named) = Privileges::named(&word).filter(|own| fitting.contains(*own))
                else {
                    let message = format!("'{word}' is no privilege here; expected ALL, {fitting}");
                    return Err(wrong(message, at));
                };
                privileges = privileges | named;
            }
            self.parser.expect_keyword_is(before_names)?;
            let grantees = self.several(Self::grantee)?;
            Statement::Grant(Grant { revokes, privileges, on, names, grantees })
        };
        if self.parser.peek_keyword(WITH) {
            return Err(no_option(self));
        }
        // No grant depends on another one.
        let _ = revokes && self.parser.parse_one_of_keywords(&[CASCADE, RESTRICT]).is_some();
        Ok(statement)
    }

    fn granted(&mut self) -> Parsed<(Granted, Vec<String>)> {
        let has_kind = !["to", "from"].iter().any(|word| self.has_word(1, word))
            && matches!(self.peek(1), Token::Word(_));
        Ok(if self.takes(&[ALL, TABLES, IN, SCHEMA]) {
            (Granted::AllIn, self.several(Self::schema_name)?)
        } else if self.takes(&[ALL, SEQUENCES, IN, SCHEMA]) {
            (Granted::AllSequencesIn, self.several(Self::schema_name)?)
        } else if has_kind && self.takes(&[SEQUENCE]) {
            (Granted::Sequences, self.known_names("sequence")?)
        } else if has_kind && self.takes(&[SCHEMA]) {
            (Granted::Schemas, self.several(Self::schema_name)?)
        } else if has_kind && self.takes_word("snapshot") {
            (Granted::Snapshots, self.several(|reader| reader.known_word("snapshot"))?)
        } else if !has_kind || KINDS.into_iter().any(|(words, _)| self.takes(words)) {
            (Granted::Relations, self.known_names("table")?)
        } else {
            let message = "this has no privileges; expected a table, a stream, a view, SCHEMA, SNAPSHOT or ALL TABLES IN SCHEMA";
            return Err(unsupported(message, self.here()));
        })
    }

    fn schema_name(&mut self) -> Parsed<String> {
        self.word("schema")
    }

    /// The name of a role, of a token or of a certificate.
    fn role(&mut self) -> Parsed<String> {
        let at = self.here();
        match self.grantee()? {
            name if name == EVERYONE => {
                Err(wrong("PUBLIC can only get privileges; name a role", at))
            }
            name => Ok(name),
        }
    }

    /// The same, or `PUBLIC`.
    fn grantee(&mut self) -> Parsed<String> {
        self.takes(&[GROUP]);
        if ["current_user", "current_role", "session_user"].iter().any(|word| self.takes_word(word))
        {
            return Ok(CURRENT_USER.to_owned());
        }
        let (at, name) = (self.here(), self.folded_name()?);
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        if is_plain && (1..=NAME_BYTES).contains(&name.len()) {
            return Ok(name);
        }
        let message = format!(
            "'{name}' is no name for a role; expected at most {NAME_BYTES} letters, digits, '-', '_' and '.'"
        );
        Err(wrong(message, at))
    }
}

fn no_option(reader: &Reader<'_>) -> Problem {
    let message = "GRANT OPTION and ADMIN OPTION are not supported; make a role the owner, and its members can grant";
    unsupported(message, reader.here())
}

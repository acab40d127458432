//! Extended queries: prepared statements and portals.

use std::sync::Arc;

use cortado_engine::Type;
use cortado_engine::sql::{Description, Parameter, SqlState, Statement, parameters_in};
use cortado_sdk::Error;
use cortado_session::Script;
use pgwire::messages::data::ParameterDescription;
use pgwire::messages::extendedquery::{
    Bind, BindComplete, Close, CloseComplete, Describe, Execute, Parse, ParseComplete,
    TARGET_TYPE_BYTE_STATEMENT,
};
use pgwire::messages::response::EmptyQueryResponse;

use super::running::stands_alone;
use super::{Columns, Connection, Hold, Portal, Prepared, Room};
use crate::failure::Failure;
use crate::values::{Codec, carrier, declared};
use crate::wire::MESSAGE_TIME;

/// Most prepared statements of a connection.
const STATEMENTS: usize = 1_000;
/// Most portals.
const PORTALS: usize = 16;
/// Beyond so many bytes of either, there is room only for the one without a name.
const KEPT_BYTES: usize = 8 << 20;
/// Up to so many bytes, those without a name count against no share. So a name that has its share can still send queries.
const FREE_BYTES: usize = 16 << 10;
/// Most bytes of the rows that a portal has in memory.
const ROWS_BYTES: usize = 256 << 10;

fn check_room(
    name: &str,
    sizes: impl ExactSizeIterator<Item = usize>,
    most: usize,
    what: &str,
) -> Result<(), Failure> {
    let has_room = name.is_empty()
        || name.len() <= 256 && sizes.len() < most && sizes.sum::<usize>() < KEPT_BYTES;
    has_room.then_some(()).ok_or_else(|| Failure::new(SqlState::LIMIT, format!("a connection has at most {most} {what}, of 8 MiB in all and with names of 256 bytes; close some")))
}

fn no_portal(name: &str) -> Failure {
    let message = format!(
        "there is no cursor or portal '{name}'; each ends with its transaction, unless it is WITH HOLD"
    );
    Failure::new(SqlState::NO_SUCH_PORTAL, message)
}

/// Drivers run a statement again if it only says that its types have changed.
fn stored_without_rows() -> Failure {
    let message = "the change is stored, so do not run it again; but its rows have other types \
                   than were described. Prepare the statement anew for later changes";
    Failure::new(SqlState::OUTCOME_UNKNOWN, message)
}

/// A client names no format, one for all values, or one for each.
fn codecs(
    types: impl ExactSizeIterator<Item = Type>,
    formats: &[i16],
) -> Result<Vec<Codec>, Failure> {
    if formats.len() > 1 && formats.len() != types.len()
        || formats.iter().any(|format| !(0..=1).contains(format))
    {
        let message = format!("these are no formats for {} values", types.len());
        return Err(Failure::new(SqlState::PROTOCOL, message));
    }
    let is_binary = |at: usize| formats.get(at).or(formats.first()) == Some(&1);
    Ok(types.enumerate().map(|(at, ty)| Codec::new(ty, is_binary(at))).collect())
}

/// About the memory of a statement with these columns.
pub(super) fn bytes_of(script: &Script, columns: &[(String, Type)]) -> usize {
    script.text().len()
        + size_of_val(columns)
        + columns.iter().map(|(name, _)| name.len()).sum::<usize>()
}

impl Portal {
    /// Checks that rows can be sent as they were described.
    pub(super) fn check_columns(&self, found: &Columns) -> Result<(), Failure> {
        let fits = |(told, own): (&(String, Type), &(String, Type))| {
            carrier(told.1) == carrier(own.1) || own.1 == Type::Int && told.1.is_number()
        };
        let is_same = self.columns.len() == found.len() && self.columns.iter().zip(found).all(fits);
        let message = "cached plan must not change result type; prepare the statement again";
        if is_same { Ok(()) } else { Err(Failure::new(SqlState::UNSUPPORTED, message)) }
    }
}

impl Connection {
    pub(super) fn portal(&mut self, name: &str) -> Result<&mut Portal, Failure> {
        self.portals.get_mut(name).ok_or_else(|| no_portal(name))
    }

    /// Counts the bytes of a prepared statement or a portal, and so many more, against the caller's share.
    fn room(&self, name: &str, bytes: usize, more: usize) -> Result<Room, Failure> {
        let counts = !name.is_empty() || bytes > FREE_BYTES;
        // A statement has its text twice: as it came, and in pieces.
        Ok(Room { bytes, _held: counts.then(|| self.host.hold(2 * bytes + more)).transpose()? })
    }

    pub(super) fn room_of_portal(&self, name: &str, bytes: usize) -> Result<Room, Failure> {
        self.room(name, bytes, ROWS_BYTES)
    }

    pub(super) fn check_new_portal(&self, name: &str) -> Result<(), Failure> {
        if !name.is_empty() && self.portals.contains_key(name) {
            let message = format!("the cursor or portal '{name}' exists");
            return Err(Failure::new(SqlState::DUPLICATE_PORTAL, message));
        }
        let sizes = self.portals.values().map(|portal| portal.room.bytes);
        check_room(name, sizes, PORTALS, "cursors and portals")
    }

    pub(super) fn statement(&self, name: &str) -> Result<Arc<Prepared>, Failure> {
        self.prepared.get(name).cloned().ok_or_else(|| {
            let message = format!("there is no prepared statement '{name}'");
            Failure::new(SqlState::NO_SUCH_STATEMENT, message)
        })
    }

    async fn description(
        &mut self,
        script: &Script,
        parameters: Vec<Parameter>,
    ) -> Result<Description, Error> {
        if matches!(script.statements(), [Statement::CopyIn(..)]) {
            return Ok(Description::default());
        }
        if let [Statement::Fetch(_, name)] = script.statements() {
            let columns =
                self.portals.get(name).map(|portal| portal.columns.clone()).unwrap_or_default();
            return Ok(Description { columns, ..Description::default() });
        }
        self.session.bind(parameters);
        Box::pin(self.session.description(script, 0)).await
    }

    pub(super) async fn parse(&mut self, parse: Parse) -> Result<(), Failure> {
        let Parse { name, query, type_oids: mut ids, .. } = parse;
        let name = name.unwrap_or_default();
        if name.is_empty() {
            self.prepared.remove(&name);
        }
        if self.prepared.contains_key(&name) {
            let message = format!("the prepared statement '{name}' exists");
            return Err(Failure::new(SqlState::DUPLICATE_STATEMENT, message));
        }
        let sizes = self.prepared.values().map(|prepared| prepared.room.bytes);
        check_room(&name, sizes, STATEMENTS, "prepared statements")?;
        let (script, count) = (self.script(&query)?, parameters_in(&query).max(ids.len()));
        if script.statements().len() > 1 || count > u16::MAX.into() {
            let message = "a prepared statement is one statement, with at most 65,535 parameters";
            return Err(Failure::new(SqlState::SYNTAX, message));
        }
        ids.resize(count, 0);
        let types = ids.iter().copied().map(declared).collect::<Result<Vec<_>, _>>()?;
        let open = types.iter().map(|ty| {
            ty.filter(|ty| *ty != Type::Text)
                .map_or(Parameter::Open, |ty| Parameter::Typed(ty, None))
        });
        let described = match self.description(&script, open.collect()).await {
            Err(error @ Error::Mistake { .. }) if count > 0 => Err(Failure::of(error, &query)),
            other => Ok(other.map_err(|error| Failure::of(error, &query))?),
        };
        let parameter = |at: usize| {
            let inferred = described.as_ref().ok().and_then(|found| found.parameters.get(&at));
            let inferred = inferred.copied().unwrap_or(Type::Text);
            types[at].map_or((inferred, carrier(inferred).2), |ty| (ty, ids[at]))
        };
        let parameters = Vec::from_iter((0..count).map(parameter));
        let digits = described.as_ref().map(Description::digits).unwrap_or_default();
        let columns = described.map(|described| described.columns);
        let bytes =
            bytes_of(&script, columns.as_deref().unwrap_or_default()) + size_of_val(&*parameters);
        let room = self.room(&name, bytes, 0)?;
        self.prepared
            .insert(name, Arc::new(Prepared { script, parameters, columns, digits, room }));
        self.wire.send(&ParseComplete::new())
    }

    pub(super) async fn bind(&mut self, bind: Bind) -> Result<(), Failure> {
        let name = bind.portal_name.unwrap_or_default();
        let prepared = self.statement(&bind.statement_name.unwrap_or_default())?;
        self.check_new_portal(&name)?;
        let (script, given, wanted) =
            (prepared.script.clone(), bind.parameters.len(), prepared.parameters.len());
        if given != wanted {
            let message = format!("the statement has {wanted} parameters, but {given} are given");
            return Err(Failure::new(SqlState::PROTOCOL, message));
        }
        let types = prepared.parameters.iter().map(|(ty, _)| *ty);
        let mut parameters = Vec::new();
        for (codec, value) in
            codecs(types, &bind.parameter_format_codes)?.iter().zip(&bind.parameters)
        {
            let at_place = |why: Failure| why.at(format_args!("${}", parameters.len() + 1));
            parameters.push(codec.parameter(value.as_deref()).map_err(at_place)?);
        }
        let columns = match prepared.columns.clone() {
            Ok(columns) => columns,
            Err(_) => {
                let described = self.description(&script, parameters.clone()).await;
                described.map_err(|error| Failure::of(error, script.text()))?.columns
            }
        };
        let codecs = codecs(columns.iter().map(|(_, ty)| *ty), &bind.result_column_format_codes)?;
        let values: usize = bind.parameters.iter().flatten().map(|value| value.len()).sum();
        let room = self.room_of_portal(&name, bytes_of(&script, &columns) + values)?;
        let (digits, hold) = (prepared.digits.clone(), Hold::No);
        self.portals.insert(
            name,
            Portal { script, parameters, room, columns, digits, codecs, hold, rows: None },
        );
        self.wire.send(&BindComplete::new())
    }

    pub(super) fn describe(&mut self, describe: Describe) -> Result<(), Failure> {
        let name = describe.name.unwrap_or_default();
        if describe.target_type != TARGET_TYPE_BYTE_STATEMENT {
            let portal = self.portal(&name)?;
            let (columns, digits, codecs) =
                (portal.columns.clone(), portal.digits.clone(), portal.codecs.clone());
            return self.describe_rows(&columns, &digits, &codecs);
        }
        let prepared = self.statement(&name)?;
        let columns = prepared.columns.clone()?;
        let ids = prepared.parameters.iter().map(|(_, id)| *id).collect();
        self.wire.send(&ParameterDescription::new(ids))?;
        self.describe_rows(&columns, &prepared.digits, &[])
    }

    pub(super) async fn execute(&mut self, execute: Execute) -> Result<(), Failure> {
        let name = execute.name.unwrap_or_default();
        let mut portal = self.portals.remove(&name).ok_or_else(|| no_portal(&name))?;
        let [statement] = portal.script.statements() else {
            return self.wire.send(&EmptyQueryResponse::new());
        };
        let mut rows = match portal.rows.take().filter(|_| !self.session.has_failed()) {
            Some(rows) => rows,
            None => {
                // The client waits for no answer before its next message. If that is Sync, the statement commits by itself.
                let may_join = statement.is_change()
                    && !stands_alone(statement)
                    && !self.session.is_in_transaction();
                if may_join
                    && (matches!(statement, Statement::CopyIn(..))
                        || self.wire.peek(MESSAGE_TIME).await?.0 != b'S')
                {
                    self.begin_implicit().await?;
                }
                self.session.bind(std::mem::take(&mut portal.parameters));
                let Some(rows) = self.run(&portal.script, 0).await? else { return Ok(()) };
                let is_stored = statement.is_change() && !self.session.is_in_transaction();
                portal
                    .check_columns(&rows.columns)
                    .map_err(|why| if is_stored { stored_without_rows() } else { why })?;
                rows.into_reader()?
            }
        };
        let most = if execute.max_rows > 0 { execute.max_rows as u64 } else { u64::MAX };
        self.send_rows(statement, &mut rows, &portal.codecs, most).await?;
        rows.shrink();
        self.portals.insert(name, Portal { rows: Some(rows), ..portal });
        Ok(())
    }

    pub(super) fn forget(&mut self, Close { target_type, name, .. }: Close) -> Result<(), Failure> {
        match target_type {
            TARGET_TYPE_BYTE_STATEMENT => _ = self.prepared.remove(&name.unwrap_or_default()),
            _ => _ = self.portals.remove(&name.unwrap_or_default()),
        }
        self.wire.send(&CloseComplete::new())
    }
}

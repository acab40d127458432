//! The columns of a stream: where their values are in an event, and their types.

use std::sync::Arc;

use cortado_engine::sql::Check;
use cortado_engine::view::{EventColumn, Value, ValueReader};
use cortado_engine::{Checks, CompileError, Type};
use cortado_json::{Node, REASON_CHARS};
use cortado_protocol::{Rules, content_hash, frame};
use serde::{Deserialize, Serialize};

use super::field::Field;
use super::options::Options;
use crate::defect::Defect;

/// Most columns of a stream.
const COLUMNS: usize = 256;
/// Longest name of a column, in bytes.
const NAME_BYTES: usize = 256;
/// Most digits of an integer, and of a decimal that does not name them.
const INT_DIGITS: u8 = 19;
const DECIMAL_DIGITS: u8 = 38;

/// A column as it is written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ColumnTable {
    pub(crate) name: String,
    #[serde(rename = "type")]
    pub(crate) ty: String,
    pub(crate) path: Option<String>,
    /// See [`Column::in_plan`] for its absence.
    pub(crate) required: Option<bool>,
    pub(crate) format: Option<String>,
    pub(crate) zone: Option<String>,
    /// What it has if an event gives it no value: [`NOW`], or a number.
    pub(crate) default: Option<String>,
}

/// The default that stands for the time of an event's arrival.
pub(crate) const NOW: &str = "now()";

/// What `ALTER STREAM` can change, as it is written outside of a plan.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ColumnsFile {
    pub(crate) time: Option<String>,
    pub(crate) quota_bytes: Option<u64>,
    pub(crate) columns: Vec<ColumnTable>,
    pub(crate) options: Option<Options>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) checks: Vec<Check>,
}

/// A column of a stream.
#[derive(Debug)]
pub struct Column {
    pub(super) table: ColumnTable,
    pub(super) field: Field,
    pub(super) reader: ValueReader,
}

impl Column {
    pub(super) fn new(table: ColumnTable) -> Result<Self, CompileError> {
        let ColumnTable { name, ty, path, format, zone, .. } = &table;
        if !(1..=NAME_BYTES).contains(&name.len()) {
            return Err(format!("the name of a column has 1 to {NAME_BYTES} bytes").into());
        }
        let of_column = |error: CompileError| format!("column '{name}': {error}");
        let field = path.as_deref().map_or_else(|| Ok(Field::of_key(name)), Field::parse);
        let field = field.map_err(of_column)?;
        let reader = ValueReader::new(ty, format.as_deref(), zone.as_deref())
            .map_err(|error| of_column(error.into()))?;
        let column = Self { table, field, reader };
        if let Some(number) = column.default_number()
            && (!column.ty().is_number() || column.reader.read(number.as_bytes()).is_none())
        {
            let (name, ty) = (column.name(), column.spelling());
            let why = format!("the column '{name}' of type {ty} can't have the default {number}");
            return Err(why.into());
        }
        Ok(column)
    }

    /// The column as a stream of these rules begins with it. From rules 4 on, a number without a default is required
    /// unless the plan denies that, since a sum would hide that an event lacks it. A column that is added later is not.
    pub(super) fn in_plan(mut self, rules: Rules) -> Self {
        let is_amount = rules >= Rules::V4 && self.ty().is_number() && self.default().is_none();
        self.table.required = self.table.required.unwrap_or(is_amount).then_some(true);
        self
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.table.name
    }

    /// Its type, as SQL spells it.
    #[must_use]
    pub fn spelling(&self) -> &str {
        match self.ty() {
            Type::Int => "bigint",
            Type::Float => "double",
            Type::Bool => "boolean",
            _ => &self.table.ty,
        }
    }

    /// Where events have its value.
    #[must_use]
    pub fn path(&self) -> &str {
        self.field.name()
    }

    /// All that decides its values, beside its name.
    pub(crate) fn definition(&self) -> impl Serialize {
        let default = self.default_number().map(|number| format!(" DEFAULT {number}"));
        let ty = self.table.ty.clone() + &default.unwrap_or_default();
        (ty, self.field.name(), self.field.path(), &self.table.format, &self.table.zone)
    }

    /// Whether every event needs a value.
    #[must_use]
    pub const fn is_required(&self) -> bool {
        matches!(self.table.required, Some(true))
    }

    /// Whether it has the time of arrival where an event gives it no value.
    #[must_use]
    pub fn defaults_to_now(&self) -> bool {
        self.default() == Some(NOW)
    }

    /// What it has where an event gives it no value, as SQL spells that.
    #[must_use]
    pub fn default(&self) -> Option<&str> {
        self.table.default.as_deref()
    }

    /// The same if it is a number.
    #[must_use]
    pub fn default_number(&self) -> Option<&str> {
        self.default().filter(|default| *default != NOW)
    }

    /// Its type.
    #[must_use]
    pub fn ty(&self) -> Type {
        self.reader.ty()
    }

    /// Its value in an event of an exact document; `None` if that does not fit. A list, an object or a truth value
    /// is read as its JSON, which goes into `buffer`.
    pub(crate) fn read<'v>(&self, event: Node<'v>, buffer: &'v mut Vec<u8>) -> Option<Value<'v>> {
        self.read_with(&self.reader, event, buffer)
    }

    /// The same with the [reader for a type](Column::reader_for).
    pub(crate) fn read_with<'v>(
        &self,
        reader: &ValueReader,
        event: Node<'v>,
        buffer: &'v mut Vec<u8>,
    ) -> Option<Value<'v>> {
        let Some(value) = self.field.find(event, Rules::V2).filter(|value| !value.is_null()) else {
            let Some(number) = self.default_number() else { return Some(Value::Null) };
            buffer.clear();
            buffer.extend_from_slice(number.as_bytes());
            return reader.read(buffer);
        };
        let text = value.text().map(str::as_bytes).or_else(|| value.spelling());
        if let Some(text) = text.filter(|_| self.ty() != Type::Json) {
            return reader.read(text);
        }
        buffer.clear();
        value.write(buffer);
        reader.read(buffer)
    }

    /// Whether a type of number holds its values, and more.
    fn is_narrower_than(&self, ty: Type) -> bool {
        self.ty().scale().is_some_and(|own| match ty {
            Type::Decimal(scale) => own <= scale && ty != self.ty(),
            ty => matches!(ty, Type::Float | Type::Numeric(_)),
        })
    }

    /// Reads its values as this type if that is a wider one, and otherwise as its own.
    pub(crate) fn reader_for(&self, ty: Type) -> ValueReader {
        if self.is_narrower_than(ty) { ValueReader::of_results(ty) } else { self.reader.clone() }
    }

    /// Most digits before and behind the point, if it has exact numbers.
    #[must_use]
    pub fn digits(&self) -> Option<(u8, u8)> {
        match self.ty() {
            Type::Int => Some((INT_DIGITS, 0)),
            Type::Decimal(scale) => {
                let named =
                    self.spelling().split_once(',').and_then(|(head, _)| head.split_once('('));
                let all = named.and_then(|(_, digits)| digits.trim().parse().ok());
                Some((all.unwrap_or(DECIMAL_DIGITS).saturating_sub(scale), scale))
            }
            _ => None,
        }
    }

    /// Whether another column reads all the values that this one does.
    fn widens_to(&self, new: &Self) -> bool {
        match (self.digits(), new.ty(), new.digits()) {
            (_, Type::Text, _) | (Some(_), Type::Float | Type::Numeric(_), _) => true,
            (Some(old), Type::Decimal(_), Some(new)) => old.0 <= new.0 && old.1 <= new.1,
            (_, ty, _) => {
                let (old, new) = (&self.table, &new.table);
                ty == self.ty() && old.format == new.format && old.zone == new.zone
            }
        }
    }
}

/// The columns of a stream. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct Columns {
    all: Arc<[Column]>,
    /// The place of the one with the event's time.
    time: Option<usize>,
    quota_bytes: Option<u64>,
    options: Option<Arc<Options>>,
    checks: Option<Arc<Checks>>,
    layout: u64,
}

impl Columns {
    pub(super) fn new(all: Vec<Column>, time: Option<usize>) -> Result<Self, CompileError> {
        if all.len() > COLUMNS {
            return Err(format!("a stream has at most {COLUMNS} columns").into());
        }
        for (at, column) in all.iter().enumerate() {
            let name = column.name();
            if all[..at].iter().any(|other| other.name().eq_ignore_ascii_case(name)) {
                return Err(format!("the column '{name}' is there already").into());
            }
            if time == Some(at) && column.ty() != Type::Timestamp {
                let why =
                    format!("the column '{name}' has the time of events: make it a timestamp");
                return Err(why.into());
            }
            if time != Some(at) && column.defaults_to_now() {
                let why = format!(
                    "the column '{name}' can't have DEFAULT now(): only the column with the time of events can, \
                     which the option `time` names"
                );
                return Err(why.into());
            }
        }
        let layout = content_hash(&frame::to_postcard(&(
            time,
            Vec::from_iter(all.iter().map(Column::definition)),
        )));
        Ok(Self { all: all.into(), time, quota_bytes: None, options: None, checks: None, layout })
    }

    /// The same with these `CHECK` constraints.
    pub(super) fn with_checks(self, all: Vec<Check>) -> Result<Self, CompileError> {
        let checks = (!all.is_empty()).then(|| Checks::new(all, &self.typed())).transpose()?;
        Ok(Self { checks: checks.map(Arc::new), ..self })
    }

    /// The `CHECK` constraints.
    #[must_use]
    pub fn checks(&self) -> &[Check] {
        self.checks.as_deref().map_or(&[], Checks::all)
    }

    /// Reads what [`Columns::to_text`] wrote.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        Ok(Self::of_file(toml::from_str(text).map_err(|error| error.message().to_owned())?)?)
    }

    /// The columns as TOML, with all that is needed to decode events.
    #[must_use]
    pub fn to_text(&self) -> String {
        toml::to_string(&self.to_file()).expect("TOML has all types of a column")
    }

    pub(crate) fn of_file(file: ColumnsFile) -> Result<Self, CompileError> {
        let ColumnsFile { time, quota_bytes, columns, options, checks } = file;
        if columns.is_empty() {
            return Err("a stream needs at least one column".into());
        }
        let time = time.map(|name| {
            let place = columns.iter().position(|column| column.name == name);
            place
                .ok_or_else(|| format!("the column '{name}' has the time of events, and must stay"))
        });
        let all = columns.into_iter().map(Column::new).collect::<Result<_, _>>()?;
        let options = options.map(Options::checked).transpose()?.map(Arc::new);
        Self { quota_bytes, options, ..Self::new(all, time.transpose()?)? }.with_checks(checks)
    }

    pub(crate) fn to_file(&self) -> ColumnsFile {
        let columns = self.iter().map(|column| column.table.clone()).collect();
        ColumnsFile {
            time: self.time().map(str::to_owned),
            quota_bytes: self.quota_bytes,
            columns,
            options: self.options.as_deref().cloned(),
            checks: self.checks().to_vec(),
        }
    }

    /// Checks that all nodes with these rules know the types.
    pub(crate) fn check_rules(&self, rules: Rules) -> Result<(), CompileError> {
        let unknown = if self.options.is_some() {
            "a change of this option"
        } else if self.iter().any(|column| column.ty() == Type::Json) {
            "jsonb"
        } else if self.iter().any(|column| column.ty().is_numeric()) {
            "numeric without digits"
        } else {
            return Ok(());
        };
        if rules < Rules::V3 { Err(Rules::V3.needed_by(unknown).into()) } else { Ok(()) }
    }

    /// A hash of all that decides the values of an event, and their order.
    pub(crate) const fn layout(&self) -> u64 {
        self.layout
    }

    /// The columns, in order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Column> {
        self.all.iter()
    }

    /// Their names and types.
    #[must_use]
    pub fn typed(&self) -> Vec<EventColumn> {
        self.iter()
            .map(|column| EventColumn { name: column.name().to_owned(), ty: column.ty() })
            .collect()
    }

    /// The name of the column with the event's time, if there is one.
    #[must_use]
    pub fn time(&self) -> Option<&str> {
        self.time.map(|at| self.all[at].name())
    }

    /// The quota that replaces the plan's while these columns are in force, if any.
    #[must_use]
    pub fn quota_bytes(&self) -> Option<u64> {
        self.quota_bytes
    }

    /// The options that replace the plan's while these columns are in force.
    pub(crate) fn options(&self) -> Option<&Options> {
        self.options.as_deref()
    }

    /// The horizon of an event with this time in milliseconds, unless it is the one with which the stream began.
    #[must_use]
    pub fn horizon_ms(&self, at_ms: i64) -> Option<i64> {
        self.options()?.horizons.iter().rfind(|(from_ms, _)| *from_ms <= at_ms).map(|(_, ms)| *ms)
    }

    pub(crate) fn future_ms(&self) -> Option<i64> {
        self.options()?.future_ms
    }

    /// The column with exactly this name.
    pub fn get(&self, name: &str) -> Option<&Column> {
        self.iter().find(|column| column.name() == name)
    }

    /// Whether a view can read a column with this type. It may be wider than the column's own.
    #[must_use]
    pub fn can_read(&self, input: &EventColumn) -> bool {
        self.input(input).is_ok()
    }

    /// The column that a view or a query was compiled for.
    pub fn input(&self, EventColumn { name, ty }: &EventColumn) -> Result<&Column, CompileError> {
        let found =
            self.get(name).filter(|column| column.ty() == *ty || column.is_narrower_than(*ty));
        found.ok_or_else(|| {
            format!("the stream has no column '{name}' of type {ty} any more").into()
        })
    }

    /// Checks that other columns may replace these: stored events are read with the newest ones.
    ///
    /// # Errors
    /// If stored events would lose a value, or get another one.
    pub fn check_change(&self, new: &Self) -> Result<(), String> {
        if self.time() != new.time() {
            return Err("the time of events can't move to another column".to_owned());
        }
        if self.iter().any(Column::defaults_to_now) != new.iter().any(Column::defaults_to_now) {
            return Err("DEFAULT now() can't be added or removed: create another stream".to_owned());
        }
        let horizons = |columns: &Self| {
            columns.options().map(|options| options.horizons.clone()).unwrap_or_default()
        };
        if !horizons(new).starts_with(&horizons(self)) {
            return Err(
                "the columns lack the horizon that the stream has now: use ALTER STREAM".to_owned()
            );
        }
        for (old, new) in self.iter().filter_map(|old| Some((old, new.get(old.name())?))) {
            let (name, from, to) = (old.name(), old.spelling(), new.spelling());
            if old.field.path() != new.field.path() {
                return Err(format!("the path of the column '{name}' can't change: add a column"));
            }
            if old.default() != new.default() {
                return Err(format!(
                    "the default of the column '{name}' can't change: add a column"
                ));
            }
            if !old.widens_to(new) {
                let wider = old.digits().map(|(whole, scale)| {
                    format!("a decimal with at least {whole} digits before the point and {scale} behind it, numeric, double or ")
                });
                let format =
                    if old.ty() == new.ty() && wider.is_none() { " of another format" } else { "" };
                return Err(format!(
                    "the column '{name}' can't change from {from} to {to}{format}, because stored values may not \
                     fit: choose {}text, or add another column",
                    wider.unwrap_or_default()
                ));
            }
        }
        Ok(())
    }

    /// The first constraint that an event with this time violates. A value that does not fit its column is null.
    pub(super) fn violated(&self, event: Node<'_>, at_ms: i64) -> Option<&Check> {
        let checks = self.checks.as_deref()?;
        let mut buffers = vec![Vec::new(); checks.inputs().len()];
        checks.violated(checks.inputs().iter().zip(&mut buffers).map(|(at, buffer)| {
            let value = self.all[*at].read(event, buffer).unwrap_or(Value::Null);
            if self.time == Some(*at) { time_of(value, at_ms) } else { value }
        }))
    }

    /// Checks the values of an event whose time is read already, and shows each one to the caller.
    pub(crate) fn check(
        &self,
        event: Node<'_>,
        at_ms: i64,
        buffer: &mut Vec<u8>,
        mut show: impl FnMut(Type, Value<'_>),
    ) -> Result<(), Defect> {
        for (at, declared) in self.iter().enumerate() {
            if self.time == Some(at) {
                show(declared.ty(), declared.read(event, buffer).unwrap_or(Value::Null));
                continue;
            }
            let (column, path) = (|| declared.name().to_owned(), || declared.field.path().to_vec());
            match declared.read(event, buffer) {
                Some(Value::Null) if declared.is_required() => {
                    return Err(Defect::NoValue { column: column(), path: path() });
                }
                Some(value) => show(declared.ty(), value),
                None => {
                    let ty = declared.spelling().to_owned();
                    return Err(Defect::Value { column: column(), path: path(), ty });
                }
            }
        }
        let Some(check) = self.violated(event, at_ms) else { return Ok(()) };
        let only = check.columns.first().filter(|_| check.columns.len() == 1);
        let path = only.and_then(|name| self.get(name)).map(|column| column.field.path().to_vec());
        let constraint = check.name.chars().take(REASON_CHARS).collect();
        Err(Defect::Check { constraint, path: path.unwrap_or_default() })
    }
}

/// The place of the column that `id` or `time` names: by its name, or else by its path.
pub(super) fn named(columns: &[Column], name: &str) -> Option<usize> {
    let by_name = columns.iter().position(|column| column.name() == name);
    by_name.or_else(|| columns.iter().position(|column| column.path() == name))
}

/// The event's time, with the digits below a millisecond that its field has.
pub(crate) fn time_of(field: Value<'_>, at_ms: i64) -> Value<'_> {
    match (field, Value::of_unix_ms(at_ms), Value::of_unix_ms(at_ms.saturating_add(1))) {
        (Value::Number(exact), Value::Number(from), Value::Number(to))
            if (from..to).contains(&exact) =>
        {
            Value::Number(exact)
        }
        (_, time, _) => time,
    }
}

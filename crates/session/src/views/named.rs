//! A stream or a view that a name has led to, and what its coordinator says about it.

use std::sync::Arc;

use cortado_engine::sql::PUBLIC;
use cortado_engine::view::View;
use cortado_protocol::catalog::{Name, NameId, NameState, schema_of};
use cortado_protocol::stream::SchemaFile;
use cortado_protocol::view::{ViewId, ViewRequest, ViewResponse, ViewSpec};
use cortado_protocol::{JobId, Rules};
use cortado_sdk::Error;
use cortado_sdk::requests::{self, Requests};
use cortado_stream::{Columns, StreamPlan};

use super::requests as views;
use cortado_rights::Kind;
use cortado_rights::Target;

/// A stream that runs, or has ended and keeps its data.
#[derive(Clone, Debug)]
pub(crate) struct NamedStream {
    /// The shortest name by which the caller finds it.
    pub(crate) name: String,
    pub(crate) listed: Name,
    /// Whether another stream has its name now.
    pub(crate) is_replaced: bool,
    pub(crate) is_in_schema: bool,
    /// Whether the caller finds those of its views that are in no schema without its prefix.
    pub(crate) has_short_views: bool,
}

/// What a stream's events look like now.
pub(crate) struct StreamSchema {
    pub(crate) plan: StreamPlan,
    /// The text of that plan.
    pub(crate) text: String,
    pub(crate) slots: u8,
    /// The number of the newest schema set; `None` if the stream's creation was interrupted.
    pub(crate) set: Option<u32>,
    pub(crate) files: Vec<SchemaFile>,
    /// The rules of that set, or else of the stream.
    pub(crate) rules: Rules,
    pub(crate) columns: Columns,
}

/// A view as it was listed.
#[derive(Clone, Debug)]
pub(crate) struct NamedView {
    pub(crate) stream: NamedStream,
    pub(crate) id: ViewId,
    /// Its name without the prefix of a client.
    pub(crate) bare: String,
}

/// A view with its compiled definition.
#[derive(Debug)]
pub(crate) struct OpenView {
    pub(crate) named: NamedView,
    pub(crate) view: View,
    /// The length of its definition.
    pub(crate) bytes: usize,
}

impl NamedStream {
    pub(crate) fn job(&self) -> JobId {
        self.listed.id.stream
    }

    pub(crate) fn target(&self) -> Target<'_> {
        (&self.listed).into()
    }

    /// The name that means it to all callers.
    pub(crate) fn full_name(&self) -> &str {
        if self.is_in_schema { self.listed.bare() } else { &self.listed.full }
    }

    /// One of its views, which need not exist.
    pub(crate) fn target_of<'t>(&'t self, view: &'t str) -> Target<'t> {
        Target { kind: Kind::View, name: view, ..self.target() }
    }

    pub(crate) fn is_running(&self) -> bool {
        self.listed.state == NameState::Live
    }

    /// Checks that its columns and views may change.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        if self.is_running() {
            return Ok(());
        }
        let name = if self.is_replaced { self.job().to_string() } else { self.name.clone() };
        Err(Error::conflict(format!(
            "the stream '{name}' has ended, so its columns and views stay as they are; DROP STREAM \"{name}\" CASCADE deletes it"
        )))
    }

    /// The caller's name for a view of this stream.
    pub(crate) fn name_of(&self, view: &str) -> String {
        if self.has_short_views { view.to_owned() } else { self.full_name_of(view) }
    }

    fn full_name_of(&self, view: &str) -> String {
        let prefix = if schema_of(view).is_some() { "" } else { Name::prefix(&self.listed.full) };
        format!("{prefix}{view}")
    }

    pub(crate) async fn schema(&self, cluster: &dyn Requests) -> Result<StreamSchema, Error> {
        let unreadable = |why: String| unreadable("stream", &self.name, &why);
        let (spec, rules) = requests::spec_and_rules(cluster, self.job()).await?;
        let plan = StreamPlan::parse_under(&spec.plan_toml, rules)
            .map_err(|error| unreadable(error.message))?;
        let (set, files, rules) = match cortado_sdk::streams::schemas(cluster, self.job()).await {
            Ok(newest) => (Some(newest.set), newest.files, newest.rules),
            Err(Error::NotFound(_)) => (None, Vec::new(), rules),
            Err(error) => return Err(error),
        };
        let columns = plan.columns_in(&files).map_err(unreadable)?;
        Ok(StreamSchema {
            plan,
            text: spec.plan_toml,
            slots: spec.slots,
            set,
            files,
            rules,
            columns,
        })
    }

    /// Its schema, which must declare columns, and the number of its set.
    pub(crate) async fn typed_schema(
        &self,
        cluster: &dyn Requests,
    ) -> Result<(StreamSchema, u32), Error> {
        let found = self.complete_schema(cluster).await?;
        if found.0.plan.has_columns() { Ok(found) } else { Err(self.lacks_columns()) }
    }

    pub(crate) fn lacks_columns(&self) -> Error {
        Error::bad_input(format!(
            "the stream '{}' has no columns, because a TOML plan has made it; SQL only reads it. Use `cortado events`, \
             or make another one with CREATE STREAM",
            self.name
        ))
    }

    /// The schema of a stream that SQL can read, and the number of its set.
    pub(crate) async fn complete_schema(
        &self,
        cluster: &dyn Requests,
    ) -> Result<(StreamSchema, u32), Error> {
        let (name, schema) = (&self.name, self.schema(cluster).await?);
        match schema.set {
            Some(set) => Ok((schema, set)),
            None => Err(Error::conflict(format!(
                "the stream '{name}' is not complete yet. If its client was stopped, run the same CREATE STREAM again"
            ))),
        }
    }
}

impl NamedView {
    pub(crate) fn name(&self) -> String {
        self.stream.name_of(&self.bare)
    }

    /// The name that means it to all callers.
    pub(crate) fn full_name(&self) -> String {
        self.stream.full_name_of(&self.bare)
    }

    pub(crate) fn target(&self) -> Target<'_> {
        self.stream.target_of(&self.bare)
    }

    /// The name that reaches it also if a namesake hides it.
    pub(crate) fn name_by_id(&self) -> String {
        format!("{}:{}", self.stream.job(), self.bare)
    }

    /// Its id in the catalog. A successor has another one.
    pub(crate) fn name_id(&self) -> NameId {
        NameId { stream: self.stream.job(), view: Some(self.id) }
    }

    /// Whether a name is its own, behind any prefix.
    pub(crate) fn is_called(&self, name: &str) -> bool {
        let name = name.strip_prefix(PUBLIC).unwrap_or(name);
        name[Name::prefix(name).len()..] == self.bare
    }

    /// Its options without secrets.
    pub(crate) async fn options(&self, cluster: &dyn Requests) -> Result<ViewSpec, Error> {
        match views::ask(cluster, self.stream.job(), ViewRequest::Options(self.id)).await? {
            Some((ViewResponse::Options(spec), _)) => Ok(spec),
            Some(_) => Err(Error::unexpected()),
            None => Err(Error::stale()),
        }
    }

    /// Drops it. A view that is gone already is no error.
    pub(crate) async fn delete(&self, cluster: &dyn Requests) -> Result<(), Error> {
        match views::record(cluster, self.stream.job(), ViewRequest::Drop(self.id)).await {
            Err(Error::NotFound(_)) => Ok(()),
            other => other,
        }
    }

    /// Fetches and compiles its definition; `None` if it was dropped since it was listed.
    pub(crate) async fn open(
        &self,
        cluster: &dyn Requests,
    ) -> Result<Option<Arc<OpenView>>, Error> {
        let request = ViewRequest::Definition(self.id);
        let definition = match views::ask(cluster, self.stream.job(), request).await? {
            Some((ViewResponse::Definition, definition)) => definition,
            Some(_) => return Err(Error::unexpected()),
            None => return Ok(None),
        };
        let view = View::open(&definition)
            .map_err(|why| unreadable("view", &self.name(), &why.message))?;
        Ok(Some(Arc::new(OpenView { named: self.clone(), view, bytes: definition.len() })))
    }
}

fn unreadable(kind: &str, name: &str, why: &str) -> Error {
    Error::incomplete(format!("the {kind} '{name}' can't be read; is it of a newer version? {why}"))
}

//! What may change of a plan, and the plan as it is then.

use std::sync::Arc;

use toml::{Table, Value};

use super::{Column, Columns, StreamPlan, span_text};

impl StreamPlan {
    /// The plan with the options that are in force with some columns. Its panes stay, since views are stored by them.
    ///
    /// # Errors
    /// A sentence that says why the options do not fit together.
    pub fn with_options(&self, columns: &Columns) -> Result<Self, String> {
        let Some(options) = columns.options() else { return Ok(self.clone()) };
        let (text, rules) = &self.0.source;
        let mut plan: Table = text.parse().map_err(|_| "the plan is no TOML")?;
        if let Some(Value::Table(stream)) = plan.get_mut("stream") {
            stream.insert("pane".to_owned(), span_text(self.pane_ms()).into());
            stream.insert("horizon".to_owned(), span_text(self.horizon_ms()).into());
            options.apply(stream);
            stream.retain(|key, _| key != "horizon" || self.has_horizon());
        }
        let mut changed =
            Self::parse_under(&plan.to_string(), *rules).map_err(|error| error.message)?;
        if let Some(checked) = Arc::get_mut(&mut changed.0) {
            checked.coarse_ms = Some(self.coarse_pane_ms());
            let horizons = options.horizons.iter().map(|(_, ms)| *ms);
            checked.longest_horizon_ms = self.horizon_ms().max(horizons.max().unwrap_or(0));
        }
        Ok(changed)
    }
}

impl Column {
    /// Whether it is a part of the id.
    #[must_use]
    pub fn is_key(&self, plan: &StreamPlan) -> bool {
        plan.id_fields().iter().any(|field| field.path() == self.field.path())
    }

    /// Whether it has different values for two spellings of one key.
    #[must_use]
    pub fn spells_key(&self, plan: &StreamPlan) -> bool {
        plan.event_id().is_spelled_in(self)
    }

    /// Whether the id or the time of an event may depend on its value.
    #[must_use]
    pub fn identifies(&self, plan: &StreamPlan) -> bool {
        let mut fields = plan.id_fields().iter().chain(plan.event_time().field());
        plan.columns().time() == Some(self.name())
            || fields.any(|field| field.path().iter().zip(self.field.path()).all(|(a, b)| a == b))
    }
}

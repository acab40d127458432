//! `SET` and `SHOW`, and what queries read of the session.

use cortado_engine::Type;
use cortado_engine::sql::{Assigned, Context, Lifetime, Variables};

use super::{Session, Turn};
use crate::answer::Answer;
use crate::error::Error;
use crate::listener::Event;
use crate::rows::Rows;

impl Session {
    /// The same with these values of variables, to which `RESET` returns.
    #[must_use]
    pub fn beginning_with(mut self, values: impl IntoIterator<Item = Assigned>) -> Self {
        values.into_iter().for_each(|value| self.variables.set(value, Lifetime::Initial));
        self
    }

    /// What `SHOW` gives.
    #[must_use]
    pub const fn variables(&self) -> &Variables {
        &self.variables
    }

    pub(super) fn set(
        &mut self,
        turn: Turn<'_>,
        assigned: &Assigned,
        lifetime: Lifetime,
    ) -> Answer {
        match (lifetime, &self.block) {
            (Lifetime::Transaction, None) => turn
                .listener
                .tell(Event::Warning("SET LOCAL has no effect outside of a transaction")),
            _ => self.variables.set(assigned.clone(), lifetime),
        }
        Answer::Set
    }

    pub(super) fn show_variables(&self, name: Option<&'static str>) -> Result<Answer, Error> {
        let (folder, text) = (&self.options.temporary, |text: &str| Some(text.to_owned()));
        let rows = match name {
            Some(name) => {
                Rows::of(folder, &[(name, Type::Text)], [vec![text(self.variables.get(name))]])
            }
            None => Rows::of(
                folder,
                &[("name", Type::Text), ("setting", Type::Text)],
                self.variables.all().map(|(name, value)| vec![text(name), text(value)]),
            ),
        };
        rows.map(Answer::Rows)
    }

    pub(super) fn context(&self) -> Context {
        let variables = self
            .variables
            .all()
            .map(|(name, value)| (name.to_lowercase(), value.to_owned()))
            .collect();
        Context {
            now_us: self.now.as_micros() as i64,
            user: self.backend.me(),
            variables,
            objects: None,
        }
    }
}

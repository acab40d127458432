//! Binds the aggregates that keep all values. Each is a function of one or two arrays.

use cortado_expr::{AggregateKind, Compiled, Function, NodeId, Op};
use cortado_logical::SortKey;
use cortado_types::{Choice, SqlState, Type};

use crate::binder::call::Call;
use crate::binder::error::{Binding, coded, refuse, wrong};
use crate::binder::expression::Block;
use crate::binder::query::keys_of;
use crate::binder::windowing::{Collected, Over};

/// What is made of the values.
#[derive(Clone, Copy)]
pub(in crate::binder) enum List {
    Array,
    Text,
    Json,
    Object,
}

impl Block<'_, '_> {
    pub(super) fn list(
        &mut self,
        list: List,
        call: &Call<'_>,
        filter: Option<NodeId>,
        over: Option<&Over>,
    ) -> Binding<NodeId> {
        match list {
            List::Array | List::Json => _ = call.exactly::<1>()?,
            List::Text | List::Object => _ = call.exactly::<2>()?,
        }
        let args = call.args.iter().map(|arg| self.value(arg)).collect::<Binding<Vec<_>>>()?;
        let order = self.list_order(call, &args, over)?;
        let mut rows =
            Collected { order, filter, is_distinct: call.is_distinct, over: over.cloned() };
        if self.binder.has(Choice::Revised) && !call.is_distinct {
            let earlier = self.earlier_values(&rows, args[0]);
            rows.order.extend(earlier.into_iter().map(SortKey::ascending));
        }
        let bound = match list {
            List::Array => self.collected(args[0], &rows),
            List::Text => {
                let varies = !self.binder.plan.scalars.columns_of([args[1]]).is_empty();
                refuse(&[(varies, "a separator that differs between rows")], || call.at)?;
                self.joined_texts(args[0], args[1], rows)
            }
            List::Json => {
                self.for_json(args[0], &rows).and_then(|all| self.binder.compiler().json_of(all))
            }
            List::Object => self.json_object(args[0], args[1], rows),
        };
        bound.map_err(|why| coded(SqlState::UNDEFINED_FUNCTION, why, call.at))
    }

    /// What other aggregates collect of the same rows. Each list breaks its ties by these, so all have one order.
    fn earlier_values(&mut self, rows: &Collected, value: NodeId) -> Vec<NodeId> {
        let own = (rows.clone(), value);
        if !self.collected.contains(&own) {
            self.collected.push(own.clone());
        }
        let earlier = self.collected.iter().take_while(|other| **other != own);
        earlier.filter(|(others, _)| others == rows).map(|(_, value)| *value).collect()
    }

    /// That of the call, or else of its window, or else of the subquery that has its rows.
    fn list_order(
        &mut self,
        call: &Call<'_>,
        args: &[NodeId],
        over: Option<&Over>,
    ) -> Binding<Vec<SortKey>> {
        let mut order = Vec::new();
        for (expr, key) in keys_of(call.order, self.binder.has(Choice::GreatNulls))? {
            order.push(SortKey { column: self.value(expr)?, ..key });
        }
        if call.is_distinct && order.iter().any(|key| !args.contains(&key.column)) {
            let message =
                format!("with DISTINCT, '{}' can be ordered only by its arguments", call.name);
            return Err(wrong(message, call.at));
        }
        let read = |key: &SortKey| SortKey { column: self.binder.read(key.column), ..*key };
        Ok(match over {
            _ if call.is_distinct || !order.is_empty() => order,
            Some(over) => over.order.clone(),
            None => self.source_order.iter().map(read).collect(),
        })
    }

    /// The array of all values, or null if there are no rows.
    fn collected(&mut self, value: NodeId, rows: &Collected) -> Compiled {
        let ty = Type::array_of(self.binder.ty(value))
            .ok_or("an array of arrays is not supported; use jsonb_agg")?;
        // Entries with equal keys are in the order of their values anyway.
        let keys = rows.order.strip_suffix(&[SortKey::ascending(value)]).unwrap_or(&rows.order);
        let mut operands = vec![value];
        for key in keys {
            operands.push(self.binder.compiler().comparison_key(key.column));
            let flags = [key.descending, key.nulls_first];
            operands.extend(flags.map(|flag| self.binder.constant(flag.into(), Type::Bool)));
        }
        let entry = self.binder.compiler().kernel("list_entry", &operands);
        let entry =
            rows.filter.map_or(entry, |filter| self.binder.plan.scalars.only_if(filter, entry));
        let entry = if rows.is_distinct { self.once(entry, rows.over.as_ref()) } else { entry };
        let bytes = self.reduce(AggregateKind::List, Some(entry), rows.over.as_ref());
        Ok(self.binder.plan.scalars.program.apply(Op::Call(Function::Relabel, [bytes].into()), ty))
    }

    fn joined_texts(&mut self, text: NodeId, separator: NodeId, rows: Collected) -> Compiled {
        let types = [text, separator].map(|node| self.binder.ty(node));
        if let Some(ty) = types.into_iter().find(|ty| *ty != Type::Text) {
            let message =
                format!("'string_agg' can't be applied to {ty:#}; expected a text, as in x::text");
            return Err(message.into());
        }
        let scalars = &mut self.binder.plan.scalars;
        let has_text = scalars.is_not_null(text);
        let filter = rows.filter.map_or(has_text, |filter| scalars.only_if(filter, has_text));
        let separator = self.binder.compiler().or_empty(separator);
        let texts = self.collected(text, &Collected { filter: Some(filter), ..rows })?;
        self.binder.compiler().invoke("array_to_string", &[texts, separator])
    }

    /// Like [`Self::collected`], but it takes arrays, too.
    fn for_json(&mut self, value: NodeId, rows: &Collected) -> Compiled {
        let is_array = self.binder.ty(value).element().is_some();
        let value = if is_array { self.binder.compiler().json_of(value)? } else { value };
        self.collected(value, rows)
    }

    fn json_object(&mut self, key: NodeId, value: NodeId, mut rows: Collected) -> Compiled {
        // So both arrays have the same order.
        rows.order.extend([key, value].map(SortKey::ascending));
        let (keys, values) = (self.collected(key, &rows)?, self.for_json(value, &rows)?);
        self.binder.compiler().invoke("jsonb_object_of", &[keys, values])
    }
}

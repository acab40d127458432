//! Plans of SQL. Their text is JSON with the queries and with what they name, and each node plans them again.

use cortado_expr::fuel::{self, Budget};
use cortado_expr::{Aggregate, AggregateKind, CompileError};
use cortado_logical::{Logical, Output, Relation, SortKey, Table, Upload};
use cortado_sql::binder::{bind, corrections};
use cortado_sql::optimizer::optimize;
use cortado_sql::{Catalog, RESULT_FILE, SqlError, Unprepared, Work};
use cortado_types::{Language, Type};
use serde::{Deserialize, Serialize};

use super::compiled::{Compiled, Planned, check_output};
use super::push_into_upload::{Chain, Uploads};
use super::types::{LIST_LIMIT, Shape};
use super::{doubts, file_types};

/// How the text begins. No TOML does.
pub(super) const MARK: &str = "{\"sql\":";
/// Longest text in bytes. It names all loads of its tables.
const TEXT_BYTES: usize = 1 << 20;

#[derive(Serialize, Deserialize)]
struct Text {
    /// The number of its [`Language`].
    sql: u32,
    name: String,
    work: Work,
    catalog: Catalog,
}

/// Plans some work, and writes its text.
pub(crate) fn write(
    name: &str,
    work: &Work,
    catalog: &Catalog,
) -> Result<(Planned, String), Unprepared> {
    let work = match (work, catalog.language) {
        (Work::Rows(_, query), Language::V1) => {
            Work::Reports(vec![(RESULT_FILE.to_owned(), query.clone())])
        }
        _ => work.clone(),
    };
    let plan_new = || {
        let settled = file_types::settle(catalog, &|catalog: &Catalog| plan(name, &work, catalog));
        let (mut planned, named) = doubts::check(&work, catalog, settled)?;
        if catalog.language == Language::V1 {
            let until = |fault| format!("this job keeps the meaning of release 0.1, which {fault}");
            planned.0.warnings.extend(corrections(&work, catalog).into_iter().map(until));
        }
        let warnings = file_types::mixed_currencies(catalog, &planned);
        planned.0.warnings.extend(warnings);
        Ok::<_, Unprepared>((planned, named))
    };
    let (planned, named) = fuel::run(Budget::NEW, plan_new).map_err(wrong)??;
    let text = Text { sql: catalog.language as u32, name: name.to_owned(), work, catalog: named };
    let text = serde_json::to_string(&text).map_err(|error| wrong(error.to_string()))?;
    // No node reads a plan with the objects of the catalog: its session computes it.
    let stays_here = catalog.context.as_ref().is_some_and(|context| context.objects.is_some());
    if text.len() > TEXT_BYTES && !stays_here {
        return Err(wrong(format!(
            "the queries and their tables take more than {TEXT_BYTES} bytes: run fewer at once"
        )));
    }
    Ok((planned, text))
}

pub(super) fn read(text: &str, budget: Budget) -> Result<Planned, CompileError> {
    if text.len() > TEXT_BYTES {
        return Err(format!("a plan of SQL has at most {TEXT_BYTES} bytes").into());
    }
    let Text { sql, name, work, catalog } =
        serde_json::from_str(text).map_err(|error| error.to_string())?;
    let language = Language::numbered(sql).ok_or_else(|| {
        format!("this release does not know version {sql} of SQL: use one release for all")
    })?;
    let catalog = Catalog { language, ..catalog };
    Ok(fuel::run(budget, || plan(&name, &work, &catalog))?.map_err(|error| error.to_string())?.0)
}

/// The queries in the text of a plan, if it is one of SQL.
#[must_use]
pub fn work_in(text: &str) -> Option<Work> {
    serde_json::from_str(text).ok().map(|Text { work, .. }| work)
}

fn wrong(message: impl ToString) -> Unprepared {
    SqlError::new(message.to_string(), None).into()
}

/// The plan, and the part of the catalog that the queries name.
fn plan(name: &str, work: &Work, catalog: &Catalog) -> Result<(Planned, Catalog), Unprepared> {
    if let Work::Reports(reports) = work {
        if !(1..=LIST_LIMIT).contains(&reports.len()) {
            return Err(wrong(format!("a job has 1 to {LIST_LIMIT} queries")));
        }
        for (at, (name, _)) in reports.iter().enumerate() {
            check_output(name, reports[..at].iter().map(|(name, _)| name.as_str()))
                .map_err(wrong)?;
        }
    }
    let ((mut logical, found), mut named, mut uploads) =
        (bind(work, catalog)?, catalog.clone(), Uploads::default());
    named.files.retain(|name, _| logical.files.iter().any(|files| files.name == *name));
    named.stored.retain(|_, table| logical.tables.contains(&Table::Stored(table.clone())));
    named.streams.retain(|_, stream| logical.tables.contains(&Table::Stream(stream.clone())));
    named.views.retain(|_, view| logical.tables.contains(&Table::View(view.clone())));
    // Only the scan of a stream reads batches.
    named.views.values_mut().for_each(|view| view.cut.kept.clear());
    optimize(&mut logical, catalog.optimizer)?;
    let target = match work {
        Work::Load(target, _) => {
            load(&mut logical, &mut uploads).map(|()| Some(target.name.clone()))?
        }
        Work::Reports(_) | Work::Rows(..) | Work::Write(_) => None,
    };
    logical
        .outputs
        .iter_mut()
        .for_each(|output| uploads.push(&mut output.relation, &mut logical.scalars));
    fuel::check().map_err(wrong)?;
    let (mut tables, mut programs) = (Vec::new(), Vec::new());
    for table in uploads.tables {
        let name = &logical.files[table.files].name;
        let files = catalog.files.get(name).ok_or_else(|| Unprepared::NeedsFiles(name.clone()))?;
        let mut schema = files.schema(&table.needed).map_err(wrong)?;
        schema.files.conversion = catalog.conversion;
        schema.files.renamed = catalog.renamed.get(name).cloned().unwrap_or_default();
        tables.push(schema);
        programs.push(table.program);
    }
    let (name, pipelines, needs_rules_2) =
        (name.to_owned(), uploads.pipelines, Some("SQL".to_owned()));
    let compiled = Compiled {
        name,
        needs_rules_2,
        programs,
        pipelines,
        target,
        write: if let Work::Write(write) = work { Some(write.clone()) } else { None },
        found,
        language: Some(catalog.language),
        warnings: std::mem::take(&mut logical.scalars.program.remarks.warnings),
        ..Compiled::default()
    };
    Ok(((compiled.lowered(&tables, logical).map_err(wrong)?, tables), named))
}

/// Lets the batches keep the query's rows. The stages only find the range of each column then.
fn load(logical: &mut Logical, uploads: &mut Uploads) -> Result<(), Unprepared> {
    let Logical { scalars, outputs, .. } = logical;
    let [Output { relation, select, order, offset: 0, limit: None, .. }] = &mut outputs[..] else {
        return Err(Unprepared::Indirect);
    };
    let chain = Chain::of(relation, scalars).ok_or(Unprepared::Indirect)?;
    let shape = Shape::Stored(select.iter().map(|(_, column)| scalars.read(*column)).collect());
    let upload = Upload::Pipeline(uploads.add(&chain, &shape, scalars));
    let [place, from, to, least, most] =
        ["column", "from", "to", "least", "most"].map(|name| scalars.declare(name, Type::Int));
    let aggregates = [(least, AggregateKind::Min, from), (most, AggregateKind::Max, to)].map(
        |(id, kind, argument)| {
            let node = scalars.read(argument);
            (id, Aggregate::new(kind, node, None, scalars.program.ty(node)))
        },
    );
    let input = Box::new(Relation::Upload {
        upload,
        columns: [place, from, to].into_iter().zip(0..).collect(),
    });
    *relation =
        Relation::Aggregate { input, keys: scalars.passed([place]), aggregates: aggregates.into() };
    *select = [place, least, most].map(|id| (scalars.name(id).to_owned(), id)).into();
    *order = vec![SortKey::ascending(place)];
    Ok(())
}

#[cfg(test)]
mod tests {
    use cortado_formats::schema::{Conversion, FileTable};
    use cortado_sql::Query;

    use super::*;

    #[test]
    fn the_text_of_a_plan_keeps_its_conversion() {
        let columns = vec![("a".to_owned(), "int?".into())];
        let file = FileTable { pattern: "f".to_owned(), columns, ..FileTable::default() };
        let work = Work::Reports(vec![("q.csv".to_owned(), Query::new("FROM 'f'"))]);
        for conversion in [Conversion::V1, Conversion::V2] {
            let files = [("f".to_owned(), file.clone())].into();
            let (_, text) =
                write("q", &work, &Catalog { files, conversion, ..Catalog::default() }).unwrap();
            assert_eq!(text.contains("conversion"), !conversion.is_first());
            assert_eq!(read(&text, Budget::NEW).unwrap().1[0].files.conversion, conversion);
        }
    }

    /// The rules return early wherever the budget ends.
    #[test]
    fn every_budget_gives_the_whole_plan_or_the_refusal() {
        let columns = ["a", "b"].map(|name| (name.to_owned(), "int?".into())).to_vec();
        let file = FileTable { pattern: "f.csv".to_owned(), columns, ..FileTable::default() };
        let catalog = Catalog { files: [("f.csv".to_owned(), file)].into(), ..Catalog::default() };
        for query in [
            "SELECT x.a, median(y.b), rank() OVER (ORDER BY x.a) FROM f x, f y, f z WHERE x.a = y.a AND (y.b = z.b OR z.a = 1) GROUP BY 1",
            "SELECT CASE WHEN a > 0 THEN (SELECT max(1 // y.b) FROM f y WHERE y.a < x.a) END FROM f x",
            "SELECT * FROM f x FULL JOIN f y USING (a) WHERE a IN (SELECT b FROM f WHERE b = x.b EXCEPT ALL SELECT 1) LIMIT 3",
        ] {
            let query = Query::new(format!("WITH f AS (FROM 'f.csv') {query}"));
            let ((whole, _), text) =
                write("q", &Work::Reports(vec![("q.csv".to_owned(), query)]), &catalog).unwrap();
            let within = |steps| {
                read(&text, Budget(steps))
                    .inspect_err(|why| assert!(why.message.contains("steps"), "{steps}: {why}"))
                    .ok()
            };
            let (first, _) = (0..).step_by(23).find_map(within).unwrap();
            assert_eq!(format!("{:?}", first.dataflow), format!("{:?}", whole.dataflow));
        }
    }
}

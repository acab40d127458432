//! Runs statements over files that a test writes.

use std::sync::Mutex;

use cortado_engine::MaxRejects;
use cortado_sdk::Error;
use cortado_session::{
    Answer, Event, Listener, Observer, Options, Progress, Reading, Rows, Script, Session,
};
use tempfile::TempDir;
use tokio::runtime::Runtime;

pub(crate) async fn run(
    session: &mut Session,
    sql: &str,
    listener: &dyn Listener,
) -> Result<Answer, Error> {
    let (script, mut answer) = (Script::parse(sql)?, Answer::Unchanged);
    for at in 0..script.statements().len() {
        answer = session.execute(&script, at, listener).await?;
    }
    Ok(answer)
}

pub(crate) struct Bench {
    pub(crate) folder: TempDir,
    pub(crate) max_rejects: MaxRejects,
    options: Options,
    warnings: Mutex<String>,
}

impl Bench {
    pub(crate) fn with(files: &[(&str, &str)]) -> Self {
        let folder = TempDir::new().unwrap();
        files
            .iter()
            .for_each(|(name, text)| std::fs::write(folder.path().join(name), text).unwrap());
        let options = Options { data: folder.path().into(), ..Options::default() };
        Self { folder, max_rejects: MaxRejects::default(), options, warnings: Mutex::default() }
    }

    /// The same with `--read KEY=VALUE`.
    pub(crate) fn reading(mut self, key: &str, value: impl Into<toml::Value>) -> Self {
        self.options.read.push(Reading { pattern: None, key: key.to_owned(), value: value.into() });
        self
    }

    /// The same with `--types COLUMN=TYPE`.
    pub(crate) fn typing(mut self, column: &str, ty: &str) -> Self {
        self.options.types.push((column.to_owned(), ty.to_owned()));
        self
    }

    pub(crate) fn answer(&self, sql: &str) -> Result<Answer, Error> {
        let mut session = Session::in_process(self.options.clone()).rejecting(self.max_rejects);
        Runtime::new().unwrap().block_on(run(&mut session, sql, self))
    }

    pub(crate) fn rows(&self, sql: &str) -> Rows {
        match self.answer(sql) {
            Ok(Answer::Rows(rows)) => rows,
            other => panic!("{sql}: {other:?}"),
        }
    }

    /// Checks that a statement fails, and some parts of its error.
    #[track_caller]
    pub(crate) fn fails(&self, sql: &str, parts: &[&str]) {
        let error = self.answer(sql).expect_err(sql).to_string();
        assert!(parts.iter().all(|part| error.contains(part)), "{sql}: {error}");
    }

    /// Checks the rows of the last statement, with blanks between them, and a part of the warnings or that there is none.
    #[track_caller]
    pub(crate) fn expect(&self, sql: &str, rows: &str, warning: Option<&str>) {
        assert_eq!(
            Vec::from_iter(self.rows(sql).csv().unwrap().lines().skip(1)).join(" "),
            rows,
            "{sql}"
        );
        let said = std::mem::take(&mut *self.warnings.lock().unwrap());
        assert!(warning.map_or(said.is_empty(), |part| said.contains(part)), "{sql}: {said}");
    }
}

impl Observer for Bench {
    fn note(&self, _: Progress<'_>) {}
}

impl Listener for Bench {
    fn tell(&self, event: Event<'_>) {
        if let Event::Warning(warning) = event {
            self.warnings.lock().unwrap().push_str(warning);
        }
    }
}

//! `SHOW QUERIES`: the statements that run in this process, and the jobs that run on the nodes.

use std::time::Duration;

use cortado_engine::Type;
use cortado_engine::sql::{Target, Work, outline, work_in};
use cortado_protocol::job::ListedJob;
use cortado_protocol::rights::Right;
use cortado_sdk::{Error, requests};

use crate::shared::running::Statement;
use crate::{Answer, Run, terms};

const COLUMNS: [(&str, Type); 5] = [
    ("job", Type::Text),
    ("owner", Type::Text),
    ("state", Type::Text),
    ("millis", Type::Int),
    ("statement", Type::Text),
];

pub(crate) async fn show_queries(run: &mut Run<'_>) -> Result<Answer, Error> {
    let (mut found, is_derived) = (Vec::new(), run.txn.subject.is_some());
    if let Some(remote) = run.txn.cluster() {
        let (port, mut own) = (&*remote.port, remote.shared.running.beside(remote.catalog.session));
        if port.caller().name.is_empty() || is_derived {
            port.caller().may(Right::Submit)?;
        }
        let sees = |owner: &str| port.caller().name == owner || port.caller().sees(owner);
        own.retain(|statement| sees(&statement.owner));
        let mut jobs = requests::jobs::<ListedJob>(port).await?.jobs;
        jobs.retain(|listed| sees(&listed.owner));
        for ListedJob { job, owner, plan, state, .. } in
            jobs.into_iter().filter(|listed| !listed.is_stream && !listed.state.is_final())
        {
            let at = own.iter().position(|running| running.job == Some(job));
            let (age, text) = match at.map(|at| own.swap_remove(at)) {
                Some(own) => (Some(own.began.elapsed()), own.script.outline(own.at)),
                None => {
                    let work = match requests::spec(port, job).await {
                        Err(Error::NotFound(_)) => continue,
                        spec => work_in(&spec?.plan_toml),
                    };
                    let text = work.as_ref().and_then(text_of);
                    let age = job
                        .began_ms()
                        .map(|ms| terms::now().saturating_sub(Duration::from_millis(ms)));
                    (age, text.unwrap_or(plan))
                }
            };
            found.push((age, Some(job), owner, state.name(), text));
        }
        for Statement { owner, began, script, at, .. } in own {
            found.push((Some(began.elapsed()), None, owner, "running", script.outline(at)));
        }
    }
    found.sort_by(|a, b| b.cmp(a));
    let rows = found.into_iter().map(|(age, job, owner, state, text)| {
        vec![
            job.map(|job| job.to_string()),
            Some(owner),
            Some(state.to_owned()),
            age.map(|age| age.as_millis().to_string()),
            Some(text),
        ]
    });
    run.show(&COLUMNS, rows)
}

/// What a job does. The queries of a change are generated, and would mislead.
fn text_of(work: &Work) -> Option<String> {
    Some(match work {
        Work::Load(Target { name, .. }, _) => format!("a load into {name}"),
        Work::Write(write) => format!("a change of {}", write.target.name),
        Work::Reports(_) | Work::Rows(..) => {
            outline(&work.queries().first()?.1.text, 0).replace('\0', "")
        }
    })
}

//! `GRANT` and `REVOKE` of privileges.

use cortado_engine::sql::{CURRENT_USER, Grant, Granted, Privileges, SqlState};
use cortado_protocol::catalog::Keys;
use cortado_sdk::Error;

use crate::planner::snapshots::no_such_snapshot;
use crate::transaction::relation::Relation;
use crate::{Answer, Kind, Run};
use cortado_rights::{Access, Acl, Rights};

/// The name that a statement means by one that it has.
pub(super) fn name_of<'n>(access: &'n Access, written: &'n str) -> &'n str {
    if written == CURRENT_USER { access.name() } else { written }
}

pub(super) async fn change_grants(run: &mut Run<'_>, grant: &Grant) -> Result<Answer, Error> {
    let (access, mut rights) = (run.txn.access().await?, run.txn.rights_to_change().await?);
    match grant.on {
        Granted::Schemas => change_schemas(run, &access, grant, &mut rights)?,
        _ => change_relations(run, &access, grant, &mut rights).await?,
    }
    run.txn.put_rights(rights).await?;
    Ok(Answer::Done(if grant.revokes { "revoked" } else { "granted" }.to_owned()))
}

fn change_schemas(
    run: &Run<'_>,
    access: &Access,
    grant: &Grant,
    rights: &mut Rights,
) -> Result<(), Error> {
    for name in &grant.names {
        if name == "public" {
            run.cx.warn("public is each caller's own schema, so it has no privileges");
            continue;
        }
        let (acl, what) = (access.schema(name)?, format!("schema {name}"));
        let owner = acl.owner.as_deref().unwrap_or_default();
        if may_grant(run, access, (&what, owner), access.privileges_in(acl))? {
            apply(run, access, grant, owner, rights.schemas.entry(name.clone()).or_default());
        }
    }
    Ok(())
}

async fn change_relations(
    run: &mut Run<'_>,
    access: &Access,
    grant: &Grant,
    rights: &mut Rights,
) -> Result<(), Error> {
    for name in &grant.names {
        for relation in relations_of(run, access, grant.on, name).await? {
            let target = relation.target();
            access.check_usage(target.name)?;
            let (what, owner) =
                (format!("{} {}", target.kind, target.name), access.rights.owner_of(target));
            if !may_grant(run, access, (&what, owner), access.privileges(target))? {
                continue;
            }
            let acl = rights.acl_mut(target);
            apply(run, access, grant, owner, acl);
            if grant.revokes
                || !access.is_admin()
                || !matches!(target.kind, Kind::PlainView | Kind::Snapshot)
            {
                continue;
            }
            acl.is_admins |= target.keeper == access.name();
            if target.kind == Kind::Snapshot && !acl.is_admins {
                run.cx.warn(&format!("the grant covers only what '{owner}' has in the {what}, until that name grants it as an admin"));
            }
        }
    }
    Ok(())
}

async fn relations_of(
    run: &mut Run<'_>,
    access: &Access,
    on: Granted,
    name: &str,
) -> Result<Vec<Relation>, Error> {
    Ok(vec![match on {
        Granted::AllIn | Granted::AllSequencesIn => {
            if name != "public" {
                access.check_in(name, Privileges::USAGE)?;
            }
            let mut all = Vec::new();
            for relation in run.txn.relations_in(name).await? {
                let is_sequence = match &relation {
                    Relation::Object(object) => {
                        run.txn.extras(object.id).await?.numbering.is_some()
                    }
                    _ => false,
                };
                all.extend((is_sequence == (on == Granted::AllSequencesIn)).then_some(relation));
            }
            return Ok(all);
        }
        Granted::Snapshots => {
            let listed =
                run.txn.snapshot_named(name).await?.ok_or_else(|| no_such_snapshot(name))?;
            Relation::Object(run.txn.object(listed.id, &Keys::NONE).await?)
        }
        _ if run.txn.temporary().named(name).is_some() => {
            let message = format!("'{name}' is a temporary table, which only this session has");
            return Err(Error::coded(SqlState::WRONG_KIND, message));
        }
        _ => match run.txn.relation(name).await? {
            Some(relation) => relation,
            None => return run.txn.undefined(Kind::Table, name).await,
        },
    }])
}

/// As in PostgreSQL, a caller that has some privileges but is not the owner only gets a warning.
fn may_grant(
    run: &Run<'_>,
    access: &Access,
    (what, owner): (&str, &str),
    has: Privileges,
) -> Result<bool, Error> {
    if access.acts_for(owner) {
        return Ok(true);
    }
    if has.is_empty() {
        return Err(access.not_owner(what, owner).into());
    }
    run.cx.warn(&format!(
        "no privileges were changed for the {what}, since only its owner '{owner}' can do that"
    ));
    Ok(false)
}

fn apply(run: &Run<'_>, access: &Access, grant: &Grant, owner: &str, acl: &mut Acl) {
    for grantee in grant.grantees.iter().map(|written| name_of(access, written)) {
        if grantee != owner {
            acl.change(grantee, grant.privileges, grant.revokes);
        } else if grant.revokes {
            run.cx.warn(&format!("'{owner}' is the owner, and keeps all privileges"));
        }
    }
}

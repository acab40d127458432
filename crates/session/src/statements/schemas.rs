//! `CREATE SCHEMA`, `ALTER SCHEMA` and `DROP SCHEMA`.

use cortado_engine::sql::{SchemaChange, SqlState};
use cortado_protocol::catalog::schema_of;
use cortado_protocol::rights::Right;
use cortado_sdk::Error;

use super::grants::name_of;
use super::plain_views::{check_views, has_dependents};
use crate::transaction::links::Dropped;
use crate::transaction::relation::Relation;
use crate::{Answer, Run};
use cortado_rights::{Access, Acl, Rights, Target};

pub(super) async fn change_schemas(
    run: &mut Run<'_>,
    change: &SchemaChange,
) -> Result<Answer, Error> {
    let (access, mut rights) = (run.txn.access().await?, run.txn.rights_to_change().await?);
    let outcome = match change {
        SchemaChange::Create { name, if_not_exists, owner } => {
            access.caller().may(Right::Submit)?;
            let owner = check_new_owner(&access, owner)?.to_owned();
            if rights.schemas.contains_key(name) || name == "public" {
                let exists = format!("the schema '{name}' exists");
                if !if_not_exists {
                    return Err(Error::Conflict(SqlState::DUPLICATE_SCHEMA.with(exists)));
                }
                run.cx.note(&format!("{exists}, and stays as it is"));
                return Ok(Answer::Unchanged);
            }
            check_unused(run, name).await?;
            rights.schemas.insert(name.clone(), Acl { owner: Some(owner), ..Acl::default() });
            format!("created the schema {name}")
        }
        SchemaChange::Owner { name, owner } => {
            check_owner(&access, name)?;
            let (acl, owner) =
                (rights.schemas.entry(name.clone()).or_default(), check_new_owner(&access, owner)?);
            acl.grants.remove(owner);
            acl.owner = Some(owner.to_owned());
            format!("altered the schema {name}")
        }
        SchemaChange::Drop { names, if_exists, cascade } => {
            for name in names {
                if *if_exists && name != "public" && !rights.schemas.contains_key(name) {
                    run.cx.note(&format!("there is no schema '{name}'"));
                    continue;
                }
                check_owner(&access, name)?;
                drop_schema(run, &mut rights, name, *cascade).await?;
            }
            if rights.schemas == access.rights.schemas {
                return Ok(Answer::Unchanged);
            }
            format!("dropped the schema {}", names.join(", "))
        }
    };
    run.txn.put_rights(rights).await?;
    Ok(Answer::Done(outcome))
}

/// As in PostgreSQL, a caller gives something only to a role that it is a member of.
pub(super) fn check_new_owner<'n>(access: &'n Access, written: &'n str) -> Result<&'n str, Error> {
    match name_of(access, written) {
        owner if access.acts_for(owner) => Ok(owner),
        owner => Err(Error::forbidden(format!(
            "must be a member of the role '{owner}', or an admin, to make it an owner"
        ))),
    }
}

fn check_owner(access: &Access, name: &str) -> Result<(), Error> {
    if name == "public" {
        return Err(Error::coded(
            SqlState::UNSUPPORTED,
            "public is each caller's own schema, and stays as it is",
        ));
    }
    let acl = access.schema(name)?;
    match access.owns_schema(acl) {
        true => Ok(()),
        false => Err(access
            .not_owner(&format!("schema {name}"), acl.owner.as_deref().unwrap_or_default())
            .into()),
    }
}

/// Checks that a new schema gives no other meaning to a name.
async fn check_unused(run: &mut Run<'_>, schema: &str) -> Result<(), Error> {
    if schema.starts_with("pg_") || schema == "information_schema" {
        return Err(Error::coded(
            SqlState::RESERVED_NAME,
            format!("the name '{schema}' is reserved for a system schema"),
        ));
    }
    let catalog = run.txn.catalog().await?;
    let names = catalog.names();
    let mut all = catalog
        .objects()
        .map(Target::from)
        .chain(names.iter().filter(|name| name.state.has_data()).map(Target::from));
    match all.find(|target| schema_of(target.name) == Some(schema)) {
        Some(Target { kind, keeper, .. }) => Err(Error::Conflict(SqlState::DUPLICATE_SCHEMA.with(format!(
            "the name of a {kind} of '{keeper}' begins with '{schema}.'; choose another name for the schema, or rename that {kind}"
        )))),
        None => Ok(()),
    }
}

async fn drop_schema(
    run: &mut Run<'_>,
    rights: &mut Rights,
    name: &str,
    cascade: bool,
) -> Result<(), Error> {
    let (mut gone, mut linked) = (Vec::new(), Dropped::default());
    for relation in run.txn.relations_in(name).await? {
        let Target { kind, name: inside, .. } = relation.target();
        let advice = match &relation {
            Relation::Object(object) if cascade => {
                run.cx.note(&format!("the {kind} '{inside}' is dropped, too"));
                run.txn.drop_object(object.id, &mut linked).await?;
                gone.push(object.full_name());
                continue;
            }
            Relation::Object(_) => "drop that first, or add CASCADE".to_owned(),
            _ => format!("no transaction drops that, so DROP {} {inside} first", kind.keywords()),
        };
        return Err(has_dependents(format!(
            "the schema '{name}' has the {kind} '{inside}'; {advice}"
        )));
    }
    rights.schemas.remove(name);
    run.txn.release(linked, true).await?.iter().for_each(|note| run.cx.note(note));
    check_views(run, gone, true).await
}

//! `CREATE ROLE`, `DROP ROLE`, and `GRANT` and `REVOKE` of roles.

use cortado_engine::sql::{RoleChange, SqlState};
use cortado_protocol::rights::Right;
use cortado_sdk::Error;

use super::grants::name_of;
use super::plain_views::has_dependents;
use crate::{Answer, Run};
use cortado_rights::{Access, Rights, Target};

pub(super) async fn change_roles(run: &mut Run<'_>, change: &RoleChange) -> Result<Answer, Error> {
    let access = run.txn.access().await?;
    access.caller().may(Right::Operate)?;
    let mut rights = run.txn.rights_to_change().await?;
    let outcome = match change {
        RoleChange::Create(name) => {
            let name = name_of(&access, name);
            if rights.roles.insert(name.to_owned(), Default::default()).is_some() {
                return Err(Error::Conflict(
                    SqlState::DUPLICATE_OBJECT.with(format!("the role '{name}' exists")),
                ));
            }
            format!("created the role {name}")
        }
        RoleChange::Drop { names, if_exists } => {
            for name in names.iter().map(|name| name_of(&access, name)) {
                match rights.roles.remove(name) {
                    Some(_) => drop_role(run, &mut rights, name).await?,
                    None if *if_exists => run.cx.note(&format!("there is no role '{name}'")),
                    None => return Err(no_such_role(name)),
                }
            }
            if rights.roles == access.rights.roles {
                return Ok(Answer::Unchanged);
            }
            format!("dropped the role {}", names.join(", "))
        }
        RoleChange::Membership { revokes, roles, members } => {
            for (role, member) in
                roles.iter().flat_map(|role| members.iter().map(move |member| (role, member)))
            {
                change_membership(run, &access, &mut rights, [role, member], *revokes)?;
            }
            if *revokes { "revoked" } else { "granted" }.to_owned()
        }
    };
    run.txn.put_rights(rights).await?;
    Ok(Answer::Done(outcome))
}

fn change_membership(
    run: &Run<'_>,
    access: &Access,
    rights: &mut Rights,
    names: [&String; 2],
    revokes: bool,
) -> Result<(), Error> {
    let [role, member] = names.map(|name| name_of(access, name));
    let is_circle = rights.names_of(role).contains(member);
    let members = rights.roles.get_mut(role).ok_or_else(|| no_such_role(role))?;
    if revokes {
        if !members.remove(member) {
            run.cx.warn(&format!("'{member}' is no member of the role '{role}'"));
        }
    } else if is_circle {
        let message = format!("the role '{role}' would be a member of itself");
        return Err(Error::coded(SqlState::INVALID_GRANT, message));
    } else {
        members.insert(member.to_owned());
    }
    Ok(())
}

/// Ends the memberships of a role that nothing else depends on.
async fn drop_role(run: &mut Run<'_>, rights: &mut Rights, name: &str) -> Result<(), Error> {
    let catalog = run.txn.catalog().await?;
    let kept = catalog
        .objects()
        .map(Target::from)
        .any(|target| target.keeper == name && !target.name.starts_with('\0'));
    if kept || rights.acls().any(|acl| acl.names(name)) {
        return Err(has_dependents(format!(
            "the role '{name}' owns something, or has privileges; SHOW GRANTS lists these, so revoke them, and change the owners"
        )));
    }
    rights.roles.values_mut().for_each(|members| _ = members.remove(name));
    Ok(())
}

fn no_such_role(name: &str) -> Error {
    Error::coded(
        SqlState::UNDEFINED_OBJECT,
        format!("there is no role '{name}'; pg_roles lists those that CREATE ROLE has made"),
    )
}

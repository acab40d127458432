//! `SHOW GRANTS`.

use cortado_engine::Type;
use cortado_engine::sql::HIDDEN;
use cortado_sdk::Error;

use crate::{Answer, Run};
use cortado_rights::{Acl, Target};

/// Lists the grants that the caller has, and all those of what it owns. An admin or a reader sees all.
pub(crate) async fn show_grants(run: &mut Run<'_>) -> Result<Answer, Error> {
    let (access, mut rows) = (run.txn.access().await?, Vec::new());
    let mut add = |kind: &str, name: &str, owner: &str, acl: Option<&Acl>| {
        let grants = acl
            .iter()
            .flat_map(|acl| &acl.grants)
            .map(|(grantee, all)| (&**grantee, all.to_string()));
        for (grantee, privileges) in grants.chain([(owner, "OWNER".to_owned())]) {
            if access.reads_all() || access.acts_for(owner) || access.is_grantee(grantee) {
                rows.push([kind, name, owner, grantee, &privileges].map(str::to_owned));
            }
        }
    };
    for (name, acl) in &access.rights.schemas {
        add("schema", name, acl.owner.as_deref().unwrap_or_default(), Some(acl));
    }
    let catalog = run.txn.catalog().await?;
    let names = catalog.names();
    let streams = names.iter().filter(|listed| listed.state.has_data()).map(Target::from);
    let relations = catalog.objects().map(Target::from).chain(streams);
    for target in relations
        .filter(|target| !target.name.starts_with(HIDDEN) && access.rights.is_shared(*target))
    {
        add(
            &target.kind.to_string(),
            target.name,
            access.rights.owner_of(target),
            access.rights.acl(target),
        );
    }
    for (role, members) in &access.rights.roles {
        let shown = members.iter().filter(|member| access.reads_all() || access.is_grantee(member));
        rows.extend(shown.map(|member| ["role", role, "", member, "MEMBER"].map(str::to_owned)));
    }
    rows.sort();
    let columns = ["kind", "name", "owner", "grantee", "privileges"].map(|name| (name, Type::Text));
    let values =
        |row: [String; 5]| row.map(|text| Some(text).filter(|text| !text.is_empty())).to_vec();
    run.show(&columns, rows.into_iter().map(values))
}

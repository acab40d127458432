//! The relations that list schemas and roles.

use cortado_engine::sql::{EVERYONE, Privileges};

use super::holders::Holders;
use super::inventory::Inventory;
use super::oids::{DATABASE, SYSTEM};
use super::sheet::Sheet;

/// What PostgreSQL shows for any password.
const PASSWORD: &str = "********";

pub(super) fn pg_namespace(all: &Inventory, sheet: &mut Sheet) {
    for schema in all.schemas() {
        // Without this, a dump would take `public` from everybody.
        let open = (schema.name() == "public").then(|| Holders {
            grants: [(EVERYONE.to_owned(), Privileges::USAGE)].into(),
            ..Holders::default()
        });
        let holders = all.viewer.schemas.get(schema.name()).map(|(_, own)| own).or(open.as_ref());
        sheet
            .row()
            .set("oid", schema.oid())
            .set("nspname", schema.name())
            .set_some(
                "nspacl",
                holders.and_then(|own| own.acl(all.owner_of(&schema), Privileges::OF_SCHEMAS)),
            )
            .set_some("nspowner", all.roles.get(all.owner_of(&schema)));
    }
}

pub(super) fn schemata(all: &Inventory, sheet: &mut Sheet) {
    for schema in all.schemas() {
        sheet
            .row()
            .set("catalog_name", DATABASE.1)
            .set("schema_name", schema.name())
            .set("schema_owner", all.owner_of(&schema));
    }
}

pub(super) fn pg_roles(all: &Inventory, sheet: &mut Sheet) {
    for (name, oid) in &all.roles {
        sheet
            .row()
            .set("oid", oid)
            .set("rolname", name)
            .set_some("rolsuper", is_admin(all, name))
            .set("rolinherit", true)
            .set_all(&["rolcreaterole", "rolcreatedb", "rolreplication", "rolbypassrls"], false)
            .set("rolcanlogin", can_log_in(all, name))
            .set("rolconnlimit", -1)
            .set("rolpassword", PASSWORD);
    }
}

pub(super) fn pg_user(all: &Inventory, sheet: &mut Sheet) {
    for (name, oid) in all.roles.iter().filter(|(name, _)| can_log_in(all, name)) {
        sheet
            .row()
            .set("usename", name)
            .set("usesysid", oid)
            .set_some("usesuper", is_admin(all, name))
            .set_all(&["usecreatedb", "userepl", "usebypassrls"], false)
            .set("passwd", PASSWORD);
    }
}

pub(super) fn pg_auth_members(all: &Inventory, sheet: &mut Sheet) {
    for (role, members) in &all.viewer.roles {
        for member in members {
            sheet
                .row()
                .set_some("roleid", all.roles.get(role))
                .set_some("member", all.roles.get(member))
                .set("grantor", SYSTEM.0);
        }
    }
}

fn can_log_in(all: &Inventory, name: &str) -> bool {
    name == all.viewer.me || name != SYSTEM.1 && !all.viewer.roles.contains_key(name)
}

/// A session knows only its own rights.
fn is_admin(all: &Inventory, name: &str) -> Option<bool> {
    (name == all.viewer.me).then_some(all.viewer.is_admin)
}

//! The relations that list schemas and roles.

use super::inventory::Inventory;
use super::oids::{DATABASE, SYSTEM};
use super::sheet::Sheet;

/// What PostgreSQL shows for any password.
const PASSWORD: &str = "********";

pub(super) fn pg_namespace(all: &Inventory, sheet: &mut Sheet) {
    for schema in all.schemas() {
        sheet
            .row()
            .set("oid", schema.oid())
            .set("nspname", schema.name())
            .set("nspowner", SYSTEM.0);
    }
}

pub(super) fn schemata(all: &Inventory, sheet: &mut Sheet) {
    for schema in all.schemas() {
        sheet
            .row()
            .set("catalog_name", DATABASE.1)
            .set("schema_name", schema.name())
            .set("schema_owner", SYSTEM.1);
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
            .set("rolcanlogin", *oid != SYSTEM.0)
            .set("rolconnlimit", -1)
            .set("rolpassword", PASSWORD);
    }
}

pub(super) fn pg_user(all: &Inventory, sheet: &mut Sheet) {
    for (name, oid) in all.roles.iter().filter(|(_, oid)| **oid != SYSTEM.0) {
        sheet
            .row()
            .set("usename", name)
            .set("usesysid", oid)
            .set_some("usesuper", is_admin(all, name))
            .set_all(&["usecreatedb", "userepl", "usebypassrls"], false)
            .set("passwd", PASSWORD);
    }
}

/// A session knows only its own rights.
fn is_admin(all: &Inventory, name: &str) -> Option<bool> {
    (name == all.me).then_some(all.is_admin)
}

//! Who has privileges, as the system relations show that.

use std::collections::BTreeMap;

use cortado_engine::postgres::acl_item;
use cortado_engine::sql::{EVERYONE, Privileges};

use cortado_rights::{Access, Acl, Target};

/// The privileges on a relation or a schema, as far as a caller may know them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Holders {
    /// Those of the caller.
    pub(crate) own: Privileges,
    pub(crate) grants: BTreeMap<String, Privileges>,
}

impl Holders {
    pub(crate) fn new(access: &Access, own: Privileges, acl: Option<&Acl>, is_owner: bool) -> Self {
        let mut grants = acl.map(|acl| acl.grants.clone()).unwrap_or_default();
        grants.retain(|grantee, _| is_owner || access.reads_all() || access.is_grantee(grantee));
        Self { own, grants }
    }

    pub(crate) fn of(access: &Access, target: Target<'_>) -> Self {
        Self::new(access, access.privileges(target), access.rights.acl(target), access.owns(target))
    }

    /// The array that PostgreSQL has for them, unless nothing is granted. The owner has `all`.
    pub(super) fn acl(&self, owner: &str, all: Privileges) -> Option<String> {
        let item = |(grantee, has): (&str, Privileges)| {
            let item = acl_item(
                if grantee == EVERYONE { "" } else { grantee },
                &String::from(has & all),
                owner,
            );
            format!("\"{}\"", item.replace('"', "\\\""))
        };
        let grants = self.grants.iter().map(|(grantee, has)| (&**grantee, *has));
        let items = Vec::from_iter([(owner, all)].into_iter().chain(grants).map(item));
        (items.len() > 1).then(|| format!("{{{}}}", items.join(",")))
    }
}

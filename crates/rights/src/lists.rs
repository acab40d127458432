//! The access control lists and the roles, and their text in the catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cortado_engine::sql::Privileges;
use cortado_protocol::JobId;
use cortado_protocol::catalog::{Name, Object, schema_of};
use serde::{Deserialize, Serialize};

use crate::kind::Kind;

/// How long the lists of a restore that was killed stay.
const RESTORE_TIME: Duration = Duration::from_secs(3_600);

/// All schemas, roles and grants of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rights {
    /// By their names.
    pub schemas: BTreeMap<String, Acl>,
    /// The members of each role.
    pub roles: BTreeMap<String, BTreeSet<String>>,
    /// By [`Target::key`]. Most relations have none.
    relations: BTreeMap<String, Acl>,
}

/// The access control list of a schema or a relation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Acl {
    /// That of a schema, or of a stream or a materialized view that was given away.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// By their grantees.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub grants: BTreeMap<String, Privileges>,
    /// Whether the owner of a plain view was an admin when it defined or granted the view. The catalog knows no other role of a name.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_admins: bool,
    /// The name that a materialized view is getting. No commit renames such a view, so its list holds under both names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moves_to: Option<String>,
    /// A restore writes the list before its relation. Until this time, in seconds since the Unix epoch, the list waits for that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_until: Option<u64>,
}

/// A table, a stream, a view or a snapshot, as far as rights concern it.
#[derive(Clone, Copy, Debug)]
pub struct Target<'t> {
    /// What it is.
    pub kind: Kind,
    /// That of the object, or of the stream.
    pub id: JobId,
    /// Its name without a keeper, but with its schema.
    pub name: &'t str,
    /// The catalog's owner of it.
    pub keeper: &'t str,
}

impl Target<'_> {
    /// A materialized view goes by its name, since each of its successors has another id.
    fn key(self) -> String {
        match self.kind {
            Kind::View => format!("{}:{}", self.id, self.name),
            _ => self.id.to_string(),
        }
    }
}

impl<'t> From<&'t Object> for Target<'t> {
    fn from(object: &'t Object) -> Self {
        let name = object.snapshot_name().unwrap_or(&object.name);
        Self { kind: object.kind.into(), id: object.id, name, keeper: &object.owner }
    }
}

impl<'t> From<&'t Name> for Target<'t> {
    fn from(listed: &'t Name) -> Self {
        let kind = if listed.id.view.is_some() { Kind::View } else { Kind::Stream };
        Self { kind, id: listed.id.stream, name: listed.bare(), keeper: &listed.owner }
    }
}

impl Acl {
    /// Grants or revokes privileges.
    pub fn change(&mut self, grantee: &str, privileges: Privileges, revokes: bool) {
        let had = self.grants.remove(grantee).unwrap_or_default();
        let has = if revokes { had - privileges } else { had | privileges };
        self.grants.extend((!has.is_empty()).then(|| (grantee.to_owned(), has)));
    }

    /// Whether a name is its owner or one of its grantees.
    pub fn names(&self, name: &str) -> bool {
        self.owner.as_deref() == Some(name) || self.grants.contains_key(name)
    }

    /// About the length of its text, under a key of this length.
    pub fn bytes(&self, key: usize) -> usize {
        key + 32 + self.grants.keys().map(|grantee| grantee.len() + 12).sum::<usize>()
    }
}

impl Rights {
    /// The schema that a name is in, unless that is `public`. The name of a stream may have a period without being in one.
    pub fn schema_of(&self, name: &str) -> Option<(&str, &Acl)> {
        self.schemas.get_key_value(schema_of(name)?).map(|(schema, acl)| (&**schema, acl))
    }

    /// The list of a relation, if it has one.
    pub fn acl(&self, target: Target<'_>) -> Option<&Acl> {
        if self.relations.is_empty() {
            return None;
        }
        self.relations.get(&target.key()).or_else(|| Some(&self.relations[self.moving_to(target)?]))
    }

    /// The key of the list of a materialized view under its earlier name.
    fn moving_to(&self, target: Target<'_>) -> Option<&String> {
        let prefix = (target.kind == Kind::View).then(|| format!("{}:", target.id))?;
        let siblings = self.relations.range(prefix.clone()..);
        let mut siblings = siblings.take_while(|(key, _)| key.starts_with(&prefix));
        siblings.find(|(_, acl)| acl.moves_to.as_deref() == Some(target.name)).map(|(key, _)| key)
    }

    /// The list of a relation, which is made if it has none.
    pub fn acl_mut(&mut self, target: Target<'_>) -> &mut Acl {
        self.relations.entry(target.key()).or_default()
    }

    /// Removes the list of a relation.
    pub fn take(&mut self, target: Target<'_>) -> Acl {
        self.relations.remove(&target.key()).unwrap_or_default()
    }

    /// Keeps a new materialized view from the list of one that was to get its name.
    pub fn forget_move(&mut self, target: Target<'_>) {
        if let Some(key) = self.moving_to(target).cloned() {
            self.relations.entry(key).and_modify(|acl| acl.moves_to = None);
        }
    }

    /// A materialized view belongs to the owner of its stream, unless it was given away itself.
    pub fn owner_of<'r>(&'r self, target: Target<'r>) -> &'r str {
        let given = |target| self.acl(target)?.owner.as_deref();
        match target.kind {
            Kind::View => given(target).or_else(|| given(Target { kind: Kind::Stream, ..target })),
            Kind::Stream => given(target),
            _ => None,
        }
        .unwrap_or(target.keeper)
    }

    /// Whether others than its keeper may depend on a relation.
    pub fn is_shared(&self, target: Target<'_>) -> bool {
        self.schema_of(target.name).is_some()
            || self.acl(target).is_some()
            || self.owner_of(target) != target.keeper
    }

    /// A name, and all roles that it is a member of.
    pub fn names_of(&self, name: &str) -> BTreeSet<String> {
        let (mut names, mut open) = (BTreeSet::from([name.to_owned()]), vec![name]);
        while let Some(name) = open.pop() {
            for (role, _) in self.roles.iter().filter(|(_, members)| members.contains(name)) {
                open.extend(names.insert(role.clone()).then_some(&**role));
            }
        }
        names
    }

    /// The lists of all schemas and relations.
    pub fn acls(&self) -> impl Iterator<Item = &Acl> {
        self.schemas.values().chain(self.relations.values())
    }

    /// Keeps only the lists of these relations, under their present names, and those that wait for a restore.
    pub fn retain<'t>(&mut self, present: impl Iterator<Item = Target<'t>>, now: Duration) {
        let waiting =
            self.relations.iter().filter(|(_, acl)| acl.waits_until > Some(now.as_secs()));
        let mut kept = BTreeMap::from_iter(waiting.map(|(key, acl)| (key.clone(), acl.clone())));
        for target in present {
            let Some(mut acl) = self.acl(target).cloned() else { continue };
            acl.moves_to.take_if(|name| *name == target.name);
            kept.insert(target.key(), Acl { waits_until: None, ..acl });
        }
        self.relations = kept;
    }

    /// Drops the lists that still wait for relations with these ids.
    pub fn end_restore(&mut self, ids: &BTreeSet<JobId>) {
        let is_own = |key: &str| id_of(key).is_some_and(|id| ids.contains(&id));
        self.relations.retain(|key, acl| acl.waits_until.is_none() || !is_own(key));
    }

    /// Its text in the catalog.
    pub fn into_text(mut self) -> String {
        self.relations.retain(|_, acl| *acl != Acl::default());
        serde_json::json!(self).to_string()
    }

    /// Keeps only some schemas, the lists of the relations with some ids, and the roles that these name.
    pub fn narrow(&mut self, schemas: &BTreeSet<String>, ids: &BTreeMap<JobId, JobId>) {
        self.schemas.retain(|name, _| schemas.contains(name));
        self.relations.retain(|key, _| id_of(key).is_some_and(|id| ids.contains_key(&id)));
        let is_named = |role: &String| {
            self.names_of(role).iter().any(|name| self.acls().any(|acl| acl.names(name)))
        };
        let needed = BTreeSet::from_iter(self.roles.keys().filter(|role| is_named(role)).cloned());
        self.roles.retain(|role, _| needed.contains(role));
    }

    /// Adds the schemas and the roles of a backup that it lacks, and the lists of the relations that get these new ids.
    pub fn restore(&mut self, backup: &Self, ids: &BTreeMap<JobId, JobId>, now: Duration) {
        let waits_until = Some((now + RESTORE_TIME).as_secs());
        for (name, acl) in &backup.schemas {
            self.schemas.entry(name.clone()).or_insert_with(|| acl.clone());
        }
        for (name, members) in &backup.roles {
            if !self.roles.contains_key(name) {
                let above = self.names_of(name);
                self.roles.insert(name.clone(), members - &above);
            }
        }
        for (key, acl) in &backup.relations {
            let (id, view) = key.split_at(key.find(':').unwrap_or(key.len()));
            if let Some(new) = id.parse().ok().and_then(|id| ids.get(&id)) {
                let waiting = || Acl { waits_until, ..acl.clone() };
                self.relations.entry(format!("{new}{view}")).or_insert_with(waiting);
            }
        }
    }
}

/// The id in a [key](Target::key).
fn id_of(key: &str) -> Option<JobId> {
    key.split(':').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use golden::{Format, Golden};

    use super::*;

    fn view(name: &str) -> Target<'_> {
        Target { kind: Kind::View, id: JobId::v7(1, 2), name, keeper: "ann" }
    }

    fn granted() -> Rights {
        let mut rights = Rights::default();
        rights.acl_mut(view("daily")).change("bob", Privileges::SELECT, false);
        rights.acl_mut(view("daily")).moves_to = Some("billing.daily".to_owned());
        rights
    }

    #[test]
    fn a_view_has_its_grants_while_it_is_renamed_and_no_new_view_gets_them() {
        let has = |rights: &Rights| {
            ["daily", "billing.daily"].map(|name| rights.acl(view(name)).is_some())
        };
        let (mut renamed, mut unchanged) = (granted(), granted());
        assert_eq!(has(&renamed), [true, true]);
        renamed.retain([view("billing.daily")].into_iter(), Duration::ZERO);
        assert_eq!(has(&renamed), [false, true]);
        unchanged.forget_move(view("billing.daily"));
        assert_eq!(has(&unchanged), [true, false]);
    }

    #[test]
    fn a_restored_list_waits_for_its_relation_and_a_revocation_holds() {
        let (new, now) = (Target { id: JobId::v7(3, 4), ..view("daily") }, Duration::from_secs(9));
        let mut restored = Rights::default();
        restored.restore(&granted(), &[(view("daily").id, new.id)].into(), now);
        restored.retain([].into_iter(), now);
        assert!(restored.acl(new).is_some_and(|acl| acl.names("bob")));

        let [mut killed, mut failed, mut whole] = [(); 3].map(|()| restored.clone());
        killed.retain([].into_iter(), now + RESTORE_TIME);
        failed.end_restore(&[new.id].into());
        assert_eq!([killed, failed], [Rights::default(), Rights::default()]);

        whole.retain([new].into_iter(), now);
        whole.acl_mut(new).change("eve", Privileges::SELECT, false);
        whole.acl_mut(new).change("bob", Privileges::SELECT, true);
        whole.end_restore(&[new.id].into());
        assert_eq!(Vec::from_iter(whole.acl(new).unwrap().grants.keys()), ["eve"]);
    }

    #[test]
    fn the_stored_text_stays() {
        let mut rights = granted();
        rights.schemas.entry("billing".to_owned()).or_default().owner = Some("ann".to_owned());
        rights.acl_mut(view("daily")).change(
            "eve",
            Privileges::OF_RELATIONS | Privileges::OF_SCHEMAS,
            false,
        );
        rights.acl_mut(view("daily")).is_admins = true;
        rights.roles.insert("analysts".to_owned(), ["bob".to_owned()].into());
        let text = rights.clone().into_text();
        assert_eq!(serde_json::from_str::<Rights>(&text).unwrap(), rights);
        let mut golden = Golden::new(Format::Payloads, "rights");
        golden.text("rights", text);
        golden.check();
    }
}

//! The index of a backup (JSON).

use std::collections::BTreeMap;

use cortado_protocol::backup::{Extent, Heritage};
use cortado_protocol::catalog::Object;
use cortado_protocol::job::JobSpec;
use cortado_protocol::part::Part;
use cortado_protocol::{Coverage, Edge, JobId, Rules, SlotSet, frame, wide_hash};
use serde::{Deserialize, Serialize};

use crate::selection::Item;

/// The folder with the files of entries.
pub(crate) const DATA: &str = "data";

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Index {
    /// The version of the protocol whose entries it has.
    pub(crate) protocol: u32,
    /// It has all that was acknowledged by then, in milliseconds since the Unix epoch.
    pub(crate) created_ms: i64,
    /// Whether its command has left objects out.
    pub(crate) is_partial: bool,
    /// Whether it has all idempotency keys, partial or not. Up to release 0.3.0, `--only` left them out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_keys: bool,
    pub(crate) objects: Vec<Object>,
    /// The tables and the sequences that it has left out although its tables need them, without their parts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) needed: Vec<Object>,
    /// Ordered by id.
    pub(crate) streams: Vec<Stream>,
    pub(crate) files: Vec<File>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Stream {
    /// With its newest name.
    pub(crate) spec: JobSpec,
    pub(crate) rules: Rules,
    pub(crate) views: Vec<String>,
    /// The number of batches in its cut.
    pub(crate) batches: u64,
    pub(crate) heritage: Heritage,
}

/// The entries of an extent of a stream or a part.
#[derive(Serialize, Deserialize)]
pub(crate) struct File {
    pub(crate) job: JobId,
    pub(crate) extent: Extent,
    /// Its size, once it is written.
    pub(crate) bytes: u64,
}

/// What a list shows of a backup.
#[derive(Debug, Serialize)]
pub struct Summary {
    /// Its id.
    pub id: String,
    /// It has all that was acknowledged by then.
    pub created: String,
    /// The size of its files, also of those that it shares.
    pub bytes: u64,
    /// What it has.
    pub objects: Vec<Item>,
}

impl File {
    pub(crate) fn name(&self) -> String {
        format!("{DATA}/{:032x}", wide_hash(&frame::to_postcard(&(self.job, &self.extent))))
    }

    /// The files of a part. The ids of released loads are not unique, so its hash is in their names.
    pub(crate) fn of_part(part: Part) -> impl Iterator<Item = Self> {
        let step =
            (2 * Extent::BYTES * part.blocks / part.bytes.max(1)).clamp(1, Extent::ENTRIES as u64);
        (0..part.blocks).step_by(step as usize).map(move |first| {
            let numbers = Coverage::range(first, part.blocks.min(first + step));
            let extent = Extent {
                edge: Edge::table(0),
                numbers,
                slots: SlotSet::first(part.slots.into()),
                check: part.hash.cast_unsigned(),
            };
            Self { job: part.id, extent, bytes: 0 }
        })
    }
}

impl Stream {
    pub(crate) fn item(&self) -> Item {
        Item::of_stream(self.spec.job, &self.spec.owner, &self.spec.plan_name, self.views.clone())
    }
}

impl Index {
    /// The parts of its objects, each once.
    pub(crate) fn parts(&self) -> BTreeMap<JobId, Part> {
        let contents = self.objects.iter().flat_map(|object| &object.content);
        contents.flat_map(|content| &content.parts).map(|part| (part.id, *part)).collect()
    }

    /// What users know by name.
    pub(crate) fn items(&self) -> Vec<Item> {
        let objects = self.objects.iter().map(Item::of_object).filter(|item| !item.is_hidden());
        objects.chain(self.streams.iter().map(Stream::item)).collect()
    }

    pub(crate) fn summary(&self, id: String) -> Summary {
        let created = cortado_stream::time_text(self.created_ms);
        let bytes = self.files.iter().map(|file| file.bytes).sum();
        Summary { id, created, bytes, objects: self.items() }
    }
}

#[cfg(test)]
mod tests {
    use cortado_protocol::backup::Jumps;
    use cortado_protocol::catalog::{Content, ObjectKind};
    use cortado_protocol::stream::Floors;
    use golden::{Format, Golden};

    use super::*;

    #[test]
    fn a_backup_has_its_released_bytes() {
        let part = Part {
            id: JobId(1),
            slots: 2,
            blocks: 3,
            rows: 4,
            bytes: 6 << 20,
            hash: -6,
            width: 7,
            first_row: 8,
        };
        let content =
            Some(Content { parts: vec![part], ranges: vec![Some((1, 2))], ..Content::default() });
        let objects = [ObjectKind::Table, ObjectKind::View, ObjectKind::Snapshot]
            .map(|kind| Object { kind, content: content.clone(), ..Object::default() });
        let spec = JobSpec {
            job: JobId(2),
            owner: "ci".into(),
            plan_name: "usage".into(),
            plan_toml: "plan".into(),
            slots: 4,
            tables: Vec::new(),
        };
        let floors = Floors {
            before_ms: 1,
            checkpoint: (Edge(2), 3),
            generation: 4,
            floors: vec![(Edge(5), 6)],
        };
        let heritage = Heritage {
            floors: Some(floors),
            promise: Some((7, 8)),
            jumps: Jumps::NONE.with(9, 10),
            has_webhooks: true,
        };
        let streams = vec![Stream {
            spec,
            rules: Rules::V3,
            views: vec!["hourly".into()],
            batches: 11,
            heritage,
        }];
        let index = Index {
            protocol: 24,
            created_ms: 12,
            is_partial: true,
            objects: objects.into(),
            streams,
            files: File::of_part(part).collect(),
            ..Index::default()
        };
        assert_eq!(
            Vec::from_iter(index.files.iter().map(|file| file.extent.numbers.count())),
            [2, 1]
        );

        let mut golden = Golden::new(Format::Payloads, "backups");
        golden.text("index", serde_json::to_string(&index).unwrap());
        let linked = Index { has_keys: true, needed: vec![Object::default()], ..Index::default() };
        golden.text("index with needs", serde_json::to_string(&linked).unwrap());
        golden.text("name of a file", index.files[0].name());
        golden.bytes("frame", &crate::format::seal("name", b"content"));
        golden.check();
    }
}

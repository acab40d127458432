//! Values that several samples share.

use cortado_protocol::job::{FileSpec, JobSpec, TableFiles};
use cortado_protocol::stream::{Cursor, SchemaFile};
use cortado_protocol::{Edge, JobId, NodeId};
use cortado_stream::Cut;

pub(crate) const JOB: JobId = JobId(0x0189_0a5d_ac96_774b_bcce_b302_099a_8057);

pub(crate) fn node() -> NodeId {
    "node-1".parse().expect("a node's name")
}

pub(crate) fn publisher() -> Edge {
    Edge::publisher("p", 1)
}

pub(crate) fn output() -> Edge {
    Edge::output(node(), 2)
}

pub(crate) fn cut() -> Cut {
    Cut::new(1, 2, [(publisher(), 3), (Edge::publisher("old", 0), 0)])
}

pub(crate) fn cursor() -> Cursor {
    let mut cursor = Cursor::default();
    cursor.advance(output(), 18, 3);
    cursor.advance(Edge::output(node(), 3), 4, 21);
    cursor
}

pub(crate) fn schemas() -> Vec<SchemaFile> {
    vec![SchemaFile { name: "envelope.json".to_owned(), text: "{}".to_owned() }]
}

/// Two of its files share a header, which is encoded once.
pub(crate) fn spec() -> JobSpec {
    let file = |name: &str, bytes, header: [&str; 2]| FileSpec {
        name: name.to_owned(),
        bytes,
        header: header.map(str::to_owned).into(),
    };
    let files = vec![
        file("t/1.csv", 100, ["a", "b"]),
        file("t/2.csv", 200, ["b", "a"]),
        file("t/3.csv", 300, ["a", "b"]),
    ];
    JobSpec {
        job: JOB,
        owner: "alice".to_owned(),
        plan_name: "p".to_owned(),
        plan_toml: "name = 'p'".to_owned(),
        slots: 4,
        tables: vec![TableFiles { name: "t".to_owned(), files }],
    }
}

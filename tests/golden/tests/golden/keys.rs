//! The ids, slots and hashes of events with typed keys.

use cortado_protocol::Rules;
use cortado_stream::{SchemaSet, StreamPlan, map_events, stored_events};
use golden::{Format, Golden};

use crate::corpus::{SLOTS, stream_header};

const KEYS: [(&str, &[&str]); 7] = [
    ("'uuid'", &[r#""3B9D5C1E77AA4F028C6DE1F0A2B4C6D8""#]),
    ("'int'", &["-7", r#""007""#, "7.0"]),
    ("'decimal(30, 0)'", &["123456789012345678901234567890"]),
    ("'text'", &[r#""007/%2F""#]),
    ("'date'\nformat = '%d/%m/%Y'", &[r#""05/06/2024""#]),
    ("'timestamp'", &[r#""2024-05-05T10:00:00.000+02:00""#, r#""2024-05-05 08:00:00.000120""#]),
    ("'timestamp'\nformat = 'unix_ms'", &["1714896000500"]),
];

#[test]
fn typed_keys_get_their_released_ids() {
    let mut golden = Golden::of_version(Format::Rules, 3, "keys");
    for (ty, values) in KEYS {
        let text = format!(
            "name = 's'\n[stream]\nid = ['k', 'i']\ntime = {{ arrival = true }}\n[[columns]]\nname = 'k'\ntype = {ty}"
        );
        let plan = StreamPlan::parse_under(&text, Rules::V3).unwrap();
        let schemas = SchemaSet::compile(&plan, &[], Rules::V3).unwrap();
        for value in values {
            let line = format!(r#"{{"k":{value},"i":"a"}}"#);
            let mapped =
                map_events(&plan, &schemas, SLOTS, &stream_header(), 0, line.as_bytes()).unwrap();
            let (slot, delta) = &mapped.deltas[0];
            let (id, identity) =
                (&stored_events(0, delta).unwrap()[0].id, mapped.identity(*slot).unwrap());
            golden.text(value, format!("{id}; {}: compressed {identity:016x}", slot.0));
        }
    }
    golden.check();
}

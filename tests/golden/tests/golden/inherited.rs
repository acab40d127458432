//! The states that a replaced view has inherited of retired events. Nothing can compute them again.
//!
//! The release has made each sample from the events `acme,a,7` and `acme,b,5` of 2024-01-01, and the prices 2 of
//! `a` and 3 of `b`, which a refresh has then raised.

use cortado_engine::view::View;
use golden::{Format, Golden};

/// The name of a sample, and the month and the values of its published row.
const SAMPLES: [(&str, &str, &str); 5] = [
    ("the same aggregates", "2024-01-01 00:00:00", r#""middle":6.0,"twice":24"#),
    ("an unknown aggregate", "2024-01-01 00:00:00", r#""most":null,"tokens":12"#),
    ("values that stay", "2024-01-01 00:00:00", r#""tokens":12,"model":"a","calls":null"#),
    ("a refreshed join", "2024-01-01 00:00:00", r#""cost":29"#),
    ("a dialect and a zone", "2023-12-31 23:00:00", r#""halves":5,"calls":null"#),
];

#[test]
fn inherited_states_give_their_released_rows() {
    let mut golden = Golden::new(Format::Payloads, "inherited");
    for (name, month, values) in SAMPLES {
        let [definition, key, stored] =
            ["definition", "key", "state"].map(|part| golden.released(&format!("{name}: {part}")));
        let view = View::open(&definition.into()).unwrap();
        let (mut merger, mut state) = (view.merger(), Vec::new());
        merger.add(&stored).unwrap();
        merger.take(&mut state);
        assert_eq!(state, stored, "{name}");
        let mut rows = String::new();
        view.json_rows(&[(&key, &state)], &mut |_, _, row| rows.push_str(row)).unwrap();
        assert_eq!(rows, format!(r#""month":"{month}","subject":"acme",{values}"#), "{name}");
        // `DELETE` names the key by this hash.
        golden.text(&format!("{name}: hash of the key"), view.hash_of_key(&key).unwrap());
    }
    golden.check();
}

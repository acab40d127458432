//! Definitions, keys and states are stored. `version_1.bin` is a definition with a join and every kind of state, and
//! `version_1.txt` has its key, its state and its row for some events. Those of version 2 have a bound plan with most
//! operations. None of these files may ever change.

use bytes::Bytes;
use cortado_engine::Budget;
use cortado_engine::sql::{Catalog, Language, Query};
use cortado_engine::view::{Draft, Having, View};

use super::bench::{Bench, catalog, chunk, define};

const DEFINITION: Bytes = Bytes::from_static(include_bytes!("version_1.bin"));
const WITH_PLAN: Bytes = Bytes::from_static(include_bytes!("version_2.bin"));

fn folded(definition: &Bytes) -> Bench {
    Bench::of(
        definition,
        &[chunk(&["2026-11-01 10:15,acme,a,7,0.25", "2026-11-01 10:45,acme,a,-300,1.5"])],
    )
}

#[test]
fn a_stored_view_keeps_its_keys_states_and_rows() {
    check(&DEFINITION, include_str!("version_1.txt"));
    check(&WITH_PLAN, include_str!("version_2.txt"));
}

fn check(definition: &Bytes, expected: &str) {
    let (bench, hex) = (folded(definition), |bytes: &[u8]| {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
    });
    let lines =
        bench.states.iter().flat_map(|(key, state)| [hex(key), hex(state)]).chain(bench.json());
    assert_eq!(lines.collect::<Vec<_>>(), expected.lines().collect::<Vec<_>>());
}

#[test]
fn aggregates_of_one_value_share_its_histogram() {
    let query = "SELECT median(tokens) AS m, quantile_disc(tokens, 0.9) AS q, sum(DISTINCT tokens) AS s FROM usage";
    let bench = Bench::new(
        query,
        &["7", "1", "", "1", "2"].map(|tokens| format!("2026-11-01 10:15,acme,a,{tokens},")),
    );
    assert_eq!(bench.rows(), "m,q,s\n1.5,7,10\n");
    // The count, and three values (zigzag) with theirs.
    assert_eq!(Vec::from_iter(bench.states.into_values()), [[4, 3, 2, 2, 4, 1, 14, 1]]);
}

#[test]
fn damaged_bytes_are_errors() {
    let Bench { view, states, .. } = folded(&DEFINITION);
    let (key, state) = states.first_key_value().unwrap();
    let page = |state| view.page_with(&[(key, state)], Having::Applies, &|_| true);
    assert!((1..state.len()).all(|len| page(&state[..len]).is_err()));
    assert!((0..DEFINITION.len()).all(|len| View::open(&DEFINITION.slice(..len)).is_err()));
    let changed = |at: usize| {
        let mut bytes = DEFINITION.to_vec();
        bytes[at] ^= 3;
        View::open(&bytes.into())
    };
    assert!(View::open(&Bytes::from_static(&[3])).unwrap_err().message.contains("version 3"));
    // Some changes give another valid view.
    assert!(
        (0..DEFINITION.len()).filter(|at| changed(*at).is_err()).count() > DEFINITION.len() / 2
    );
}

#[test]
fn the_stored_plan_decides_and_a_new_one_must_be_that_of_its_text() {
    let definition = define("SELECT sum(tokens) AS n FROM usage");
    let mut body = lz4_flex::block::decompress_size_prepended(&definition[1..]).unwrap();
    let at = memchr::memmem::find(&body, b"sum(").unwrap();
    body[at..at + 3].copy_from_slice(b"max");
    let changed =
        [&definition[..1], &lz4_flex::block::compress_prepend_size(&body)].concat().into();
    assert_eq!(folded(&changed).rows(), "n\n-293\n");
    assert!(
        View::open_within(&changed, Budget::NEW)
            .unwrap_err()
            .message
            .contains("not that of its query")
    );
}

#[test]
fn a_view_of_version_1_keeps_its_meaning_and_names_its_faults() {
    for (value, old, new, fault) in [
        ("sum(0.15 / 1000000 * tokens)", "0.000000", "-0.000044", Some("rounds each quotient")),
        ("avg(tokens) * 2", "-293.000000", "-293.000000", Some("rounds each quotient")),
        ("max(1 /*! + 1 */)", "2", "1", Some("unlike PostgreSQL")),
        ("hour(max(time AT TIME ZONE 'CET') AT TIME ZONE 'CET')", "12", "10", Some("local time")),
        ("sum(tokens) / 1000", "-0.293000", "-0.293000", None),
        ("avg(tokens)", "-146.500000", "-146.500000", None),
    ] {
        let query = format!("SELECT {value} AS n FROM usage");
        let draft =
            Draft::new(&Query::new(&query), &Catalog { language: Language::V1, ..catalog() });
        let (first, second) =
            (folded(&draft.unwrap().define(Vec::<&[u8]>::new()).unwrap()), folded(&define(&query)));
        assert_eq!([first.rows(), second.rows()], [old, new].map(|value| format!("n\n{value}\n")));
        assert_eq!(
            first.view.faults().map(|said| fault.is_some_and(|part| said.contains(part))),
            fault.map(|_| true),
            "{value}"
        );
        assert_eq!(second.view.faults(), None);
    }
}

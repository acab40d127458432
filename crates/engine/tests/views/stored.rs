//! Definitions, keys and states are stored. `version_1.bin` is a definition with a join and every kind of state, and
//! `version_1.txt` has its key, its state and its row for some events. Neither file may ever change.

use bytes::Bytes;
use cortado_engine::view::View;

use super::bench::{Bench, chunk};

const DEFINITION: Bytes = Bytes::from_static(include_bytes!("version_1.bin"));

fn folded() -> Bench {
    Bench::of(
        &DEFINITION,
        &[chunk(&["2026-11-01 10:15,acme,a,7,0.25", "2026-11-01 10:45,acme,a,-300,1.5"])],
    )
}

#[test]
fn a_stored_view_keeps_its_keys_states_and_rows() {
    let (bench, hex) = (folded(), |bytes: &[u8]| {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
    });
    let lines =
        bench.states.iter().flat_map(|(key, state)| [hex(key), hex(state)]).chain(bench.json());
    assert_eq!(
        lines.collect::<Vec<_>>(),
        include_str!("version_1.txt").lines().collect::<Vec<_>>()
    );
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
    let Bench { view, states, .. } = folded();
    let (key, state) = states.first_key_value().unwrap();
    assert!((1..state.len()).all(|len| view.page(&[(key, &state[..len])]).is_err()));
    assert!((0..DEFINITION.len()).all(|len| View::open(&DEFINITION.slice(..len)).is_err()));
    let changed = |at: usize| {
        let mut bytes = DEFINITION.to_vec();
        bytes[at] ^= 3;
        View::open(&bytes.into())
    };
    assert!(View::open(&Bytes::from_static(&[3])).unwrap_err().contains("version 3"));
    // Some changes give another valid view.
    assert!(
        (0..DEFINITION.len()).filter(|at| changed(*at).is_err()).count() > DEFINITION.len() / 2
    );
}

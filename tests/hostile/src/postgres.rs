//! The bytes of a client of the PostgreSQL port. The first byte chooses the decoder.

use cortado_engine::sql::{CopyFormat, CopyOptions, SqlState};
use cortado_postgres::{Credential, decoders};
use cortado_protocol::access::ScramKeys;

const DECODERS: [fn(&[u8]); 5] = [login, scram, messages, value, copy];
/// Nobody knows a token with these keys.
const KEYS: ScramKeys = ScramKeys { stored: [1; 32], server: [2; 32] };

/// No bytes prove a token, a binary value keeps its meaning, and the rows of `COPY` do not depend on its pieces.
///
/// # Panics
/// If one of these promises is broken.
pub fn check(bytes: &[u8]) {
    if let Some((choice, rest)) = bytes.split_first() {
        DECODERS[usize::from(*choice) % DECODERS.len()](rest);
    }
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
}

fn login(bytes: &[u8]) {
    let shown =
        |is_local| block_on(decoders::login(bytes, is_local, vec![(1, None), (2, Some(KEYS))]));
    assert!(shown(false).is_none());
    assert!(matches!(shown(true), None | Some(Credential::Password(_))));
}

fn scram(bytes: &[u8]) {
    let mut lines = bytes.split(|byte| *byte == b'\n');
    let (first, last) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    assert!(!decoders::is_proof(first, last, lines.next(), KEYS));
}

fn messages(bytes: &[u8]) {
    let (count, end) = block_on(decoders::messages(bytes));
    assert!(5 * count <= bytes.len());
    assert!([SqlState::PROTOCOL, SqlState::ENCODING, SqlState::LIMIT].contains(&end), "{end}");
}

fn value(bytes: &[u8]) {
    let Some((id, bytes)) = bytes.split_first_chunk() else { return };
    let id = u16::from_be_bytes(*id).into();
    let [_, Some(text)] = [false, true].map(|is_binary| decoders::read_value(id, is_binary, bytes))
    else {
        return;
    };
    let again = decoders::binary_value(id, &text).unwrap();
    assert_eq!(decoders::read_value(id, true, &again), Some(text));
}

fn copy(bytes: &[u8]) {
    let [text, csv, binary] =
        [CopyFormat::Text, CopyFormat::Csv, CopyFormat::Binary].map(CopyOptions::of);
    for options in
        [text, CopyOptions { escape: b'\\', has_header: true, ..csv.clone() }, csv, binary]
    {
        let [small, whole] =
            [1, usize::MAX].map(|piece| decoders::copied_rows(&options, bytes, piece));
        assert_eq!(small, whole);
    }
}

/// The first packets of a connection have no kind.
fn framed(messages: &[(&str, &[u8])]) -> Vec<u8> {
    let frame = |(kind, body): &(&str, &[u8])| {
        [kind.as_bytes(), &(body.len() as u32 + 4).to_be_bytes(), body].concat()
    };
    messages.iter().flat_map(frame).collect()
}

/// Values by the ids of their types.
const VALUES: [(u16, &str); 15] = [
    (16, "true"),
    (20, "-7"),
    (25, "é"),
    (701, "1.5"),
    (1009, r#"{a,"b c",NULL}"#),
    (1016, "{1,NULL}"),
    (1082, "2024-02-29"),
    (1083, "10:06:50.5"),
    (1114, "2024-02-29 10:06:50"),
    (1184, "2024-02-29 10:06:50Z"),
    (1186, "1 mon -2 days 03:00:00"),
    (1231, "{1.5}"),
    (1700, "-12345.678"),
    (2950, "00000000-0000-0000-0000-000000000007"),
    (3802, r#"{"a": [1.5, null]}"#),
];

/// Input for each decoder.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let startup =
        ("", &b"\0\x03\0\0user\0ann\0database\0cortado\0options\0-c TimeZone=UTC\0\0"[..]);
    let last = format!("c=biws,r=abc,p={}=", "A".repeat(43));
    let logins = vec![
        framed(&[("", b"\x04\xd2\x16\x2f"), startup, ("p", b"secret\0")]),
        framed(&[startup, ("p", b"SCRAM-SHA-256\0\0\0\0\x0bn,,n=,r=abc"), ("p", last.as_bytes())]),
        framed(&[("", b"\x04\xd2\x16\x2e\0\0\0\x01\0\0\0\x02")]),
    ];
    let proofs = ["n", "p=tls-server-end-point"]
        .map(|flag| format!("{flag},,n=,r=abc\n{last}\nhash").into_bytes());
    let queries = vec![
        framed(&[
            ("P", b"s\0SELECT $1\0\0\x01\0\0\0\x14"),
            ("D", b"Ss\0"),
            ("H", b""),
            ("C", b"Ss\0"),
        ]),
        framed(&[
            ("B", b"\0s\0\0\x01\0\0\0\x01\0\0\0\x017\0\x01\0\x01"),
            ("E", b"\0\0\0\0\0"),
            ("S", b""),
        ]),
        framed(&[
            ("Q", b"COPY t FROM STDIN\0"),
            ("d", b"1\n"),
            ("c", b""),
            ("f", b"no\0"),
            ("X", b""),
        ]),
    ];
    let values = VALUES.into_iter().flat_map(|(id, text)| {
        let forms = decoders::binary_value(id.into(), text).into_iter().chain([text.into()]);
        forms.map(move |bytes| [&id.to_be_bytes()[..], &bytes].concat())
    });
    let copies = vec![
        b"1\t\\N\ta\\tb\\x41\\101\n\\.\n".to_vec(),
        b"a,b\r\n\"1,\"\"\n\",\r\n".to_vec(),
        b"a,b\r1,2\r".to_vec(),
        b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0\0\x02\0\0\0\x01a\xff\xff\xff\xff\xff\xff".to_vec(),
    ];
    let all = (0..).zip([logins, proofs.into(), queries, values.collect(), copies]);
    all.flat_map(|(choice, inputs)| {
        inputs.into_iter().map(move |bytes| [vec![choice], bytes].concat())
    })
    .collect()
}

//! The forms of input, broken input, and independence of the pieces in which text arrives.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::*;

/// A line's number in the input, its text, and whether it is an object.
type Framed = (u64, Vec<u8>, bool);

fn plan(events_at: Option<&str>) -> StreamPlan {
    let events_at = events_at.map(|at| format!("events_at = '{at}'")).unwrap_or_default();
    let text = format!(
        "name = 's'\n[stream]\nid = 'i'\ntime = 't'\n{events_at}\n\
         [[windows]]\noutput = 'w'\nevery = '1s'\ngroup_by = ['g']"
    );
    StreamPlan::parse(&text).unwrap()
}

/// The lines and the overflow of a text that arrives in pieces of these sizes.
fn framed(
    plan: &StreamPlan,
    mut text: &[u8],
    mut size: impl FnMut() -> usize,
) -> (Vec<Framed>, Option<u64>) {
    let (mut framer, mut all) = (Framer::new(plan.clone(), Rules::NEWEST), Vec::new());
    let mut keep = |number, line: Line<'_>| {
        assert!(!line.text.contains(&b'\n') && line.text.len() <= EVENT_BYTES + 1);
        all.push((number, line.text.to_vec(), line.claimed.is_some()));
    };
    while !text.is_empty() {
        let (piece, rest) = text.split_at(size().min(text.len()));
        framer.push(piece, &mut keep);
        text = rest;
    }
    framer.finish(&mut keep);
    (all, framer.overflow())
}

/// The lines of a text, with `!` before those that are no objects. Single quotes stand for double ones.
fn lines_under(events_at: Option<&str>, text: &str) -> Vec<String> {
    let (plan, text) = (plan(events_at), text.replace('\'', "\""));
    let whole = framed(&plan, text.as_bytes(), || usize::MAX);
    assert_eq!(whole, framed(&plan, text.as_bytes(), || 1), "{text}");
    let show = |(_, text, is_object): Framed| {
        let text = String::from_utf8_lossy(&text).replace('"', "'");
        if is_object { text } else { format!("!{text}") }
    };
    whole.0.into_iter().map(show).collect()
}

fn check(cases: &[(&str, &[&str])]) {
    for (text, expected) in cases {
        assert_eq!(lines_under(None, text), *expected, "{text:?}");
    }
}

#[test]
fn every_form_gives_one_line_for_each_event() {
    for text in [
        "{'a':1}\n{'a':2}",
        "{'a':1}\r{'a':2}",
        "\u{feff}{'a':1}\n\u{feff}{'a':2}\n",
        "{'a':1}{'a':2}",
        "{'a':1} {'a':2}\n",
        "\x1e{'a':1}\n\x1e{'a':2}\n",
        "\x1e{'a':1}\x1e{'a':2}",
        "[{'a':1},{'a':2}]",
        "[{'a':1}][{'a':2}]",
        "[{'a':1}]\n[{'a':2}]\n",
        "[\n{'a':1},\n{'a':2}\n]\n",
        "[\n{'a':1}\n,{'a':2},\n]\n",
        "\u{feff}[\r\n\t{\r\n\t\t'a':1\r\n\t},\r\n\r\n\t{\r\n\t\t'a':2\r\n\t}\r\n]\r\n",
        "[\r {\r  'a':1\r },\r {'a':2}\r]\r",
        "{\n  'a':1\n}\n{\n'a':\n2\n}",
    ] {
        assert_eq!(lines_under(None, text), ["{'a':1}", "{'a':2}"], "{text:?}");
    }
    check(&[
        ("{\n  'l': [\n    {'n': '}\\\\'}\n  ]\n}\n", &["{'l': [{'n': '}\\\\'}]}"]),
        ("{'a':1}\rx\r\r{'a':2}", &["{'a':1}", "!x", "!", "{'a':2}"]),
    ]);
}

#[test]
fn a_broken_line_costs_only_itself() {
    let deep = format!("{{'a':{}", "[".repeat(500));
    for bad in [
        "{'a':",
        "{'a':[",
        "{'a':1,",
        "{'a':'x",
        "{'a",
        "{",
        "{'a':{'b':[1,",
        "[INFO] text",
        "[1]",
        "[]",
        "[2026-01-01 10:00] {'a':1}",
        "text",
        "'text'",
        "}",
        "]",
        "{'a':1} x",
        "{'a':1},",
        "{'a':NaN}",
        &deep,
    ] {
        let dead = format!("!{bad}");
        let text = format!("{bad}\n{{'b':1}}\n{bad}\n\n{{'b':2}}\n{{'b':3}}\n{bad}");
        let expected = [&dead, "{'b':1}", &dead, "!", "{'b':2}", "{'b':3}", &dead];
        assert_eq!(lines_under(None, &text), expected);
    }
    check(&[
        ("[INFO] text\n  {'a':1}\n", &["![INFO] text", "  {'a':1}"]),
        ("\x1e{'a':'x\x1e{'a':1}\n", &["!{'a':'x", "{'a':1}"]),
        ("{'a':1}{'a\n{'a':2}", &["{'a':1}", "!{'a", "{'a':2}"]),
        ("{'a':\n{\n 'b':1\n}\n{'b':2}", &["!{'a':", "{'b':1}", "{'b':2}"]),
    ]);
}

#[test]
fn no_nested_object_of_a_broken_value_is_an_event() {
    check(&[
        (
            "{\n  'a': 1 2,\n\n  'l': [\n    {'n':1}\n  ]\n}\n{'b':1}",
            &["!{\t'a': 1 2,\t'l': [\t{'n':1}\t]\t}", "{'b':1}"],
        ),
        ("{\n  'l': [\n    {'n':1}\n{'b':1}\n", &["!{\t'l': [\t{'n':1}", "{'b':1}"]),
        ("{\n  'a': 'x\ny',\n  'n':\n  {'n':1}\n}", &["!{\t'a': 'x\ty',\t'n':\t{'n':1}\t}"]),
        ("{\n  'a': 'x\n  y'\n}{'b':1}", &["!{\t'a': 'x\ty'\t}", "{'b':1}"]),
        ("got [\n  {'n':1}\n]\n", &["!got [\t{'n':1}\t]"]),
        (
            "[\n  {\n    'a': 'x,\n    'l': [\n      {'n':1},\n      {'n':2}\n  },\n  {'b':1}\n]",
            &["!{\t'a': 'x,\t'l': [\t{'n':1},\t{'n':2}\t}", "{'b':1}"],
        ),
    ]);
}

#[test]
fn a_bad_element_is_one_dead_letter_and_so_is_an_open_end() {
    check(&[
        ("[1,'a,]',{'b':1},null,[{'n':1}]]", &["!1", "!'a,]'", "{'b':1}", "!null", "![{'n':1}]"]),
        (
            "[{a:1},{'b':1},{'a':,'n':{}},{'b':2}]",
            &["!{a:1}", "{'b':1}", "!{'a':,'n':{}}", "{'b':2}"],
        ),
        ("[\n{'a':'x},\n{'b':1},\n{'b':2}\n]", &["!{'a':'x},", "{'b':1}", "{'b':2}"]),
        ("[{'a':'x},\n {'b':1}]", &["!{'a':'x},", "{'b':1}"]),
        ("[\n  {'b':1},\n  {'a':1\n]\n", &["{'b':1}", "!{'a':1"]),
        ("[\n{'b':1}\n{'b':2},\n{'b':3}\n]", &["{'b':1}", "{'b':2}", "{'b':3}"]),
        ("[{'b':1},{'b':2}", &["{'b':1}", "{'b':2}", "!["]),
        ("[{'b':1},{'b", &["{'b':1}", "!{'b"]),
        ("[{'b':1},{'b':\n{'b':2}\n{'b':3}", &["{'b':1}", "!{'b':", "{'b':2}", "{'b':3}"]),
        ("[{'b':1}\n{'b':2}\ntext\n", &["{'b':1}", "![", "{'b':2}", "!text"]),
        ("[{'b':1},\n[{'b':2}]", &["{'b':1}", "![", "{'b':2}"]),
    ]);
}

#[test]
fn events_are_taken_out_of_their_wrappers_once() {
    let cases: [(&str, &str, &[&str]); 10] = [
        (
            "e",
            "{'e':[{'a':1},{'a':,'n':{}},{'a':2}],'x':1}",
            &["{'a':1}", "!{'a':,'n':{}}", "{'a':2}"],
        ),
        ("e", "{\n 'e': [\n  {a},\n  {'a':1}\n ]\n}", &["!{a}", "{'a':1}"]),
        ("e", "{'e':[{'a':1}],{'a':2}}", &["!{'e':[{'a':1}],{'a':2}}"]),
        ("e", "{'x':'\\\\','e':[{'a':1}, 2 ,{'e':{}}],'y':[{}]}", &["{'a':1}", "!2", "{'e':{}}"]),
        ("e", "{'e':{'a':1}}{'\\u0065':{'a':2}}", &["{'a':1}", "{'a':2}"]),
        ("e", "[{'e':{'a':1}},{'e':[{'a':2}]}]", &["{'a':1}", "{'a':2}"]),
        ("e", "{'a':1}\n{'e':'login'}\n{'e':[ ]}\n", &["{'a':1}", "{'e':'login'}"]),
        ("d.e", "{\n 'd': {\n  'e': [\n   {\n    'a':1\n   }\n  ]\n }\n}", &["{'a':1}"]),
        ("d.e", "{'d':{'e':{'a':1}},'d.e':{'a':2}}", &["{'a':2}"]),
        ("e", "{'e':[{'a':1},{'a\n{'e':[{'a':2}]}", &["!{'e':[{'a':1},{'a", "{'a':2}"]),
    ];
    for (at, text, expected) in cases {
        assert_eq!(lines_under(Some(at), text), expected, "{text}");
    }
}

#[test]
fn lines_have_the_numbers_of_the_input() {
    let text = b"{}\n\n[\n {},\n {\n }, {}\n]\n{\"e\":[\n{},\n{}]}\nx";
    let (lines, _) = framed(&plan(Some("e")), text, || 3);
    assert_eq!(lines.iter().map(|line| line.0).collect::<Vec<_>>(), [1, 2, 4, 5, 6, 9, 10, 11]);
}

#[test]
fn text_that_is_too_long_to_keep_is_reported_if_it_may_hide_events() {
    let overflow = |at, text: String| framed(&plan(at), text.as_bytes(), || 4_096).1;
    let many = "{\"a\":1},".repeat(20_000);
    let long = format!("{{\"a\":\"{}\"}}", "x".repeat(2 * VALUE_BYTES));
    assert_eq!(overflow(None, format!("\n[{{}},{{\"a\":1,{many}{{}}]")), None);
    assert_eq!(overflow(None, format!("\n[{{}},{{\"a\":[1,{many}")), Some(2));
    assert_eq!(overflow(None, format!("{{}}{{oops{many}\n")), Some(1));
    assert_eq!(overflow(Some("e"), format!("{{\"e\":[{many}")), Some(1));
    assert_eq!(overflow(None, format!("{long}\n[{long},{{}}]")), None);
}

/// Texts that would take hours if a failed scan were repeated for each line, or for each piece.
#[test]
fn no_text_takes_quadratic_time() {
    for unit in
        ["{\"a\":\n", "[\n", "[1,\n", "[", " ", "\x1e", "\r", "\"", "{\"a\":[\n1,\n", "{\n\n\n"]
    {
        let text = unit.repeat((1 << 20) / unit.len());
        for size in [7, usize::MAX] {
            framed(&plan(None), text.as_bytes(), || size);
        }
    }
}

fn pick<'c>(random: &mut StdRng, choices: &[&'c str]) -> &'c str {
    choices[random.random_range(0..choices.len())]
}

#[test]
fn ndjson_stays_as_it_is_line_by_line() {
    let long = [EVENT_BYTES - 9, EVENT_BYTES - 8, EVENT_BYTES - 7, 3 * EVENT_BYTES]
        .map(|len| format!("{{\"a\":\"{}\"}}", "x".repeat(len)));
    let mut kinds =
        vec!["{\"a\":1}", "{ \"a\": [{}] }  ", "", "  ", "no json", "{\"a\":", "{\"a\":\"x", "[1]"];
    kinds.extend(["[INFO] a\rb", "{\"a\":\r1}", "x\x1ey"]);
    kinds.extend(long.iter().map(String::as_str));
    let plan = plan(None);
    for seed in 0..200 {
        let random = &mut StdRng::seed_from_u64(seed);
        let mut text = "{}\n".to_owned();
        for _ in 0..12 {
            text.extend([pick(random, &kinds), pick(random, &["\n", "\r\n"])]);
        }
        text.push_str(pick(random, &kinds));
        let cut = |line: &str| line.as_bytes()[..line.len().min(EVENT_BYTES + 1)].to_vec();
        let expected: Vec<_> = text.split_terminator('\n').map(cut).collect();
        let (lines, overflow) = framed(&plan, text.as_bytes(), || random.random_range(1..100_000));
        let is_same = lines.into_iter().map(|line| line.1).eq(expected);
        assert!(is_same && overflow.is_none(), "seed {seed}");
    }
}

#[test]
fn the_lines_do_not_depend_on_the_pieces() {
    let tokens = [
        "{",
        "}",
        "[",
        "]",
        ",",
        ":",
        "\"",
        "\\",
        "\n",
        "\n",
        "\r",
        "\r\n",
        " ",
        "\n  ",
        "\x1e",
        "\u{feff}",
        "1",
        "x",
        "\"e\":",
        "{\"e\":",
        "{\"a\":1}",
        "{\"a\":1}\n",
        "[{}",
        "{\"e\":[{},{}]}",
    ];
    let plans = [plan(None), plan(Some("e"))];
    for seed in 0..20_000 {
        let random = &mut StdRng::seed_from_u64(seed);
        let text: String = (0..random.random_range(0..30)).map(|_| pick(random, &tokens)).collect();
        let plan = &plans[seed as usize % 2];
        let whole = framed(plan, text.as_bytes(), || usize::MAX);
        assert_eq!(whole, framed(plan, text.as_bytes(), || 1), "seed {seed}: {text:?}");
        let pieces = framed(plan, text.as_bytes(), || random.random_range(1..12));
        assert_eq!(whole, pieces, "seed {seed}: {text:?}");
        // Only separators and wrappers are dropped.
        let letters = |text: &[u8]| text.iter().filter(|byte| b"x1a".contains(byte)).count();
        let kept: usize = whole.0.iter().map(|line| letters(&line.1)).sum();
        assert!(plan.events_at().is_some() || kept == letters(text.as_bytes()), "{text:?}");
    }
}

fn value(random: &mut StdRng, depth: u32) -> Value {
    match random.random_range(0..if depth == 0 { 3 } else { 5 }) {
        0 => json!(random.random_range(-9..9)),
        1 => json!(pick(random, &["", "}", "\"", "\\", "a\nb", " ],[ ", "é"])),
        2 => Value::Null,
        3 => (0..random.random_range(0..3)).map(|_| value(random, depth - 1)).collect(),
        _ => json!({ "k": value(random, depth - 1), "{": value(random, depth - 1) }),
    }
}

#[test]
fn what_a_json_library_writes_is_read_back() {
    let plan = plan(Some("e"));
    for seed in 0..2_000 {
        let random = &mut StdRng::seed_from_u64(seed);
        let events: Vec<_> = (0..4).map(|n| json!({ "i": n, "v": value(random, 3) })).collect();
        let values = match random.random_range(0..3) {
            0 => events.clone(),
            1 => vec![json!(events)],
            _ => vec![json!({ "a": value(random, 2), "e": events, "z": value(random, 2) })],
        };
        let (indent, end) =
            (pick(random, &["", " ", "\t"]), pick(random, &["\n", "\r\n", "\r", ""]));
        let write = |value| format!("{value:#}\n").replace("  ", indent).replace('\n', end);
        let text: String = values.iter().map(write).collect();
        let (lines, _) = framed(&plan, text.as_bytes(), || random.random_range(1..64));
        let read: Vec<Value> =
            lines.iter().map(|line| serde_json::from_slice(&line.1).unwrap()).collect();
        assert_eq!(read, events, "seed {seed}: {text}");
    }
}

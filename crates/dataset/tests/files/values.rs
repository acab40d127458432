use cortado_protocol::Rules;

use crate::Case;

#[test]
fn one_unit_throughout_a_column_is_read() {
    Case::file("k;v\na;1.234,50 €\nb;-2,00 €\nc;0\n").gives(
        "a,1234.50|b,-2.00|c,0.00",
        0,
        "'v' in €",
    );
    Case::file("k,v\na,12.5%\nb,7%\nc,0.07\nd,0\n").gives(
        "a,12.50|b,7.00|d,0.00",
        1,
        "lacks the percent sign",
    );
    Case::file("k,v\na,\"₹12,34,567.50\"\nb,\"₹1,000\"\nc,\"₹1,23,45\"\n").gives(
        "a,1234567.50|b,1000.00",
        1,
        "",
    );
    Case::file("k,v\na,$1\nb,€2\n").fails("say units = { v = \"$\" }");
    Case::file("k,v\na,$1\nb,€2\n").saying("units = { v = '$' }").gives(
        "a,1.00",
        1,
        "not a decimal",
    );
    Case::file("k,v\na,1\nb,2\nc,$3\n").gives("a,1.00|b,2.00", 1, "not a decimal");
}

#[test]
fn only_the_noise_of_a_float_is_rounded_away() {
    let noise = "k,v\na,0.30000000000000004\nb,-2.9999999999999996\nc,5.551115123125783e-17\nd,1.100000000000000089e+00\n";
    Case::file(noise).gives("a,0.30|b,-3.00|c,0.00|d,1.10", 0, "");
    Case { rules: Rules::V1, ..Case::file(noise) }.gives("", 4, "more than 2 fractional digits");
    let digits =
        "k,v\na,0.301\nb,0.3333333333333333\nc,1.00000000000000000001\nd,1234567890123.456\n";
    Case::file(digits).gives("", 4, "more than 2 fractional digits");
}

#[test]
fn a_whole_number_with_three_zeros_is_in_doubt_until_something_decides() {
    let ints = "k = 'text', v = 'int'";
    for delimiter in [",", ";", "\t", "|"] {
        Case::file("k,v\na,1.000\nb,900\n".replace(',', delimiter))
            .with(ints)
            .fails("decimals or thousands");
    }
    Case::file("k,v\na,1.000\nb,2.500\n").with(ints).gives(
        "a,1000|b,2500",
        0,
        "'.' between thousands",
    );
    Case::file("k,v\na,1.000\nb,1234.000\n").with(ints).gives(
        "a,1|b,1234",
        0,
        "'.' before decimals",
    );
    let late = Case::file(format!("k,v\n{}b,1.000\n", "a,0\n".repeat(50_000))).with(ints);
    Case { query: "aggregates = { s = 'sum(v)' }", ..late }.gives("0", 1, "decimal_separator");
}

#[test]
fn a_mark_says_the_encoding_and_otherwise_the_plan() {
    let files = [
        ("a.csv", "\u{feff}k,v\nCafé,1\n".as_bytes()),
        ("b.csv", b"k,v\nCaf\xe9,2\n"),
        ("c.csv", b"k,v\n\xc3\xa9,3\n"),
    ];
    Case::of(&files).saying("encoding = 'latin1'").gives(
        "Café,1.00|Café,2.00|Ã©,3.00",
        0,
        "windows-1252",
    );
}

#[test]
fn a_time_can_be_a_local_one() {
    let times = Case::file("t\n2025-04-01 02:00\n2025-01-01 04:59:59.5\n9999-12-31 23:00\n")
        .with("t = 'timestamp'");
    let times = Case { query: "columns = { t = \"t at time zone 'America/New_York'\" }", ..times };
    times.gives("2024-12-31 23:59:59.5|2025-03-31 22:00:00|9999-12-31 18:00:00", 0, "");
    Case { query: "columns = { t = \"t at time zone 'Mars'\" }", ..times }
        .fails("'Mars' is no time zone");
}

#[test]
fn beyond_the_sample_a_point_between_semicolons_needs_its_meaning() {
    let text = |first: &str| format!("k;v\na;{first}\n{}b;1.250\n", "a;0\n".repeat(20_000));
    let summed =
        |case: Case| Case { query: "group_by = ['k']\naggregates = { v = 'sum(v)' }", ..case };
    summed(Case::file(text("2"))).gives("a,2.00", 1, "the point may stand between thousands");
    summed(Case::file(text("2.5"))).gives("a,2.50|b,1.25", 0, "'.' before decimals");
    let said = Case::file(text("2")).saying("decimal_separator = ','\nthousands_separator = '.'");
    summed(said).gives("a,2.00|b,1250.00", 0, "");
}

//! Aggregates over files, compared with computations on whole numbers of any length.

use std::collections::{BTreeMap, BTreeSet};

use crate::support::{DURABILITY, Random, agreed, cut, loaded, text};
use cortado_engine::Plan;
use num_bigint::BigInt;

/// Runs a plan over a file in clusters and in one process; all must agree.
fn run(plan: &str, file: &str) -> String {
    let dataset = vec![vec![("t".to_owned(), file.as_bytes().to_vec())]];
    text(&agreed(plan, &dataset, [(1, 3), (200, 1), (1 << 20, 64)])[0]).to_owned()
}

fn plan(columns: &str, aggregates: &str) -> String {
    format!(
        "name = 'p'\n[tables.t]\nfiles = 't'\ncolumns = {{ {columns} }}\n\
         [[queries]]\noutput = 'o.csv'\nfrom = 't'\ngroup_by = {{ k = 'k' }}\norder_by = ['k']\n\
         aggregates = {{ {aggregates} }}\n"
    )
}

/// `numerator / denominator` or its square root as the nearest float: its digits are written, and the
/// standard library reads them.
fn nearest(numerator: &BigInt, denominator: &BigInt, root: bool) -> f64 {
    let digits = 800;
    let scaled = numerator * BigInt::from(10).pow(2 * digits) / denominator;
    let (scaled, exponent) = if root { (scaled.sqrt(), digits) } else { (scaled, 2 * digits) };
    // A digit for all that was cut off.
    format!("{scaled}1e-{}", exponent + 1).parse().unwrap()
}

/// The exact value of a float as a multiple of 2^-1074.
fn multiple(value: f64) -> BigInt {
    let (bits, sign) = (value.abs().to_bits(), if value < 0.0 { -1 } else { 1 });
    let (exponent, fraction) = (bits >> 52, bits & ((1 << 52) - 1));
    let whole = if exponent == 0 { fraction } else { fraction | 1 << 52 };
    (BigInt::from(whole) * sign) << exponent.saturating_sub(1)
}

/// Sum, average, variances and deviations of `values * unit`.
fn expected(values: &[BigInt], per_unit: &BigInt, sums: bool) -> Vec<String> {
    let count = BigInt::from(values.len());
    let sum: BigInt = values.iter().sum();
    let deviations: BigInt = values.iter().map(|value| (value * &count - &sum).pow(2)).sum();
    let float = |value: f64| {
        serde_json::to_string(&value.abs())
            .map(|digits| if value < 0.0 { format!("-{digits}") } else { digits })
            .unwrap()
    };
    let mut fields = Vec::new();
    if sums {
        fields.push(float(nearest(&sum, per_unit, false)));
        fields.push(float(nearest(&sum, &(per_unit * &count), false)));
    }
    // sum((n * x - sum)^2) = n^2 * sum((x - mean)^2)
    for (divisor, root) in [(1, false), (0, false), (1, true), (0, true)] {
        let divisor = &count - divisor;
        let denominator = &count * &count * &divisor * per_unit.pow(2);
        fields.push(if divisor == BigInt::ZERO {
            String::new()
        } else {
            float(nearest(&deviations, &denominator, root))
        });
    }
    fields
}

const SPREADS: &str = "v = 'variance(x)', vp = 'var_pop(x)', d = 'stddev(x)', dp = 'stddev_pop(x)'";

#[test]
fn sums_and_spreads_of_floats_are_rounded_once() {
    let plan = plan("k = 'int', x = 'float64?'", &format!("s = 'sum(x)', a = 'avg(x)', {SPREADS}"));
    let mut random = Random(7);
    let mut file = "k,x\n".to_owned();
    let mut groups: BTreeMap<u64, Vec<BigInt>> = BTreeMap::new();
    for _ in 0..600 {
        let group = random.below(9);
        // Some groups have similar values, others very different ones, which mostly cancel out.
        let value = match group {
            0..3 => random.below(10_000) as f64 / 100.0,
            3 => 1e9 + random.below(10) as f64 / 10.0,
            4 => f64::from_bits(random.below(1 << 60)),
            5 => [1e100, -1e100, 1e-100, 1.0, 3e-160][random.below(5) as usize],
            6 => -0.1,
            _ => random.below(1 << 53) as f64 * 2f64.powi(random.below(200) as i32 - 100),
        };
        file.push_str(&format!("{group},{value:e}\n"));
        groups.entry(group).or_default().push(multiple(value));
    }
    file.push_str("10,2.5\n10,\n11,\n");
    let unit = BigInt::from(1) << 1074;
    let mut rows = "k,s,a,v,vp,d,dp\n".to_owned();
    for (group, values) in &groups {
        rows.push_str(&format!("{group},{}\n", expected(values, &unit, true).join(",")));
    }
    rows.push_str("10,2.5,2.5,,0.0,,0.0\n11,,,,,,\n");
    assert_eq!(run(&plan, &file), rows);
}

#[test]
fn spreads_of_the_widest_numbers_are_exact() {
    for (ty, limit, scale) in
        [("int", i128::from(i64::MAX), 0), ("decimal(38, 5)", 10i128.pow(38) - 1, 5)]
    {
        let plan = plan(&format!("k = 'int', x = '{ty}'"), SPREADS);
        let mut random = Random(3);
        let mut file = "k,x\n".to_owned();
        let mut groups: BTreeMap<u64, Vec<BigInt>> = BTreeMap::new();
        for _ in 0..200 {
            let group = random.below(3);
            let value = match group {
                0 => limit - i128::from(random.below(3)),
                1 => [limit, -limit][random.below(2) as usize],
                _ => i128::from(random.below(1_000)) - 500,
            };
            let sign = if value < 0 { "-" } else { "" };
            let digits = format!("{:06}", value.abs());
            let (whole, fraction) = digits.split_at(digits.len() - scale);
            let point = if scale > 0 { "." } else { "" };
            file.push_str(&format!("{group},{sign}{whole}{point}{fraction}\n"));
            groups.entry(group).or_default().push(value.into());
        }
        let unit = BigInt::from(10).pow(scale as u32);
        let mut rows = "k,v,vp,d,dp\n".to_owned();
        for (group, values) in &groups {
            rows.push_str(&format!("{group},{}\n", expected(values, &unit, false).join(",")));
        }
        assert_eq!(run(&plan, &file), rows, "{ty}");
    }
}

#[test]
fn different_values_are_counted_once() {
    let columns = "k = 'int', t = 'text?', n = 'decimal(1)', id = 'uuid?'";
    let aggregates = "ts = 'count(distinct t)', ns = 'count(distinct n)', ids = 'count(distinct id)', \
                      shorter = 'count(DISTINCT n > 5)', all = 'count(t)'";
    let mut random = Random(5);
    let mut file = "k,t,n,id\n".to_owned();
    let mut groups: BTreeMap<u64, Vec<(String, String, String)>> = BTreeMap::new();
    for _ in 0..500 {
        let group = random.below(4) * random.below(4);
        let t = random.pick(&["", "a", "aa", "b", "ä", "0"]).to_owned();
        let n = format!("{}.{}", random.below(12), random.below(2));
        let id = format!("{:08x}-0000-4000-8000-{:012x}", random.below(9), random.below(2));
        let written = if random.chance(50) { id.to_uppercase() } else { format!("{{{id}}}") };
        file.push_str(&format!("{group},{t},{n},{written}\n"));
        groups.entry(group).or_default().push((t, n, id));
    }
    let mut rows = "k,ts,ns,ids,shorter,all\n".to_owned();
    for (group, values) in &groups {
        let texts = || values.iter().map(|value| &value.0).filter(|text| !text.is_empty());
        let ts = texts().collect::<BTreeSet<_>>().len();
        let ns = values.iter().map(|value| &value.1).collect::<BTreeSet<_>>().len();
        let ids = values.iter().map(|value| &value.2).collect::<BTreeSet<_>>().len();
        let is_more = |n: &str| n.parse::<f64>().unwrap() > 5.0;
        let shorter = values.iter().map(|value| is_more(&value.1)).collect::<BTreeSet<_>>().len();
        rows.push_str(&format!("{group},{ts},{ns},{ids},{shorter},{}\n", texts().count()));
    }
    assert_eq!(run(&plan(columns, aggregates), &file), rows);
}

#[test]
fn first_and_last_follow_an_order() {
    let aggregates = "f = 'first(t order by n)', l = 'last(t order by n asc)', \
                      fd = 'first(t order by n desc)', ld = 'last(t order by n desc)', \
                      n = 'last(n order by t)'";
    // Rows without a value or a place in the order do not count.
    let file = "k,t,n\n1,b,1\n1,a,1\n1,c,0\n1,,-5\n1,z,\n1,x,7\n1,y,7\n2,,1\n2,q,\n3,e,3\n";
    assert_eq!(
        run(&plan("k = 'int', t = 'text?', n = 'int?'", aggregates), file),
        "k,f,l,fd,ld,n\n1,c,y,x,c,7\n2,,,,,\n3,e,e,e,e,3\n"
    );
    // Among equal places, `first` takes the least value and `last` the greatest.
    let ties = "k,t,n\n1,b,1\n1,a,1\n1,c,1\n";
    assert_eq!(
        run(&plan("k = 'int', t = 'text', n = 'int'", aggregates), ties),
        "k,f,l,fd,ld,n\n1,a,c,a,c,1\n"
    );
}

#[test]
fn aggregates_without_keys_have_one_row() {
    let plan = "name = 'p'\n[tables.t]\nfiles = 't'\ncolumns = { x = 'float64', n = 'int' }\n\
                [[queries]]\noutput = 'o.csv'\nfrom = 't'\n\
                aggregates = { s = 'sum(x)', v = 'var_pop(n)', c = 'count(distinct n)', f = 'first(n order by x)' }\n";
    assert_eq!(run(plan, "x,n\n"), "s,v,c,f\n,,0,\n");
    assert_eq!(run(plan, "x,n\n0.1,1\n0.2,3\n0.3,3\n"), "s,v,c,f\n0.6,0.8888888888888888,2,1\n");
}

#[test]
fn a_result_beyond_all_floats_fails_the_job() {
    for (aggregate, works) in
        [("sum(x)", false), ("avg(x)", true), ("stddev(x)", true), ("variance(x)", false)]
    {
        let plan =
            Plan::parse(&plan("k = 'int', x = 'float64'", &format!("r = '{aggregate}'"))).unwrap();
        let file = b"k,x\n1,1.5e308\n1,1.6e308\n".to_vec();
        let (spec, batches) = cut(&plan, 1, &vec![vec![("t".to_owned(), file)]], 1);
        match loaded(&plan, &spec, &batches).finish(DURABILITY) {
            Ok(_) => assert!(works, "{aggregate}"),
            Err(error) => {
                assert!(
                    !works && error.to_string().contains("range of float64"),
                    "{aggregate}: {error}"
                );
            }
        }
    }
}

#[test]
fn mistakes_in_calls_are_named() {
    for (call, message) in [
        ("first(x)", "order by y"),
        ("first(x order by x, k)", "order by y"),
        ("last(x order by x nulls first)", "order by y"),
        ("sum(x order by x)", "not a plain function call"),
        ("sum(distinct x)", "not a plain function call"),
        ("count(distinct *)", "no aggregate"),
        ("count(*) filter (where x > 1)", "no aggregate"),
        ("count(distinct x, k)", "one value"),
        ("variance(t)", "text can't be added up"),
        ("sum(b)", "boolean can't be added up"),
    ] {
        let columns = "k = 'int', x = 'float64', t = 'text', b = 'bool'";
        let error = Plan::parse(&plan(columns, &format!("r = '{call}'"))).unwrap_err();
        assert!(error.message.contains(message), "{call}: {}", error.message);
    }
}

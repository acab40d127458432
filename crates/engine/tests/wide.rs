//! Decimals of up to 38 digits: sums are exact in any order, and a result that does not fit is an error.

use crate::support::{DURABILITY, Random, cluster, cut, recompute, text};
use cortado_engine::{Plan, Recompute};

const NINE: &str = "90000000000000000000.000000000000000001";

fn plan(ty: &str, more: &str) -> Plan {
    let plan = format!(
        "name = 'p'\n[tables.t]\nfiles = 't'\ncolumns = {{ k = 'text', v = '{ty}' }}\n[[queries]]\n\
         output = 'o.csv'\nfrom = 't'\ngroup_by = {{ k = 'k' }}\norder_by = ['k']\n\
         aggregates = {{ s = 'sum(v)', a = 'avg(v)', low = 'min(v)', high = 'max(v)' }}\n{more}\n"
    );
    Plan::parse(&plan).unwrap()
}

#[test]
fn sums_beyond_128_bits_come_back_exactly_in_any_order() {
    let plan = plan("decimal(38, 18)", "");
    // Ten times nine beyond the limit and back, small values between.
    let mut file = "k,v\n".to_owned();
    for sign in ["", "-"] {
        (0..10).for_each(|_| file.push_str(&format!("a,{sign}{NINE}\nb,{sign}1.5\n")));
    }
    file.push_str(&format!("a,{NINE}\nb,0.25\nc,1e19\n"));
    let dataset = vec![vec![("t".to_owned(), file.into_bytes())]];
    let expected = format!(
        "k,s,a,low,high\na,{NINE},4285714285714285714.285714285714285714,-{NINE},{NINE}\n\
         b,0.250000000000000000,0.011904761904761905,-1.500000000000000000,1.500000000000000000\n\
         c,{0},{0},{0},{0}\n",
        "10000000000000000000.000000000000000000"
    );
    for (seed, target) in [(1, 1), (2, 60), (3, 10_000)] {
        let (spec, batches) = cut(&plan, 5, &dataset, target);
        let files = cluster(&plan, &spec, &batches, &mut Random(seed));
        assert_eq!(text(&files[0]), expected);
        assert_eq!(files, recompute(&plan, &spec, &batches));
    }
}

#[test]
fn a_sum_that_does_not_fit_fails_the_job() {
    let file = format!("k,v\n{}", format!("a,{NINE}\n").repeat(2));
    let dataset = vec![vec![("t".to_owned(), file.into_bytes())]];
    for more in ["", "top = { n = 1, by = 's' }"] {
        let plan = plan("decimal(38, 18)", more);
        let (spec, batches) = cut(&plan, 1, &dataset, 10);
        let mut recompute = Recompute::new(&plan, &spec).unwrap();
        for (header, payload) in &batches {
            recompute.add(header, payload).unwrap();
        }
        let error = recompute.finish(DURABILITY).unwrap_err().to_string();
        assert!(error.contains("more than 38 digits"), "{error}");
    }
}

#[test]
fn digits_and_expressions_have_limits() {
    let plan = Plan::parse(
        "name = 'p'\n[tables.t]\nfiles = 't'\ncolumns = { n = 'int', v = 'decimal(6, 2)?', w = 'decimal(2)' }\n\
         [[queries]]\noutput = 'o.csv'\nfrom = 't'\nwhere = 'w > 12345678901234567890123.4'\n\
         columns = { n = 'n', v = 'coalesce(v, w)', p = 'w * 1000' }\norder_by = ['n']\n",
    )
    .unwrap();
    let file = "n,v,w\n1,9999.99,12345678901234567890123.41\n2,10000,99999999999999999999999\n\
                3,,99999999999999999999999\n4,1,12345678901234567890123.4\n5,1,1\n\
                6,1,999999999999999999999999999999999999.99\n";
    let dataset = vec![vec![("t".to_owned(), file.as_bytes().to_vec())]];
    for target in [1, 1_000] {
        let (spec, batches) = cut(&plan, 1, &dataset, target);
        let files = recompute(&plan, &spec, &batches);
        let expected = "n,v,p\n1,9999.99,12345678901234567890123410.00\n\
                        3,99999999999999999999999.00,99999999999999999999999000.00\n";
        assert_eq!(text(&files[0]), expected);
        let receipt = text(files.last().unwrap());
        // Row 2 has too many digits for its type, and the product of row 6 has more than 38.
        assert!(receipt.contains("v: out of range"), "{receipt}");
        assert!(receipt.contains("o.csv: a value can't be computed"), "{receipt}");
    }
}

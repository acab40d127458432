//! All versions of the optimizer give the same bytes. The catalog claims many rows for small files, so that the rules for large
//! tables apply.

use cortado_engine::sql::{Catalog, FileTable, Optimizer};
use cortado_engine::{Plan, Recompute};

use crate::support::{DURABILITY, Random, cut, prepared};

const FILES: [(&str, u64); 4] = [("fact", 50_000_000), ("a", 30), ("b", 20), ("c", 1_000_000)];
const VALUES: [&str; 12] = [
    "count(*)",
    "count(fact.n)",
    "count(1)",
    "count(coalesce(fact.n, 0))",
    "count(a.n)",
    "sum(fact.n)",
    "sum(fact.n) FILTER (WHERE fact.j > 1)",
    "min(fact.t)",
    "max(coalesce(fact.n, 9))",
    "max(a.t)",
    "count(DISTINCT a.n)",
    "sum(6 // fact.n)",
];
const SOURCES: [&str; 8] = [
    "fact JOIN a ON fact.k = a.k",
    "fact LEFT JOIN a ON fact.k = a.k",
    "a LEFT JOIN fact ON fact.k = a.k",
    "a LEFT JOIN fact ON fact.k = a.k AND fact.k <> a.n",
    "fact JOIN a ON fact.k IS NOT DISTINCT FROM a.k JOIN b ON b.k = a.k",
    "fact, a, b WHERE fact.k = a.k AND fact.j = b.k",
    "fact, a, b, c WHERE c.k = fact.k AND fact.k = a.k AND b.k = c.k AND a.n <= b.n",
    "fact, a, b, c WHERE fact.k = a.k AND a.k = fact.j AND b.k = a.k AND c.k = b.k AND c.j + 1 = a.j",
];
const KEYS: [&str; 4] = ["", "a.t,", "a.k, a.n,", "fact.k > a.n,"];

fn plan(query: &str, optimizer: Optimizer) -> Plan {
    let file = |(name, rows)| {
        let columns = [("k", "int?"), ("j", "int?"), ("n", "int?"), ("t", "text?")];
        let columns = columns.map(|(name, ty)| (name.to_owned(), ty.into())).to_vec();
        let pattern = format!("{name}.csv");
        (pattern.clone(), FileTable { pattern, columns, rows, ..FileTable::default() })
    };
    let catalog = Catalog { files: FILES.map(file).into(), optimizer, ..Catalog::default() };
    let names = FILES.map(|(name, _)| format!("{name} AS (FROM '{name}.csv')"));
    prepared(&format!("WITH {} {query}", names.join(", ")), &catalog).unwrap()
}

/// Few different values, with nulls. Some files have no rows.
fn csv(random: &mut Random) -> Vec<u8> {
    let rows = random.below(14);
    let mut value = || ["", "0", "1", "2", "3", "3"][random.below(6) as usize];
    let rows = (0..rows).map(|_| [value(), value(), value(), value()].join(",") + "\n");
    ("k,j,n,t\n".to_owned() + &String::from_iter(rows)).into()
}

/// The result file, or `None` if the query fails.
fn result(plan: &Plan, files: &[(String, Vec<u8>)]) -> Option<String> {
    let dataset = plan
        .tables()
        .iter()
        .map(|table| files.iter().filter(|(name, _)| table.matches(name)).cloned().collect());
    let (spec, batches) = cut(plan, Recompute::SLOTS as u8, &dataset.collect(), 64);
    let mut recompute = Recompute::new(plan, &spec).unwrap();
    batches.iter().try_for_each(|(header, payload)| recompute.add(header, payload)).ok()?;
    let file = recompute.run(DURABILITY).ok()?.reports[0].load().unwrap();
    Some(String::from_utf8(file.bytes.to_vec()).unwrap())
}

#[test]
fn searched_joins_and_early_groups_give_the_bytes_and_the_failures_of_the_first_optimizer() {
    let (mut early, mut failed) = (0, 0);
    for seed in 0..400 {
        let random = &mut Random(seed);
        let mut pick = |all: &[&'static str]| all[random.below(all.len() as _) as usize];
        let (keys, values) = (pick(&KEYS), [pick(&VALUES), pick(&VALUES)].join(", "));
        let query = format!("SELECT {keys} {values} FROM {} GROUP BY ALL", pick(&SOURCES));
        let files = FILES.map(|(name, _)| (format!("{name}.csv"), csv(random)));
        let plans = [Optimizer::V1, Optimizer::V3].map(|optimizer| plan(&query, optimizer));
        let [first, second] = plans.each_ref().map(|plan| result(plan, &files));
        assert_eq!(first, second, "seed {seed}: {query}");
        let [before, after] =
            plans.map(|plan| plan.explain().concat().matches("aggregate (").count());
        (early, failed) =
            (early + usize::from(after > before), failed + usize::from(first.is_none()));
    }
    assert!(early > 80 && (1..80).contains(&failed), "{early} with early groups, {failed} fail");
}

#[test]
fn simpler_unions_and_joins_give_the_bytes_of_the_first_optimizer() {
    let both = "(SELECT 'a' AS kind, k, sum(n) AS n FROM a GROUP BY k \
                UNION ALL SELECT 'b', b.k, count(*) FROM b JOIN c ON b.k = c.k GROUP BY 2 \
                UNION ALL SELECT 'c', max(k), count(*) FROM c)";
    let ranked = "(SELECT k, n, rank() OVER (PARTITION BY k ORDER BY n) AS place FROM fact)";
    let neighbours = format!("FROM {ranked} x JOIN {ranked} y ON x.k = y.k AND x.place =");
    // Each query, a part of its first plan, and how often the second plan keeps that part.
    let cases = [
        (format!("FROM {both} WHERE kind = 'a'"), "aggregate (", 1),
        (format!("FROM {both} WHERE kind = 'c'"), "aggregate (", 1),
        (format!("FROM {both} WHERE kind = 'd'"), "aggregate (", 1),
        (format!("FROM {both} WHERE kind <> 'b' OR k = 1"), "inner join", 1),
        ("FROM fact LEFT JOIN a ON fact.k = a.k JOIN b ON a.j = b.j".into(), "left join", 0),
        ("FROM fact LEFT JOIN a ON fact.k = a.k JOIN b ON fact.j = b.j".into(), "left join", 1),
        ("FROM fact LEFT JOIN a ON fact.k = a.k LEFT JOIN b ON a.j = b.j".into(), "left join", 2),
        (
            "FROM fact LEFT JOIN a ON fact.k = a.k JOIN b ON a.j IS NOT DISTINCT FROM b.j".into(),
            "left join",
            1,
        ),
        ("FROM b LEFT JOIN (fact LEFT JOIN a ON fact.k = a.k) ON a.j = b.j".into(), "left join", 1),
        (
            "FROM fact LEFT JOIN a ON fact.k = a.k WHERE EXISTS (SELECT 1 FROM b WHERE b.j = a.j)".into(),
            "left join",
            0,
        ),
        (
            "FROM fact LEFT JOIN a ON fact.k = a.k WHERE NOT EXISTS (SELECT 1 FROM b WHERE b.j = a.j)"
                .into(),
            "left join",
            1,
        ),
        (
            format!("{neighbours} y.place + 1 JOIN a ON a.k = x.n AND a.j = y.place - 1"),
            "place = (place + 1)",
            0,
        ),
    ];
    for (query, part, kept) in cases {
        let plans = [Optimizer::V1, Optimizer::V3]
            .map(|optimizer| plan(&format!("SELECT * {query}"), optimizer));
        let [before, after] =
            plans.each_ref().map(|plan| plan.explain().concat().matches(part).count());
        assert!(before >= kept.max(1) && after == kept, "{before} and then {after} in {query}");
        for seed in 0..12 {
            let random = &mut Random(seed);
            let files = FILES.map(|(name, _)| (format!("{name}.csv"), csv(random)));
            let [first, second] = plans.each_ref().map(|plan| result(plan, &files).unwrap());
            assert_eq!(first, second, "seed {seed}: {query}");
        }
    }
}

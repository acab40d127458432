//! Files as programs export them (`tests/cases`): each gives its expected result or its stated error.

use std::io::Write;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::Value;
use tests::cluster::{Cluster, path_text, wait_for};

tests::share_cluster!(
    cases_on_one_node,
    1,
    [
        the_other_cases_name_their_cause_and_the_key_that_decides,
        what_is_left_out_or_can_not_be_computed_is_said,
        what_can_not_be_read_is_refused_with_what_to_do,
        what_was_found_out_is_part_of_the_job_and_can_be_overruled,
        ndjson_is_known_by_its_content_and_bad_lines_are_rejected_rows,
        standard_input_is_a_table_and_leaves_nothing_behind
    ]
);

tests::share_cluster!(
    cases_on_three_nodes,
    3,
    [every_case_gives_its_expected_result, parquet_is_read_and_results_come_in_each_format]
);

/// A plan over files with a text `k` and a decimal `v`: their number and sum for each `k`.
const PLAN: &str = "name = 'case'\n[tables.t]\nfiles = 't/*'\n#OPTIONS\n[tables.t.columns]\n\
    k = 'text?'\nv = 'decimal(2)?'\n[[queries]]\noutput = 'o.csv'\nfrom = 't'\n\
    group_by = { k = 'k' }\naggregates = { n = 'count(*)', s = 'sum(v)' }\norder_by = ['k']\n";

/// The cases that need more than their plan, or that are refused.
const SPECIAL: [&str; 5] = [
    "22-delta-removed-file",
    "36-total-row",
    "39-tab-thousands-points",
    "44-formula-text",
    "45-escape-in-error",
];

/// The plan that reads its own result, and gives it again.
fn plan_of_results() -> String {
    let plan = PLAN.replace("v = 'decimal(2)?'", "n = 'int'\ns = 'decimal(2)'");
    plan.replace("count(*)", "sum(n)").replace("sum(v)", "sum(s)")
}

/// A plan with options, and one file, beside the cluster.
struct Case {
    plan: PathBuf,
    data: PathBuf,
}

impl Case {
    fn new(cluster: &Cluster, name: &str, options: &str, bytes: &[u8]) -> Self {
        let (plan, data) = (cluster.path(&format!("{name}.toml")), cluster.path(name));
        std::fs::create_dir_all(data.join("t")).unwrap();
        std::fs::write(&plan, PLAN.replace("#OPTIONS", options)).unwrap();
        std::fs::write(data.join("t/t.csv"), bytes).unwrap();
        Self { plan, data }
    }

    /// Runs the plan, which must end with this exit code and message.
    fn fails(&self, cluster: &Cluster, told: &[&str]) {
        let (plan, data) = (path_text(&self.plan), path_text(&self.data));
        let failed = cluster.cortado(&["run", &plan, "--data", &data]).run();
        let _ = failed.exits(2, told);
    }
}

/// The result of a job, checked against the computation in one process.
fn verified(cluster: &Cluster, job: &str, data: &str, out: &Path) -> String {
    let verified = cluster.json(&["verify", job, "--recompute", data]);
    assert_eq!(verified["ok"], true, "{verified}");
    std::fs::read_to_string(out.join("o.csv")).unwrap()
}

/// Runs a plan, checks its result against the computation in one process, and returns the result and
/// what was printed.
fn result(cluster: &Cluster, number: u64, plan: &Path, data: &Path) -> (String, String, String) {
    let (job, out) = (cluster.job_id(number), cluster.path(&format!("out-{number}")));
    let (plan, data, out_dir) = (path_text(plan), path_text(data), path_text(&out));
    let arguments = ["run", &plan, "--data", &data, "--job", &job, "--out", &out_dir];
    let run = cluster.cortado(&arguments).run().ok();
    (verified(cluster, &job, &data, &out), run.stdout, run.stderr)
}

fn every_case_gives_its_expected_result(cluster: Cluster) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("cases");
    let mut cases: Vec<_> =
        std::fs::read_dir(&folder).unwrap().map(|e| e.unwrap().path()).collect();
    cases.retain(|case| case.is_dir() && !SPECIAL.iter().any(|name| case.ends_with(name)));
    cases.sort();
    assert_eq!(cases.len(), 33);
    for (number, case) in (1..).zip(&cases) {
        let name = case.file_name().unwrap().to_str().unwrap();
        let mut data = case.join("data");
        if name == "15-long-line" {
            data = cluster.path("long");
            std::fs::create_dir_all(data.join("t")).unwrap();
            let text = format!("k,v\n{},1\na,1\n", "x".repeat(2_000_000));
            std::fs::write(data.join("t/t.csv"), text).unwrap();
        }
        let (found, stdout, stderr) = result(&cluster, number, &case.join("plan.toml"), &data);
        let expected = std::fs::read_to_string(case.join("expected.csv")).unwrap();
        assert_eq!(found, expected, "{name}");
        let told = stderr.lines().filter(|line| line.starts_with("read as ")).count();
        assert_eq!(told, 1, "{name}: {stderr}");
        if name == "15-long-line" {
            assert!(stdout.contains("2 rows, 1 rejected"), "{stdout}");
            let last = stdout.lines().next_back().unwrap();
            let command = format!(
                "1 rejected, 0 lost, 0 twice, acknowledged by fsync on 2 of 3; \
                see the rejected rows with: cortado rejects {}",
                cluster.job_id(number)
            );
            assert!(last.ends_with(&command), "{last}");
        } else {
            assert!(stdout.contains(" 0 rejected"), "{name}: {stdout}");
        }
    }
}

fn the_other_cases_name_their_cause_and_the_key_that_decides(cluster: Cluster) {
    let path = |name: &str, part: &str| {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("cases").join(name).join(part)
    };
    let run = |name: &str, more: &[&str]| {
        let (plan, data) = (path_text(&path(name, "plan.toml")), path_text(&path(name, "data")));
        cluster.cortado(&["run", &plan, "--data", &data]).args(more).run()
    };
    let gives_expected = |name: &str, more: &[&str]| {
        let ran = run(name, more).ok();
        assert_eq!(
            ran.stdout,
            std::fs::read_to_string(path(name, "expected.csv")).unwrap(),
            "{name}"
        );
        assert!(!ran.stderr.contains("warning"), "{}", ran.stderr);
    };
    let [delta, total, thousands, formulas, escapes] = SPECIAL;
    let _ = run(delta, &[]).exits(2, &["is a Delta table"]);

    let _ = run(total, &["--format", "csv"]).exits(2, &["looks like a total", "--read footer=1"]);
    gives_expected(total, &["--format", "csv", "--read", "footer=1"]);

    let _ = run(thousands, &[])
        .exits(2, &["2.000, which may have decimals or thousands", "decimal_separator"]);
    gives_expected(thousands, &["--format", "csv", "--read", "decimal_separator=,"]);

    let warned = run(formulas, &["--format", "csv", "--job", &cluster.job_id(1)]).ok();
    assert!(warned.stdout.contains("\n=1+1,1,1.00\n"), "{}", warned.stdout);
    assert_eq!(warned.stderr.matches("--spreadsheet").count(), 1, "{}", warned.stderr);
    gives_expected(formulas, &["--spreadsheet"]);
    let out = cluster.path("safe");
    let written =
        cluster.json(&["result", &cluster.job_id(1), "--spreadsheet", "--out", &path_text(&out)]);
    let safe = std::fs::read(out.join("o.csv")).unwrap();
    assert_eq!(safe, std::fs::read(path(formulas, "expected.csv")).unwrap());
    assert_eq!(written["files"][0]["bytes"], safe.len());
    let download = format!("/api/v1/jobs/{}/results/o.csv", cluster.job_id(1));
    let http = cluster.http("node-1");
    assert_eq!(http.get(&format!("{download}?spreadsheet=true")).body.as_bytes(), safe);
    assert_eq!(http.get(&download).body, warned.stdout);
    let _ = run(formulas, &["--spreadsheet", "--format", "ndjson"])
        .exits(2, &["--spreadsheet is for CSV"]);

    let refused = run(escapes, &[]).exits(2, &["column 'k' is missing", r"\u001b[35m"]);
    assert!(!refused.stderr.contains('\u{1b}'), "{}", refused.stderr);
}

fn what_is_left_out_or_can_not_be_computed_is_said(cluster: Cluster) {
    let joined = Case::new(&cluster, "joined", "", b"k,v\na,$1\n,\nk,v\nb,$2\n");
    let (found, stdout, _) = result(&cluster, 1, &joined.plan, &joined.data);
    assert_eq!(found, "k,n,s\na,1,1.00\nb,1,2.00\n");
    let left_out = "left out of t as no data: 1 × delimiters only, 1 × the header again";
    assert!(stdout.contains("2 rows, 0 rejected") && stdout.contains(left_out), "{stdout}");
    let (plan, data) = (path_text(&joined.plan), path_text(&joined.data));
    let run = || cluster.cortado(&["run", &plan, "--data", &data]);
    let _ = run().args(&["--read", "t.units={v='€'}"]).run().exits(1, &["v: not a decimal"]);
    std::fs::write(&joined.plan, PLAN.replace("sum(v)", "sum(v / 0)")).unwrap();
    let _ = run().run().exits(1, &["o.csv: none of its rows can be computed"]);
    let empty = Case::new(&cluster, "empty", "", b"");
    let (.., told) = result(&cluster, 2, &empty.plan, &empty.data);
    assert!(
        told.contains("1 empty file") && told.contains("warning: table t has no rows"),
        "{told}"
    );
}

fn what_can_not_be_read_is_refused_with_what_to_do(cluster: Cluster) {
    let case = |name: &str, options: &str, bytes: &[u8]| Case::new(&cluster, name, options, bytes);
    case("latin1", "", b"k,v\ncaf\xe9,1\n")
        .fails(&cluster, &["t.csv: line 2", "byte 8", "0xe9", "windows-1252"]);
    case("comma", "", b"k;v\na;1,500\n")
        .fails(&cluster, &["1,500, which may have decimals or thousands", "decimal_separator=,"]);
    case("unknown", "encoding = 'klingon'", b"k,v\n").fails(&cluster, &["klingon", "WHATWG"]);
    let gzip =
        std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("cases/05-gzip/data/t/t.csv"));
    let gzip = gzip.unwrap();
    case("cut", "", &gzip[..gzip.len() - 9]).fails(&cluster, &["gzip archive is cut off"]);
    case("like", "", b"K,_k,v\na,b,1\n").fails(&cluster, &["differ only by case", "K, _k"]);
    let plan = case("plan", "delimiter = ';;'", b"k;v\n");
    plan.fails(&cluster, &[&format!("{}:4", path_text(&plan.plan)), "one ASCII character"]);
    assert_eq!(cluster.json(&["jobs"]).as_array().unwrap().len(), 0, "nothing was submitted");
}

fn what_was_found_out_is_part_of_the_job_and_can_be_overruled(cluster: Cluster) {
    let bytes = b"k;v\na;1.500\nb;2.250\n";
    Case::new(&cluster, "open", "", bytes).fails(&cluster, &["decimals or thousands"]);
    let points = Case::new(&cluster, "points", "decimal_separator = '.'", bytes);
    assert_eq!(result(&cluster, 1, &points.plan, &points.data).0, "k,n,s\na,1,1.50\nb,1,2.25\n");
    let commas = Case::new(&cluster, "commas", "decimal_separator = ','", bytes);
    let (found, _, told) = result(&cluster, 2, &commas.plan, &commas.data);
    assert_eq!(found, "k,n,s\na,1,1500.00\nb,1,2250.00\n");
    assert!(told.contains("fields end with ';'"), "{told}");
    // A run can say it, too.
    let open = Case::new(&cluster, "run", "", bytes);
    let (job, plan, data) = (cluster.job_id(3), path_text(&open.plan), path_text(&open.data));
    let run = ["run", &plan, "--data", &data, "--job", &job, "--format", "csv"];
    let run = cluster.cortado(&run).args(&["--read", "t.decimal_separator=."]).run().ok();
    assert_eq!(run.stdout, "k,n,s\na,1,1.50\nb,1,2.25\n");
    assert_eq!(cluster.json(&["verify", &job, "--recompute", &data])["ok"], true);
    // `resume` and `verify` use the job's plan, and look at nothing again.
    let (job, data) = (cluster.job_id(2), path_text(&commas.data));
    let resumed = cluster.cortado(&["resume", &job, "--data", &data]).run().ok();
    assert!(!resumed.stderr.contains("read as CSV"), "{}", resumed.stderr);
    // Exit code 2, whatever is said, if the file changed.
    std::fs::write(commas.data.join("t/t.csv"), b"k;v\na;1.500\nb;2.251\nc;1\n").unwrap();
    let _ = cluster.cortado(&["resume", &job, "--data", &data]).run().exits(2, &["t/t.csv"]);
}

/// The rows `a 1.50`, `b null` and `a 2.25` in a format.
fn ndjson() -> &'static [u8] {
    b"{\"k\":\"a\",\"v\":1.50,\"more\":[1]}\n{\"k\":\"b\",\"v\":null}\nno JSON\n\n{\"v\":\"2.25\",\"k\":\"a\"}\n"
}

fn ndjson_is_known_by_its_content_and_bad_lines_are_rejected_rows(cluster: Cluster) {
    let case = Case::new(&cluster, "lines", "", ndjson());
    let (plan, data) = (path_text(&case.plan), path_text(&case.data));
    let _ = cluster
        .cortado(&["run", &plan, "--data", &data])
        .run()
        .exits(1, &["1 of 4 rows were rejected"]);
    std::fs::write(&case.plan, format!("max_rejects = 1\n{PLAN}")).unwrap();
    let (found, stdout, stderr) = result(&cluster, 1, &case.plan, &case.data);
    assert_eq!(found, "k,n,s\na,2,3.75\nb,1,\n");
    assert!(stderr.contains("read as NDJSON: t (a table"), "{stderr}");
    assert!(stdout.contains("4 rows, 1 rejected"), "{stdout}");
    let rejects =
        cluster.cortado(&["rejects", &cluster.job_id(1), "--json"]).run().ok().json_lines();
    assert_eq!((rejects.len(), &rejects[0]["line"]), (1, &3.into()));
    assert_eq!(rejects[0]["row"], "no JSON");
    assert_eq!(rejects[0]["reason"], "not a JSON object on one line");
    let resumed = ["resume", &cluster.job_id(1), "--data", &path_text(&case.data)];
    cluster.cortado(&resumed).run().ok();

    let case = |name: &str, bytes: &[u8]| Case::new(&cluster, name, "", bytes);
    let list = case("list", b"[{\"k\":\"a\",\"v\":1}]");
    assert_eq!(result(&cluster, 2, &list.plan, &list.data).0, "k,n,s\na,1,1.00\n");
    case("case", b"{\"K\":\"a\",\"v\":1}\n").fails(&cluster, &["column 'k' is missing", "K, v"]);
    let mixed = case("mixed", ndjson());
    std::fs::write(mixed.data.join("t/u.csv"), "k,v\na,1\n").unwrap();
    mixed.fails(&cluster, &["t/t.csv is NDJSON, and t/u.csv is CSV"]);
}

fn parquet_is_read_and_results_come_in_each_format(cluster: Cluster) {
    let parquet =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/dataset/tests/data/parquet");
    let bytes = std::fs::read(parquet.join("zstd-2.parquet")).unwrap();
    let case = Case::new(&cluster, "pages", "", &bytes);
    let (found, _, stderr) = result(&cluster, 1, &case.plan, &case.data);
    assert!(stderr.contains("read as Parquet: t (a table"), "{stderr}");
    // Row n has the key n % 7 and the value 1.25 n.
    let mut expected = "k,n,s\n".to_owned();
    for key in 0..7 {
        let rows: Vec<u32> = (0..150).filter(|n| n % 7 == key).collect();
        let sum = rows.iter().sum::<u32>() * 125;
        expected.push_str(&format!("key {key},{},{}.{:02}\n", rows.len(), sum / 100, sum % 100));
    }
    assert_eq!(found, expected);

    let (job, out) = (cluster.job_id(1), path_text(&cluster.path("formats")));
    let fetch = |format: &str| {
        let result = ["result", &job, "--out", &out, "--format", format, "--show", "2"];
        cluster.cortado(&result).run().ok()
    };
    let shown = fetch("ndjson").stdout;
    assert!(shown.starts_with("o.csv: 2 of 7 rows\nk"), "{shown}");
    let lines = std::fs::read_to_string(cluster.path("formats/o.ndjson")).unwrap();
    assert_eq!(lines.lines().next(), Some(r#"{"k":"key 0","n":22,"s":2021.25}"#));
    fetch("parquet");
    // What was written is read again, with the same result.
    let written = std::fs::read(cluster.path("formats/o.parquet")).unwrap();
    let again = Case::new(&cluster, "again", "", &written);
    std::fs::write(&again.plan, plan_of_results()).unwrap();
    assert_eq!(result(&cluster, 2, &again.plan, &again.data).0, expected);
    let _ = cluster.cortado(&["result", &job]).run().exits(2, &["--out"]);
}

fn standard_input_is_a_table_and_leaves_nothing_behind(cluster: Cluster) {
    let case = Case::new(&cluster, "piped", "", b"");
    let temporary = cluster.path("tmp");
    std::fs::create_dir(&temporary).unwrap();
    let plan = path_text(&case.plan);
    let run = |text: &[u8], to: &[&str]| {
        let command = cluster.cortado(&["run", &plan, "--data", "-"]).args(to);
        let (running, mut input) = command.env("TMPDIR", &temporary).piped();
        input.write_all(text).unwrap();
        drop(input);
        running.wait()
    };
    let piped = run(b"k,v\na,1\na,2\n", &["--show", "5"]).ok();
    assert!(piped.stdout.contains("o.csv: 1 row\nk  n     s\na  2  3.00\n"), "{}", piped.stdout);
    // A report at standard output is alone there.
    let lines = run(b"k,v\na,1\nb,2\n", &["--format", "ndjson"]).ok();
    assert_eq!(
        lines.stdout,
        "{\"k\":\"a\",\"n\":1,\"s\":1.00}\n{\"k\":\"b\",\"n\":1,\"s\":2.00}\n"
    );
    assert!(lines.stderr.contains("2 rows, 0 rejected"), "{}", lines.stderr);
    let _ = run(b"k,v\n", &["--format", "parquet"]).exits(2, &["say --out DIR"]);
    let _ = run(b"", &[]).exits(2, &["nothing arrived"]);
    assert_eq!(std::fs::read_dir(&temporary).unwrap().count(), 0);
    let again = ["resume", &cluster.job_id(9), "--data", "-"];
    let _ = cluster.cortado(&again).run().exits(2, &["can't be read a second time"]);
}

/// Runs a plan whose client is killed when part of the upload is durable; another client continues.
fn resumed(cluster: &Cluster, number: u64, case: &Case) -> String {
    let (job, out) = (cluster.job_id(number), cluster.path(&format!("out-{number}")));
    let (plan, data, out_dir) = (path_text(&case.plan), path_text(&case.data), path_text(&out));
    let run = ["run", &plan, "--data", &data, "--job", &job, "--out", &out_dir];
    let killed = cluster.cortado(&run).gate(&case.data, 70).spawn();
    let durable = |status: &Value| status["tables"][0]["bytes"].as_u64().unwrap_or(0);
    wait_for("part of the upload to be durable", 60, || {
        cluster.try_status(&job).filter(|status| durable(status) > 2 << 20)
    });
    let _ = killed.kill();
    let before = cluster.status(&job);
    assert_eq!(before["state"], "uploading", "{before}");

    let resume = ["resume", &job, "--data", &data, "--out", &out_dir];
    let resumed = cluster.cortado(&resume).run().ok().stderr;
    assert!(resumed.contains("resumed: "), "{resumed}");
    verified(cluster, &job, &data, &out)
}

#[test]
fn a_killed_upload_of_packed_files_continues_in_the_middle_of_one() {
    let cluster = Cluster::up(3);
    let tail = "x".repeat(24);
    let (mut rows, mut expected) = ("k,v\n".to_owned(), "k,n,s\n".to_owned());
    for n in 0..200_000 {
        rows.push_str(&format!("{n:06} {tail},{n}.25\n"));
        expected.push_str(&format!("{n:06} {tail},1,{n}.25\n"));
    }
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(rows.as_bytes()).unwrap();
    let case = Case::new(&cluster, "gzip", "", &gzip.finish().unwrap());
    assert!(resumed(&cluster, 1, &case) == expected, "another result than of the plain file");

    // The result as Parquet has two groups of rows; read again, it gives the same result.
    let out = path_text(&cluster.path("parquet"));
    let result = ["result", &cluster.job_id(1), "--out", &out, "--format", "parquet"];
    cluster.cortado(&result).run().ok();
    let written = std::fs::read(cluster.path("parquet/o.parquet")).unwrap();
    let case = Case::new(&cluster, "groups", "", &written);
    std::fs::write(&case.plan, plan_of_results()).unwrap();
    assert!(resumed(&cluster, 2, &case) == expected, "another result than of the CSV file");
}

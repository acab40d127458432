//! The manual is true: its links resolve, its guides run, its plans parse, and its limits are the constants.

use std::fs;
use std::path::{Path, PathBuf};

use cortado_engine::Plan;
use cortado_protocol::limits;
use cortado_stream::StreamPlan;
use tests::cluster::{Cortado, path_text, program};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap()
}

/// The blocks of code in a language.
fn blocks<'p>(page: &'p str, language: &str) -> Vec<&'p str> {
    let fenced = page.split("\n```").skip(1).step_by(2);
    fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// The lines outside blocks of code.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    page.split("\n```").step_by(2).flat_map(str::lines)
}

/// The anchor that a heading gets.
fn anchor(line: &str) -> Option<String> {
    let title = line.strip_prefix('#')?.trim_start_matches('#').trim().to_lowercase();
    Some(title.replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "").replace(' ', "-"))
}

/// The pages of the manual.
fn pages() -> impl Iterator<Item = PathBuf> {
    ["", "docs", "docs/guides", "docs/reference", "docs/internals", "results"]
        .into_iter()
        .flat_map(|folder| fs::read_dir(root().join(folder)).unwrap())
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|end| end == "md"))
}

#[test]
fn the_readme_links_to_every_page() {
    let readme = read("README.md");
    for page in pages().filter(|page| page.parent() != Some(&root())) {
        let path = page.strip_prefix(root()).unwrap().display();
        assert!(readme.contains(&format!("]({path})")), "{path}");
    }
}

#[test]
fn the_pages_that_messages_and_comments_cite_exist() {
    let sources = ["client", "crates", "deploy", "membership", "node", "plans", "scripts", "tests"];
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rIoE", r"\bdocs/[a-z/-]+\.md"]).args(sources).current_dir(root());
    let cited = String::from_utf8(grep.output().unwrap().stdout).unwrap();
    let is_broken = |line: &&str| !root().join(line.rsplit(':').next().unwrap()).exists();
    let broken: Vec<_> = cited.lines().filter(is_broken).collect();
    assert!(!cited.is_empty() && broken.is_empty(), "{broken:#?}");
}

#[test]
fn links_resolve() {
    let (mut links, mut broken) = (0, Vec::new());
    for page in pages() {
        let text = fs::read_to_string(&page).unwrap();
        let targets = prose(&text).flat_map(|line| line.split("](").skip(1));
        for target in
            targets.filter_map(|rest| rest.split(')').next()).filter(|to| !to.contains("://"))
        {
            let (file, heading) = target.split_once('#').unwrap_or((target, ""));
            let file = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_heading = || {
                prose(&fs::read_to_string(&file).unwrap())
                    .filter_map(anchor)
                    .any(|found| found == heading)
            };
            links += 1;
            if !file.exists() || !heading.is_empty() && !has_heading() {
                broken.push(format!("{}: {target}", page.file_name().unwrap().display()));
            }
        }
    }
    assert!(links > 100 && broken.is_empty(), "of {links} links: {broken:#?}");
}

#[test]
fn the_tutorial_runs_and_prints_what_it_shows() {
    run_guide(&read("docs/guides/tutorial.md"));
}

#[test]
fn the_metering_guide_runs_and_prints_what_it_shows() {
    run_guide(&read("docs/guides/metering.md"));
}

#[test]
fn the_connecting_guide_runs_and_prints_what_it_shows() {
    run_guide(&read("docs/guides/connecting.md"));
}

#[test]
fn the_guide_for_teams_runs_and_prints_what_it_shows() {
    run_guide(&read("docs/guides/teams.md"));
}

#[test]
fn the_backup_guide_restores_a_lost_cluster() {
    run_guide(&read("docs/guides/backup.md"));
}

#[test]
fn the_meter_of_the_readme_runs_as_written() {
    let readme = read("README.md");
    let meter = readme.split("\n## ").find(|part| part.starts_with("A meter")).unwrap();
    run_guide(meter);
}

/// Runs the commands of a page in one shell, and looks for each line of output that the page shows.
fn run_guide(page: &str) {
    if page.contains("curl ") && std::process::Command::new("curl").output().is_err() {
        eprintln!("skipped: curl is missing");
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path =
        format!("{}:{}", program().parent().unwrap().display(), std::env::var("PATH").unwrap());
    // The cluster stops also if a command fails.
    let start = "exec 2>&1\ncd \"$0\"\nunset CORTADO_REVIVER CORTADO_CLUSTER\ntrap 'cortado local down || true' EXIT";
    let script = format!("{start}\n{}", blocks(page, "sh").join("\n"));
    let arguments = ["-euo", "pipefail", "-c", &script, &path_text(folder.path())];
    let printed = Cortado::of(Path::new("bash"), &arguments).env("PATH", path).run().ok().stdout;
    let shown: Vec<_> = blocks(page, "text").into_iter().flat_map(str::lines).collect();
    assert!(!shown.is_empty());
    for line in shown {
        let is_like = |own: &str| {
            line.split('…').try_fold(own, |rest, part| Some(rest.split_once(part)?.1)).is_some()
        };
        assert!(printed.lines().any(is_like), "{line}\nis not in\n{printed}");
    }
}

#[test]
fn the_plans_parse() {
    let page = read("docs/reference/plans.md") + &read("docs/reference/toml-streams.md");
    let is_whole = |block: &&str| block.lines().any(|line| line.starts_with("name ="));
    let (streams, jobs): (Vec<_>, Vec<_>) = blocks(&page, "toml")
        .into_iter()
        .filter(is_whole)
        .partition(|text| StreamPlan::is_stream(text));
    assert!(!streams.is_empty() && !jobs.is_empty());
    streams.into_iter().for_each(|text| drop(StreamPlan::parse(text).unwrap()));
    jobs.into_iter().for_each(|text| drop(Plan::parse(text).unwrap()));
}

#[test]
fn the_stated_limits_are_the_constants() {
    macro_rules! constants {
        ($($name:ident)*) => { vec![$((stringify!($name), limits::$name as u64)),*] };
    }
    let constants = constants!(
        MEMBERS NODE_ID_BYTES TABLES FILES SLOTS BATCHES BATCH_TARGET_BYTES RECORD_BYTES REJECTS_KEPT
        EVENT_BYTES EVENTS_PER_BATCH EVENTS_BATCH_BYTES NAME_BYTES EVENTS_KEPT
    );
    let page = read("docs/reference/limits.md");
    let rows = page.lines().skip_while(|line| *line != "| limit | value | constant |").skip(2);
    let stated = rows.take_while(|line| line.starts_with('|')).map(|row| {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        let (number, unit) = cells[2].split_once(' ').unwrap_or((cells[2], ""));
        let shift = 10 * ["", "KiB", "MiB", "GiB"].iter().position(|known| *known == unit).unwrap();
        (cells[3].trim_matches('`'), number.replace(',', "").parse::<u64>().unwrap() << shift)
    });
    assert_eq!(stated.collect::<Vec<_>>(), constants);
}

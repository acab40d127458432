//! The commands of both programs with their arguments and flags, read from `--help`.

use super::build::Build;
use super::record::{Lines, demand};

/// An argument or a flag.
#[derive(PartialEq)]
struct Parameter {
    /// `--flag`, or `#1` for the first argument.
    name: String,
    /// What the help says about its use.
    facts: Vec<String>,
}

pub(super) fn probe(build: &Build) -> Lines {
    let mut lines = Lines::new();
    for program in ["cortado", "cortado-node"] {
        describe(build, &[program], &[], &mut lines);
    }
    lines
}

/// Describes a command and its subcommands. `global` has the parameters of the program itself.
fn describe(build: &Build, words: &[&str], global: &[Parameter], lines: &mut Lines) {
    let help = build.call(words[0], &words[1..]).args(&["--help"]).run().ok().stdout;
    let command = words.join(" ");
    lines.insert(command.clone());
    for required in required(&help) {
        demand(lines, &command, &required);
    }
    let own = parameters(&help);
    for parameter in &own {
        let name = format!("{command} {}", parameter.name);
        if !global.contains(parameter) {
            lines.extend(parameter.facts.iter().map(|fact| format!("{name}: {fact}")));
        }
        lines.insert(name);
    }
    let global = if words.len() == 1 { &own } else { global };
    for (head, _) in entries(&help, "Commands:") {
        if head != "help" {
            describe(build, &[words, &[head]].concat(), global, lines);
        }
    }
}

/// The flags and arguments that the first line of usage requires.
fn required(help: &str) -> Vec<String> {
    let usage = help.lines().find_map(|line| line.strip_prefix("Usage: ")).unwrap();
    let (mut required, mut arguments) = (Vec::new(), 0);
    let mut words = usage.split(' ');
    while let Some(word) = words.next() {
        if word.starts_with("--") {
            required.push(word.to_owned());
            words.next();
        } else if word.starts_with('<') {
            arguments += 1;
            required.push(format!("#{arguments}"));
        }
    }
    required
}

fn parameters(help: &str) -> Vec<Parameter> {
    let mut all = Vec::new();
    for (number, (head, text)) in (1..).zip(entries(help, "Arguments:")) {
        let mut facts = facts(&text);
        facts.extend(head.ends_with("...").then(|| "takes several values".to_owned()));
        all.push(Parameter { name: format!("#{number}"), facts });
    }
    let titles = help.lines().filter(|line| line.ends_with(':') && !line.starts_with(' '));
    let options = titles.flat_map(|title| entries(help, title));
    for (head, text) in options.filter(|(head, _)| head.starts_with('-')) {
        let (short, long) = head.split_once(", ").map_or((None, head), |it| (Some(it.0), it.1));
        let (name, value) = long.split_once(' ').unwrap_or((long, ""));
        let mut facts = facts(&text);
        facts.push(if value.is_empty() { "takes no value" } else { "takes a value" }.to_owned());
        facts.extend(short.map(|short| format!("short {short}")));
        if name != "--help" {
            all.push(Parameter { name: name.to_owned(), facts });
        }
    }
    all
}

/// The variable, the default and the accepted values in the description of a parameter.
fn facts(text: &str) -> Vec<String> {
    let joined = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let note = |label: &str| Some(joined.split_once(&format!("[{label}: "))?.1.split_once(']')?.0);
    let mut facts = Vec::new();
    facts
        .extend(note("env").and_then(|it| it.split('=').next()).map(|it| format!("variable {it}")));
    // A default of several words is a description, not a value.
    facts.extend(note("default").filter(|it| !it.contains(' ')).map(|it| format!("default {it}")));
    let listed = text.split_once("Possible values:").map_or("", |(_, list)| list).lines();
    let listed = listed.filter_map(|line| line.strip_prefix("- ")?.split(':').next());
    let noted = note("possible values").into_iter().flat_map(|list| list.split(", "));
    facts.extend(listed.chain(noted).map(|value| format!("accepts {value}")));
    facts
}

/// The entries of a section of the help, each as its head and its description.
fn entries<'a>(help: &'a str, title: &str) -> Vec<(&'a str, String)> {
    let section = help.lines().skip_while(|line| *line != title).skip(1);
    let mut entries: Vec<(&str, String)> = Vec::new();
    for line in section.take_while(|line| line.is_empty() || line.starts_with(' ')) {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        if indent == 2 || (indent == 6 && text.starts_with("--")) {
            let (head, description) = text.split_once("  ").unwrap_or((text, ""));
            entries.push((head, description.to_owned()));
        } else if let Some((_, description)) = entries.last_mut() {
            description.extend(["\n", text]);
        }
    }
    entries
}

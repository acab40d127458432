//! Lists the commands of `--help` in groups, which clap offers only for options.

use clap::Command;

/// The title of each group, and its commands.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Query and count", &["sql", "events", "run"]),
    (
        "Follow a job",
        &[
            "jobs", "status", "explain", "result", "rejects", "verify", "rules", "resume",
            "cancel", "delete",
        ],
    ),
    ("Set up a cluster and its access", &["local", "init", "tokens", "revoke"]),
    (
        "Operate a cluster",
        &[
            "nodes",
            "ring",
            "log",
            "drain",
            "forget",
            "raise-copies",
            "accept-loss",
            "backup",
            "recover",
            "chaos",
        ],
    ),
    ("Tools", &["gen", "completions"]),
];

/// Replaces the program's list of commands by the groups.
pub(super) fn in_groups(program: Command) -> Command {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let width =
        program.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut list = String::new();
    for (title, names) in GROUPS {
        list.push_str(&format!("\n {header}{title}{header:#}\n"));
        for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
            let (name, about) =
                (command.get_name(), command.get_about().cloned().unwrap_or_default());
            list.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
        }
    }
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{header}Commands:{header:#}{list}\n\
         {header}Options:{header:#}\n{{options}}{{after-help}}"
    );
    program.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::args::Arguments;

    #[test]
    fn each_command_has_one_line_in_a_group() {
        let help = in_groups(Arguments::command()).render_help().to_string();
        assert!(help.contains("\n Operate a cluster\n  nodes  "), "{help}");
        for command in
            Arguments::command().get_subcommands().filter(|command| !command.is_hide_set())
        {
            let start = format!("  {}  ", command.get_name());
            let lines: Vec<_> = help.lines().filter(|line| line.starts_with(&start)).collect();
            assert!(matches!(lines[..], [line] if line.len() <= 100), "{start}: {lines:?}");
        }
    }
}

//! Help with errors of a system that refuses another thread or process.

use std::io::Write;

/// Where the limits are set.
const HELP: &str = "the system allows no more threads or processes: raise the limit (ulimit -u, TasksMax= of \
                    a systemd unit, --pids-limit of a container)";

/// Adds advice to the text of an error or panic that contains `EAGAIN`. Programs of Cortado get that
/// error only when they start a thread or a process; by itself it reads "Resource temporarily
/// unavailable".
#[must_use]
pub fn explained(text: String) -> String {
    if is_refusal(&text) { format!("{text}; {HELP}") } else { text }
}

fn is_refusal(text: &str) -> bool {
    ["(os error 11)", "code: 11,"].iter().any(|error| text.contains(error))
}

/// From now on, standard error also contains the advice after a panic for this reason.
pub fn explain_panics() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        before(panic);
        if is_refusal(&panic.to_string()) {
            // Standard error may be closed.
            let _ = writeln!(std::io::stderr(), "{HELP}");
        }
    }));
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn only_a_refused_thread_is_explained() {
        let error = |code| io::Error::from_raw_os_error(code);
        assert!(explained(format!("can't start: {}", error(11))).ends_with(HELP));
        assert!(explained(format!("failed to spawn thread: {:?}", error(11))).ends_with(HELP));
        let other = error(12).to_string();
        assert_eq!(explained(other.clone()), other);
    }
}

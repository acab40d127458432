//! Patterns of files. Brackets and braces are no wildcards, so the patterns of glob libraries do not fit.

use cortado_protocol::Rules;

/// A pattern of paths whose parts are separated by `/`. `*` stands for any characters except `/`, `?` for one such
/// character, and `**` for any depth of folders. Extensions match in any case.
#[derive(Clone, Debug)]
pub struct FilePattern(Vec<Step>);

#[derive(Clone, Copy, Debug)]
enum Step {
    /// One byte.
    One(Bytes),
    /// Any number of bytes.
    Many(Bytes),
    /// The next two steps may be left out.
    Optional,
}

#[derive(Clone, Copy, Debug)]
enum Bytes {
    Just(u8),
    AnyCase(u8),
    OfName,
    /// The first byte of a character in a name, and its further ones.
    First,
    Further,
    All,
}

impl Bytes {
    fn has(self, byte: u8) -> bool {
        match self {
            Self::Just(own) => own == byte,
            Self::AnyCase(own) => own.eq_ignore_ascii_case(&byte),
            Self::OfName => byte != b'/',
            Self::First => byte != b'/' && !Self::Further.has(byte),
            Self::Further => byte & 0xc0 == 0x80,
            Self::All => true,
        }
    }
}

impl FilePattern {
    /// Reads a pattern. Older rules know neither `**` nor extensions, and `?` is a byte there.
    #[must_use]
    pub fn new(pattern: &str, rules: Rules) -> Self {
        use Step::{Many, One, Optional};
        let checks = rules.checks_files();
        let name = pattern.rfind('/').map_or(0, |at| at + 1);
        let extension =
            pattern[name..].find('.').filter(|_| checks).map_or(usize::MAX, |at| name + at);
        let (mut steps, mut at, pattern) = (Vec::new(), 0, pattern.as_bytes());
        while let Some(byte) = pattern.get(at) {
            let starts_part = at == 0 || pattern[at - 1] == b'/';
            match &pattern[at..] {
                [b'*', b'*', b'/', ..] if checks && starts_part => {
                    steps.extend([Optional, Many(Bytes::All), One(Bytes::Just(b'/'))]);
                    at += 2;
                }
                [b'*', b'*', ..] if checks => steps.push(Many(Bytes::All)),
                [b'*', ..] => steps.push(Many(Bytes::OfName)),
                [b'?', ..] if checks => steps.extend([One(Bytes::First), Many(Bytes::Further)]),
                [b'?', ..] => steps.push(One(Bytes::OfName)),
                _ if at > extension => steps.push(One(Bytes::AnyCase(*byte))),
                _ => steps.push(One(Bytes::Just(*byte))),
            }
            at += 1;
        }
        Self(steps)
    }

    /// Whether a path matches.
    #[must_use]
    pub fn matches(&self, path: &str) -> bool {
        self.reached(path)[self.0.len()]
    }

    /// Whether a path that starts like this can match.
    #[must_use]
    pub fn may_match(&self, start: &str) -> bool {
        self.reached(start).contains(&true)
    }

    /// For each step and for the end, whether it can be next after a text. All are followed at once, so no pattern
    /// takes long (Thompson, "Regular expression search algorithm", 1968).
    fn reached(&self, text: &str) -> Vec<bool> {
        let (mut now, mut next) = (vec![false; self.0.len() + 1], vec![false; self.0.len() + 1]);
        now[0] = true;
        self.pass_empty(&mut now);
        for byte in text.bytes() {
            next.fill(false);
            for (at, step) in self.0.iter().enumerate().filter(|(at, _)| now[*at]) {
                match step {
                    Step::One(bytes) if bytes.has(byte) => next[at + 1] = true,
                    Step::Many(bytes) if bytes.has(byte) => next[at] = true,
                    _ => {}
                }
            }
            self.pass_empty(&mut next);
            std::mem::swap(&mut now, &mut next);
        }
        now
    }

    /// Adds the steps behind those that need no byte.
    fn pass_empty(&self, reached: &mut [bool]) {
        for (at, step) in self.0.iter().enumerate() {
            match step {
                Step::Many(_) if reached[at] => reached[at + 1] = true,
                Step::Optional if reached[at] => (reached[at + 1], reached[at + 3]) = (true, true),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_stars_are_any_depth_and_extensions_have_any_case() {
        for (pattern, path, by_rules_1, by_rules_2) in [
            ("t/**/*.csv", "t/a.csv", false, true),
            ("t/**/*.csv", "t/x/a.csv", true, true),
            ("t/**/*.csv", "t/x/y/a.csv", false, true),
            ("t/**/a.csv", "t/xa.csv", false, false),
            ("t/**", "t/x/y", false, true),
            ("**.csv", "x/a.csv", false, true),
            ("t/*.csv", "t/x/a.csv", false, false),
            ("t/*.csv.gz", "t/FEB.CSV.GZ", false, true),
            ("t/feb.csv", "t/FEB.csv", false, false),
            ("t.x/*", "t.X/a", false, false),
            ("?.csv", "é.csv", false, true),
            ("[a].csv", "[a].csv", true, true),
        ] {
            let matches =
                [Rules::V1, Rules::V2].map(|rules| FilePattern::new(pattern, rules).matches(path));
            assert_eq!(matches, [by_rules_1, by_rules_2], "{pattern} {path}");
        }
        let pattern = FilePattern::new("t/*/*.csv", Rules::V2);
        assert_eq!(
            ["t/", "t/x/", "t/x/y/", "u/"].map(|start| pattern.may_match(start)),
            [true, true, false, false]
        );
    }
}

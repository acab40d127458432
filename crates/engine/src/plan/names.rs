//! Names of columns in the lists and expressions of a plan. A name with blanks or signs may stand as it is, or in
//! double quotes.

/// Says whether a column has this name.
pub(super) type Known<'k> = &'k dyn Fn(&str) -> bool;

/// The name that a text stands for.
pub(super) fn name(text: &str, is_known: Known<'_>) -> String {
    let quoted = text.trim().strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    quoted
        .filter(|_| !is_known(text))
        .map_or_else(|| text.to_owned(), |inner| inner.replace("\"\"", "\""))
}

/// The items of `a, b desc`.
pub(super) fn items<'t>(text: &'t str, is_known: Known<'_>) -> Vec<&'t str> {
    if is_known(&order(text, is_known).0) {
        return vec![text.trim()];
    }
    let mut is_quoted = false;
    let ends_item = |c: char| {
        is_quoted ^= c == '"';
        c == ',' && !is_quoted
    };
    text.split(ends_item).map(str::trim).collect()
}

/// The name in `a`, `a asc` or `a desc`, and whether the order is descending.
pub(super) fn order(text: &str, is_known: Known<'_>) -> (String, bool) {
    let whole = name(text.trim(), is_known);
    let Some((rest, last)) = text.trim().rsplit_once(char::is_whitespace) else {
        return (whole, false);
    };
    let (rest, last) = (name(rest.trim_end(), is_known), last.to_ascii_lowercase());
    let has_direction = ["asc", "desc"].contains(&&*last) && (is_known(&rest) || !is_known(&whole));
    if has_direction { (rest, last == "desc") } else { (whole, false) }
}

/// The name and the alias in `a` or `a as b`.
pub(super) fn renamed(text: &str, is_known: Known<'_>) -> (String, String) {
    if let [own, "as", alias] = text.split_whitespace().collect::<Vec<_>>()[..]
        && is_known(own)
    {
        return (own.to_owned(), alias.to_owned());
    }
    let whole = name(text, is_known);
    let sides = |(at, word): (usize, &str)| {
        (name(text[..at].trim(), is_known), name(text[at + word.len()..].trim(), &|_| false))
    };
    let mut splits = text.match_indices(" as ").map(sides).filter(|_| !is_known(&whole));
    let first = splits.clone().next();
    splits
        .find(|(own, _)| is_known(own))
        .or(first)
        .unwrap_or_else(|| (whole.clone(), whole.clone()))
}

/// An expression with double quotes around those of the names that need them; `None` if it has no such name.
pub(super) fn quoted<'n>(expression: &str, names: impl Iterator<Item = &'n str>) -> Option<String> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut names: Vec<_> = names
        .filter(|name| name.contains(|c| !is_word(c)) && name.contains(char::is_alphabetic))
        .collect();
    names.sort_by_key(|name| std::cmp::Reverse(name.len()));
    let (mut out, mut rest) = (String::new(), expression);
    while let Some(first) = rest.chars().next() {
        let is_next = |name: &&&str| {
            rest.strip_prefix(**name).is_some_and(|behind| !behind.starts_with(is_word))
        };
        if let Some(name) = names.iter().find(is_next) {
            out.push_str(&format!("\"{}\"", name.replace('"', "\"\"")));
            rest = &rest[name.len()..];
            continue;
        }
        let end = match first {
            '\'' | '"' => rest[1..].find(first).map(|at| at + 2),
            _ if is_word(first) => rest.find(|c| !is_word(c)),
            _ => Some(first.len_utf8()),
        };
        let token;
        (token, rest) = rest.split_at(end.unwrap_or(rest.len()));
        out.push_str(token);
    }
    (out != expression).then_some(out)
}

//! The options of `CREATE MATERIALIZED VIEW … WITH (…)`.

use cortado_engine::sql::{NewView, Parameter, Setting, SqlError, nearest};
use cortado_protocol::view::{FOREVER_MS, ViewOptions, ViewSpec};
use cortado_stream::{Webhook, parse_span, span_text};

/// The least time between two publications of a view's rows, unless it has the option `refresh`.
const REFRESH_MS: u64 = 1_000;
/// How a statement spells [`FOREVER_MS`].
const FOREVER: &str = "forever";
/// The option that lets a view join tables, and its only value.
pub(crate) const FROZEN: (&str, &str) = ("tables", "frozen");
const KEYS: [&str; 10] = [
    "retention",
    "refresh",
    "tables",
    "webhook",
    "secret",
    "headers.NAME",
    "retry",
    "first",
    "longest",
    "attempts",
];

/// What a statement says about its view, without the definition.
pub(crate) fn spec_of(new: &NewView) -> Result<ViewSpec, SqlError> {
    let ViewOptions { retention_ms, refresh_ms, webhook, .. } = changes(&new.options)?;
    if let Some(webhook) = &webhook {
        let has_url = new.options.iter().any(|option| option.key == "webhook");
        if let Some(first) = new.options.iter().find(is_of_webhook).filter(|_| !has_url) {
            return Err(mistake(first, "it belongs to a webhook; add webhook = 'URL'"));
        }
        // A place would make the error quote the line, with its secrets.
        Webhook::of_view(&new.name, webhook).map_err(|message| SqlError::new(message, None))?;
    }
    let (name, refresh_ms) = (new.name.clone(), refresh_ms.unwrap_or(REFRESH_MS));
    Ok(ViewSpec { name, retention_ms, refresh_ms, webhook, ..ViewSpec::default() })
}

/// The options that a statement names.
pub(crate) fn changes(settings: &[Setting]) -> Result<ViewOptions, SqlError> {
    let (mut options, mut webhook, mut headers) =
        (ViewOptions::default(), toml::Table::new(), toml::Table::new());
    for setting in settings {
        let key = setting.key.as_str();
        match key {
            "retention" if text(setting)? == FOREVER => options.retention_ms = Some(FOREVER_MS),
            "retention" => options.retention_ms = Some(span(setting)?),
            "refresh" => options.refresh_ms = Some(span(setting)?.unsigned_abs()),
            "tables" if text(setting)? == FROZEN.1 => {}
            "tables" => return Err(mistake(setting, "expected 'frozen'")),
            "attempts" => drop(webhook.insert(key.to_owned(), count(setting)?.into())),
            "webhook" | "secret" | "retry" | "first" | "longest" => {
                webhook.insert(key.to_owned(), text(setting)?.into());
            }
            _ => {
                let name = key.strip_prefix("headers.").ok_or_else(|| unknown(setting))?;
                headers.insert(name.to_owned(), text(setting)?.into());
            }
        }
    }
    webhook.insert("headers".to_owned(), headers.into());
    Ok(ViewOptions {
        webhook: settings.iter().find(is_of_webhook).map(|_| webhook.to_string()),
        ..options
    })
}

fn is_of_webhook(setting: &&Setting) -> bool {
    !matches!(&*setting.key, "retention" | "refresh" | "tables")
}

/// The options that give a specification again.
pub(crate) fn of_spec(spec: &ViewSpec) -> toml::Table {
    let mut options: toml::Table =
        spec.webhook.as_ref().and_then(|keys| keys.parse().ok()).unwrap_or_default();
    let refresh_ms = (spec.refresh_ms != REFRESH_MS).then_some(spec.refresh_ms.cast_signed());
    let spans = [
        ("retention", spec.retention_ms.map(retention_text)),
        ("refresh", refresh_ms.map(span_text)),
    ];
    for (key, span) in spans {
        options.extend(span.map(|text| (key.to_owned(), text.into())));
    }
    options
}

/// A retention as a statement spells it.
pub(crate) fn retention_text(ms: i64) -> String {
    if ms >= FOREVER_MS { FOREVER.to_owned() } else { span_text(ms) }
}

fn text(setting: &Setting) -> Result<&str, SqlError> {
    match &setting.value {
        Parameter::Text(text) => Ok(text),
        _ => Err(mistake(setting, "expected a text in single quotes")),
    }
}

fn span(setting: &Setting) -> Result<i64, SqlError> {
    parse_span(text(setting)?).map_err(|why| mistake(setting, &why.message))
}

fn count(setting: &Setting) -> Result<u32, SqlError> {
    let count = match &setting.value {
        Parameter::Number(digits) | Parameter::Text(digits) => digits.parse().ok(),
        _ => None,
    };
    count.ok_or_else(|| mistake(setting, "expected a whole number"))
}

fn unknown(setting: &Setting) -> SqlError {
    let advice = match nearest(&setting.key, KEYS) {
        Some(near) => format!("did you mean {near}?"),
        None => format!("expected {}", KEYS.join(", ")),
    };
    mistake(setting, &format!("a view has no such option; {advice}"))
}

fn mistake(setting: &Setting, what: &str) -> SqlError {
    SqlError::new(format!("{}: {what}", setting.key), setting.place)
}

use std::path::Path;

use cortado_json::Document;
use serde_json::Value;

use super::*;

const PLAN: &str = "name = 'x'\n[stream]\nid = 'id'\ntime = 'at'\n[schemas]\nenvelope = 's.json'\n\
                    [[windows]]\noutput = 'rows'\nevery = '1s'\ngroup_by = ['key']\n";

/// Files of the suite that say something else than we want: formats are asserted here, and all schemas are of
/// draft 2020-12, whatever dialect they name.
const LEFT_OUT: [&str; 2] = ["format.json", "vocabulary.json"];
/// Formats that schemas of events are likely to use.
const FORMATS: [&str; 3] = ["date", "date-time", "uuid"];
/// Schemas that the suite serves from here are not known: nothing is fetched.
const REMOTE: &str = "localhost:1234";

fn files(folder: &Path) -> Vec<std::path::PathBuf> {
    let entries = std::fs::read_dir(folder).expect("the suite is there");
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    files.sort();
    files
}

/// The JSON-Schema-Test-Suite for draft 2020-12 (<https://github.com/json-schema-org/JSON-Schema-Test-Suite>),
/// in the folder that `JSON_SCHEMA_SUITE` names.
#[test]
#[ignore = "needs the suite: scripts/schema_suite.sh fetches it"]
#[expect(
    clippy::disallowed_methods,
    reason = "a script names the folder, the test is run by nobody else"
)]
fn validation_agrees_with_the_test_suite_of_json_schema() {
    let folder = std::env::var("JSON_SCHEMA_SUITE").expect("JSON_SCHEMA_SUITE names a folder");
    let folder = Path::new(&folder);
    let formats = FORMATS.map(|name| folder.join(format!("optional/format/{name}.json")));
    let named = |path: &std::path::PathBuf| {
        let name = path.file_name().unwrap_or_default();
        LEFT_OUT.iter().all(|left_out| name != *left_out)
    };
    let files = files(folder).into_iter().filter(named).chain(formats);
    let plan = StreamPlan::parse(PLAN).unwrap();
    let (mut passed, mut remote, mut wrong) = (0, 0, Vec::new());
    for path in files {
        let text = std::fs::read_to_string(&path).unwrap();
        let groups: Vec<Value> = serde_json::from_str(&text).unwrap();
        for group in groups {
            let text = group["schema"].to_string();
            let tests = group["tests"].as_array().unwrap();
            let file = SchemaFile { name: "s.json".to_owned(), text: text.clone() };
            let named = format!("{}: {}", path.display(), group["description"]);
            let set = match SchemaSet::compile(&plan, &[file], Rules::V1) {
                Ok(set) => set,
                Err(_) if text.contains(REMOTE) => {
                    remote += tests.len();
                    continue;
                }
                Err(error) => {
                    wrong.push(format!("{named}: {error}"));
                    continue;
                }
            };
            for test in tests {
                let (data, mut document) = (test["data"].to_string(), Document::default());
                let valid = set.check(&plan, document.read(data.as_bytes()).unwrap()).is_ok();
                if test["valid"] == valid {
                    passed += 1;
                } else {
                    wrong.push(format!("{named}: {}", test["description"]));
                }
            }
        }
    }
    println!("{passed} tests of the suite passed; {remote} need schemas from elsewhere");
    assert!(wrong.is_empty(), "{} differ:\n{}", wrong.len(), wrong.join("\n"));
    assert!(passed > 1_000, "only {passed}");
}

/// Whether an event is valid by `s.json` of a set.
fn is_valid(files: &[(&str, &str)], rules: Rules, event: &str) -> Result<bool, SchemaError> {
    let plan = StreamPlan::parse(PLAN).unwrap();
    let file =
        |(name, text): &(&str, &str)| SchemaFile { name: (*name).into(), text: (*text).into() };
    let set = SchemaSet::compile(&plan, &files.iter().map(file).collect::<Vec<_>>(), rules)?;
    Ok(set.check(&plan, Document::default().read(event.as_bytes()).unwrap()).is_ok())
}

#[test]
fn schemas_of_a_set_name_each_other_and_nothing_else() {
    let money = r#"{"$defs": {"cents": {"type": "integer"}}}"#;
    let with = |target: &str| format!(r#"{{"properties": {{"n": {{"$ref": "{target}"}}}}}}"#);
    let envelope = with("money.json#/$defs/cents");
    let files = [("money.json", money), ("s.json", &*envelope)];
    assert!(is_valid(&files, Rules::V2, r#"{"n": 1}"#).unwrap());
    assert!(!is_valid(&files, Rules::V2, r#"{"n": "1"}"#).unwrap());
    for target in
        ["other.json", "../money.json/x", "file:///money.json", "http://127.0.0.1/money.json"]
    {
        let error = is_valid(&[("money.json", money), ("s.json", &with(target))], Rules::V2, "{}");
        assert_eq!(error.unwrap_err().file, "s.json", "{target}");
    }
}

/// In draft 7 a list of `items` describes a tuple, and keywords beside `$ref` are ignored.
#[test]
fn a_schema_is_read_by_the_draft_that_it_names() {
    let schema = r##"{
        "$schema": "http://json-schema.org/draft-07/schema#",
        "definitions": {"any": {}},
        "properties": {
            "pair": {"items": [{"type": "string"}, {"type": "integer"}]},
            "n": {"$ref": "#/definitions/any", "type": "string"}
        }
    }"##;
    let valid = |event| is_valid(&[("s.json", schema)], Rules::V2, event).unwrap();
    assert!(valid(r#"{"pair": ["a", 1], "n": 1}"#));
    assert!(!valid(r#"{"pair": [1, "a"]}"#));
}

#[test]
fn only_a_new_set_has_a_limit_of_cost() {
    use serde_json::json;
    let plan = StreamPlan::parse(PLAN).unwrap();
    let compile = |schemas: &[Value], budget| {
        let name = |at| if at == 0 { "s.json".to_owned() } else { format!("{at}.json") };
        let file =
            |(at, schema): (usize, &Value)| SchemaFile { name: name(at), text: schema.to_string() };
        let files: Vec<_> = schemas.iter().enumerate().map(file).collect();
        SchemaSet::compile_within(&plan, &files, Rules::NEWEST, budget).map(drop)
    };
    let patterns = |count, pattern: &str| json!({ "anyOf": Vec::from_iter((0..count).map(|at| json!({ "pattern": format!("{pattern}{at}") }))) });
    let twice = |at| json!({ "allOf": vec![json!({ "$ref": format!("#/$defs/{}", at + 1) }); 2] });
    let levels = (0..=15)
        .map(|at| (at.to_string(), if at < 15 { twice(at) } else { json!({ "minimum": 0 }) }));
    let doubling = vec![json!({ "$defs": Value::from_iter(levels), "$ref": "#/$defs/0" })];
    let shared = [vec![patterns(1, r"\p{L}{60}")], vec![json!({ "$ref": "s.json" }); 20]].concat();
    for costly in [&doubling, &shared, &vec![patterns(20, r"\p{L}{60}")]] {
        let error = compile(costly, Budget::NEW).unwrap_err();
        assert!(error.message.contains("too complex"), "{error}");
    }
    assert_eq!(compile(&doubling, Budget::ACCEPTED), Ok(()));
    assert_eq!(compile(&[patterns(300, r"^\w{1,64}-")], Budget::NEW), Ok(()));
}

//! The page for someone who bills: totals, the events behind them, downloads, and what a member sees.

use serde_json::{Value, json};
use tests::browser::Browser;
use tests::cluster::Cluster;

use super::{check_access, check_console, choose, click, open, run_query, shows, sign_in};

const METER: &str = r#"
    CREATE SCHEMA billing;
    CREATE STREAM billing.usage (id text PRIMARY KEY, time timestamp, subject text, model text AS (data.model),
        tokens bigint AS (data.tokens), cost decimal(38, 18) AS (data.cost)) WITH (time = 'time');
    CREATE MATERIALIZED VIEW billing.hourly AS
        SELECT date_trunc('hour', time) AS hour, subject, model AS "a ""model""", sum(tokens) AS tokens,
               sum(cost) AS cost, count(*) AS calls
        FROM billing.usage GROUP BY ALL;
    GRANT USAGE ON SCHEMA billing TO PUBLIC"#;
/// A customer whose name is a formula, markup, and the end of a text in SQL.
const ODD: &str = "=1+1<img src=x>'\"; --";
const OCTOBER: &str = "time >= '2025-10-01' AND time < '2025-11-01'";

/// A cluster with a meter, and a browser.
struct Billing {
    browser: Browser,
    cluster: Cluster,
}

impl Billing {
    /// There are 1,200 small customers, and amounts that no double holds.
    fn start() -> Option<Self> {
        let cluster = Cluster::up(1);
        let billing = Self { browser: Browser::start(&cluster)?, cluster };
        billing.csv(METER);
        open(&billing.browser, &billing.cluster.http("node-1"), "");
        billing.browser.open("about:blank");
        let small = (0..1_200).map(|n| {
            let time = format!("2025-10-{:02}T{:02}:30:00Z", 1 + n % 20, n % 24);
            event(&format!("s{n}"), &time, &json!(format!("c{n}")), n)
        });
        let large = [
            ("a", "2025-09-30T23:59:59.999Z", json!("acme"), 7),
            ("b", "2025-10-01T00:00:00Z", json!("acme"), 9_007_199_254_740_993),
            ("c", "2025-10-31T23:30:00Z", json!("acme"), 9_007_199_254_740_994),
            ("d", "2025-10-31T10:00:00Z", json!(ODD), -50_000),
            ("e", "2025-10-30T10:00:00Z", Value::Null, 40_000),
            ("f", "2025-10-30T10:00:00Z", json!("NULL"), 30_000),
        ];
        let large = large.map(|(id, time, subject, tokens)| event(id, time, &subject, tokens));
        billing.post(&small.chain(large).collect::<Vec<_>>());
        Some(billing)
    }

    fn post(&self, events: &[String]) {
        let token = self.cluster.token("poster", "admin");
        let path = "/api/v1/streams/billing.usage/events?backfill=true";
        let (http, body) = (self.cluster.http("node-1"), events.join("\n"));
        let answer = http.send("POST", path, &[("Authorization", &token)], body.as_bytes());
        assert_eq!(answer.json()["accepted"], events.len());
    }

    fn open(&self, place: &str) {
        self.browser.open(&format!("http://{}/#{place}", self.cluster.http("node-1").addr()));
    }

    /// What the command line gives for spreadsheets.
    fn csv(&self, sql: &str) -> String {
        let format: &[&str] = if sql.starts_with("SELECT") { &["--spreadsheet"] } else { &[] };
        self.cluster.cortado(&["sql", sql]).args(format).run().ok().stdout
    }

    /// Waits until elements have the numbers of a query over the events.
    fn shows_numbers(&self, selector: &str, query: &str) {
        let csv = self.csv(query);
        let numbers = Vec::from_iter(csv.lines().skip(1).flat_map(|line| line.split(',')));
        let texts = format!(
            "[...document.querySelectorAll('{selector}')].map((of) => of.textContent.replaceAll(',', '')).join(' ')"
        );
        let numbers = numbers.join(" ");
        self.browser.wait_until(&numbers, 40, &format!("{texts} === '{numbers}'"));
    }

    fn shows_totals(&self, condition: &str) {
        let query =
            format!("SELECT sum(tokens), sum(cost), count(*) FROM billing.usage WHERE {condition}");
        self.shows_numbers("#usage-body:not([aria-busy]) #usage-totals dd", &query);
        self.shows_numbers("#usage-table tfoot td", &query);
    }

    /// The file that a button hands to the browser.
    fn download(&self, button: &str) -> String {
        let file = self.browser.run_until_done(&format!(
            "const make = URL.createObjectURL;
             URL.createObjectURL = (blob) => {{
                 URL.createObjectURL = make;
                 blob.text().then(done);
                 return make(blob);
             }};
             document.getElementById('{button}').click();"
        ));
        file.as_str().unwrap().to_owned()
    }

    /// Clicks the chart's right end.
    fn click_last_bar(&self) {
        let _ = self.browser.run_until_done(
            "requestAnimationFrame(() => requestAnimationFrame(() => {
                 const chart = document.getElementById('usage-chart');
                 done(chart.dispatchEvent(new MouseEvent('click', { clientX: chart.getBoundingClientRect().right - 3 })));
             }));",
        );
    }
}

fn event(id: &str, time: &str, subject: &Value, tokens: i64) -> String {
    let model = if tokens % 2 == 0 { "even" } else { "odd" };
    format!(
        r#"{{"id":"{id}","time":"{time}","subject":{subject},"data":{{"model":"{model}","tokens":{tokens},"cost":0.100000000000000001,"note":["<b>",{{}}]}}}}"#
    )
}

#[test]
fn the_totals_of_a_period_and_a_customer_are_those_of_sql() {
    let Some(billing) = Billing::start() else { return };
    let browser = &billing.browser;
    billing.open("usage");
    shows(browser, "#usage-title", "October 2025");
    billing.shows_totals(OCTOBER);
    shows(
        browser,
        "#usage-table-note",
        "The 1,000 largest of 1,204. The last line and the CSV have all.",
    );
    shows(browser, "#usage-legend-title", "tokens, October 2025");
    let sums = format!(
        "SELECT subject, sum(tokens) AS tokens FROM billing.usage WHERE {OCTOBER} GROUP BY 1"
    );
    billing.shows_numbers(
        "#usage-chart-legend li:last-child .n",
        &format!("SELECT sum(tokens) FROM ({sums} ORDER BY abs(sum(tokens)) DESC OFFSET 8)"),
    );
    shows(browser, "#usage-matrix-title", "2025-10-31: 9,007,199,254,690,994 tokens");
    shows(browser, "#usage-matrix td", "-50,000|9,007,199,254,740,994");
    let all = format!(
        "SELECT subject, sum(tokens) AS tokens, sum(cost) AS cost, count(*) AS calls FROM billing.usage
         WHERE {OCTOBER} GROUP BY 1 ORDER BY 1"
    );
    let file = billing.download("usage-csv");
    assert!(file == billing.csv(&all) && file.contains("\n\"'=1+1<img"), "{file}");
    check_access(browser, &["usage"]);

    choose(browser, "usage-customer", ODD);
    shows(browser, "#usage-title", &format!("October 2025, {ODD}"));
    billing.shows_totals("id = 'd'");
    shows(browser, "#usage-table thead th", "a \"model\"|tokens|cost|calls");
    assert_eq!(browser.run("return document.querySelectorAll('main img, main b').length"), 0);
    click(browser, "#usage-everyone");
    billing.shows_totals(OCTOBER);
    click(browser, "#usage-table [data-null]");
    billing.shows_totals("subject IS NULL");

    choose(browser, "usage-customer", "acme");
    billing.shows_totals(&format!("subject = 'acme' AND {OCTOBER}"));
    choose(browser, "usage-period", "2025-09");
    billing.shows_totals("id = 'a'");
    choose(browser, "usage-before", "2025-10-01T00:30");
    billing.shows_totals("id IN ('a', 'b')");
    shows(
        browser,
        "#usage-notes",
        "Warning: the period cuts a window of this view, and each hour counts wholly where it starts",
    );

    // The address keeps the choice, and the totals follow new events.
    let address = browser.run("return location.href");
    browser.open("about:blank");
    browser.open(address.as_str().unwrap());
    shows(browser, "#usage-title", "From 2025-09-01, before 2025-10-01 00:30, acme");
    billing.post(&[event("late", "2025-09-02T00:00:00Z", &json!("acme"), 1)]);
    billing.shows_totals("id IN ('a', 'b', 'late')");
    choose(browser, "usage-from", "2025-12-01T00:00");
    shows(browser, "#usage-state, #usage-totals", "The period must end after it begins.");
    check_console(browser);
}

#[test]
fn a_bar_opens_the_events_that_its_view_has_counted() {
    let Some(billing) = Billing::start() else { return };
    let browser = &billing.browser;
    billing.open("usage");
    sign_in(browser, &billing.cluster.token("root", "admin"));
    billing.shows_totals(OCTOBER);
    billing.click_last_bar();
    shows(browser, "#drill-title, #drill-state", "Events: 2025-10-31|2 events");
    shows(browser, "#drill-rows td:nth-child(2)", "d|c");
    click(browser, "#drill-rows tbody tr:last-child button");
    let json = "{\n  \"id\": \"c\",\n  \"time\": \"2025-10-31T23:30:00Z\",\n  \"subject\": \"acme\",\n  \"data\": {\n    \
        \"model\": \"even\",\n    \"tokens\": 9007199254740994,\n    \"cost\": 0.100000000000000001,\n    \
        \"note\": [\n      \"<b>\",\n      {}\n    ]\n  }\n}";
    shows(browser, "#drill-json", json);
    check_access(browser, &["usage"]);

    click(browser, "#usage-events");
    shows(browser, "#drill-state", "1 to 50 of 1,205 events");
    click(browser, "#drill-later");
    shows(browser, "#drill-state", "51 to 100 of 1,205 events");
    let ids = |csv: String| {
        Vec::from_iter(csv.lines().map(|line| line.split(',').next().unwrap().to_owned()))
    };
    let expected =
        billing.csv(&format!("SELECT id FROM billing.usage WHERE {OCTOBER} ORDER BY time, id"));
    let file = billing.download("drill-csv");
    assert!(
        file.starts_with("id,time,subject,model,tokens,cost,event_json\n")
            && file.contains(",\"'=1+1<img")
    );
    assert_eq!(ids(file), ids(expected));

    // Local months, computed keys, conditions, joins, and the settings of a view.
    billing.csv(
        "CREATE TABLE billing.prices (model text, price bigint); INSERT INTO billing.prices VALUES ('even', 2);
         CREATE MATERIALIZED VIEW billing.berlin AS
         SELECT date_trunc('month', time, 'Europe/Berlin') AS month, upper(u.subject) customer, count(*) AS calls -- , FROM
         FROM billing.usage u WHERE tokens IS DISTINCT FROM 9007199254740993 GROUP BY ALL;
         CREATE MATERIALIZED VIEW billing.priced WITH (tables = 'frozen') AS SELECT year_month(time) AS month, subject, sum(price) AS cents
         FROM billing.prices JOIN billing.usage USING (model) GROUP BY ALL;
         SET dialect = 'postgres'; SET TIME ZONE 'Asia/Tokyo';
         CREATE MATERIALIZED VIEW billing.tokyo AS SELECT time::date AS day, subject, count(*) FROM billing.usage GROUP BY 1, 2",
    );
    let october = "from=2025-10&before=2025-11";
    for (place, total, events) in [
        (format!("berlin?{october}&customer=ACME"), "1", "a"),
        ("berlin?customer=ACME".to_owned(), "1", "c"),
        (format!("priced?{october}&customer=acme"), "2", "c"),
        (format!("tokyo?{october}&customer=acme"), "2", "a|b"),
        (format!("usage?{october}&customer=NULL"), "30,000|0.100000000000000001|1", "f"),
    ] {
        billing.open(&format!("usage/billing.{place}"));
        shows(browser, "#drill-title", "");
        shows(browser, "#usage-totals dd", total);
        click(browser, "#usage-events");
        shows(browser, "#drill-rows td:nth-child(2)", events);
    }
    check_console(browser);
}

#[test]
fn the_query_tab_lists_all_objects_and_saves_whole_results() {
    let Some(billing) = Billing::start() else { return };
    let (browser, token) = (&billing.browser, billing.cluster.token("local", "admin"));
    billing.csv(
        "CREATE TABLE notes (n bigint); CREATE VIEW billing.plain AS SELECT subject FROM billing.hourly;
         CREATE SNAPSHOT october",
    );
    let (http, owner) = (billing.cluster.http("node-1"), [("Authorization", &*token)]);
    assert_eq!(http.send("PUT", "/api/v1/datasets/may/a.csv", &owner, b"n\n1\n").status, 204);
    billing.open("query");
    sign_in(browser, &token);
    shows(
        browser,
        "#catalog h3, #catalog .object > :first-child",
        "Streams|billing.usage|Materialized views|billing.hourly|Views|billing.plain|Tables|notes|\
         Snapshots|october|Datasets on this node|may/a.csv",
    );
    shows(browser, "#catalog [data-kind$=view] .object .n", "of billing.usage|");
    click(browser, "#catalog [data-kind=view] .opener");
    shows(browser, "#catalog .columns span", "subject|text");
    click(browser, "#catalog [data-kind=stream] .object");
    let query = browser.run("return document.getElementById('query-text').value");
    assert_eq!(query, r#"SELECT * FROM "billing"."usage" LIMIT 100"#);
    check_access(browser, &["query"]);

    // The rows that the page has, a kept result, and a query that runs again.
    let odd = r#"SELECT *, '' AS "=", ' @a' AS blank, '＋,' AS wide, interval '-1 day' AS back, '[-1]'::jsonb AS list,
                 -0.5::double AS half, cost::decimal(38, 1)::decimal(38, 18) AS short FROM billing.usage"#;
    for query in [&format!("{odd} WHERE id < 's'"), odd, "SELECT * FROM billing.hourly"] {
        run_query(browser, query, "done");
        let (file, expected) = (billing.download("result-csv"), billing.csv(query));
        assert!(file == expected, "{query}:\n{file:.900}\n{expected:.900}");
    }
    // A change does not run twice.
    run_query(browser, "INSERT INTO notes SELECT tokens FROM billing.usage RETURNING n", "done");
    shows(browser, "#result-rows tbody tr:nth-child(n + 1001)", "");
    assert_eq!(billing.download("result-csv").lines().count(), 1 + 1_206);
    assert_eq!(billing.csv("SELECT count(*) AS n FROM notes"), "n\n1206\n");
    check_console(browser);
}

#[test]
fn a_member_sees_only_what_is_granted() {
    let Some(billing) = Billing::start() else { return };
    let (browser, cluster) = (&billing.browser, &billing.cluster);
    billing.csv(
        "CREATE TABLE billing.secret (n bigint);
         CREATE VIEW billing.mine AS SELECT hour, tokens FROM billing.hourly WHERE subject = token_subject();
         GRANT SELECT ON billing.hourly TO finance; GRANT SELECT ON billing.mine TO portal",
    );
    let objects = "#catalog .object > :first-child, #catalog-note:not(:empty)";
    billing.open("query");
    shows(browser, objects, "billing.usage|billing.hourly|billing.mine|billing.secret");
    check_console(browser);
    sign_in(browser, &cluster.token("finance", "member"));
    shows(browser, objects, "billing.hourly");
    shows(browser, "[role=tab]", "Events|Usage|Query");
    click(browser, "#tab-events");
    shows(
        browser,
        "#stream-state",
        "No stream is granted to this token. Usage shows the views that are.",
    );
    click(browser, "#tab-usage");
    billing.shows_totals(OCTOBER);
    assert_eq!(
        browser.run("return document.getElementById('usage-source').textContent"),
        "billing.hourly"
    );
    billing.click_last_bar();
    shows(
        browser,
        "#drill-state, #drill-notes",
        "2 rows|These are the rows of the view. Its events are not granted to this token.",
    );
    // One refusal tells the page the role, and one that the events are not granted.
    let refusals = browser.console();
    assert!(
        refusals.len() == 2 && refusals.iter().all(|line| line.contains("status of 403")),
        "{refusals:?}"
    );

    billing.csv("GRANT SELECT ON billing.usage TO finance");
    billing.click_last_bar();
    shows(browser, "#drill-state", "2 events");
    click(browser, "#tab-events");
    shows(browser, "[data-count=counted] dd", "1,206");
    check_console(browser);

    let portal = cluster.token("portal", "member");
    let asked = br#"{"subject": "acme"}"#;
    let derived =
        cluster.http("node-1").send("POST", "/api/v1/tokens", &[("Authorization", &portal)], asked);
    sign_in(browser, derived.json()["token"].as_str().unwrap());
    shows(browser, "[role=tab]", "Usage|Query");
    shows(browser, "#usage-totals dd", "18,014,398,509,481,987|2");
    shows(browser, "#banner:not(:empty), #health, #usage-state:not(:empty), #drill", "");
    click(browser, "#tab-query");
    shows(browser, objects, "billing.mine");
    sign_in(browser, &cluster.token("stranger", "member"));
    shows(browser, objects, "Nothing is granted to this token.");
}

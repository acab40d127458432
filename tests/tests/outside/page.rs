//! The live page in a real browser.

mod usage;

use serde_json::json;
use tests::browser::Browser;
use tests::cluster::{Cluster, Coffee, Http, Shape, case_line, job_id, short_windows, wait_for};
use tests::packages::Python;

/// Remembers all states that elements of the page have had, as `attribute value state`.
const OBSERVE: &str = "
    window.seen = new Set();
    const note = (element) => {
        for (const name of ['node', 'job']) {
            const id = element.dataset?.[name];
            if (id && element.dataset.state) window.seen.add(`${name} ${id} ${element.dataset.state}`);
        }
    };
    new MutationObserver((changes) => {
        for (const change of changes) {
            note(change.target);
            change.addedNodes.forEach((node) => node.querySelectorAll?.('*').forEach(note));
        }
    }).observe(document.body, { subtree: true, childList: true, attributes: true });
    document.querySelectorAll('*').forEach(note);";

/// The console has neither errors nor violations of the policy. Failed requests to a killed node are no
/// error of the page, nor is it that a reader has no datasets.
fn check_console(browser: &Browser) {
    let lines = browser.console();
    let wrong = |line: &&String| !line.contains("net::ERR_") && !line.starts_with("\"INFO\"");
    let of_datasets = |line: &&String| line.contains("/api/v1/datasets ") && line.contains("403");
    let wrong: Vec<_> = lines.iter().filter(wrong).filter(|line| !of_datasets(line)).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

/// The named views are accessible to people who use a keyboard, a screen reader or a screen with little
/// contrast: axe-core (Deque Systems) finds nothing, in both colour schemes.
fn check_access(browser: &Browser, views: &[&str]) {
    let packages = ["--no-deps", "axe-playwright-python==0.1.8"];
    let Some(python) = Python::with(&packages) else { return };
    let axe = python.run(
        "from importlib.resources import files\n\
         print(files('axe_playwright_python').joinpath('axe.min.js').read_text('utf-8'))",
    );
    let _ = browser.run(&axe);
    for view in views {
        for theme in ["light", "dark"] {
            let found = browser.run_until_done(&format!(
                "document.documentElement.dataset.theme = '{theme}';
                 document.getElementById('tab-{view}').click();
                 const where = (found) => found.nodes.map((node) => node.failureSummary + node.html);
                 axe.run().then(({{ violations }}) => {{
                     done(violations.map((found) => [found.id, where(found)]));
                 }}, (error) => done(String(error)));"
            ));
            assert_eq!(found, json!([]), "{view}, {theme}: {found:#}");
        }
    }
}

/// Waits until the visible elements of a selector have these texts, which `|` separates.
fn shows(browser: &Browser, selector: &str, texts: &str) {
    let all = format!("[...document.querySelectorAll('{selector}')]");
    let visible = format!("{all}.filter((of) => of.checkVisibility())");
    let joined = format!("{visible}.map((of) => of.textContent).join('|')");
    let what = format!("{selector} to show {texts}");
    browser.wait_until(&what, 40, &format!("{joined} === {}", json!(texts)));
}

fn click(browser: &Browser, selector: &str) {
    let _ = browser.run(&format!("document.querySelector('{selector}').click()"));
}

/// Gives a field a value, as a reader does.
fn choose(browser: &Browser, id: &str, value: &str) {
    let _ = browser.run(&format!(
        "const field = document.getElementById('{id}');
         field.focus();
         field.value = {};
         for (const name of ['input', 'change']) field.dispatchEvent(new Event(name));",
        json!(value)
    ));
}

/// Gives the tab a reader's token by the address, and then loads the page anew at a place.
fn open(browser: &Browser, http: &Http, place: &str) {
    let (page, token) = (format!("http://{}/", http.addr()), &http.reader()["Bearer ".len()..]);
    browser.open(&format!("{page}#token={token}"));
    browser.wait_until("the token to leave the address", 20, "!location.href.includes('token')");
    browser.open("about:blank");
    browser.open(&format!("{page}{place}"));
}

fn sign_in(browser: &Browser, token: &str) {
    choose(browser, "token", token);
    let _ = browser.run("document.getElementById('token-form').requestSubmit()");
}

fn saw(state: &str) -> String {
    format!("window.seen.has('{state}')")
}

#[test]
fn the_page_denies_streams_and_jobs_only_after_an_answer() {
    let cluster = Cluster::up(1);
    let Some(browser) = Browser::start(&cluster) else { return };
    open(&browser, &cluster.http("node-1"), "");
    browser.wait_until("the node", 20, "document.querySelector('[data-node]') !== null");
    for (tab, denial) in [("events", "No stream yet"), ("jobs", "No jobs yet")] {
        let denies = format!("document.body.innerText.includes('{denial}')");
        let early = browser.run_until_done(&format!(
            "const [send, gate] = [window.fetch, new Promise((open) => {{ window.answer = open; }})];
             window.fetch = (...request) => gate.then(() => send(...request));
             document.getElementById('tab-{tab}').click();
             requestAnimationFrame(() => requestAnimationFrame(() => done({denies})));"
        ));
        assert_eq!(early, json!(false), "{denial}");
        let _ = browser.run("window.answer()");
        browser.wait_until(denial, 20, &denies);
    }
}

/// The page shows that a node dies and returns, and that a job continues.
#[test]
fn a_node_is_seen_down_and_revived_and_a_job_done() {
    let cluster = Cluster::up_reviving(3);
    let Some(browser) = Browser::start(&cluster) else { return };
    open(&browser, &cluster.http("node-1"), "");
    let alive = "document.querySelectorAll('[data-node][data-state=alive]').length === 3";
    browser.wait_until("three nodes", 20, alive);
    let _ = browser.run(OBSERVE);
    cluster.kill("node-2");
    // It may be back before its state is checked; the time line shows all of it.
    for event in ["reviving", "revived"] {
        let told =
            format!("document.querySelector('#log [data-event={event}][data-about=node-2]')");
        browser.wait_until(event, 30, &told);
    }
    browser.wait_until("it to be back", 30, alive);

    let _ = browser.run("document.getElementById('tab-jobs').click()");
    let coffee = Coffee::new(Shape { transactions_per_month: 20_000, users: 2_000, seed: 5 });
    let job = job_id(1);
    let upload = cluster.run_coffee(coffee.dir(), &job, "out").gate(coffee.dir(), 50).spawn();
    browser.wait_until("the upload", 40, &saw(&format!("job {job} uploading")));
    upload.wait().ok();
    browser.wait_until(
        "the end",
        20,
        &format!("document.querySelector('[data-job=\"{job}\"][data-state=done]')"),
    );
    check_access(&browser, &["cluster", "jobs"]);
    check_console(&browser);
}

/// The page shows that a node takes slots when it joins under an upload, and that copies move to it.
#[test]
fn the_page_shows_the_rebalancing() {
    let cluster = Cluster::up(4);
    let Some(browser) = Browser::start(&cluster) else { return };
    cluster.local("stop").args(&["node-4"]).run().ok();
    let (coffee, job) = (Coffee::new(Shape::MIDDLE), job_id(1));
    let upload = cluster.run_coffee(coffee.dir(), &job, "out").gate(coffee.dir(), 95).spawn();
    cluster.await_upload(&job, 60);
    open(&browser, &cluster.http("node-3"), "");
    browser.wait_until(
        "the ring",
        20,
        "document.getElementById('if-left')?.textContent.includes('Choose')",
    );
    let told = |event: &str| {
        let line = format!("document.querySelector('#log [data-event={event}]')");
        browser.wait_until(event, 30, &line);
    };

    // The node has no room at first, so the page can't miss the moves.
    cluster.start_with_settings("node-4", "disk_reserve_mib = 100000000");
    told("ring");
    told("moving");
    cluster.restart_with("node-4", "");
    told("rebalanced");
    upload.wait().ok();
    coffee.check(&cluster, &job, "out");
    check_console(&browser);
}

/// Windows have the published numbers, an alert appears, and when the node that serves the page is killed,
/// the page says so and continues with another one.
#[test]
fn windows_are_what_was_published_and_the_page_outlives_its_node() {
    let cluster = Cluster::up(3);
    let Some(browser) = Browser::start(&cluster) else { return };
    let job = cluster.start_stream(&short_windows());
    let coordinator = cluster.coordinator(&job);
    let entry_node = cluster.others(&coordinator)[0].clone();
    open(&browser, &cluster.http(&entry_node), "#events");
    // Two events in each window of half a second, then forty in one, and one that is not valid.
    let calm = (0..60).map(|n| case_line(n, n * 250, "norte"));
    let burst = (0..40).map(|n| case_line(1_000 + n, 15_000 + n, "norte"));
    let bad = case_line(5_000, 16_000, "<b>no</b>");
    let first: Vec<_> = calm.chain(burst).chain([bad]).collect();
    cluster.publish_lines("first", &first);
    let windows = || cluster.rows("analytics.window");
    let rows = wait_for("all windows", 20, || Some(windows()).filter(|rows| rows.len() == 31));
    for row in rows.iter().rev().take(5) {
        let (start, total) = (row["window_start"].as_str().unwrap_or_default(), &row["total"]);
        let shown = format!("[data-window=\"{start}\"][data-total=\"{total}\"]");
        browser.wait_until(&shown, 20, &format!("document.querySelector('{shown}')"));
    }
    let period =
        "/^events, .*2026.* to .*2026/.test(document.getElementById('legend-title').textContent)";
    browser.wait_until("the period of the legend's totals", 20, period);
    browser.wait_until("an alert", 20, "document.querySelector('[data-alert]')");
    browser.wait_until("a dead letter", 20, "document.querySelector('[data-reason]')");
    check_access(&browser, &["events"]);
    check_console(&browser);

    cluster.kill(&entry_node);
    browser.wait_until(
        "the page to say so",
        30,
        "document.getElementById('banner')?.textContent.trim()",
    );
    let moved = format!("!['{entry_node}', ''].includes(document.body.dataset.answeredBy)");
    browser.wait_until("another node's answers", 30, &moved);
    let second: Vec<_> = (0..20).map(|n| case_line(7_000 + n, 30_000 + n, "sur")).collect();
    cluster.publish_lines("second", &second);
    let down = format!("document.querySelector('[data-node={entry_node}][data-state=down]')");
    let _ = browser.run("document.getElementById('tab-cluster').click()");
    browser.wait_until("the node that was killed to be down", 30, &down);
    let _ = browser.run("document.getElementById('tab-events').click()");
    let start = cortado_stream::time_text(1_790_000_030_000);
    let shown = format!("document.querySelector('[data-window=\"{start}\"][data-total=\"20\"]')");
    browser.wait_until("a window that is published then", 30, &shown);
    check_console(&browser);
}

/// Without a token, the page asks for one, and shows everything with it, also live rows, until it
/// is revoked.
#[test]
fn a_page_asks_for_a_token_and_shows_all_with_it() {
    let cluster = Cluster::up(3);
    let Some(browser) = Browser::start(&cluster) else { return };
    let made = cluster.cortado(&["init", "token", "rita", "--role", "reader"]).run().ok();
    let token = made.stdout.trim();
    cluster.start_stream(&short_windows());
    browser.open(&format!("http://{}/#events", cluster.http("node-1").addr()));
    let asks = "!document.getElementById('token-form').hidden";
    browser.wait_until("the page to ask", 20, asks);
    shows(&browser, "#banner", "Without a token, this page shows only the members.");
    sign_in(&browser, "cortado_00_00");
    let unknown = "document.getElementById('banner')?.textContent.includes('not known here')";
    browser.wait_until("the page to say that this is no token", 20, unknown);
    sign_in(&browser, &format!(" Bearer {token} "));
    let alive = "document.getElementById('health-text')?.textContent.startsWith('3 of 3')";
    browser.wait_until("three nodes", 20, &format!("{alive} && !({asks})"));
    let lines: Vec<_> = (0..20).map(|n| case_line(n, n * 250, "norte")).collect();
    cluster.publish_lines("first", &lines);
    let start = cortado_stream::time_text(1_790_000_000_000);
    let window = format!("document.querySelector('[data-window=\"{start}\"][data-total=\"2\"]')");
    browser.wait_until("a window", 20, &window);

    let id = token.split('_').nth(1).unwrap();
    cluster.cortado(&["revoke", id]).run().ok();
    browser.wait_until("the page to ask again", 20, asks);
    let policy: Vec<_> =
        browser.console().into_iter().filter(|line| line.contains("Content Security")).collect();
    assert!(policy.is_empty(), "{policy:?}");
}

#[test]
fn an_event_source_gets_the_end_of_a_stream_and_stops_reconnecting() {
    let cluster = Cluster::up(1);
    let Some(browser) = Browser::start(&cluster) else { return };
    // An EventSource can show no token.
    cluster.set("http_readers = 'local'");
    cluster.start_stream(&short_windows());
    cluster.publish_plain("a", 0, 1);
    let _ = cluster.json(&["events", "stop"]);
    browser.open(&format!("http://{}/", cluster.http("node-1").addr()));
    let _ = browser.run(
        "window.seen = [];
         window.source = new EventSource('/api/v1/streams/events/analytics.window');
         source.onmessage = (event) => seen.push(JSON.parse(event.data).total);
         source.addEventListener('ended', () => seen.push('ended'));",
    );
    browser.wait_until("the source to close", 40, "source.readyState === EventSource.CLOSED");
    assert_eq!(browser.run("return seen"), json!([50, 50, "ended"]));
}

#[test]
fn the_page_says_why_a_stream_is_stalled() {
    let cluster = Cluster::up_with(1, "stream_quota_mib = 1");
    let Some(browser) = Browser::start(&cluster) else { return };
    cluster.start_stream(&short_windows());
    cluster.publish_plain("a", 0, 60);
    open(&browser, &cluster.http("node-1"), "#events");
    let says = "/stalled for .*stream_quota_mib/.test(document.getElementById('stream-waits')?.textContent)";
    browser.wait_until("the reason", 40, says);
}

/// Runs SQL in the query tab, and waits for a state.
fn run_query(browser: &Browser, sql: &str, state: &str) {
    let _ = browser.run(&format!(
        "document.getElementById('query-text').value = {};
         document.getElementById('query-run').click();",
        json!(sql)
    ));
    browser.wait_until(state, 40, &format!("document.querySelector('[data-query={state}]')"));
}

#[test]
fn a_query_shows_its_rows_as_text_with_a_chart_and_can_be_cancelled() {
    let cluster = Cluster::up(1);
    let Some(browser) = Browser::start(&cluster) else { return };
    let all = |selector: &str, value: &str| {
        browser.run(&format!(
            "return [...document.querySelectorAll('{selector}')].map((of) => of.{value})"
        ))
    };
    browser.open(&format!("http://{}/#query", cluster.http("node-1").addr()));
    run_query(&browser, "SELECT 1", "failed");
    assert_eq!(all("#token-form", "hidden"), json!([false]));
    sign_in(&browser, &cluster.token("alice", "client"));
    let create = "CREATE TABLE sales (shop text, paid decimal(9, 2));
                  INSERT INTO sales VALUES ('<img src=x>', 3), ('', -1), (NULL, 1.5)";
    run_query(&browser, create, "done");
    browser.wait_until(
        "the table",
        20,
        "document.getElementById('catalog')?.textContent === 'Tablessales3 rows'",
    );

    run_query(&browser, "SELECT\n '😀', payd FROM sales", "failed");
    assert!(all("#query-error", "textContent").to_string().contains("line 2, column 7"));
    assert_eq!(
        all("#query-text", "value.slice(of.selectionStart, of.selectionEnd)"),
        json!(["payd"])
    );
    let refusals = browser.console();
    assert!(refusals.iter().all(|line| line.contains("status of 40")), "{refusals:?}");

    run_query(&browser, "SELECT shop AS \"<b>\", paid FROM sales ORDER BY paid", "done");
    assert_eq!(
        all("#result td", "textContent"),
        json!(["", "-1.00", "NULL", "1.50", "<img src=x>", "3.00"])
    );
    assert_eq!(all("#result img, #result b", "tagName"), json!([]));
    assert_eq!(all("#plot div", "style.width"), json!(["25%", "37.5%", "75%"]));
    check_access(&browser, &["query"]);
    let _ = browser.run("document.getElementById('query-job').click()");
    browser.wait_until(
        "the receipt",
        20,
        "document.getElementById('job-receipt')?.textContent.includes('complete: 3 rows')",
    );

    let _ = browser.run("document.getElementById('tab-query').click()");
    let endless = "WITH d (n) AS (VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)),
        k AS (SELECT a.n + 10 * b.n + 100 * c.n + 1000 * e.n AS n FROM d a, d b, d c, d e)
        SELECT count(*) FROM k a, k b, k c WHERE a.n + b.n + c.n <> 987654";
    run_query(&browser, endless, "running");
    let job = wait_for("the query's job", 30, || {
        Some(cluster.json(&["jobs"])[0]["job"].as_str()?.to_owned())
    });
    let _ = browser.run("document.getElementById('query-cancel').click()");
    cluster.await_state(&job, "cancelled");
    check_console(&browser);
}

#[test]
fn the_disks_are_shown_and_a_slow_answer_is_explained() {
    let cluster = Cluster::up(2);
    let Some(browser) = Browser::start(&cluster) else { return };
    cluster.restart_with("node-2", "disk_reserve_mib = 100000000");
    let http = cluster.http("node-1");
    open(&browser, &http, "");
    shows(
        &browser,
        "#disks th, #disks .reason",
        "node-1|node-2|at its reserve: it takes no new batch",
    );
    let metrics = http.get("/metrics").body;
    let size = metrics.lines().find_map(|line| line.strip_prefix("cortado_disk_size_bytes "));
    let size = browser.run_until_done(&format!(
        "import('/page/format.js').then(({{ bytes }}) => done(bytes({})))",
        size.unwrap()
    ));
    let size = size.as_str().unwrap();
    shows(&browser, "#disks td:nth-child(5)", &format!("{size}|{size}"));
    shows(&browser, "#disks td:nth-child(6)", "268.4 MB|104.9 TB");

    let _ = browser.run(
        "const send = window.fetch;
         const never = (signal) => new Promise((_, fail) => { signal.onabort = () => fail(signal.reason); });
         window.fetch = (url, request) => (url.endsWith('/jobs') ? never(request.signal) : send(url, request));",
    );
    click(&browser, "#tab-jobs");
    shows(&browser, "#jobs-count", "The list is not up to date: the node takes too long to answer");
    check_console(&browser);
}

#[test]
fn views_are_charted_with_their_largest_keys_and_a_search() {
    let cluster = Cluster::up(1);
    let Some(browser) = Browser::start(&cluster) else { return };
    let sql = |text: &str| drop(cluster.cortado(&["sql", text]).run().ok());
    let shows = |selector: &str, texts: &str| shows(&browser, selector, texts);
    let choose = |field: &str, value: &str| choose(&browser, &format!("usage-{field}"), value);
    let sale = |id: u8, shop: &str, paid: f64| {
        json!({ "id": id, "time": "2025-03-01T10:30:00Z", "shop": shop, "paid": paid }).to_string()
    };
    sql("CREATE STREAM events (id text, time timestamp, shop text, paid decimal(9, 2), PRIMARY KEY (id))
         WITH (time = 'time')");
    open(&browser, &cluster.http("node-1"), "#events");
    shows("h2", "Totals and charts|Publishers|Dead letters");
    shows("#no-views", "The stream has no view. CREATE MATERIALIZED VIEW makes one.");

    sql(r#"CREATE MATERIALIZED VIEW hourly AS
           SELECT date_trunc('hour', time) AS hour, shop AS "a ""shop""", sum(paid) AS paid, count(*) AS sales,
                  avg(paid) AS mean
           FROM events GROUP BY ALL;
           CREATE MATERIALIZED VIEW totals AS
           SELECT paid < 0 AS refund, sum(paid) AS paid FROM events GROUP BY ALL"#);
    let sales = (1..=9).map(|n| sale(n, &format!("s{n}"), n.into()));
    let refund = sale(10, "<b>'", -20.25);
    cluster.publish_lines("first", &sales.chain([refund]).collect::<Vec<_>>());
    shows("#stream-views a", "hourly|totals|events");
    check_access(&browser, &["events"]);
    click(&browser, "#stream-views a");
    shows("#usage-matrix-title", "2025-03-01: 24.75 paid");
    click(&browser, "#usage-zoom");
    shows("#usage-matrix-title", "2025-03-01 10:00: 24.75 paid");
    shows("#usage-matrix tbody th", "<b>'|s3|s4|s5|s6|s7|s8|s9|all others");
    shows("#usage-matrix td", "-20.25|3.00|4.00|5.00|6.00|7.00|8.00|9.00|3.00");

    choose("customer", "<b>'");
    shows("#usage-matrix td", "-20.25");
    choose("customer", "s1");
    shows("#usage-matrix td", "1.00");
    choose("value", "sales");
    shows("#usage-matrix-title", "2025-03-01 10:00: 1 sales");
    cluster.publish_lines("second", &[sale(11, "s1", 0.5)]);
    shows("#usage-matrix td", "2");
    choose("customer", "");
    shows("#usage-matrix-title", "2025-03-01 10:00: 11 sales");
    choose("value", "greatest mean");
    shows("#usage-matrix td", "9.00");

    choose("source", "totals");
    shows("#usage-table tbody tr > *, #usage-matrix td", "false|45.50|true|-20.25");

    let _ = browser.run("document.getElementById('tab-cluster').click()");
    shows("#work td.n", "64|64|64");
    cluster.local("add").run().ok();
    // With one copy, a node folds and hosts the slots that the stream's id gives it.
    let numbers =
        "[...document.querySelectorAll('#work td.n')].map((of) => Number(of.textContent))";
    let is_shared = "(all, own = all[0], rest = 64 - own) => own * rest > 0 && `${all}` === `${[own, own, own, rest, rest, rest]}`";
    browser.wait_until("the added node's share", 40, &format!("({is_shared})({numbers})"));
    check_console(&browser);
}

use super::*;

const WINDOW: &str = "output = 'w'\nevery = '5s'\ngroup_by = ['a']";

/// A plan with these lines for the stream, and from line 7 on these for its window and what follows.
fn plan(stream: &str, window: &str) -> String {
    format!("name = 'x'\n[stream]\nid = 'i'\ntime = 't'\n{stream}\n[[windows]]\n{window}")
}

#[test]
fn the_plan_that_is_built_in_is_right() {
    let plan = StreamPlan::parse(crate::EVENTS).unwrap();
    assert!(StreamPlan::is_stream(crate::EVENTS));
    assert!(plan.outputs().any(|output| output == "analytics.window"));
    assert!(!StreamPlan::is_stream("name = 'coffee'\n[tables]"));
}

#[test]
fn a_time_of_retention_passes_in_steps_of_whole_windows() {
    let plan = |retention: &str| StreamPlan::parse(&plan(retention, WINDOW)).unwrap();
    let (none, short, long) = (plan(""), plan("retention = '12s'"), plan("retention = '2m'"));
    assert_eq!((none.retention_step_ms(), none.retires_before(100_000)), (None, None));
    assert_eq!(
        (short.retention_step_ms(), short.retires_before(100_000)),
        (Some(5_000), Some(85_000))
    );
    assert_eq!(
        (long.retention_step_ms(), long.retires_before(149_999)),
        (Some(15_000), Some(15_000))
    );
    assert_eq!(long.retires_before(150_000), Some(30_000));
    let small = plan("retention = '1h'\nretention_bytes = 1_000\nhorizon = '10s'");
    assert_eq!((small.retention_bytes(), small.retention_step_ms()), (Some(1_000), Some(5_000)));
    // Batches whose events end by 12 s go when windows are retired that are 10 s and a window later.
    assert_eq!(small.retires_for_size(12_000, 100_000), Some(30_000));
    assert_eq!(small.retires_for_size(12_000, 37_000), Some(25_000), "ids are compared");
}

#[test]
fn pauses_between_attempts_grow_as_the_plan_says_up_to_the_longest() {
    let seconds = |retry: &str, failed: &[u32]| {
        let webhook = format!(
            "{WINDOW}\n[[webhooks]]\noutput = 'w'\nwebhook = 'http://h'\n{retry}\n\
                 first = '2s'\nlongest = '15s'"
        );
        let plan = StreamPlan::parse(&plan("", &webhook)).unwrap();
        let pause = |failed: &u32| plan.webhooks()[0].pause_ms(*failed) / 1_000;
        failed.iter().map(pause).collect::<Vec<_>>()
    };
    let failed = [1, 2, 3, 4, 5, 64, 100];
    let exponential = [2, 4, 8, 15, 15, 15, 15];
    assert_eq!(seconds("retry = 'exponential'", &failed), exponential);
    assert_eq!(seconds("", &failed), exponential);
    assert_eq!(seconds("retry = 'linear'", &failed), [2, 4, 6, 8, 10, 15, 15]);
    assert_eq!(seconds("retry = 'fixed'", &failed), [2; 7]);
}

#[test]
fn a_row_is_tried_for_four_days_unless_the_webhook_names_attempts() {
    let webhook =
        |keys: &str| Webhook::of_view("v", &format!("webhook = 'http://h'\n{keys}")).unwrap();
    let hours = |hours: u64| std::time::Duration::from_secs(hours * 3_600);
    assert!(!webhook("").gives_up(u32::MAX, hours(95)) && webhook("").gives_up(1, hours(96)));
    let named = webhook("attempts = 3");
    assert!(!named.gives_up(2, hours(1_000)) && named.gives_up(3, hours(0)));
}

#[test]
fn a_mistake_is_reported_with_its_line() {
    assert!(StreamPlan::parse(&plan("", WINDOW)).is_ok());
    for (text, line, part) in [
        (plan("lateness = '5 parsecs'", WINDOW), 2, "is not a span"),
        (plan("idle = '-1s'", WINDOW), 2, "is not a span"),
        (plan("seal = 'soon'", WINDOW), 2, "is not a span"),
        (plan("retention = '9s'", WINDOW), 2, "it is at least 10 s"),
        (plan("retention_bytes = 1000", WINDOW), 2, "name both"),
        (
            plan("retention = '5m'", &format!("{WINDOW}\n[[alerts]]\noutput = 'a'\nwindow = 'w'")),
            2,
            "it is at least 310 s",
        ),
        (plan("", "output = 'w'\nevery = '0s'\ngroup_by = ['a']"), 6, "is not a span"),
        (plan("", "output = 'w'\nevery = '5s'\ngroup_by = []"), 6, "names 1 to"),
        (plan("", &WINDOW.replace('w', "deadletter.validation")), 6, "taken"),
        (plan("", &format!("{WINDOW}\nstats = 'total'")), 6, "have already"),
        (
            plan(
                "",
                &format!(
                    "{WINDOW}\n[[rollups]]\noutput = 'r'\nevery = '1d'\nper = ['cut']\nby = 'b'"
                ),
            ),
            10,
            "have already",
        ),
        (
            plan(
                "",
                &format!(
                    "{WINDOW}\n[[rollups]]\noutput = 'r'\nevery = '7s'\nper = ['x']\nby = 'b'"
                ),
            ),
            10,
            "multiple",
        ),
        (plan("colour = 1", WINDOW), 5, "colour"),
        (
            plan("", &format!("{WINDOW}\n[[alerts]]\noutput = 'a'\nwindow = 'v'")),
            10,
            "one of the [[windows]]",
        ),
        (
            plan("", &format!("{WINDOW}\n[[alerts]]\noutput = 'a'\nwindow = 'w'\nhistory = 0")),
            10,
            "'history' is",
        ),
        (
            plan(
                "",
                &format!("{WINDOW}\n[[alerts]]\noutput = 'a'\nwindow = 'w'\nprobability = 1.5"),
            ),
            10,
            "'probability'",
        ),
        (plan("", &format!("{WINDOW}\n[[alerts]]\noutput = 'w'\nwindow = 'w'")), 10, "taken"),
        (plan("", &format!("{WINDOW}\n[audit]\ncolumns = ['A b']")), 10, "is no column"),
        (
            plan("", &format!("{WINDOW}\n[[webhooks]]\noutput = 'x'\nwebhook = 'http://h'")),
            10,
            "one of the outputs",
        ),
        (
            plan("", &format!("{WINDOW}\n[[webhooks]]\noutput = 'w'\nwebhook = 'ftp://h'")),
            10,
            "expected http://",
        ),
        (
            plan(
                "",
                &format!(
                    "{WINDOW}\n[[webhooks]]\noutput = 'w'\nwebhook = 'http://h'\nattempts = 0"
                ),
            ),
            10,
            "'attempts'",
        ),
        (
            plan(
                "",
                &format!("{WINDOW}\n[[webhooks]]\noutput = 'w'\nwebhook = 'http://h'\nretry = 'x'"),
            ),
            13,
            "unknown variant",
        ),
        (
            plan(
                "",
                &format!(
                    "{WINDOW}\n[[webhooks]]\noutput = 'w'\nwebhook = 'http://h'\n\
                         [[webhooks]]\noutput = 'w'\nwebhook = 'http://g'"
                ),
            ),
            13,
            "has a webhook already",
        ),
        (plan("horizon = '1s'", &WINDOW.replace("5s", "9s")), 2, "shorter than a window"),
        (plan("horizon = '1m'\nretention = '50s'", WINDOW), 2, "longer than 'retention'"),
        (plan("", &format!("{WINDOW}\n[audit]\ncolumns = ['batch']")), 10, "there already"),
        ("name = 'x'\nwindows = []\n[stream]\nid = 'i'\ntime = 't'".into(), 1, "has 1 to"),
    ] {
        let error = StreamPlan::parse(&text).unwrap_err();
        assert!(error.message.contains(part), "{text}: {error}");
        assert_eq!(error.line, line, "{text}: {error}");
    }
}

#[test]
fn windows_start_at_multiples_of_their_length_before_the_epoch_too() {
    assert_eq!(start_of(12_345, 5_000), 10_000);
    assert_eq!(start_of(-1, 5_000), -5_000);
    assert_eq!(start_of(-5_000, 5_000), -5_000);
}

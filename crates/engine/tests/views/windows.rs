//! Windows of views, also across changes of the clocks.

use cortado_engine::TimeReader;
use cortado_engine::view::View;

use super::bench::{Bench, chunk, define};

fn by(key: &str) -> String {
    let from =
        if key.contains("window_") { "hop(usage, time, '30 minutes', '2 hours')" } else { "usage" };
    format!("SELECT {key} AS w, count(*) AS n FROM {from} GROUP BY 1")
}

#[test]
fn windows_follow_the_clocks_of_their_zone() {
    let events = ["2026-10-24 22:00", "2026-10-25 00:30", "2026-10-25 01:30", "2026-10-25 23:00"];
    for (key, rows) in [
        ("date_trunc('hour', time AT TIME ZONE 'Europe/Madrid')", "25 00,1 25 02,2 26 00,1"),
        ("date_trunc('hour', time, 'Europe/Madrid')", "24 22,1 25 00,1 25 01,1 25 23,1"),
        ("date_trunc('day', time, 'Europe/Madrid')", "24 22,3 25 23,1"),
        (
            "date_trunc('day', time AT TIME ZONE 'Europe/Madrid') AT TIME ZONE 'Europe/Madrid'",
            "24 22,3 25 23,1",
        ),
        ("date_trunc('month', time, 'America/New_York')", "01 04,4"),
    ] {
        let found =
            Bench::new(&by(key), &events).rows().replace("\n2026-10-", " ").replace(":00:00", "");
        assert_eq!(found, format!("w,n {rows}\n"), "{key}");
    }
    // This day has no midnight.
    let bench =
        Bench::new(&by("date_trunc('day', time, 'America/Santiago')"), &["2024-09-08 12:00"]);
    assert_eq!(bench.rows(), "w,n\n2024-09-08 04:00:00,1\n");
}

#[test]
fn a_sliding_window_has_its_start_but_not_its_end() {
    let rows =
        Bench::new(&by("window_end"), &["1999-01-01 09:59:59", "1999-01-01 10:00", ""]).rows();
    assert_eq!(
        rows.replace("\n1999-01-01", ""),
        "w,n 10:00:00,1 10:30:00,2 11:00:00,2 11:30:00,2 12:00:00,1\n"
    );
}

/// The windows of an event at each of these seconds.
fn windows_at(view: &View, seconds: &[i64]) -> Vec<Vec<i64>> {
    let mut folder = view.folder().unwrap();
    let windows_at = |second: &i64| {
        let time = jiff::Timestamp::from_second(*second).unwrap().strftime("%F %T").to_string();
        let mut windows = Vec::new();
        folder.add(&chunk(&[time]), &mut |key, _, _| windows.push(View::window_of(key))).unwrap();
        windows
    };
    seconds.iter().map(windows_at).collect()
}

#[test]
fn the_bounds_of_open_and_whole_windows_are_exact() {
    let changes = [
        ("Europe/Madrid", "2026-10-25 01:00"),
        ("Europe/Madrid", "2026-03-29 01:00"),
        ("America/Havana", "2024-11-03 05:00"),
        ("America/Santiago", "2024-04-07 03:00"),
        ("Australia/Lord_Howe", "2024-04-06 15:00"),
        ("Pacific/Apia", "2011-12-30 10:00"),
    ];
    let keys = [
        "date_bin('30 minutes', time AT TIME ZONE '@')",
        "(time AT TIME ZONE '@')::date",
        "year_month(time AT TIME ZONE '@')",
        "date_trunc('hour', time, '@')",
        "date_trunc('day', time - INTERVAL '1 hour', '@')",
        "date_bin('30 minutes', time::timestamp without time zone AT TIME ZONE '@')",
        "window_start",
        "window_end",
    ];
    for (zone, change) in changes {
        let change =
            TimeReader::new(None, None).unwrap().unix_ms(change.as_bytes()).unwrap() / 1_000;
        let seconds: Vec<_> = (-64..64).map(|step| change + step * 900).collect();
        for key in keys.map(|key| key.replace('@', zone)) {
            let view = View::open(&define(&by(&key))).unwrap();
            let windows = windows_at(&view, &seconds);
            for (at, ms) in seconds.iter().map(|second| second * 1_000).enumerate().skip(1) {
                assert_eq!(
                    Some(&view.first_open(ms)),
                    windows[at..].concat().iter().min(),
                    "{key} at {ms}"
                );
                assert_eq!(
                    view.first_whole(ms),
                    windows[..at].concat().iter().max().map(|last| last + 1),
                    "{key} at {ms}"
                );
            }
            let far =
                [i64::MIN, -62_167_219_200_000, -1, 0, 1 << 43, 253_402_300_799_999, i64::MAX];
            assert!(far.map(|ms| view.first_open(ms)).is_sorted(), "{key}");
            assert!(far.map(|ms| view.first_whole(ms).unwrap_or(i64::MAX)).is_sorted(), "{key}");
        }
    }
}

#[test]
fn other_keys_are_no_windows() {
    for key in [
        "hour(time)",
        "time + INTERVAL '1 month'",
        "to_timestamp(tokens)::date",
        "date_bin('1 hour', time, to_timestamp(tokens))",
    ] {
        let bench = Bench::new(&by(key), &["2026-01-01,,,1"]);
        assert_eq!(
            (bench.view.window_column(), bench.view.first_open(i64::MAX)),
            (None, i64::MIN),
            "{key}"
        );
        assert_eq!(
            bench.states.keys().map(|key| View::window_of(key)).collect::<Vec<_>>(),
            [i64::MAX]
        );
    }
}

//! The newest rows of one output of a stream, shared by all readers at this node: a reader that is
//! up to date causes no requests. A reader that falls behind sends its own (`reader.rs`).

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cortado_protocol::client::{ClientError, ClientRequest, ClientResponse};
use cortado_protocol::stream::{Cursor, Place, Row, RowPages, StreamRequest, StreamResponse};
use cortado_protocol::{JobId, frame};
use cortado_report::{Content, Line, News, has_lists, strip_lists, text_of};
use cortado_session::inside::Inside;
use cortado_session::lock;
use serde_json::{Map, Value};
use tokio::sync::watch;

/// Rows that are kept.
const ROWS: usize = 2_000;
const BYTES: usize = 2 << 20;
/// Windows that `/data` shows. A feed begins with them.
pub(crate) const WINDOWS: u16 = 120;
/// Pause between two requests for rows.
const EVERY: Duration = Duration::from_millis(200);
/// Pause after a request that failed.
const RETRY: Duration = Duration::from_secs(1);
/// Time without a reader after which a feed ends.
const IDLE: Duration = Duration::from_secs(60);

/// A row as it is sent.
#[derive(Debug)]
pub(crate) struct Sent {
    pub(crate) place: Place,
    pub(crate) cursor: String,
    pub(crate) json: String,
    /// The row without its lists of events, if it has one.
    brief: Option<String>,
}

impl Sent {
    pub(crate) fn new(line: Line) -> Self {
        Self::split(line).0
    }

    /// Makes a row, and returns its fields without the lists of events.
    fn split(line: Line) -> (Self, Map<String, Value>) {
        let Line { place, cursor, row } = line;
        let mut row = match row {
            Content::Fields(fields) => fields,
            Content::Verbatim(json) => {
                return (Self { place, cursor, json, brief: None }, Map::new());
            }
        };
        let text = |row: &Map<_, _>| serde_json::to_string(row).expect("rows serialize to memory");
        let whole = has_lists(&row).then(|| text(&row));
        strip_lists(&mut row);
        let plain = text(&row);
        let (json, brief) = match whole {
            Some(whole) => (whole, Some(plain)),
            None => (plain, None),
        };
        (Self { place, cursor, json, brief }, row)
    }

    /// The row, with or without its lists of events.
    pub(crate) fn text(&self, is_brief: bool) -> &str {
        self.brief.as_deref().filter(|_| is_brief).unwrap_or(&self.json)
    }

    fn bytes(&self) -> usize {
        self.json.len() + self.brief.as_ref().map_or(0, String::len)
    }
}

/// Output batches that were retired before they were read.
#[derive(Clone, Debug)]
pub(crate) struct Gap {
    pub(crate) batches: u64,
    /// A position behind them.
    pub(crate) end: Cursor,
}

impl Gap {
    /// Whether a reader at this position misses the batches. One without a position has asked for what is there.
    pub(crate) fn concerns(&self, reader: &Cursor) -> bool {
        *reader != Cursor::default() && !reader.reaches(&self.end)
    }
}

/// What a reader of an output gets.
#[derive(Clone, Debug)]
pub(crate) enum Item {
    Row(Arc<Sent>),
    Gone(Gap),
}

impl Item {
    fn bytes(&self) -> usize {
        match self {
            Self::Row(row) => row.bytes(),
            Self::Gone(_) => 0,
        }
    }
}

/// Rows of an answer.
pub(crate) struct Answered {
    pub(crate) rows: Vec<Row>,
    pub(crate) cursor: Cursor,
    pub(crate) ended: bool,
    /// Output batches between the requested cursor and these rows that are retired.
    pub(crate) gone: u64,
}

impl Answered {
    /// The gap before these rows, if there is one.
    pub(crate) fn gap(&self) -> Option<Gap> {
        (self.gone > 0).then(|| Gap { batches: self.gone, end: self.cursor.clone() })
    }
}

/// The rows of an output after a cursor.
pub(crate) async fn rows(
    inside: &Inside,
    job: JobId,
    output: &str,
    mut after: Cursor,
) -> Result<Answered, ClientError> {
    let wrong = |message: &str| ClientError::unavailable(message);
    let (mut pages, mut all_gone) = (RowPages::default(), 0);
    loop {
        let request = StreamRequest::Rows { output: output.to_owned(), after };
        let (ClientResponse::Stream(StreamResponse::Rows { ended, cursor, gone }), tail) =
            inside.ask(ClientRequest::Stream(job, request)).await?
        else {
            return Err(wrong("the node answered something else"));
        };
        let rows = frame::from_postcard(&tail).map_err(|_| wrong("rows can't be read"))?;
        pages.add(rows, &cursor);
        all_gone += gone;
        if pages.is_whole() {
            return Ok(Answered { rows: pages.take(), cursor, ended, gone: all_gone });
        }
        after = cursor;
    }
}

/// The position before the rows of the newest windows.
pub(crate) async fn latest(inside: &Inside, job: JobId) -> Result<Cursor, ClientError> {
    let request = StreamRequest::Latest { windows: WINDOWS };
    match inside.ask(ClientRequest::Stream(job, request)).await? {
        (ClientResponse::Stream(StreamResponse::Rows { cursor, .. }), _) => Ok(cursor),
        _ => Err(ClientError::unavailable("the node answered something else")),
    }
}

/// What is kept.
#[derive(Default)]
struct Kept {
    /// The number of the first row.
    first: u64,
    /// The rows, and the gaps between them, which are numbered like rows.
    rows: VecDeque<Item>,
    bytes: usize,
    /// The last revision of the newest windows, without the ids of their events, by their starts.
    windows: BTreeMap<String, Map<String, Value>>,
    /// Whether no more rows will come.
    ended: bool,
    /// Why the last request failed, if it did.
    error: Option<ClientError>,
}

/// The newest rows of one output, which its readers share.
pub(crate) struct Feed {
    kept: Mutex<Kept>,
    /// Counts changes: new rows, the end, an error, and the first answer.
    news: watch::Sender<u64>,
    used: Mutex<Instant>,
}

/// A row of a feed, or the reason why there is none.
pub(crate) enum Next {
    Item(Item),
    /// The row has not arrived yet.
    Later,
    /// The row is not kept any more.
    Dropped,
    /// No more rows will come.
    Ended,
}

impl Feed {
    /// Begins to follow an output.
    pub(crate) fn start(inside: Inside, job: JobId, output: String) -> Arc<Self> {
        let feed = Self::empty();
        let filled = Arc::clone(&feed);
        tokio::spawn(async move { follow(&inside, job, &output, &filled).await });
        feed
    }

    /// A feed that is not filled yet.
    pub(crate) fn empty() -> Arc<Self> {
        Arc::new(Self {
            kept: Mutex::default(),
            news: watch::Sender::new(0),
            used: Mutex::new(Instant::now()),
        })
    }

    /// Notes that a reader uses the feed.
    pub(crate) fn touch(&self) {
        *lock(&self.used) = Instant::now();
    }

    /// Whether the feed had no reader for a while.
    fn is_idle(self: &Arc<Self>) -> bool {
        Arc::strong_count(self) == 1 && lock(&self.used).elapsed() >= IDLE
    }

    pub(crate) fn news(&self) -> watch::Receiver<u64> {
        self.news.subscribe()
    }

    /// The numbers of the first row and of the next one.
    pub(crate) fn range(&self) -> (u64, u64) {
        let kept = lock(&self.kept);
        (kept.first, kept.first + kept.rows.len() as u64)
    }

    pub(crate) fn next(&self, number: u64) -> Next {
        let kept = lock(&self.kept);
        let Some(at) = number.checked_sub(kept.first) else { return Next::Dropped };
        match usize::try_from(at).ok().and_then(|at| kept.rows.get(at)) {
            Some(item) => Next::Item(item.clone()),
            None if kept.ended => Next::Ended,
            None => Next::Later,
        }
    }

    /// The newest windows, oldest first. Waits for the first answer.
    pub(crate) async fn windows(&self) -> Result<Vec<Map<String, Value>>, ClientError> {
        let mut news = self.news();
        // The sender lives as long as the feed.
        let _ = news.wait_for(|news| *news > 0).await;
        let kept = lock(&self.kept);
        match &kept.error {
            Some(error) if kept.windows.is_empty() => Err(error.clone()),
            _ => Ok(kept.windows.values().cloned().collect()),
        }
    }

    /// Adds rows, behind the gap that precedes them. `ended` says whether no more will come.
    pub(crate) fn take(&self, gap: Option<Gap>, lines: Vec<Line>, ended: bool) {
        let mut kept = lock(&self.kept);
        kept.rows.extend(gap.map(Item::Gone));
        for line in lines {
            let (row, mut window) = Sent::split(line);
            let start = text_of(&window, "window_start").to_owned();
            if !start.is_empty() {
                window.remove("cursor");
                kept.windows.insert(start, window);
                if kept.windows.len() > usize::from(WINDOWS) {
                    kept.windows.pop_first();
                }
            }
            kept.bytes += row.bytes();
            kept.rows.push_back(Item::Row(Arc::new(row)));
        }
        while kept.rows.len() > 1 && (kept.rows.len() > ROWS || kept.bytes > BYTES) {
            let gone = kept.rows.pop_front();
            kept.bytes -= gone.map_or(0, |row| row.bytes());
            kept.first += 1;
        }
        kept.ended = ended;
        kept.error = None;
        drop(kept);
        self.news.send_modify(|news| *news += 1);
    }

    fn failed(&self, error: ClientError) {
        lock(&self.kept).error = Some(error);
        self.news.send_modify(|news| *news += 1);
    }
}

/// Reads an output until the feed has no reader any more.
async fn follow(inside: &Inside, job: JobId, output: &str, feed: &Arc<Feed>) {
    let mut state: Option<(Cursor, News)> = None;
    while !feed.is_idle() {
        let has_ended = lock(&feed.kept).ended;
        let stepped =
            if has_ended { Ok(RETRY) } else { step(inside, job, output, &mut state, feed).await };
        let pause = stepped.map_err(|error| feed.failed(error)).unwrap_or(RETRY);
        tokio::time::sleep(pause).await;
    }
}

/// Reads the next rows; returns the pause before the next step.
async fn step(
    inside: &Inside,
    job: JobId,
    output: &str,
    state: &mut Option<(Cursor, News)>,
    feed: &Feed,
) -> Result<Duration, ClientError> {
    let begins = state.is_none();
    let (cursor, news) = match state {
        Some(state) => state,
        None => {
            let cursor = latest(inside, job).await?;
            state.insert((cursor.clone(), News::after(cursor)))
        }
    };
    let answer = rows(inside, job, output, cursor.clone()).await?;
    // A feed begins with what is there.
    let gap = answer.gap().filter(|_| !begins);
    let Answered { rows, cursor: next, ended, .. } = answer;
    let lines = news.take(rows, &next);
    let more = next != *cursor;
    // The first answer counts only when all present rows were read.
    if gap.is_some() || !lines.is_empty() || ended || (!more && *feed.news.borrow() == 0) {
        feed.take(gap, lines, ended);
    }
    *cursor = next;
    Ok(match (ended, more) {
        (true, _) => RETRY,
        (false, true) => Duration::ZERO,
        (false, false) => EVERY,
    })
}

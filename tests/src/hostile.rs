//! A client with a valid certificate that means harm: it sends every request, with values that are wrong,
//! huge or another client's, as fast as it gets answers, on many connections.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use cortado_protocol::Rules;
use cortado_protocol::access::{AccessRequest, Token};
use cortado_protocol::chaos::{Disturbance, Order};
use cortado_protocol::client::{
    BatchOutcome, BatchReply, ClientRequest, ClientResponse, ErrorKind,
};
use cortado_protocol::job::{BatchHeader, FileSpec, JobSpec, TableFiles};
use cortado_protocol::limits::{BATCH_BYTES, CLIENT_FRAME_BYTES};
use cortado_protocol::rights::Role;
use cortado_protocol::stream::{Cursor, Place, Publisher, SchemaFile, StreamHeader, StreamRequest};
use cortado_protocol::{Edge, JobId, NodeId, content_hash, frame};
use cortado_transport::{Endpoint, FrameReader, FrameWriter, Profile};
use quinn::Connection;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use tokio::task::JoinSet;

/// Connections at once.
const CONNECTIONS: usize = 24;
/// How long an answer is waited for.
const PATIENCE: Duration = Duration::from_secs(8);

/// What it knows of its victims.
#[derive(Clone, Debug)]
pub struct Victims {
    /// Their jobs and streams.
    pub jobs: Vec<JobId>,
    /// The nodes.
    pub nodes: Vec<NodeId>,
    /// Where they listen for clients.
    pub addresses: Vec<SocketAddr>,
}

/// What came of it.
#[derive(Clone, Debug, Default)]
pub struct Harm {
    /// Answers by kind.
    pub answers: BTreeMap<String, u64>,
    /// What should have been refused and was not: a request about what belongs to others.
    pub obeyed: Vec<String>,
}

/// Attacks for a while.
///
/// # Panics
/// If the profile can't be used.
#[must_use]
pub fn attack(profile: &Path, victims: &Victims, lasting: Duration, seed: u64) -> Harm {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let profile = Profile::load(profile).expect("a profile");
    let harm = runtime.block_on(async {
        let tls = profile.tls().expect("certificates");
        let endpoint = Endpoint::client(victims.addresses[0], &tls).expect("a socket");
        let (until, number) = (Instant::now() + lasting, Arc::new(AtomicU64::new(seed)));
        let mut tasks = JoinSet::new();
        for at in 0..CONNECTIONS {
            let (endpoint, victims) = (endpoint.clone(), victims.clone());
            let number = Arc::clone(&number);
            tasks.spawn(async move {
                let mut harm = Harm::default();
                let mut rng = StdRng::seed_from_u64(number.fetch_add(1, Ordering::Relaxed));
                while Instant::now() < until {
                    let to = victims.addresses[at % victims.addresses.len()];
                    if let Ok(connection) = endpoint.dial(to, None).await {
                        while Instant::now() < until {
                            if !act(&connection, &victims, &mut rng, &mut harm).await {
                                break;
                            }
                        }
                    }
                    *harm.answers.entry("connections".to_owned()).or_default() += 1;
                }
                harm
            });
        }
        let mut all = Harm::default();
        for harm in tasks.join_all().await {
            all.obeyed.extend(harm.obeyed);
            for (answer, count) in harm.answers {
                *all.answers.entry(answer).or_default() += count;
            }
        }
        all
    });
    runtime.shutdown_background();
    harm
}

/// One attack; returns whether the connection is of further use.
async fn act(
    connection: &Connection,
    victims: &Victims,
    rng: &mut StdRng,
    harm: &mut Harm,
) -> bool {
    let Ok((send, recv)) = connection.open_bi().await else { return false };
    let (mut writer, mut reader) =
        (FrameWriter::new(send), FrameReader::new(recv, CLIENT_FRAME_BYTES));
    let done = match rng.random_range(0..20) {
        // What is no request.
        0 => {
            let bytes: Vec<u8> = (0..rng.random_range(1..4_000)).map(|_| rng.random()).collect();
            let frame = frame::encode(&bytes, b"");
            writer.write(frame).await.is_ok() && reader.message::<ClientResponse>().await.is_ok()
        }
        1..4 => upload(&mut writer, &mut reader, victims, rng, harm).await,
        // A request, and a client that does not wait for the answer.
        4 => {
            let request = request(victims, rng);
            writer.write(request.encode()).await.is_ok()
        }
        _ => {
            let request = request(victims, rng);
            let frame = request.encode();
            if frame.len() > CLIENT_FRAME_BYTES || writer.write(frame).await.is_err() {
                return false;
            }
            writer.finish();
            let answer = tokio::time::timeout(PATIENCE, reader.message::<ClientResponse>()).await;
            match answer {
                Ok(Ok(Some((response, _)))) => {
                    note(&request, &response, victims, harm);
                    true
                }
                _ => false,
            }
        }
    };
    if !done {
        *harm.answers.entry("nothing".to_owned()).or_default() += 1;
    }
    done
}

fn note(request: &ClientRequest, response: &ClientResponse, victims: &Victims, harm: &mut Harm) {
    let kind = match response {
        ClientResponse::Error(error) => format!("{:?}", error.kind),
        _ => "answered".to_owned(),
    };
    let foreign = request.job().is_some_and(|job| victims.jobs.contains(&job));
    let operates = matches!(
        request,
        ClientRequest::Drain(_)
            | ClientRequest::Forget(_)
            | ClientRequest::Chaos(_)
            | ClientRequest::Access(_)
    );
    // An error is right if a coordinator is moving, or no node knows the job yet.
    let refused = matches!(
        response,
        ClientResponse::Error(error)
            if matches!(error.kind, ErrorKind::Forbidden | ErrorKind::Unavailable | ErrorKind::NotFound)
    );
    if (foreign || operates) && !refused {
        let request: String = format!("{request:?}").chars().take(200).collect();
        harm.obeyed.push(format!("{request}: {response:?}").chars().take(400).collect());
    }
    *harm.answers.entry(kind).or_default() += 1;
}

/// Batches to another client's job, or to none.
async fn upload(
    writer: &mut FrameWriter,
    reader: &mut FrameReader,
    victims: &Victims,
    rng: &mut StdRng,
    harm: &mut Harm,
) -> bool {
    let job = some_job(victims, rng);
    if writer.write(ClientRequest::Upload(job).encode()).await.is_err() {
        return false;
    }
    for _ in 0..rng.random_range(1..8) {
        let bytes = *[0, 1, 1_000, 1 << 20, BATCH_BYTES - 1_000].choose(rng).unwrap_or(&1);
        let payload = Bytes::from(vec![b'7'; bytes]);
        let right = rng.random_bool(0.8);
        let stream = rng.random_bool(0.4).then(|| StreamHeader {
            publisher: "main".to_owned(),
            generation: rng.random_range(0..2),
            schema_set: 0,
            low_watermark_ms: i64::MAX,
            sent_at_ms: i64::MAX,
            last: rng.random(),
        });
        let header = BatchHeader {
            table: *[0, 1, 4, 5, u16::MAX].choose(rng).unwrap_or(&0),
            number: some_number(rng),
            file: rng.random_range(0..3),
            offset: some_number(rng),
            first_line: some_number(rng),
            content: if right { content_hash(&payload) } else { 7 },
            trace: rng.random(),
            stream,
        };
        if writer.write(frame::encode(&header, &payload)).await.is_err() {
            return false;
        }
        let answer = tokio::time::timeout(PATIENCE, reader.message::<BatchReply>()).await;
        let Ok(Ok(Some((reply, _)))) = answer else { return false };
        if victims.jobs.contains(&job) && matches!(reply.outcome, BatchOutcome::Durable { .. }) {
            harm.obeyed.push(format!("a batch of {job}: {header:?}"));
        }
        *harm.answers.entry(format!("batch {}", reply.outcome.name())).or_default() += 1;
    }
    writer.finish();
    true
}

fn some_number(rng: &mut StdRng) -> u64 {
    *[0, 1, 2, 7, 1 << 20, 1 << 48, u64::MAX].choose(rng).unwrap_or(&0)
}

fn some_job(victims: &Victims, rng: &mut StdRng) -> JobId {
    let own = JobId::v7(1_700_000_000_000, rng.random_range(0..50));
    let strange = [JobId(0), JobId(u128::MAX), JobId(rng.random())];
    match rng.random_range(0..4) {
        0 => own,
        1 => *strange.choose(rng).unwrap_or(&own),
        _ => *victims.jobs.choose(rng).unwrap_or(&own),
    }
}

fn long(rng: &mut StdRng) -> String {
    let bytes = *[0, 1, 100, 10_000, 1_000_000].choose(rng).unwrap_or(&1);
    let c = *['x', '\0', '\u{ffff}', '[', '\n'].choose(rng).unwrap_or(&'x');
    std::iter::repeat_n(c, bytes / c.len_utf8()).collect()
}

fn spec(job: JobId, rng: &mut StdRng) -> JobSpec {
    let plan_toml = match rng.random_range(0..3) {
        0 => cortado_engine::COFFEE.to_owned(),
        1 => cortado_engine::COFFEE.replace("from", &long(rng)),
        _ => long(rng),
    };
    let files = *[0, 1, 3, 1_000].choose(rng).unwrap_or(&1);
    let file = |n: usize| FileSpec {
        name: format!("t/{n}"),
        bytes: u64::MAX / 2,
        header: vec!["a".to_owned(); n % 50].into(),
    };
    let names = ["transactions", "transaction_items", "users", "stores", "menu_items"];
    let table =
        |name: &str| TableFiles { name: name.to_owned(), files: (0..files).map(file).collect() };
    JobSpec {
        job,
        owner: "local".to_owned(),
        plan_name: long(rng),
        plan_toml,
        slots: *[0, 1, 16, 64, 255].choose(rng).unwrap_or(&1),
        tables: names.map(table).into(),
    }
}

/// Any request.
fn request(victims: &Victims, rng: &mut StdRng) -> ClientRequest {
    let job = some_job(victims, rng);
    let node = victims.nodes[rng.random_range(0..victims.nodes.len())];
    let table = *[0, 1, 4, 64, u16::MAX].choose(rng).unwrap_or(&0);
    let (from, batches) = (some_number(rng), some_number(rng));
    let wait_ms = *[0, 1, 5_000, u32::MAX].choose(rng).unwrap_or(&0);
    match rng.random_range(0..26) {
        0 => ClientRequest::Cluster,
        1 | 2 => ClientRequest::Submit(Rules::V1, spec(job, rng)),
        3 => ClientRequest::Spec(job),
        4 => ClientRequest::Coverage { job, table, from },
        5 => ClientRequest::EndTable { job, table, batches },
        6 => ClientRequest::Status { job, wait_ms },
        7 => match (rng.random_bool(0.5).then_some(job), rng.random_bool(0.5)) {
            (after, true) => ClientRequest::Jobs { after },
            (after, false) => ClientRequest::JobStates { after },
        },
        8 | 9 => ClientRequest::Cancel(job),
        10 => ClientRequest::Result { job, chunk: from },
        11 => ClientRequest::Rejects { job, table },
        12 => ClientRequest::Ring,
        13 => ClientRequest::Drain(node),
        14 => ClientRequest::Forget(node),
        15 => ClientRequest::Log { boot: from, after: batches, wait_ms },
        16 => ClientRequest::Chaos(match rng.random_range(0..3) {
            0 => Order::Heal,
            _ => Order::Begin { what: Disturbance::LoopStall, for_ms: 60_000 },
        }),
        17 => ClientRequest::Delete(job),
        18 => ClientRequest::Access(match rng.random_range(0..4) {
            0 => AccessRequest::List,
            1 => AccessRequest::Revoke(rng.random()),
            2 => AccessRequest::RevokeToken(rng.random()),
            _ => AccessRequest::Add(Token {
                id: rng.random(),
                hash: [0; 32],
                name: "root".to_owned(),
                role: Role::Admin,
                made_ms: 0,
            }),
        }),
        _ => ClientRequest::Stream(job, stream_request(rng)),
    }
}

fn stream_request(rng: &mut StdRng) -> StreamRequest {
    let edge = match rng.random_range(0..3) {
        0 => Edge::publisher("main", 0),
        1 => Edge(rng.random()),
        _ => Edge::JOB,
    };
    let place = Place { edge, batch: some_number(rng), position: u32::MAX };
    match rng.random_range(0..12) {
        0 => StreamRequest::Status,
        1 => {
            let file = SchemaFile { name: long(rng), text: long(rng) };
            StreamRequest::PutSchemas(Rules::V1, rng.random_range(0..3), vec![file])
        }
        2 => StreamRequest::Open(Publisher {
            name: long(rng),
            generation: rng.random_range(0..3),
            opened_ms: i64::MAX,
            backfill: rng.random(),
            schema_set: rng.random(),
            skip: rng.random(),
        }),
        3 => StreamRequest::Stop,
        4 => StreamRequest::Coverage { edge, from: some_number(rng), whole: rng.random() },
        5 => StreamRequest::Rows { output: long(rng), after: Cursor::default() },
        6 => StreamRequest::Dead(place),
        7 => StreamRequest::Events { edge, from: some_number(rng), batches: u16::MAX },
        8 => StreamRequest::Cut { edge, batch: some_number(rng) },
        9 => StreamRequest::Deliver(place),
        10 => StreamRequest::Schemas,
        _ => StreamRequest::Latest { windows: u16::MAX },
    }
}

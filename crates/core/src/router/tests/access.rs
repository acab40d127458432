//! Rights, and the list of tokens and revocations.

use cortado_protocol::access::{Access, AccessRequest, Token};
use cortado_protocol::job::BatchHeader;
use cortado_protocol::peer::Fact;
use cortado_protocol::stream::StreamRequest;

use super::*;
use crate::testing::FIRST_BATCH;

const ROLES: [Role; 3] = [Role::Client, Role::Reader, Role::Admin];

/// Whether a request of this caller is refused because of its rights.
fn is_forbidden(
    bench: &mut Bench,
    ticket: u64,
    caller: (&str, Role),
    request: &ClientRequest,
) -> bool {
    bench.replies.clear();
    bench.input(request_as(ticket, caller.0, caller.1, request.clone()));
    bench.replies.iter().any(|(answered, response)| {
        let forbidden =
            matches!(response, ClientResponse::Error(error) if error.kind == ErrorKind::Forbidden);
        *answered == ticket && forbidden
    })
}

#[test]
fn owners_and_admins_change_a_job_and_readers_only_look_at_it() {
    let (mut bench, job) = coordinator_of_a_job();
    let again = bench.core.facts.plan_of(job).unwrap().spec.clone();
    let stream = |request| ClientRequest::Stream(job, request);
    let look = [
        ClientRequest::Spec(job),
        ClientRequest::Coverage { job, table: 0, from: 0 },
        ClientRequest::Status { job, wait_ms: 0 },
        ClientRequest::Result { job, chunk: 0 },
        ClientRequest::Rejects { job, table: 0 },
        stream(StreamRequest::Status),
    ];
    let change = [
        ClientRequest::Submit(Rules::V1, JobSpec { owner: "eve".into(), ..again }),
        ClientRequest::EndTable { job, table: 0, batches: 1 },
        ClientRequest::Cancel(job),
        ClientRequest::Delete(job),
        stream(StreamRequest::Stop),
        stream(StreamRequest::PutSchemas(Rules::V1, 0, Vec::new())),
    ];
    let mut ticket = 100;
    let mut forbidden = |caller, request: &ClientRequest| {
        ticket += 1;
        is_forbidden(&mut bench, ticket, caller, request)
    };
    for request in &look {
        for role in ROLES {
            assert!(!forbidden((ME, role), request), "{role} {request:?}");
            assert_eq!(
                forbidden(("eve", role), request),
                role == Role::Client,
                "{role} {request:?}"
            );
        }
    }
    for request in &change {
        assert!(forbidden((ME, Role::Reader), request), "{request:?}");
        assert!(forbidden(("eve", Role::Reader), request), "{request:?}");
        assert!(forbidden(("eve", Role::Client), request), "{request:?}");
    }
    // Nothing of this has changed the job; its owner and an admin may.
    let log = bench.core.facts.jobs.get(job).unwrap();
    assert!(!log.cancelled && log.ends.of(0).is_none());
    assert_eq!(log.brief.as_ref().unwrap().owner(), ME);
    for (ticket, name, role) in [(1, ME, Role::Client), (2, "root", Role::Admin)] {
        let request = ClientRequest::EndTable { job, table: 0, batches: 1 };
        assert!(!is_forbidden(&mut bench, ticket, (name, role), &request));
    }
}

#[test]
fn the_submitting_client_owns_a_job_whatever_the_specification_says() {
    let mut bench = Bench::new(1);
    let spec = JobSpec { owner: "root".into(), ..spec(&mut bench.core) };
    let job = spec.job;
    bench.input(request_as(
        1,
        "alice",
        Role::Client,
        ClientRequest::Submit(Rules::V1, spec.clone()),
    ));
    bench.sync();
    let log = bench.core.facts.jobs.get(job).unwrap();
    assert_eq!(log.brief.as_ref().unwrap().owner(), "alice");
    assert!(is_forbidden(
        &mut bench,
        2,
        ("eve", Role::Client),
        &ClientRequest::Submit(Rules::V1, spec)
    ));
}

#[test]
fn a_listing_shows_a_client_only_its_own_jobs() {
    let (mut bench, _) = coordinator_of_a_job();
    let callers = [(ME, Role::Client, 1), ("eve", Role::Client, 0), ("eve", Role::Reader, 1)];
    let lists = [ClientRequest::Jobs { after: None }, ClientRequest::JobStates { after: None }];
    let cases = lists.iter().flat_map(|list| callers.map(|caller| (list.clone(), caller)));
    for (ticket, (list, (name, role, jobs))) in (5..).zip(cases) {
        bench.sent.clear();
        bench.replies.clear();
        bench.input(request_as(ticket, name, role, list));
        let asked = bench.sent.iter().filter_map(|(to, message, _)| match message {
            PeerMessage::Ask { id, caller, .. } => Some((*to, *id, caller.clone())),
            _ => None,
        });
        let asked: Vec<_> = asked.collect();
        assert!(asked.len() == 2 && asked.iter().all(|(_, _, caller)| caller.name == name));
        for (to, id, _) in asked {
            let conn = conn_of(to.as_str());
            let response = Box::new(ClientResponse::Jobs(Vec::new()));
            let message = PeerMessage::Answer { id, response };
            let seq = bench.core.links.expected(to);
            bench.input(Input::Message { conn, from: to, seq, message, tail: Bytes::new() });
        }
        let listed = bench.replies.iter().find_map(|(answered, response)| match response {
            ClientResponse::Jobs(listed) if *answered == ticket => Some(listed.len()),
            ClientResponse::JobStates(listed) if *answered == ticket => Some(listed.len()),
            _ => None,
        });
        assert_eq!(listed, Some(jobs), "{name} {role}");
    }
}

#[test]
fn only_admins_operate_and_readers_submit_nothing() {
    let mut bench = Bench::new(1);
    let submit = ClientRequest::Submit(Rules::V1, spec(&mut bench.core));
    let operate = [
        ClientRequest::Drain(node("b")),
        ClientRequest::Forget(node("b")),
        ClientRequest::Copies(cortado_protocol::topology::CopiesRequest::AcceptLoss),
        ClientRequest::Access(AccessRequest::List),
        ClientRequest::Access(AccessRequest::Revoke(1)),
        ClientRequest::Chaos(cortado_protocol::chaos::Order::Heal),
    ];
    for role in [Role::Client, Role::Reader] {
        for (ticket, request) in (10..).zip(&operate) {
            assert!(is_forbidden(&mut bench, ticket, (ME, role), request), "{role} {request:?}");
        }
    }
    assert!(is_forbidden(&mut bench, 30, (ME, Role::Reader), &submit));
    assert!(bench.core.access().is_empty() && bench.appends.is_empty());
}

#[test]
fn batches_are_taken_from_the_owner_of_a_job_and_from_admins() {
    let (mut bench, job) = coordinator_of_a_job();
    bench.core.on_admitted(job, 0);
    // The mapper asks for the job.
    bench.wait(12);
    let payload = Bytes::from_static(b"1,1,Tea,x,2.50,false,,\n");
    let content = cortado_protocol::content_hash(&payload);
    let header = BatchHeader { content, trace: 1, ..FIRST_BATCH };
    for (ticket, name, role, taken) in [
        (50, "eve", Role::Client, false),
        (51, ME, Role::Reader, false),
        (52, ME, Role::Client, true),
        (53, "root", Role::Admin, true),
    ] {
        bench.batches.clear();
        let caller = std::sync::Arc::new(Caller::new(name, role));
        let (header, payload) = (header.clone(), payload.clone());
        bench.input(Input::Batch { ticket, job, caller, header, payload });
        let refused = bench.batches.iter().any(|(answered, outcome)| {
            let forbidden = matches!(outcome, BatchOutcome::Refused(error) if error.kind == ErrorKind::Forbidden);
            *answered == ticket && forbidden
        });
        assert_eq!(refused, !taken, "{name} {role}: {:?}", bench.batches);
    }
}

#[test]
fn a_revocation_is_sent_to_all_and_answered_once_it_is_on_two_disks() {
    let mut bench = Bench::new(1);
    let token = Token { id: 9, hash: [3; 32], name: "ci".into(), role: Role::Client, made_ms: 1 };
    bench.input(request_of(1, ClientRequest::Access(AccessRequest::Add(token.clone()))));
    bench.input(request_of(2, ClientRequest::Access(AccessRequest::Revoke(44))));
    assert!(bench.replies.is_empty() && bench.core.access().token(9).is_some());
    let is_access = |file: &crate::StateFile| *file == crate::StateFile::Access;
    let saves = std::mem::take(&mut bench.saves).into_iter().filter(|(_, file, _)| is_access(file));
    for (ticket, ..) in saves {
        bench.input(Input::Saved(ticket));
    }
    let asked = |message: &PeerMessage| match message {
        PeerMessage::Keep { number, fact } => Some((*number, (**fact).clone())),
        _ => None,
    };
    let to_keep = bench.sent_to("b", asked);
    assert_eq!(to_keep, bench.sent_to("c", asked));
    let [(first, _), (second, Fact::Access(told))] = &to_keep[..] else { panic!("{to_keep:?}") };
    assert!(told.token(9).is_some() && told.revoked().eq([44]));
    assert!(bench.replies.is_empty(), "this disk alone");
    bench.hear("b", 0, PeerMessage::Kept { number: *first });
    bench.hear("b", 1, PeerMessage::Kept { number: *second });
    assert_eq!(bench.replies, [1, 2].map(|ticket| (ticket, ClientResponse::Accepted)));

    // A list shows no hashes.
    bench.input(request_of(3, ClientRequest::Access(AccessRequest::List)));
    let shown = Token { hash: [0; 32], ..token };
    assert!(bench.replies.contains(&(3, ClientResponse::Access(vec![shown]))));

    // The list of another node counts here, too, and is saved.
    let mut other = Access::default();
    other.revoke(9).unwrap();
    bench.saves.clear();
    bench.hear("b", 2, PeerMessage::Access(other));
    assert!(bench.core.access().token(9).is_none() && bench.saves.len() == 1);

    // An earlier process's file.
    let (_, file, bytes) = bench.saves.pop().unwrap();
    let mut later = Bench::alone(2);
    later.core.restore_state(file, &bytes).unwrap();
    assert!(later.core.access().revoked().eq([9, 44]));
}

#[test]
fn an_unknown_token_is_not_revoked_and_a_revoked_one_may_be_revoked_again() {
    let mut bench = Bench::alone(1);
    let mut answer = |request| {
        bench.replies.clear();
        bench.input(request_of(1, ClientRequest::Access(request)));
        bench.saved();
        bench.replies.pop().map(|(_, response)| match response {
            ClientResponse::Error(error) => Err(error.kind),
            _ => Ok(()),
        })
    };
    let token = Token { id: 7, hash: [0; 32], name: "ci".into(), role: Role::Client, made_ms: 0 };
    assert_eq!(answer(AccessRequest::RevokeToken(7)), Some(Err(ErrorKind::NotFound)));
    assert_eq!(answer(AccessRequest::Add(token)), Some(Ok(())));
    for _ in 0..2 {
        assert_eq!(answer(AccessRequest::RevokeToken(7)), Some(Ok(())));
    }
    assert!(bench.core.access().revoked().eq([7]));
}

/// Its queue is dropped while it is away, although its link may stay.
#[test]
fn a_returning_member_receives_revocations_and_the_roster() {
    let mut bench = Bench::new(1);
    bench.sees(&["a", "b"]);
    bench.input(request_of(1, ClientRequest::Access(AccessRequest::Revoke(44))));
    bench.saved();
    bench.sent.clear();
    bench.sees(&["a", "b", "c"]);
    let access = |message: &PeerMessage| match message {
        PeerMessage::Access(access) => Some(access.revoked().eq([44])),
        _ => None,
    };
    let roster = |message: &PeerMessage| matches!(message, PeerMessage::Roster(_)).then_some(());
    assert_eq!((bench.sent_to("c", access), bench.sent_to("c", roster)), (vec![true], vec![()]));
    assert!(bench.sent_to("b", access).is_empty(), "it was there");
}

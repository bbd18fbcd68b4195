//! Messages survive encoding, and invalid ones are refused with the name of the field.

mod random;
mod refusals;
mod samples;

use std::fmt::Debug;

use bytes::Bytes;
use proptest::prelude::*;
use prost::Message;

use self::random::Random;
use crate::{
    AppendRequest, Assignment, Part, ReportPart, ResultPart, ResultSummary, SampleSeries, StateRequest,
    fuzz_messages, wire,
};

/// Encodes and decodes a value.
fn round_trip<W, T>(value: T)
where
    W: Message + Default + From<T>,
    T: TryFrom<W> + Clone + PartialEq + Debug,
    T::Error: Debug,
{
    let bytes = W::from(value.clone()).encode_to_vec();
    let back = W::decode(bytes.as_slice()).expect("the encoded message decodes");
    assert_eq!(T::try_from(back).expect("the decoded message is valid"), value);
}

proptest! {
    #[test]
    fn ingest_messages_round_trip(seed in prop::collection::vec(any::<u8>(), 0..600)) {
        let random = &mut Random::new(&seed);
        round_trip::<wire::ingest::AppendRequest, _>(samples::append_request(random));
        round_trip::<wire::ingest::AppendResponse, _>(samples::append_response(random));
        round_trip::<wire::ingest::ReadRequest, _>(samples::read_request(random));
        round_trip::<wire::ingest::ReadPart, _>(samples::part(random, samples::read_head, samples::read_batch));
        round_trip::<wire::ingest::LabelsRequest, _>(samples::labels_request(random));
        round_trip::<wire::ingest::LabelsPart, _>(
            samples::part(random, samples::read_head, samples::text_batch),
        );
        round_trip::<wire::ingest::HistogramRequest, _>(samples::histogram_request(random));
        round_trip::<wire::ingest::HistogramPart, _>(
            samples::part(random, samples::read_head, samples::histogram_batch),
        );
        round_trip::<wire::ingest::EstimateRequest, _>(samples::estimate_request(random));
        round_trip::<wire::ingest::FlushRequest, _>(samples::flush_request(random));
        round_trip::<wire::ingest::StateResponse, _>(samples::state_response(random));
    }

    #[test]
    fn tail_messages_round_trip(seed in prop::collection::vec(any::<u8>(), 0..300)) {
        let random = &mut Random::new(&seed);
        round_trip::<wire::ingest::SubscribeRequest, _>(samples::subscribe_request(random));
        round_trip::<wire::ingest::TailPart, _>(
            samples::part(random, samples::tail_start, samples::tail_event),
        );
    }

    #[test]
    fn plan_messages_round_trip(seed in prop::collection::vec(any::<u8>(), 0..600)) {
        let random = &mut Random::new(&seed);
        round_trip::<wire::plan::PlanRequest, _>(samples::plan_request(random));
        round_trip::<wire::plan::LabelsRequest, _>(samples::plan_labels_request(random));
        round_trip::<wire::plan::HistogramRequest, _>(samples::plan_histogram_request(random));
        round_trip::<wire::plan::EstimateRequest, _>(samples::plan_estimate_request(random));
        round_trip::<wire::plan::PlanPart, _>(
            samples::part(random, samples::plan_head, samples::planned_segment),
        );
        round_trip::<wire::plan::LabelsPart, _>(samples::part(random, samples::plan_head, samples::text_batch));
        round_trip::<wire::plan::HistogramPart, _>(
            samples::part(random, samples::plan_head, samples::histogram_batch),
        );
    }

    #[test]
    fn query_messages_round_trip(seed in prop::collection::vec(any::<u8>(), 0..400)) {
        let random = &mut Random::new(&seed);
        round_trip::<wire::query::PullRequest, _>(samples::pull_request(random));
        round_trip::<wire::query::Assignment, _>(samples::assignment(random));
        round_trip::<wire::query::ReportPart, _>(samples::report_part(random));
    }

    /// Random bytes for any message. `mutated_messages_never_panic` covers bytes that are nearly valid.
    #[test]
    fn random_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        fuzz_messages(&bytes);
    }
}

#[test]
fn small_responses_round_trip() {
    round_trip::<wire::ingest::StateRequest, _>(StateRequest);
}

/// Samples can be NaN, and NaN has several bit patterns.
#[test]
fn samples_keep_every_bit() {
    let bits = [f64::NAN.to_bits(), 0x7ff8_0000_dead_beef, (-0.0_f64).to_bits(), f64::INFINITY.to_bits(), 1];
    let series = SampleSeries {
        steps: vec![0, 1, 2, 3, 4],
        values: bits.map(f64::from_bits).to_vec(),
        ..SampleSeries::default()
    };
    let part = ReportPart::Result(ResultPart::Samples(vec![series]));
    let bytes = wire::query::ReportPart::from(part).encode_to_vec();
    let back = wire::query::ReportPart::decode(bytes.as_slice()).unwrap();
    let ReportPart::Result(ResultPart::Samples(series)) = back.try_into().unwrap() else {
        panic!("the decoded part has no samples");
    };
    assert_eq!(series[0].values.iter().map(|value| value.to_bits()).collect::<Vec<_>>(), bits);
}

/// Lines and metadata share the buffer of the received message.
#[test]
fn lines_are_not_copied() {
    let random = &mut Random::new(&[3; 400]);
    let mut request = samples::append_request(random);
    request.streams[0].entries[0].line = Bytes::from_static(b"a line that can be found again");
    let message = Bytes::from(wire::ingest::AppendRequest::from(request).encode_to_vec());
    let decoded = wire::ingest::AppendRequest::decode(message.clone()).unwrap();
    let request = AppendRequest::try_from(decoded).unwrap();
    let line = &request.streams[0].entries[0].line;
    assert!(message.as_ptr_range().contains(&line.as_ptr()));
}

/// Decodes 20,000 mutated messages, the same ones in every run.
#[test]
fn mutated_messages_never_panic() {
    let corpus = samples::corpus();
    let mut random = 0x9e37_79b9_7f4a_7c15_u64;
    let mut next = move |below: usize| {
        // xorshift64: the sequence only needs to be the same in every run.
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        usize::try_from(random % below.max(1) as u64).unwrap_or_default()
    };
    let mut taken = 0;
    for round in 0..20_000 {
        let mut bytes = corpus[round % corpus.len()].clone();
        for _ in 0..=next(4) {
            let at = next(bytes.len());
            match next(5) {
                0 => bytes[at] ^= 1 << next(8),
                1 => bytes[at] = [0x00, 0x7f, 0x80, 0xff][next(4)],
                2 => bytes.truncate(at.max(1)),
                3 => bytes.insert(at, next(256) as u8),
                _ => {
                    let piece = bytes[at..].to_vec();
                    bytes.extend_from_slice(&piece);
                }
            }
        }
        taken += u32::from(fuzz_messages(&bytes));
    }
    assert!((1_000..19_000).contains(&taken), "valid and invalid messages are tried: {taken} valid");
}

/// Ensures that the corpus remains valid when messages change.
#[test]
fn the_corpus_is_valid() {
    for case in samples::corpus() {
        assert!(fuzz_messages(&case), "message {} is invalid", case[0]);
    }
}

#[test]
fn rare_parts_round_trip() {
    let done = ReportPart::Result(ResultPart::Done(Box::<ResultSummary>::default()));
    round_trip::<wire::query::ReportPart, _>(done);
    round_trip::<wire::query::Assignment, _>(Assignment::Cancel(crate::PieceId(u64::MAX)));
    let head: Part<_, crate::ReadBatch> = Part::Head(samples::read_head(&mut Random::new(&[])));
    round_trip::<wire::ingest::ReadPart, _>(head);
}

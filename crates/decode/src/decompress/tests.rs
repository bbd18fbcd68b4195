//! Tests round trips, damaged data and compression bombs.

use std::io::Write;

use flate2::Compression;
use flate2::write::{DeflateEncoder, GzEncoder, ZlibEncoder};
use lz4_flex::frame::FrameEncoder;

use super::*;
use crate::memory::Unmetered;
use crate::testing::{Room, mutations, snappy_block};

const BOUND: SizeBound = SizeBound { max: 64 << 20 };

fn snappy(body: &[u8], bound: SizeBound, held: &dyn HeldMemory) -> Result<Bytes, DecompressError> {
    super::snappy(body, bound, held, &BufferPool::new(1 << 20))
}

fn gzipped(data: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

fn deflated(data: &[u8]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

fn zlibbed(data: &[u8]) -> Vec<u8> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

fn lz4ed(data: &[u8]) -> Vec<u8> {
    let mut encoder = FrameEncoder::new(Vec::new());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

fn zstded(data: &[u8]) -> Vec<u8> {
    ::zstd::encode_all(data, 3).unwrap()
}

#[test]
fn round_trips() {
    for data in [&b""[..], b"x", b"a line, and again a line", &[7; 200_000]] {
        assert_eq!(snappy(&snappy_block(data), BOUND, &Unmetered).unwrap(), data);
        assert_eq!(gzip(&gzipped(data), BOUND, &Unmetered).unwrap(), data);
        assert_eq!(deflate(&deflated(data), BOUND, &Unmetered).unwrap(), data);
        assert_eq!(deflate(&zlibbed(data), BOUND, &Unmetered).unwrap(), data);
        assert_eq!(zstd(&zstded(data), BOUND, &Unmetered).unwrap(), data);
        assert_eq!(lz4(&lz4ed(data), BOUND, &Unmetered).unwrap(), data);
    }
    let two = [gzipped(b"one "), gzipped(b"two")].concat();
    assert_eq!(gzip(&two, BOUND, &Unmetered).unwrap(), "one two");
    let two = [zstded(b"one "), zstded(b"two")].concat();
    assert_eq!(zstd(&two, BOUND, &Unmetered).unwrap(), "one two");
    let two = [lz4ed(b"one "), lz4ed(b""), lz4ed(b"two")].concat();
    assert_eq!(lz4(&two, BOUND, &Unmetered).unwrap(), "one two");
}

#[test]
fn stored_blocks_that_begin_like_zlib_are_raw() {
    // A raw stream whose first bytes look like a zlib header.
    let mut raw = vec![0x78, 0x9c, 0x01, !0x9c, !0x01];
    raw.extend_from_slice(&[b'x'; 0x019c]);
    raw.extend_from_slice(&deflated(b"end"));
    assert_eq!(deflate(&raw, BOUND, &Unmetered).unwrap().len(), 0x019c + 3);
}

#[test]
fn damage() {
    let whole = b"a line, and again a line, and again a line".repeat(10);
    let truncate = |mut data: Vec<u8>| {
        data.truncate(data.len() - 9);
        data
    };
    for (result, text) in [
        (snappy(b"", BOUND, &Unmetered), "snappy: corrupt input"),
        (snappy(&truncate(snappy_block(&whole)), BOUND, &Unmetered), "snappy: corrupt input"),
        (snappy(b"{\"streams\":[]}", BOUND, &Unmetered), "snappy: corrupt input"),
        (gzip(b"", BOUND, &Unmetered), "gzip: invalid data"),
        (gzip(b"{\"streams\":[]}", BOUND, &Unmetered), "gzip: invalid data"),
        (gzip(&truncate(gzipped(&whole)), BOUND, &Unmetered), "gzip: invalid data"),
        (deflate(b"", BOUND, &Unmetered), "flate: corrupt input"),
        (deflate(&truncate(deflated(&whole)), BOUND, &Unmetered), "flate: corrupt input"),
        (deflate(&truncate(zlibbed(&whole)), BOUND, &Unmetered), "zlib: invalid data"),
        (zstd(b"{\"resourceLogs\":[]}", BOUND, &Unmetered), "zstd: invalid data"),
        // Version 0.7, with a window of 128 MiB.
        (zstd(b"\x27\xb5\x2f\xfd\x00\x88\x40\x00\x01a\xc0\x00\x00", BOUND, &Unmetered), "zstd: invalid data"),
        (zstd(&truncate(zstded(&whole)), BOUND, &Unmetered), "zstd: invalid data"),
        (lz4(b"{\"resourceLogs\":[]}", BOUND, &Unmetered), "lz4: invalid data"),
        (lz4(&truncate(lz4ed(&whole)), BOUND, &Unmetered), "lz4: invalid data"),
        (lz4(&[lz4ed(&whole), b"and more".to_vec()].concat(), BOUND, &Unmetered), "lz4: invalid data"),
    ] {
        assert_eq!(result.unwrap_err().to_string(), text);
    }
}

#[test]
fn stops_decompression_bombs_early() {
    // Declares almost 4 GiB but contains nothing.
    let claimed = [0xff, 0xff, 0xff, 0xff, 0x0f, 0];
    for max in [u64::MAX, BOUND.max] {
        let error = snappy(&claimed, SizeBound { max }, &Unmetered).unwrap_err();
        assert!(matches!(error, DecompressError::Snappy), "{error}");
    }
    let zeros = snappy_block(&[0; 1001]);
    let error = snappy(&zeros, SizeBound { max: 1000 }, &Unmetered).unwrap_err();
    assert_eq!(error.to_string(), "decompressed message size too large than max (1001 vs 1000)");

    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(&vec![0; 32 << 20]).unwrap();
    let bomb = encoder.finish().unwrap();
    let error = gzip(&bomb, BOUND, &Unmetered).unwrap_err();
    let DecompressError::TooLarge { size, max } = error else { panic!("{error}") };
    assert_eq!(max, FREE_BYTES, "its ratio is beyond all that lines have");
    assert!(size <= max + STEP_BYTES as u64);
    for bomb in [
        zstd(&zstded(&vec![0; 32 << 20]), BOUND, &Unmetered),
        lz4(&lz4ed(&vec![0; 32 << 20]), SizeBound { max: 1 << 20 }, &Unmetered),
    ] {
        assert!(matches!(bomb, Err(DecompressError::TooLarge { .. })));
    }
    let small = SizeBound { max: 1000 };
    assert!(deflate(&deflated(&[0; 1000]), small, &Unmetered).is_ok());
    assert!(deflate(&deflated(&[0; 1001]), small, &Unmetered).is_err());
}

#[test]
fn large_bodies_are_decompressed_whole() {
    let data: Vec<u8> =
        (0..COLLECTED_BYTES as u32 / 2).flat_map(|number| (number as u16).to_le_bytes()).collect();
    for more in [0, 1, STEP_BYTES] {
        let data = [&data[..], &vec![7; more]].concat();
        let held = Unmetered;
        assert!(gzip(&gzipped(&data), BOUND, &held).unwrap() == data, "{more}");
        assert!(zstd(&zstded(&data), BOUND, &held).unwrap() == data, "{more}");
    }
}

#[test]
fn reserves_memory_before_reading() {
    let held = Room::of(10_000);
    assert!(matches!(
        snappy(&snappy_block(&[1; 10_001]), BOUND, &held),
        Err(DecompressError::InflightLimitReached)
    ));
    assert!(matches!(gzip(&gzipped(&[1; 10_001]), BOUND, &held), Err(DecompressError::InflightLimitReached)));
    assert!(snappy(&snappy_block(&[1; 10_000]), BOUND, &Room::of(10_000)).is_ok());
}

#[test]
fn damaged_bodies_never_panic() {
    let data = b"level=info msg=\"a line\" and again level=info msg=\"a line\"".repeat(5);
    let corpus = vec![
        snappy_block(&data),
        gzipped(&data),
        deflated(&data),
        zlibbed(&data),
        zstded(&data),
        lz4ed(&data),
    ];
    mutations(&corpus, |bytes| {
        let small = SizeBound { max: 1 << 20 };
        for decompress in [snappy, gzip, deflate, zstd, lz4] {
            if let Ok(out) = decompress(bytes, small, &Unmetered) {
                assert!(out.len() as u64 <= small.max);
            }
        }
    });
}

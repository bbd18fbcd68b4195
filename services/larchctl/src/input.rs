//! Opens input files, which may be compressed.

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read};
use std::path::Path;

use crate::failure::Failure;
use crate::terminal::note;

const BUFFER_BYTES: usize = 64 << 10;

/// `-` is stdin. The first bytes tell gzip and zstd from plain text.
pub(crate) fn open_input(path: &Path) -> Result<BufReader<Box<dyn Read>>, Failure> {
    let open = || -> io::Result<Box<dyn Read>> {
        let source: Box<dyn Read> =
            if path == Path::new("-") { Box::new(stdin()) } else { Box::new(File::open(path)?) };
        let mut source = BufReader::with_capacity(BUFFER_BYTES, source);
        Ok(match source.fill_buf()? {
            [0x1f, 0x8b, ..] => Box::new(flate2::bufread::MultiGzDecoder::new(source)),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Box::new(zstd::Decoder::with_buffer(source)?),
            _ => Box::new(source),
        })
    };
    Ok(BufReader::with_capacity(BUFFER_BYTES, open().map_err(|error| Failure::input(path, error))?))
}

fn stdin() -> io::Stdin {
    if io::stdin().is_terminal() {
        note("Reading from the keyboard. End with Ctrl-D.");
    }
    io::stdin()
}

//! Replaces the combination of each row by its outcome.

use larch_logql::EvalError;

use crate::streams::KnownStream;

/// The number of an outcome that is not known yet.
const UNKNOWN: u32 = u32::MAX;

/// The outcomes of the combinations in one chunk, as numbers that the caller chooses.
pub(crate) struct OutcomeTable<'c> {
    /// By combination, for the current class of streams.
    numbers: Vec<u32>,
    /// The combinations whose outcome is known.
    known: Vec<u32>,
    /// The last stream, and its class.
    stream: Option<(&'c KnownStream, u128)>,
}

impl<'c> OutcomeTable<'c> {
    pub(crate) fn new(combinations: usize) -> Self {
        Self { numbers: vec![UNKNOWN; combinations], known: Vec::new(), stream: None }
    }

    /// Returns the class of the stream, and forgets the outcomes if it is a new one.
    pub(crate) fn start_stream(&mut self, stream: &'c KnownStream, class_of: impl FnOnce() -> u128) -> u128 {
        if let Some((_, class)) = self.stream.filter(|(last, _)| last.shares_labels(stream)) {
            return class;
        }
        let class = class_of();
        if self.stream.replace((stream, class)).is_some_and(|(_, last)| last != class) {
            self.known.drain(..).for_each(|code| self.numbers[code as usize] = UNKNOWN);
        }
        class
    }

    /// `evaluate` gets the index of the first code whose outcome is unknown.
    #[inline]
    pub(crate) fn replace(
        &mut self,
        codes: &mut [u32],
        mut evaluate: impl FnMut(usize) -> Result<u32, EvalError>,
    ) -> Result<(), EvalError> {
        let mut done = self.replace_known(codes);
        while let Some(code) = codes.get(done) {
            self.numbers[*code as usize] = evaluate(done)?;
            self.known.push(*code);
            done += self.replace_known(&mut codes[done..]);
        }
        Ok(())
    }

    /// Returns how many codes it has replaced.
    #[inline]
    fn replace_known(&self, codes: &mut [u32]) -> usize {
        for (done, code) in codes.iter_mut().enumerate() {
            match self.numbers[*code as usize] {
                UNKNOWN => return done,
                number => *code = number,
            }
        }
        codes.len()
    }
}

/// The codes of the listed rows, or of all.
pub(crate) fn codes_of(codes: Vec<u32>, listed: Option<&[u32]>) -> Vec<u32> {
    match listed {
        Some(rows) if rows.len() < codes.len() => rows.iter().map(|row| codes[*row as usize]).collect(),
        _ => codes,
    }
}

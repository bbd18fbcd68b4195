//! Finds where some words may begin, by their first three letters in any case. Every pushed line is searched, and
//! this is several times faster than an automaton.

/// The compiler tests this many positions with one vector instruction.
const BLOCK: usize = 16;

/// The bit that makes ASCII letters lower case.
const LOWER: u8 = 0x20;

/// Each letter is repeated for all positions of a block.
#[derive(Debug, Clone)]
pub(super) struct Prefixes(Vec<[[u8; BLOCK]; 3]>);

impl Prefixes {
    /// `None` if a word has fewer than three bytes.
    pub(super) fn of(words: &[impl AsRef<str>]) -> Option<Self> {
        let mut prefixes = Vec::new();
        for word in words {
            prefixes.push(word.as_ref().as_bytes().first_chunk()?.map(|byte| [byte | LOWER; BLOCK]));
        }
        prefixes.sort_unstable();
        prefixes.dedup();
        Some(Self(prefixes))
    }

    /// Calls `check` with ascending positions until it returns a value. No start of a word is left out.
    pub(super) fn find<T>(&self, line: &[u8], check: impl Fn(usize) -> Option<T>) -> Option<T> {
        for start in (0..line.len()).step_by(BLOCK) {
            let rest = &line[start..];
            let mut hits = match rest.first_chunk() {
                Some(window) => self.hits(window),
                None => {
                    let mut window = [0; BLOCK + 2];
                    window[..rest.len()].copy_from_slice(rest);
                    self.hits(&window)
                }
            };
            while hits != 0 {
                let at = start + hits.trailing_zeros() as usize / 8;
                if at < line.len()
                    && let Some(found) = check(at)
                {
                    return Some(found);
                }
                hits &= hits - 1;
            }
        }
        None
    }

    /// One byte for each position: 1 if a prefix begins there, else 0.
    fn hits(&self, window: &[u8; BLOCK + 2]) -> u128 {
        let mut hits = [0; BLOCK];
        for prefix in &self.0 {
            for (at, hit) in hits.iter_mut().enumerate() {
                let differs = |letter: usize| (window[at + letter] | LOWER) ^ prefix[letter][at];
                *hit |= u8::from(differs(0) | differs(1) | differs(2) == 0);
            }
        }
        u128::from_le_bytes(hits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_words_at_every_position() {
        let prefixes = Prefixes::of(&["error", "Warn"]).unwrap();
        for before in 0..40 {
            for behind in 0..20 {
                let line = format!("{}wAR{}", "e".repeat(before), "x".repeat(behind));
                assert_eq!(prefixes.find(line.as_bytes(), Some), Some(before), "{line}");
            }
        }
        assert_eq!(prefixes.find(b"err err er", |at| (at > 0).then_some(at)), Some(4));
        assert!(Prefixes::of(&["level", "l"]).is_none());
    }
}

//! Records the texts on which regexes and the parsers of skeletons run, so that tests can prove that hidden rows are not
//! among them. Release builds record nothing.

use std::cell::RefCell;

use memchr::memmem;

thread_local! {
    /// `None` unless a test watches this thread.
    static TEXTS: RefCell<Option<Vec<Vec<u8>>>> = const { RefCell::new(None) };
}

/// Records the evaluations of its thread until it is dropped.
#[derive(Debug)]
pub struct EvaluationWatch(());

impl EvaluationWatch {
    pub fn start() -> Self {
        TEXTS.set(Some(Vec::new()));
        Self(())
    }

    /// The number of evaluations so far whose text contains the word.
    pub fn count(&self, word: &str) -> usize {
        let has_word = |text: &&Vec<u8>| memmem::find(text, word.as_bytes()).is_some();
        TEXTS.with_borrow(|texts| texts.iter().flatten().filter(has_word).count())
    }
}

impl Drop for EvaluationWatch {
    fn drop(&mut self) {
        TEXTS.set(None);
    }
}

#[inline]
pub(crate) fn record_evaluation(text: &[u8]) {
    if cfg!(debug_assertions) {
        TEXTS.with_borrow_mut(|texts| {
            if let Some(texts) = texts {
                texts.push(text.to_vec());
            }
        });
    }
}

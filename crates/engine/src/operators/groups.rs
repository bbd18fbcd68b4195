//! Numbers the combinations of classes that rows have.
//!
//! ```text
//! route   0 1 0 1    2 classes
//! level   2 0 2 1    3 classes
//!         2 3 2 4    route × 3 + level
//! ```

use foldhash::HashMap;

/// Each combination needs an entry in a table. With more entries than this for each row, only those that occur are numbered.
const MAX_PER_ROW: usize = 4;

/// Rows of one group agree in all classes so far. Rows of different groups may agree too.
pub(crate) struct Groups {
    /// By place in a list of rows.
    pub(crate) codes: Vec<u32>,
    /// All codes are below it.
    pub(crate) count: usize,
    /// Whether each row is a group by itself.
    are_single: bool,
}

impl Groups {
    pub(crate) fn new(rows: usize) -> Self {
        Self { codes: vec![0; rows], count: 1, are_single: false }
    }

    /// `classes` are by place, and below `count`.
    pub(crate) fn refine(&mut self, classes: &[u32], count: usize) {
        if self.are_single || count <= 1 {
            return;
        }
        // Hardly any rows would share a group.
        if count >= self.codes.len() {
            self.codes = (0..self.codes.len() as u32).collect();
            self.count = self.codes.len();
            self.are_single = true;
            return;
        }
        self.count = combine_codes(&mut self.codes, self.count, classes, count);
    }
}

/// Replaces each code by one for its pair with the row's class. Takes and returns the number of codes.
pub(crate) fn combine_codes(codes: &mut [u32], count: usize, classes: &[u32], class_count: usize) -> usize {
    let product = count.saturating_mul(class_count);
    if product <= MAX_PER_ROW * codes.len() {
        codes.iter_mut().zip(classes).for_each(|(code, class)| *code = *code * class_count as u32 + class);
        return product;
    }
    let mut numbers: HashMap<(u32, u32), u32> = HashMap::default();
    for (code, class) in codes.iter_mut().zip(classes) {
        let next = numbers.len() as u32;
        *code = *numbers.entry((*code, *class)).or_insert(next);
    }
    numbers.len()
}

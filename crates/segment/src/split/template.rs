//! The result of a split: templates, the template of each value, and the columns of their slots.

/// Maximum number of columns below one set of templates.
pub(crate) const MAX_COLUMNS: usize = 4096;

/// Limits for one split. Values that would exceed them stay whole. Ordinary chunks reach a third at most.
const MAX_TEMPLATE_BYTES: usize = 1 << 20;
const MAX_VALUES: usize = 1 << 20;

/// The syntax of the lines that have a skeleton.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SkeletonKind {
    /// One JSON object without faults. A slot is a number, a boolean, or the inside of a string or an array.
    Json = 0,
    /// Pairs of logfmt without faults. A slot is a value that is not empty, without its quotes.
    Logfmt = 1,
    /// Any text. A slot is a word, a number or an id. Only a skeleton without literal text can have an empty slot.
    Text = 2,
}

/// A value to store, and the time of its row.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Value<'a> {
    pub(crate) text: &'a [u8],
    pub(crate) time: i64,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Slot {
    /// Offset in the literal text.
    pub(crate) at: u32,
    pub(crate) column: u32,
}

/// Slots of one kind of template share a column if they agree in this.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct ColumnKey {
    /// The syntax of the value. Any value of a column must fit into any of its slots.
    pub(super) class: u8,
    /// A hash of the path or the text before the slot. A collision only costs space.
    pub(super) context: u64,
}

pub(crate) struct Template {
    pub(crate) kind: SkeletonKind,
    pub(crate) text: Vec<u8>,
    pub(crate) slots: Vec<Slot>,
}

pub(crate) struct SlotColumn<'a> {
    pub(crate) values: Vec<Value<'a>>,
    /// For a field of JSON or logfmt: a hash of its path. Such values may be split further.
    pub(crate) path: Option<u64>,
}

pub(crate) struct Split<'a> {
    pub(crate) templates: Vec<Template>,
    /// The template of each value.
    pub(crate) codes: Vec<u32>,
    pub(crate) columns: Vec<SlotColumn<'a>>,
    numbers: foldhash::HashMap<(SkeletonKind, ColumnKey), u32>,
    template_bytes: usize,
    values: usize,
}

impl SkeletonKind {
    pub(crate) const ALL: [Self; 3] = [Self::Json, Self::Logfmt, Self::Text];
}

impl Split<'_> {
    pub(super) fn new(values: usize) -> Self {
        let (templates, columns, numbers) = Default::default();
        Self { templates, codes: vec![0; values], columns, numbers, template_bytes: 0, values: 0 }
    }

    /// Adds a template. Slots with the same key share a column, unless they are in one template. `None` if the limits do not
    /// allow it.
    pub(super) fn add_template(
        &mut self,
        kind: SkeletonKind,
        text: Vec<u8>,
        slots: &[(u32, ColumnKey)],
    ) -> Option<u32> {
        let new_columns = slots.iter().filter(|(_, key)| !self.numbers.contains_key(&(kind, *key))).count();
        let mut keys: Vec<ColumnKey> = slots.iter().map(|(_, key)| *key).collect();
        keys.sort_unstable();
        let bytes = self.template_bytes + text.len() + slots.len();
        // One column is left for the values that stay whole.
        if self.columns.len() + new_columns >= MAX_COLUMNS
            || bytes > MAX_TEMPLATE_BYTES
            || keys.windows(2).any(|pair| pair[0] == pair[1])
        {
            return None;
        }
        self.template_bytes = bytes;
        let is_field = kind != SkeletonKind::Text;
        let mut template = Template { kind, text, slots: Vec::with_capacity(slots.len()) };
        for (at, key) in slots {
            let column = *self.numbers.entry((kind, *key)).or_insert(self.columns.len() as u32);
            if column as usize == self.columns.len() {
                self.columns.push(SlotColumn { values: Vec::new(), path: is_field.then_some(key.context) });
            }
            template.slots.push(Slot { at: *at, column });
        }
        self.templates.push(template);
        Some(self.templates.len() as u32 - 1)
    }

    /// Adds the template of values that stay whole.
    pub(super) fn add_whole(&mut self) -> u32 {
        let slots = vec![Slot { at: 0, column: self.columns.len() as u32 }];
        self.columns.push(SlotColumn { values: Vec::new(), path: None });
        self.templates.push(Template { kind: SkeletonKind::Text, text: Vec::new(), slots });
        self.templates.len() as u32 - 1
    }

    /// Reserves room for values of slots, if the limit allows it.
    pub(super) const fn reserve(&mut self, values: usize) -> bool {
        let fits = self.values + values <= MAX_VALUES;
        self.values += if fits { values } else { 0 };
        fits
    }
}

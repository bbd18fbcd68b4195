//! Writes responses in parts, as fast as the client reads them.
//!
//! This way, a large response is never in memory as a whole, and rows are freed once they are written.

use bytes::Bytes;

/// A part ends with the first row beyond this size. Writing it takes a tenth of a millisecond, and it fits the
/// buffer of a socket.
const PART_BYTES: usize = 64 << 10;

/// The body of a response, as an iterator over its parts.
pub struct JsonBody {
    /// `None` after the last part.
    write: Option<Write>,
}

/// Appends the next text, at most one row. Returns whether more text follows.
type Write = Box<dyn FnMut(&mut Vec<u8>) -> bool + Send>;

/// Text before the first element of a list, and after the last.
pub(super) struct Envelope {
    pub(super) begin: Vec<u8>,
    pub(super) end: Vec<u8>,
}

/// Format of a list of groups.
pub(super) trait GroupFormat: Send + 'static {
    type Head: Send + 'static;
    type Item: Send + 'static;

    /// Writes the start of a group, up to the bracket before its first element.
    fn head(&self, out: &mut Vec<u8>, head: &Self::Head);
    fn item(&self, out: &mut Vec<u8>, item: Self::Item);
}

/// Text after the elements of a group.
const GROUP_END: &[u8] = b"]}";

impl JsonBody {
    /// A response that consists of a single text.
    pub fn whole(text: Vec<u8>) -> Self {
        let mut text = Some(text);
        Self::written(move |out| {
            out.append(&mut text.take().unwrap_or_default());
            false
        })
    }

    /// A list with commas between its elements.
    pub(super) fn list<I: Send + 'static>(
        envelope: Envelope,
        items: Vec<I>,
        write: impl Fn(&mut Vec<u8>, I) + Send + 'static,
    ) -> Self {
        let Envelope { begin, mut end } = envelope;
        let mut separator = begin;
        let mut items = items.into_iter();
        Self::written(move |out| {
            out.append(&mut separator);
            match items.next() {
                Some(item) => write(out, item),
                None => {
                    out.append(&mut end);
                    return false;
                }
            }
            if items.len() > 0 {
                separator.push(b',');
            }
            true
        })
    }

    /// A list of groups. An empty group is written as an empty list.
    pub(super) fn groups<G: GroupFormat>(
        envelope: Envelope,
        groups: Vec<(G::Head, Vec<G::Item>)>,
        shape: G,
    ) -> Self {
        let Envelope { begin, mut end } = envelope;
        let mut separator = begin;
        let mut groups = groups.into_iter();
        let mut items = Vec::new().into_iter();
        let mut is_open = false;
        Self::written(move |out| {
            out.append(&mut separator);
            if let Some(item) = items.next() {
                shape.item(out, item);
                separator.extend((items.len() > 0).then_some(b','));
                return true;
            }
            if is_open {
                out.extend_from_slice(GROUP_END);
                out.extend((groups.len() > 0).then_some(b','));
            }
            let Some((head, of_group)) = groups.next() else {
                out.append(&mut end);
                return false;
            };
            shape.head(out, &head);
            is_open = true;
            items = of_group.into_iter();
            true
        })
    }

    fn written(write: impl FnMut(&mut Vec<u8>) -> bool + Send + 'static) -> Self {
        Self { write: Some(Box::new(write)) }
    }

    /// Whether the last part was returned.
    pub fn is_done(&self) -> bool {
        self.write.is_none()
    }
}

impl Iterator for JsonBody {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let write = self.write.as_mut()?;
        let mut out = Vec::new();
        while out.len() < PART_BYTES {
            if !write(&mut out) {
                self.write = None;
                break;
            }
        }
        Some(Bytes::from(out))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    struct Numbers;

    impl GroupFormat for Numbers {
        type Head = usize;
        type Item = Vec<u8>;

        fn head(&self, out: &mut Vec<u8>, head: &usize) {
            out.extend_from_slice(format!("{{\"{head}\":[").as_bytes());
        }

        fn item(&self, out: &mut Vec<u8>, item: Vec<u8>) {
            out.extend_from_slice(&item);
        }
    }

    fn envelope() -> Envelope {
        Envelope { begin: b"<[".to_vec(), end: b"]>".to_vec() }
    }

    /// Joins the parts. Checks that none is longer than `PART_BYTES` and one element of length `longest`.
    fn join(mut parts: JsonBody, longest: usize) -> String {
        let mut text = Vec::new();
        while let Some(part) = parts.next() {
            assert!(part.len() < PART_BYTES + longest + 16, "{}", part.len());
            assert!(part.len() >= PART_BYTES || parts.is_done());
            text.extend_from_slice(&part);
        }
        String::from_utf8(text).unwrap()
    }

    #[test]
    fn a_whole_text_is_one_part() {
        for text in ["", "x", &"y".repeat(3 * PART_BYTES)] {
            let mut parts = JsonBody::whole(text.as_bytes().to_vec());
            assert!(!parts.is_done());
            assert_eq!(parts.next().unwrap(), text.as_bytes());
            assert!(parts.is_done() && parts.next().is_none());
        }
    }

    proptest! {
        #[test]
        fn elements_stand_between_commas(groups in prop::collection::vec(prop::collection::vec(0..30_000_usize, 0..9), 0..9)) {
            let element = |length: &usize| vec![b'x'; *length];
            let text = |lengths: &Vec<usize>| {
                lengths.iter().map(|length| "x".repeat(*length)).collect::<Vec<_>>().join(",")
            };
            let mut want = Vec::new();
            for (number, lengths) in groups.iter().enumerate() {
                let items: Vec<Vec<u8>> = lengths.iter().map(element).collect();
                let list = JsonBody::list(envelope(), items, |out, item| out.extend_from_slice(&item));
                prop_assert_eq!(join(list, 30_000), format!("<[{}]>", text(lengths)));
                want.push(format!("{{\"{number}\":[{}]}}", text(lengths)));
            }
            let groups = groups.iter().map(|lengths| lengths.iter().map(element).collect()).enumerate().collect();
            prop_assert_eq!(join(JsonBody::groups(envelope(), groups, Numbers), 30_000), format!("<[{}]>", want.join(",")));
        }
    }
}

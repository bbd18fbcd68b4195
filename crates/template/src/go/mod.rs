//! Go's text formats of numbers, sizes and quoted strings. They must match exactly, because users see them in
//! queries, results and errors.

mod float;
mod int;
mod quote;
mod regex_text;
mod rune;
mod size;

pub use float::{InvalidFloat, format_float, parse_float, underscores_separate_digits};
pub use quote::quote_bytes;
pub use regex_text::RegexText;
pub use rune::{Rune, decode_rune, trim_space};
pub use size::{InvalidSize, parse_size};

pub(crate) use float::{FloatForm, float_text};
pub(crate) use int::{InvalidInt, parse_int, truncate_float};
pub(crate) use quote::{UnquotedChar, quote_ascii, quote_rune, unquote, unquote_char};
pub(crate) use rune::{is_letter, is_space, last_rune, runes, to_lower, to_title, to_upper};

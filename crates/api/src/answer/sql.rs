//! The JSON response to an SQL statement.

use super::Statistics;
use super::body::{Envelope, JsonBody};
use super::statistics::{Fractions, statistics};
use super::strings::string_array;

/// `table` is the text of the members `columns` and `rows`.
pub fn sql_table(table: Vec<u8>, stats: &Statistics, warnings: &[String]) -> JsonBody {
    let mut begin = b"{\"status\":\"success\",".to_vec();
    if !warnings.is_empty() {
        begin.extend_from_slice(b"\"warnings\":");
        string_array(&mut begin, warnings);
        begin.push(b',');
    }
    begin.extend_from_slice(b"\"data\":{");
    let mut end = b",\"stats\":".to_vec();
    statistics(&mut end, stats, Fractions::Shortest);
    end.extend_from_slice(b"}}\n");
    JsonBody::list(Envelope { begin, end }, vec![table], |out, table| out.extend(table))
}

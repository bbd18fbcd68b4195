//! The JSON response to an SQL statement.

use super::Statistics;
use super::body::{Envelope, JsonBody};
use super::declared::begin_answer;
use super::statistics::{Fractions, statistics};

/// `table` is the text of the members `columns` and `rows`.
pub fn sql_table(table: Vec<u8>, stats: &Statistics, warnings: &[String]) -> JsonBody {
    let mut begin = begin_answer(warnings);
    begin.push(b'{');
    let mut end = b",\"stats\":".to_vec();
    statistics(&mut end, stats, Fractions::Shortest);
    end.extend_from_slice(b"}}\n");
    JsonBody::list(Envelope { begin, end }, vec![table], |out, table| out.extend(table))
}

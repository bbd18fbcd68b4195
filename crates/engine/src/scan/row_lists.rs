//! Operations on ascending lists of rows.

/// Keeps the rows that pass. It has no branch on the result, which would be mispredicted.
#[inline]
pub(crate) fn keep_rows(mut rows: Vec<u32>, mut passes: impl FnMut(usize) -> bool) -> Vec<u32> {
    let mut len = 0;
    for place in 0..rows.len() {
        let row = rows[place];
        rows[len] = row;
        len += usize::from(passes(row as usize));
    }
    rows.truncate(len);
    rows
}

/// Returns the rows that are in both sorted lists.
pub(crate) fn intersect(left: &[u32], right: &[u32]) -> Vec<u32> {
    let mut both = Vec::with_capacity(left.len().min(right.len()));
    let mut right = right.iter().peekable();
    for row in left {
        while right.next_if(|other| *other < row).is_some() {}
        if right.next_if(|other| *other == row).is_some() {
            both.push(*row);
        }
    }
    both
}

/// Returns the rows of the first sorted list that are not in the second.
pub(crate) fn subtract(mut rows: Vec<u32>, others: &[u32]) -> Vec<u32> {
    let mut others = others.iter().peekable();
    rows.retain(|row| {
        while others.next_if(|other| *other < row).is_some() {}
        others.peek() != Some(&row)
    });
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn combines_row_lists() {
        assert_eq!(intersect(&[1, 3, 5, 7], &[0, 3, 4, 7, 9]), [3, 7]);
        assert_eq!(subtract(vec![1, 3, 5, 7], &[0, 3, 4, 7, 9]), [1, 5]);
        assert_eq!(keep_rows(vec![1, 2, 3, 5], |row| row != 2), [1, 3, 5]);
    }
}

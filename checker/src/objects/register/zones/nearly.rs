//! A sort for nearly sorted data, such as operations in the order of calls that are needed in the
//! order of returns. With ten clients, each is only a few places from where it belongs.

/// A stable insertion sort in O(n + d), where d is the total displacement. If d is large, it falls
/// back to the standard sort.
pub(super) fn sort_by_key<T: Copy, K: Copy + Ord>(elements: &mut [T], key: impl Fn(&T) -> K) {
    let mut moves_left = 8 * elements.len();
    let Some(mut highest) = elements.first().map(&key) else {
        return;
    };
    for end in 1..elements.len() {
        let element = elements[end];
        let own_key = key(&element);
        if highest <= own_key {
            highest = own_key;
            continue;
        }
        let mut at = end;
        while at > 0 && key(&elements[at - 1]) > own_key {
            elements[at] = elements[at - 1];
            at -= 1;
        }
        elements[at] = element;
        match moves_left.checked_sub(end - at) {
            Some(left) => moves_left = left,
            None => return elements.sort_by_key(key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::sort_by_key;

    #[test]
    fn whatever_the_order_it_is_sorted() {
        let scattered = |n: u32| n.wrapping_mul(2_654_435_761) >> 20;
        let swapped = |n: u32| n ^ 3;
        let last_first = |n: u32| if n == 999 { 0 } else { n + 1 };
        for order in [scattered, swapped, last_first] {
            let mut elements: Vec<u32> = (0..1000).map(order).collect();
            let mut expected = elements.clone();
            expected.sort_unstable();
            sort_by_key(&mut elements, |element| *element);
            assert_eq!(elements, expected);
        }
    }
}

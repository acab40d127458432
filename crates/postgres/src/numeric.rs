//! The binary form of `numeric`: the number of digits, the weight of the first, the sign, the scale, and digits of base 10,000.

const NEGATIVE: i16 = 0x4000;
/// No number of the engine has a greater weight, or four times this scale.
const WEIGHT: i16 = 125;

/// Appends a number that is written without an exponent.
pub(crate) fn write(text: &str, out: &mut Vec<u8>) -> Option<()> {
    let (sign, unsigned) = text.strip_prefix('-').map_or((0, text), |rest| (NEGATIVE, rest));
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let (before, behind) = (whole.len().next_multiple_of(4), fraction.len().next_multiple_of(4));
    let padded = format!("{whole:0>before$}{fraction:0<behind$}");
    let mut digits: Vec<i16> = (0..before + behind)
        .step_by(4)
        .map(|at| padded.get(at..at + 4)?.parse().ok())
        .collect::<Option<_>>()?;
    while digits.pop_if(|digit| *digit == 0).is_some() {}
    let zeros = digits.iter().take_while(|digit| **digit == 0).count();
    let weight = (before / 4) as i16 - 1 - zeros as i16;
    let head = [(digits.len() - zeros) as i16, weight, sign, fraction.len() as i16];
    out.extend(head.iter().chain(&digits[zeros..]).flat_map(|word| word.to_be_bytes()));
    Some(())
}

pub(crate) fn read(bytes: &[u8]) -> Option<String> {
    let (words, []) = bytes.as_chunks() else { return None };
    let words = Vec::from_iter(words.iter().copied().map(i16::from_be_bytes));
    let (&[count, weight, sign, scale], digits) = words.split_first_chunk()?;
    let is_valid = usize::try_from(count) == Ok(digits.len())
        && (-WEIGHT..=WEIGHT).contains(&weight)
        && [0, NEGATIVE].contains(&sign)
        && (0..=4 * WEIGHT).contains(&scale)
        && digits.iter().all(|digit| (0..10_000).contains(digit));
    is_valid.then_some(())?;
    let digit = |power: i16| {
        let digit = usize::try_from(weight - power).ok().and_then(|at| digits.get(at));
        format!("{:04}", digit.unwrap_or(&0))
    };
    let whole = String::from_iter((0..=weight).rev().map(digit));
    let fraction = String::from_iter((1..=scale / 4 + 1).map(|power| digit(-power)));
    let (sign, point) = (if sign == 0 { "" } else { "-" }, if scale == 0 { "" } else { "." });
    let (whole, fraction) = (whole.trim_start_matches('0'), &fraction[..scale as usize]);
    Some(format!("{sign}{whole:0>1}{point}{fraction}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::wire::tests::seeded;

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn a_number_keeps_every_digit(text in r"-?(0|[1-9][007]{0,40})(\.[009]{1,40})?") {
            let mut bytes = Vec::new();
            write(&text, &mut bytes);
            prop_assert_eq!(read(&bytes), Some(text));
        }
    }
}

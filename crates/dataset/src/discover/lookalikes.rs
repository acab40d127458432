//! Recognises texts that people take for dates, amounts or currencies. No type holds them, but a query may need care.

use super::columns::Column;

/// The months in English, German, French and Spanish. Three letters or more stand for one.
const MONTHS: &str = "january february march april may june july august september october november december \
    januar februar märz mrz mai juni juli oktober dezember janvier février mars avril juin juillet août septembre \
    octobre novembre décembre enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre diciembre";
/// The codes of the most traded currencies.
const CURRENCIES: &str = "USD EUR JPY GBP CNY AUD CAD CHF HKD SGD SEK KRW NOK NZD INR MXN TWD ZAR BRL DKK PLN THB ILS IDR CZK AED TRY HUF";
/// Most characters beside the number of an amount, as in `- 12.50 CR`.
const AFFIX_CHARACTERS: usize = 4;

/// Whether a value begins like a date: with a year, a month and a day in some order.
pub(super) fn is_date(value: &[u8]) -> bool {
    let text = String::from_utf8_lossy(value.trim_ascii()).to_lowercase();
    let numbers = text.split(|c: char| !c.is_ascii_digit()).filter(|part| !part.is_empty());
    let numbers = Vec::from_iter(numbers.take(3));
    let is_within = |part: &str, most| {
        part.len() <= 2 && part.parse().is_ok_and(|n: u8| (1..=most).contains(&n))
    };
    let is_full_year = |part: &str| part.len() == 4 && matches!(&part[..2], "19" | "20");
    let is_year = |part: &str| part.len() == 2 || is_full_year(part);
    let words =
        Vec::from_iter(text.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()));
    let is_month =
        |word: &&str| word.len() > 2 && MONTHS.split(' ').any(|month| month.starts_with(word));
    // A weekday may stand before the month, and `am` and a zone behind the time. Bills are often for a month.
    let has_month = words.len() <= 5 && words.iter().take(3).any(is_month);
    match numbers[..] {
        [year] if has_month => {
            return is_year(year) && words.len() == 1 && text.contains([' ', '-', '/']);
        }
        [day, year, ..] if has_month => {
            return is_within(day, 31) && is_year(year) || is_full_year(day) && is_within(year, 31);
        }
        [month, year] => {
            return words.is_empty()
                && text.contains('/')
                && is_within(month, 12)
                && is_full_year(year);
        }
        _ => {}
    }
    let ([first, second, third], true) = (&numbers[..], words.len() <= 3) else { return false };
    let is_day = |one, other| {
        is_within(one, 31) && is_within(other, 12) || is_within(one, 12) && is_within(other, 31)
    };
    let between = text.strip_prefix(first).and_then(|rest| rest.chars().next());
    // Versions have short parts, and more than three numbers with points are an address.
    let is_padded = numbers.iter().all(|part| part.len() >= 2);
    let has_year = is_full_year(first) || is_full_year(third);
    let is_separated = match between {
        Some('/' | '年') => true,
        Some('-') => has_year || is_padded,
        Some('.') => has_year || is_padded && text.matches('.').count() == 2,
        _ => false,
    };
    is_separated
        && (is_day(first, second) && is_year(third) || is_year(first) && is_day(second, third))
}

/// The number in a value that has at most a few signs or capitals beside it.
pub(super) fn number_of_amount(value: &[u8]) -> Option<&[u8]> {
    let start = value.iter().position(u8::is_ascii_digit)?;
    let end = value.iter().rposition(u8::is_ascii_digit)? + 1;
    let affix = String::from_utf8_lossy(&[&value[..start], &value[end..]].concat()).into_owned();
    let touches =
        [value[..start].last(), value.get(end)].into_iter().flatten().any(u8::is_ascii_lowercase);
    let is_short = affix.chars().filter(|c| !c.is_whitespace()).count() <= AFFIX_CHARACTERS;
    (is_short && !touches).then(|| &value[start..end])
}

/// Whether a number ends with cents, or with more digits than a group of thousands has.
pub(super) fn has_fraction(number: &[u8]) -> bool {
    let digits = number.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let before = number.len().checked_sub(digits + 1).map(|at| number[at]);
    matches!((before, digits), (Some(b'.' | b','), 2 | 4..))
}

/// Whether a column has the codes of several currencies, and nothing else.
pub(super) fn has_currencies(column: &Column) -> bool {
    let is_code = |value: &[u8]| value.len() == 3 && value.iter().all(u8::is_ascii_alphabetic);
    let has =
        |code: &&str| column.values().any(|value| value.eq_ignore_ascii_case(code.as_bytes()));
    column.values().all(is_code) && CURRENCIES.split(' ').filter(has).count() > 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_in_unknown_spellings_are_told_from_versions_and_codes() {
        for date in [
            "27-Jan-25",
            "Jan-25",
            "January 2025",
            "01/2025",
            "Jan 5, 2024 3:00:00 PM PST",
            "Tue, 05 Mar 2024 10:00:00 GMT",
            "5. März 2024",
            "08-25-23",
            "2024-01-31 10:00:00 CET",
            "31/01/2024 - 10h15",
            "2024年1月31日",
        ] {
            assert!(is_date(date.as_bytes()), "{date}");
        }
        for other in [
            "1.2.10",
            "10.11.12.13",
            "20-45-77",
            "555-12-1234",
            "May",
            "Marketing 2024",
            "a-1-2-24",
        ] {
            assert!(!is_date(other.as_bytes()), "{other}");
        }
    }

    #[test]
    fn an_amount_has_little_beside_its_number() {
        for (value, number) in [
            ("12.50 CR", Some("12.50")),
            ("- 1,200.00 €", Some("1,200.00")),
            ("v1.10", None),
            ("about 1.50", None),
        ] {
            assert_eq!(number_of_amount(value.as_bytes()), number.map(str::as_bytes), "{value}");
        }
    }
}

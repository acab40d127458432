//! Units that stand beside numbers: a currency, or the percent sign.

use memchr::memmem;

/// The percent sign.
pub const PERCENT: &str = "%";
/// Currencies that are written in letters.
const CODES: &str = "AED ARS AUD BGN BRL CAD CHF CLP CNY COP CZK DKK EGP EUR GBP HKD HUF IDR ILS INR JPY KRW MXN MYR NGN \
    NOK NZD PHP PLN RON RUB SAR SEK SGD THB TRY TWD UAH USD VND ZAR Fr. Ft Kč kr kr. lei R RM Rp Rs Rs. TL zł 円 元";

/// The currency or percent sign before or behind a number, if it has one.
#[must_use]
pub fn find(text: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(text).ok()?;
    let (first, last) =
        (text.find(|c: char| c.is_ascii_digit())?, text.rfind(|c: char| c.is_ascii_digit())?);
    let is_sign = |c: char| c.is_whitespace() || "+-−()".contains(c);
    let unit = match [&text[..first], &text[last + 1..]].map(|beside| beside.trim_matches(is_sign))
    {
        [unit, ""] | ["", unit] => unit,
        _ => return None,
    };
    [unit, unit.trim_end_matches(['.', ','])].into_iter().find(|unit| is_known(unit))
}

fn is_known(unit: &str) -> bool {
    let is_symbol = |c: char| matches!(c, '$' | '¢' | '£' | '¥' | '฿' | '₠'..='⃀' | '＄' | '￥');
    // Such as `R$` and `US$`.
    let country = unit.strip_suffix(is_symbol);
    country
        .is_some_and(|code| code.len() <= 3 && code.bytes().all(|byte| byte.is_ascii_uppercase()))
        || unit == PERCENT
        || CODES.split_whitespace().any(|code| code == unit)
}

/// Puts a number without its unit into `number`; returns whether the text has the unit before or behind its digits.
pub fn remove(text: &[u8], unit: &str, number: &mut Vec<u8>) -> bool {
    let Some(at) = memmem::find(text, unit.as_bytes()) else { return false };
    let sides = [&text[..at], &text[at + unit.len()..]]
        .map(|side| std::str::from_utf8(side).map(str::trim));
    let [Ok(before), Ok(behind)] = sides else { return false };
    let has_digits = |side: &str| side.bytes().any(|byte| byte.is_ascii_digit());
    number.clear();
    match (before, behind) {
        // The accounting format of spreadsheets.
        ("", "-") | ("-", "") => number.push(b'0'),
        _ if has_digits(before) != has_digits(behind) => {
            number.extend(before.bytes().chain(behind.bytes()))
        }
        _ => return false,
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_found_and_removed_on_either_side() {
        for (text, unit, expected) in [
            ("$1,202.25", "$", "1,202.25"),
            ("-$0.10", "$", "-0.10"),
            ("($3.00)", "$", "(3.00)"),
            (" $ (3.00) ", "$", "(3.00)"),
            ("$.50", "$", ".50"),
            ("-1.234,50\u{a0}€", "€", "-1.234,50"),
            ("R$ 7", "R$", "7"),
            ("Rs. 7", "Rs.", "7"),
            ("7 EUR", "EUR", "7"),
            ("12.5 %", "%", "12.5"),
        ] {
            let mut number = Vec::new();
            assert_eq!(find(text.as_bytes()), Some(unit), "{text}");
            assert!(remove(text.as_bytes(), unit, &mut number), "{text}");
            assert_eq!(number, expected.as_bytes());
        }
    }

    #[test]
    fn factors_and_signs_among_digits_are_no_units() {
        for text in ["5k", "5 MIO", "$5k", "5", "$", "1$2"] {
            assert_eq!(find(text.as_bytes()), None, "{text}");
        }
        assert!(!remove(b"1$2", "$", &mut Vec::new()) && !remove(b"$", "$", &mut Vec::new()));
    }
}

use num_bigint::BigInt;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::sum::Sum;
use super::*;

fn number(text: &str) -> Numeric {
    Numeric::parse(text.as_bytes()).unwrap()
}

fn text(write: impl FnOnce(&mut Vec<u8>)) -> String {
    let mut out = Vec::new();
    write(&mut out);
    String::from_utf8_lossy(&out).into_owned()
}

/// The mantissa with 200 fractional digits.
fn big(number: Numeric) -> BigInt {
    text(|out| number.write(200, out)).replace('.', "").parse().unwrap()
}

fn numerics() -> impl Strategy<Value = Numeric> {
    "-?([0-9]{1,3}|[0-9]{1,38}|[09]{1,38})e-?[0-4]?[0-9]".prop_map(|text| number(&text))
}

#[test]
fn a_quotient_shows_its_first_three_digits() {
    for (dividend, divisor, shown) in [
        ("7", "2", "3.500000"),
        ("-2", "3", "-0.666667"),
        ("0", "3", "0.000000"),
        ("1", "3000", "0.000333"),
        ("1", "30000", "0.0000333"),
        ("1", "100000", "0.000010"),
        ("0.15", "1000000", "0.00000015"),
        ("1.0000005", "1", "1.000000"),
    ] {
        let quotient = number(dividend).divided(number(divisor)).unwrap();
        assert_eq!(text(|out| quotient.write_rounded(6, out)), shown);
    }
}

#[test]
fn what_does_not_fit_is_refused() {
    for wrong in ["", ".", "1e", "1.2.3", "--1", "nan", "1e400", "1e-402", &"1".repeat(77)] {
        assert!(Numeric::parse(wrong.as_bytes()).is_err(), "{wrong}");
    }
    assert_eq!(number("1e70").plus(number("1e-70")), None);
    assert_eq!(number("1e70").plus_approximately(number("1e-70")), Some(number("1e70")));
    assert_eq!(number("1").divided(number("0")), None);
    assert_eq!(number("0.125").to_decimal(2), None);
}

#[test]
fn stored_bytes_stay() {
    let encoded = ["0", "19.990", "-0.05"].map(|written| text(|out| number(written).encode(out)));
    assert_eq!(encoded, ["1", "2@\u{2}1999", "0@\0J\u{7f}"]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(72), ..ProptestConfig::with_cases(400) })]

    #[test]
    fn bytes_have_the_order_of_the_numbers(a in numerics(), b in numerics()) {
        let [left, right] = [a, b].map(|number| text(|out| number.encode(out)));
        prop_assert_eq!(left.cmp(&right), big(a).cmp(&big(b)));
        prop_assert_eq!(Numeric::decode(left.as_bytes()), Some(a));
    }

    #[test]
    fn arithmetic_is_that_of_whole_numbers(a in numerics(), b in numerics()) {
        let one = big(number("1"));
        prop_assert_eq!(big(a.times(b).unwrap()) * &one, big(a) * big(b));
        prop_assert!(a.plus(b).is_none_or(|sum| big(sum) == big(a) + big(b)));
        prop_assume!(b.sign() != 0);
        let quotient = a.divided(b).unwrap();
        let right_digits = if quotient.trimmed().digits() <= SHORT_DIGITS { 33 } else { 37 };
        let off = (big(quotient) * big(b) - big(a) * &one) * BigInt::from(10).pow(right_digits);
        prop_assert!(off.magnitude() <= (big(a) * one).magnitude());
    }

    #[test]
    fn sums_do_not_depend_on_order(values in prop::collection::vec(numerics(), 1..8)) {
        let bytes = |sum: &Sum| {
            let mut out = Vec::new();
            sum.encode(&mut out);
            out
        };
        let (mut forwards, mut backwards, mut merged) = <(Sum, Sum, Sum)>::default();
        values.iter().for_each(|value| forwards.add(*value));
        values.iter().rev().for_each(|value| backwards.add(*value));
        prop_assert_eq!(bytes(&forwards), bytes(&backwards));
        prop_assert_eq!(forwards.mean(3).unwrap(), backwards.mean(3).unwrap());
        merged.add_encoded(&bytes(&forwards)).unwrap();
        values[1..].iter().for_each(|value| merged.add(value.negated()));
        prop_assert_eq!(merged.exact(), Some(values[0]));
    }
}

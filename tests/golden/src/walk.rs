//! A postcard decoder that reports the variants and fields that it passes.
//!
//! serde hands a decoder the names of all variants of an enum and of all fields of a struct, so
//! no list of them is kept by hand. The format: <https://postcard.rs/wire/1.1/>.

use std::convert::Infallible;

use postcard::{DeserializerError, UnexpectedEnd};
use serde::de::{
    DeserializeOwned, DeserializeSeed, EnumAccess, Error as _, IntoDeserializer, MapAccess,
    SeqAccess, VariantAccess, Visitor,
};
use serde::{Deserialize, Deserializer};

use crate::gaps::Gaps;

type Error = DeserializerError<UnexpectedEnd, Infallible>;

/// Longer tuples are arrays, such as hashes: their items are no fields.
const TUPLE_FIELDS: usize = 8;

/// Decodes a value, and notes what it covers. Also returns its variants, the outermost first.
pub(crate) fn walk<T: DeserializeOwned>(
    bytes: &[u8],
    gaps: &mut Gaps,
) -> Result<(T, Vec<&'static str>), Error> {
    let place = std::any::type_name::<T>().to_owned();
    let mut walk = Walk { rest: bytes, place, gaps, variants: Vec::new() };
    Ok((T::deserialize(&mut walk)?, walk.variants))
}

struct Walk<'de> {
    rest: &'de [u8],
    /// The field that is being decoded, such as `JobSpec.tables[]`.
    place: String,
    gaps: &'de mut Gaps,
    variants: Vec<&'static str>,
}

impl<'de> Walk<'de> {
    /// Decodes the value at a place. Also returns its bytes.
    fn at<T>(
        &mut self,
        place: String,
        decode: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<(T, &'de [u8]), Error> {
        let (start, outer) = (self.rest, std::mem::replace(&mut self.place, place));
        let value = decode(self)?;
        let bytes = &start[..start.len() - self.rest.len()];
        self.gaps.value(&std::mem::replace(&mut self.place, outer), bytes);
        Ok((value, bytes))
    }

    fn items(&mut self, places: Vec<String>) -> Items<'_, 'de> {
        Items { walk: self, places, bytes: Vec::new() }
    }

    fn fields<V: Visitor<'de>>(&mut self, places: Vec<String>, to: V) -> Result<V::Value, Error> {
        let mut items = self.items(places);
        let value = to.visit_seq(&mut items)?;
        items.walk.gaps.fields(&items.places, &items.bytes);
        Ok(value)
    }
}

macro_rules! leave_to_postcard {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, to: V) -> Result<V::Value, Error> {
            let mut postcard = postcard::Deserializer::from_bytes(self.rest);
            let value = postcard.$method(to)?;
            self.rest = postcard.finalize()?;
            Ok(value)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Walk<'de> {
    type Error = Error;

    leave_to_postcard! {
        deserialize_any deserialize_ignored_any deserialize_identifier deserialize_unit
        deserialize_bool deserialize_char deserialize_f32 deserialize_f64
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128
        deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_option<V: Visitor<'de>>(self, to: V) -> Result<V::Value, Error> {
        if !bool::deserialize(&mut *self)? {
            return to.visit_none();
        }
        Ok(self.at(format!("{}?", self.place), |walk| to.visit_some(walk))?.0)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, to: V) -> Result<V::Value, Error> {
        let places = vec![format!("{}[]", self.place); usize::deserialize(&mut *self)?];
        to.visit_seq(self.items(places))
    }

    fn deserialize_map<V: Visitor<'de>>(self, to: V) -> Result<V::Value, Error> {
        let pair = ["key", "value"].map(|half| format!("{}[{half}]", self.place));
        let places = vec![pair; usize::deserialize(&mut *self)?];
        to.visit_map(self.items(places.concat()))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, to: V) -> Result<V::Value, Error> {
        let place = |at| match len {
            ..=TUPLE_FIELDS => format!("{}.{at}", self.place),
            _ => format!("{}[]", self.place),
        };
        let places = (0..len).map(place).collect();
        self.fields(places, to)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, to: V) -> Result<V::Value, Error> {
        to.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &str,
        to: V,
    ) -> Result<V::Value, Error> {
        Ok(self.at(name.to_owned(), |walk| to.visit_newtype_struct(walk))?.0)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &str,
        len: usize,
        to: V,
    ) -> Result<V::Value, Error> {
        self.fields((0..len).map(|at| format!("{name}.{at}")).collect(), to)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &str,
        fields: &[&str],
        to: V,
    ) -> Result<V::Value, Error> {
        self.fields(fields.iter().map(|field| format!("{name}.{field}")).collect(), to)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &str,
        variants: &'static [&'static str],
        to: V,
    ) -> Result<V::Value, Error> {
        let index = u32::deserialize(&mut *self)?;
        let variant = *variants.get(index as usize).ok_or_else(|| Error::custom("no variant"))?;
        self.gaps.variant(name, variants, variant);
        self.variants.push(variant);
        to.visit_enum(Variant { walk: self, index, name: format!("{name}::{variant}") })
    }
}

/// The items of a list, a map, a tuple or a struct.
struct Items<'w, 'de> {
    walk: &'w mut Walk<'de>,
    places: Vec<String>,
    /// The bytes of the items so far.
    bytes: Vec<&'de [u8]>,
}

impl<'de> SeqAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some(place) = self.places.get(self.bytes.len()) else { return Ok(None) };
        let (value, bytes) = self.walk.at(place.clone(), |walk| seed.deserialize(walk))?;
        self.bytes.push(bytes);
        Ok(Some(value))
    }
}

impl<'de> MapAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.next_element_seed(seed)?.ok_or_else(|| Error::custom("a key without a value"))
    }
}

/// A variant whose index has been read.
struct Variant<'w, 'de> {
    walk: &'w mut Walk<'de>,
    index: u32,
    name: String,
}

impl<'de> EnumAccess<'de> for Variant<'_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((seed.deserialize(IntoDeserializer::<Error>::into_deserializer(self.index))?, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        Ok(self.walk.at(self.name, |walk| seed.deserialize(walk))?.0)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, to: V) -> Result<V::Value, Error> {
        let places = (0..len).map(|at| format!("{}.{at}", self.name)).collect();
        self.walk.fields(places, to)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], to: V) -> Result<V::Value, Error> {
        let places = fields.iter().map(|field| format!("{}.{field}", self.name)).collect();
        self.walk.fields(places, to)
    }
}

//! Documents that borrow their texts. An event is read into the memory of the previous one, so reading
//! allocates only texts with escapes; `serde_json::Value` takes several allocations for each field.
//! Everything else is as with `Value`: the members of an object are sorted by name, and of two members with
//! one name the later one counts.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use jsonschema::json::{Array, Json, Node as JsonNode, NodeIdentity, Object};
use jsonschema::types::JsonType;
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Number, Value};

use crate::numbers::numbers_in;

/// A value. Its elements or members are in the document's lists.
#[derive(Debug, Default)]
enum Item<'a> {
    #[default]
    Null,
    Bool(bool),
    /// With the count of the numbers that precede it in the text.
    Number(Number, u32),
    Text(Cow<'a, str>),
    Array(Range<usize>),
    Object(Range<usize>),
}

type Member<'a> = (Cow<'a, str>, Item<'a>);

/// A document that was read from a text.
#[derive(Debug, Default)]
pub struct Document<'a> {
    root: Item<'a>,
    elements: Vec<Item<'a>>,
    members: Vec<Member<'a>>,
    /// Those of arrays and objects that are still being read.
    open_elements: Vec<Item<'a>>,
    open_members: Vec<Member<'a>>,
    /// How many numbers have been read.
    numbers: u32,
    /// The numbers as they stand in the text, if the document keeps them.
    spellings: Option<Vec<&'a [u8]>>,
}

/// A value of a document.
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    document: &'a Document<'a>,
    item: &'a Item<'a>,
}

/// A value by which events can be counted.
#[derive(Clone, Copy, Debug)]
pub enum Plain<'a> {
    /// A text.
    Text(&'a str),
    /// A number.
    Number(&'a Number),
    /// A truth value.
    Bool(bool),
}

impl<'a> Plain<'a> {
    /// The same of a value that owns everything.
    #[must_use]
    pub fn of(value: &'a Value) -> Option<Self> {
        match value {
            Value::String(text) => Some(Self::Text(text)),
            Value::Number(number) => Some(Self::Number(number)),
            Value::Bool(bool) => Some(Self::Bool(*bool)),
            Value::Null | Value::Array(_) | Value::Object(_) => None,
        }
    }
}

impl<'a> Document<'a> {
    /// A document that keeps the spelling of numbers, and so loses no digit of them.
    #[must_use]
    pub fn exact() -> Self {
        Self { spellings: Some(Vec::new()), ..Self::default() }
    }

    /// Reads a text, and drops the previous one.
    ///
    /// # Errors
    /// If the text is not JSON, or has more than 127 arrays and objects within each other.
    pub fn read(&mut self, text: &'a [u8]) -> Result<Node<'_>, serde_json::Error> {
        self.root = Item::Null;
        self.elements.clear();
        self.members.clear();
        self.open_elements.clear();
        self.open_members.clear();
        self.numbers = 0;
        self.root = match std::str::from_utf8(text) {
            // Valid UTF-8: no text in it has to be checked again.
            Ok(text) => self.read_from(serde_json::Deserializer::from_str(text))?,
            // Finds the position of the error.
            Err(_) => self.read_from(serde_json::Deserializer::from_slice(text))?,
        };
        if let Some(spellings) = &mut self.spellings {
            spellings.clear();
            spellings.extend(numbers_in(text).take(self.numbers as usize));
        }
        Ok(Node { document: self, item: &self.root })
    }

    /// An empty document with the memory of this one, for texts of another lifetime.
    #[must_use]
    pub fn recycle<'b>(self) -> Document<'b> {
        /// Collecting reuses the allocation, because both types have one layout.
        fn emptied<T, U>(list: Vec<T>) -> Vec<U> {
            list.into_iter().map_while(|_| None).collect()
        }
        Document {
            elements: emptied(self.elements),
            members: emptied(self.members),
            open_elements: emptied(self.open_elements),
            open_members: emptied(self.open_members),
            spellings: self.spellings.map(emptied),
            ..Document::default()
        }
    }

    fn number(&mut self, number: Number) -> Item<'a> {
        self.numbers += 1;
        Item::Number(number, self.numbers - 1)
    }

    fn read_from<R: serde_json::de::Read<'a>>(
        &mut self,
        mut source: serde_json::Deserializer<R>,
    ) -> Result<Item<'a>, serde_json::Error> {
        let root = Reading(self).deserialize(&mut source)?;
        source.end()?;
        Ok(root)
    }

    /// Ends an object whose members begin at this place.
    fn close_members(&mut self, first: usize) -> Item<'a> {
        // Most names differ in their first bytes, and a loop finds that sooner than `memcmp` is called.
        self.open_members[first..].sort_by(|(a, _), (b, _)| a.bytes().cmp(b.bytes()));
        let start = self.members.len();
        for member in self.open_members.drain(first..) {
            match self.members[start..].last_mut() {
                Some(last) if is_same(&last.0, &member.0) => *last = member,
                _ => self.members.push(member),
            }
        }
        Item::Object(start..self.members.len())
    }
}

/// Whether two names are equal. Those of 4 to 16 bytes are compared by their ends, without a call.
#[inline]
fn is_same(a: &str, b: &str) -> bool {
    fn ends<const N: usize>(a: &[u8], b: &[u8]) -> bool {
        a.first_chunk::<N>() == b.first_chunk() && a.last_chunk::<N>() == b.last_chunk()
    }
    match a.len() {
        len if len != b.len() => false,
        4..8 => ends::<4>(a.as_bytes(), b.as_bytes()),
        8..=16 => ends::<8>(a.as_bytes(), b.as_bytes()),
        _ => a == b,
    }
}

/// Reads one value into a document.
struct Reading<'d, 'a>(&'d mut Document<'a>);

impl<'de> DeserializeSeed<'de> for Reading<'_, 'de> {
    type Value = Item<'de>;

    fn deserialize<D: Deserializer<'de>>(self, source: D) -> Result<Item<'de>, D::Error> {
        source.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Reading<'_, 'de> {
    type Value = Item<'de>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any valid JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<Item<'de>, E> {
        Ok(Item::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Item<'de>, E> {
        Ok(Item::Bool(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Item<'de>, E> {
        Ok(self.0.number(value.into()))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Item<'de>, E> {
        Ok(self.0.number(value.into()))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Item<'de>, E> {
        Ok(Number::from_f64(value).map_or(Item::Null, |number| self.0.number(number)))
    }

    fn visit_borrowed_str<E: Error>(self, value: &'de str) -> Result<Item<'de>, E> {
        Ok(Item::Text(Cow::Borrowed(value)))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Item<'de>, E> {
        Ok(Item::Text(Cow::Owned(value.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Item<'de>, A::Error> {
        let Self(document) = self;
        let first = document.open_elements.len();
        while let Some(element) = array.next_element_seed(Reading(document))? {
            document.open_elements.push(element);
        }
        let start = document.elements.len();
        document.elements.extend(document.open_elements.drain(first..));
        Ok(Item::Array(start..document.elements.len()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Item<'de>, A::Error> {
        let Self(document) = self;
        let first = document.open_members.len();
        while let Some(Name(name)) = object.next_key()? {
            let value = object.next_value_seed(Reading(document))?;
            document.open_members.push((name, value));
        }
        Ok(document.close_members(first))
    }
}

/// The name of a member. It is borrowed unless it has escapes.
#[derive(serde::Deserialize)]
#[serde(transparent)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'a> Node<'a> {
    /// The member of an object.
    #[must_use]
    pub fn get(self, name: &str) -> Option<Self> {
        Members::of(self)?.find(name)
    }

    /// The text, if it is one.
    #[must_use]
    pub fn text(self) -> Option<&'a str> {
        if let Item::Text(text) = self.item { Some(text) } else { None }
    }

    /// The number as it stands in the text, if it is one of an [exact](Document::exact) document.
    #[must_use]
    pub fn spelling(self) -> Option<&'a [u8]> {
        let Item::Number(_, ordinal) = self.item else { return None };
        self.document.spellings.as_ref()?.get(*ordinal as usize).copied()
    }

    /// The value, if events can be counted by it.
    #[must_use]
    pub fn plain(self) -> Option<Plain<'a>> {
        match self.item {
            Item::Text(text) => Some(Plain::Text(text)),
            Item::Number(number, _) => Some(Plain::Number(number)),
            Item::Bool(bool) => Some(Plain::Bool(*bool)),
            Item::Null | Item::Array(_) | Item::Object(_) => None,
        }
    }

    /// Whether it is `null`.
    #[must_use]
    pub fn is_null(self) -> bool {
        matches!(self.item, Item::Null)
    }

    /// Whether it is an object.
    #[must_use]
    pub fn is_object(self) -> bool {
        matches!(self.item, Item::Object(_))
    }

    /// The names and values of an object's members; none of any other value.
    pub fn members(self) -> impl Iterator<Item = (&'a str, Self)> {
        let range = if let Item::Object(range) = self.item { range.clone() } else { 0..0 };
        self.document.members[range]
            .iter()
            .map(move |(name, item)| (&**name, Self { item, ..self }))
    }

    /// The same as a value that owns everything.
    #[must_use]
    pub fn value(self) -> Value {
        let value_of = |item| Self { item, ..self }.value();
        match self.item {
            Item::Null => Value::Null,
            Item::Bool(value) => Value::Bool(*value),
            Item::Number(number, _) => Value::Number(number.clone()),
            Item::Text(text) => Value::String(text.clone().into_owned()),
            Item::Array(range) => {
                self.document.elements[range.clone()].iter().map(value_of).collect()
            }
            Item::Object(range) => {
                let members = self.document.members[range.clone()].iter();
                members.map(|(name, item)| (name.to_string(), value_of(item))).collect()
            }
        }
    }

    /// Appends the value as `serde_json::Value` writes it, so that equal documents have equal
    /// bytes. An [exact](Document::exact) document writes numbers as they are spelled.
    pub fn write(self, out: &mut Vec<u8>) {
        self.write_without(&[], out);
    }

    /// Like [`Node::write`], with nothing in the place of some values of the same document.
    pub fn write_without(self, omitted: &[Self], out: &mut Vec<u8>) {
        if omitted.iter().any(|other| std::ptr::eq(other.item, self.item)) {
            return;
        }
        match self.item {
            Item::Null => out.extend_from_slice(b"null"),
            Item::Bool(value) => out.extend_from_slice(if *value { b"true" } else { b"false" }),
            Item::Number(number, _) => match self.spelling() {
                Some(spelling) => out.extend_from_slice(spelling),
                None => write_escaped(number, out),
            },
            Item::Text(text) => write_text(text, out),
            Item::Array(range) => {
                out.push(b'[');
                for (at, item) in self.document.elements[range.clone()].iter().enumerate() {
                    if at > 0 {
                        out.push(b',');
                    }
                    Self { item, ..self }.write_without(omitted, out);
                }
                out.push(b']');
            }
            Item::Object(range) => {
                out.push(b'{');
                for (at, (name, item)) in self.document.members[range.clone()].iter().enumerate() {
                    if at > 0 {
                        out.push(b',');
                    }
                    write_text(name, out);
                    out.push(b':');
                    Self { item, ..self }.write_without(omitted, out);
                }
                out.push(b'}');
            }
        }
    }
}

/// A borrowed text has no escapes, so it needs none.
#[expect(clippy::ptr_arg, reason = "whether it is borrowed decides")]
fn write_text(text: &Cow<'_, str>, out: &mut Vec<u8>) {
    match text {
        Cow::Borrowed(text) => {
            out.push(b'"');
            out.extend_from_slice(text.as_bytes());
            out.push(b'"');
        }
        Cow::Owned(text) => write_escaped(text, out),
    }
}

fn write_escaped(value: &impl serde::Serialize, out: &mut Vec<u8>) {
    serde_json::to_writer(out, value).expect("a vector takes all bytes");
}

/// Validation of [`Document`]s by the `jsonschema` crate.
pub(crate) struct Documents;

impl Json for Documents {
    type Node<'a> = Node<'a>;
    type PreparedKey = String;
    type StringBuffer = ();

    /// The same as for `serde_json::Value`. It also decides which of several errors is reported
    /// first.
    const KEYS_PER_LOOKUP: usize = 2;

    fn prepare_key(key: &str) -> String {
        key.to_owned()
    }

    fn with_string_node<T>((): &mut (), text: &str, call: impl FnOnce(Node<'_>) -> T) -> T {
        let document = Document { root: Item::Text(Cow::Borrowed(text)), ..Document::default() };
        call(Node { document: &document, item: &document.root })
    }
}

impl<'a> JsonNode<'a, Documents> for Node<'a> {
    type Object = Members<'a>;
    type Array = Elements<'a>;
    type Number = &'a Number;

    fn as_object(&self) -> Option<Members<'a>> {
        Members::of(*self)
    }

    fn as_array(&self) -> Option<Elements<'a>> {
        let Item::Array(range) = self.item else { return None };
        let elements = self.document.elements[range.clone()].iter();
        Some(Elements { document: self.document, elements })
    }

    fn as_string(&self) -> Option<Cow<'a, str>> {
        self.text().map(Cow::Borrowed)
    }

    fn as_number(&self) -> Option<&'a Number> {
        if let Item::Number(number, _) = self.item { Some(number) } else { None }
    }

    fn as_boolean(&self) -> Option<bool> {
        if let Item::Bool(value) = self.item { Some(*value) } else { None }
    }

    fn is_null(&self) -> bool {
        matches!(self.item, Item::Null)
    }

    fn json_type(&self) -> JsonType {
        match self.item {
            Item::Null => JsonType::Null,
            Item::Bool(_) => JsonType::Boolean,
            Item::Number(..) => JsonType::Number,
            Item::Text(_) => JsonType::String,
            Item::Array(_) => JsonType::Array,
            Item::Object(_) => JsonType::Object,
        }
    }

    fn to_value(&self) -> Cow<'a, Value> {
        Cow::Owned(self.value())
    }

    fn identity(&self) -> Option<NodeIdentity> {
        Some(NodeIdentity::new(std::ptr::from_ref(self.item).addr()))
    }
}

/// The members of an object.
#[derive(Clone)]
pub(crate) struct Members<'a> {
    document: &'a Document<'a>,
    members: std::slice::Iter<'a, Member<'a>>,
}

impl<'a> Members<'a> {
    fn of(Node { document, item }: Node<'a>) -> Option<Self> {
        let Item::Object(range) = item else { return None };
        Some(Self { document, members: document.members[range.clone()].iter() })
    }

    /// Objects of events have few members: looking at each one costs less than a search.
    fn find(&self, name: &str) -> Option<Node<'a>> {
        let mut members = self.members.clone();
        let (_, item) = members.find(|(other, _)| is_same(other, name))?;
        Some(Node { document: self.document, item })
    }
}

impl<'a> Iterator for Members<'a> {
    type Item = (&'a str, Node<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        let (name, item) = self.members.next()?;
        Some((name, Node { document: self.document, item }))
    }
}

impl<'a> Object<'a, Documents> for Members<'a> {
    type Node = Node<'a>;
    type MemberName = &'a str;
    type MembersIter = Self;

    fn len(&self) -> usize {
        self.members.len()
    }

    fn get(&self, name: &String) -> Option<Node<'a>> {
        self.find(name)
    }

    fn members(&self) -> Self {
        self.clone()
    }
}

/// The elements of an array.
#[derive(Clone)]
pub(crate) struct Elements<'a> {
    document: &'a Document<'a>,
    elements: std::slice::Iter<'a, Item<'a>>,
}

impl<'a> Iterator for Elements<'a> {
    type Item = Node<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(Node { document: self.document, item: self.elements.next()? })
    }
}

impl<'a> Array<'a, Documents> for Elements<'a> {
    type Node = Node<'a>;
    type ElementsIter = Self;

    fn len(&self) -> usize {
        self.elements.len()
    }

    fn elements(&self) -> Self {
        self.clone()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Texts of JSON: with escapes, spaces, and members that occur twice.
    fn texts() -> impl Strategy<Value = String> {
        let text = prop_oneof!["[a-c]{0,2}", r#"\\[nt"\\/]"#, r"\\u00[46][1-9]", "[ñ€𝄞]"];
        let text = text.prop_map(|text| format!("\"{text}\""));
        let number = prop_oneof![
            any::<i64>().prop_map(|number| number.to_string()),
            any::<u64>().prop_map(|number| number.to_string()),
            any::<f64>()
                .prop_filter("JSON has no others", |x| x.is_finite())
                .prop_map(|x| x.to_string()),
            "-?[1-9]{1,3}(\\.[0-9]{1,3})?([eE][+-]?[1-9])?",
        ];
        let words = prop::sample::select(vec!["null", "true", "false"]).prop_map(str::to_owned);
        let leaf = prop_oneof![words, number, text.clone()];
        leaf.prop_recursive(4, 40, 6, move |inner| {
            let member = (text.clone(), inner.clone());
            prop_oneof![
                prop::collection::vec(inner, 0..6).prop_map(|all| format!("[{}]", all.join(" , "))),
                prop::collection::vec(member, 0..6).prop_map(|all| {
                    let members = all.iter().map(|(name, value)| format!("{name} :{value}"));
                    format!("{{{}}}", members.collect::<Vec<_>>().join(","))
                }),
            ]
        })
    }

    #[test]
    fn names_that_differ_in_any_byte_are_not_the_same() {
        for (len, at) in (1..20).flat_map(|len| (0..len).map(move |at| (len, at))) {
            let (name, mut other) = ("a".repeat(len), "a".repeat(len));
            assert!(is_same(&name, &other) && !is_same(&name, &other[1..]));
            other.replace_range(at..=at, "b");
            assert!(!is_same(&name, &other), "{other}");
        }
    }

    proptest! {
        #[test]
        fn documents_say_the_same_as_values(texts in prop::collection::vec(texts(), 1..4)) {
            let mut document = Document::default();
            for text in &texts {
                let value: Value = serde_json::from_str(text).unwrap();
                let node = document.read(text.as_bytes()).unwrap();
                prop_assert_eq!(&node.value(), &value);
                let mut written = Vec::new();
                node.write(&mut written);
                prop_assert_eq!(String::from_utf8(written).unwrap(), value.to_string());
            }
        }

        #[test]
        fn an_exact_document_has_each_number_at_its_place(text in texts()) {
            let mut written = Vec::new();
            Document::exact().read(text.as_bytes()).unwrap().write(&mut written);
            let value = |text: &[u8]| serde_json::from_slice::<Value>(text).unwrap();
            prop_assert_eq!(value(&written), value(text.as_bytes()));
        }

        #[test]
        fn what_is_not_json_is_refused_for_the_same_reason(text in texts(), at: prop::sample::Index, byte: u8) {
            let mut text = text.into_bytes();
            let at = at.index(text.len());
            text[at] = byte;
            let value: Result<Value, _> = serde_json::from_slice(&text);
            let mut document = Document::default();
            let read = document.read(&text).map(Node::value);
            prop_assert_eq!(read.map_err(|e| e.to_string()), value.map_err(|e| e.to_string()));
        }
    }
}

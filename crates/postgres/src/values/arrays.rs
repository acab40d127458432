//! The binary form of arrays: dimensions, whether there are nulls, the items' oid, each dimension's length and first
//! place, and the items behind their lengths.

use cortado_engine::zoned::TimeZone;
use cortado_engine::{ResultValue, array, postgres};

use super::Codec;

impl Codec {
    pub(super) fn write_array(self, text: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let items = array::split(text)?;
        let (oid, has_nulls) = (postgres::oid_of(self.ty), items.contains(&None).into());
        let head = [u32::from(!items.is_empty()), has_nulls, oid, items.len() as u32, 1];
        let head = if items.is_empty() { &head[..3] } else { &head[..] };
        out.extend(head.iter().flat_map(|word| word.to_be_bytes()));
        for item in &items {
            self.write_field(item.as_deref().map(ResultValue::Spelled), &TimeZone::UTC, out)
                .ok()?;
        }
        Some(())
    }

    pub(super) fn read_array(self, mut bytes: &[u8]) -> Option<String> {
        let word =
            |bytes: &mut &[u8]| bytes.split_off(..4)?.try_into().ok().map(i32::from_be_bytes);
        let [dimensions, _, oid] = [(); 3].map(|()| word(&mut bytes));
        postgres::find(oid? as u32).filter(|(row, _)| row.ty == self.ty)?;
        let count = match dimensions? {
            0 => 0,
            1 => word(&mut bytes).filter(|_| word(&mut bytes) == Some(1))?,
            _ => return None,
        };
        let mut text = Vec::new();
        let items = (0..count).map(|_| match word(&mut bytes)? {
            -1 => Some(None),
            length => self
                .read(bytes.split_off(..length.try_into().ok()?)?)
                .ok()
                .map(|text| Some(text.as_bytes().to_vec())),
        });
        array::join(items.collect::<Option<Vec<_>>>()?, &mut text);
        String::from_utf8(text).ok().filter(|_| bytes.is_empty())
    }
}

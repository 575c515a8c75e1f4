//! The serializer. It writes postcard, and puts a length before each struct and each variant's
//! content.

use std::convert::Infallible;

use postcard::ser_flavors::Flavor;
use serde::ser::{self, Error as _, Impossible, Serialize, Serializer};

type Error = postcard::SerializerError<Infallible, Infallible>;
type Written = Result<(), Error>;

/// The initial size of the buffer in bytes. Most messages fit, so it rarely grows.
const FIRST_CAPACITY: usize = 256;

pub(super) struct Writer {
    bytes: Vec<u8>,
}

impl Writer {
    pub(super) fn after(prefix: &[u8]) -> Self {
        let mut bytes = Vec::with_capacity(FIRST_CAPACITY);
        bytes.extend_from_slice(prefix);
        Self { bytes }
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    fn number<T: Serialize>(&mut self, number: T) -> Written {
        postcard::serialize_with_flavor(&number, Append(&mut self.bytes))
    }

    fn begin_block(&mut self) -> Block<'_> {
        let start = self.bytes.len();
        // Most lengths take one byte.
        self.bytes.push(0);
        Block { writer: self, start }
    }

    fn begin_variant(&mut self, number: u32) -> Result<Block<'_>, Error> {
        self.number(number)?;
        Ok(self.begin_block())
    }
}

/// Lets postcard append a number byte by byte, which is much faster than a call of musl's `memcpy`.
struct Append<'a>(&'a mut Vec<u8>);

impl Flavor for Append<'_> {
    type Output = ();
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.0.push(byte);
        Ok(())
    }

    fn finalize(self) -> Result<(), Infallible> {
        Ok(())
    }
}

/// A struct or the content of a variant, while it is being written.
pub(super) struct Block<'a> {
    writer: &'a mut Writer,
    /// The offset of the byte that is reserved for the block's length.
    start: usize,
}

impl Block<'_> {
    #[expect(clippy::unnecessary_wraps, reason = "it is the last step of serde's methods")]
    fn close(self) -> Written {
        let bytes = &mut self.writer.bytes;
        #[cfg(debug_assertions)]
        bytes.extend_from_slice(super::later_release::extra_field());
        match bytes.len() - self.start - 1 {
            length @ ..0x80 => bytes[self.start] = length as u8,
            length => {
                let mut buffer = [0; 10];
                let length = postcard::to_slice(&length, &mut buffer).expect("any length fits");
                // Two copies are much faster than one move, which musl does backwards, byte by byte.
                let content = bytes.split_off(self.start + 1);
                bytes.pop();
                bytes.extend_from_slice(length);
                bytes.extend_from_slice(&content);
            }
        }
        Ok(())
    }
}

macro_rules! numbers {
    ($($method:ident $type:ty,)*) => {
        $(fn $method(self, number: $type) -> Written {
            self.number(number)
        })*
    };
}

impl<'a> Serializer for &'a mut Writer {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeStruct = Block<'a>;
    type SerializeTupleVariant = Block<'a>;
    type SerializeStructVariant = Block<'a>;
    type SerializeMap = Impossible<(), Error>;

    numbers! {
        serialize_bool bool, serialize_char char, serialize_f32 f32, serialize_f64 f64,
        serialize_i8 i8, serialize_i16 i16, serialize_i32 i32, serialize_i64 i64, serialize_i128 i128,
        serialize_u8 u8, serialize_u16 u16, serialize_u32 u32, serialize_u64 u64, serialize_u128 u128,
    }

    fn serialize_str(self, text: &str) -> Written {
        self.serialize_bytes(text.as_bytes())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Written {
        self.number(bytes.len())?;
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn serialize_none(self) -> Written {
        self.number(false)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Written {
        self.number(true)?;
        value.serialize(self)
    }

    fn serialize_unit(self) -> Written {
        Ok(())
    }

    fn serialize_unit_struct(self, _: &str) -> Written {
        Ok(())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Written {
        value.serialize(self)
    }

    fn serialize_seq(self, count: Option<usize>) -> Result<Self, Error> {
        self.number(count.ok_or(Error::SeqLengthUnknown)?)?;
        Ok(self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Block<'a>, Error> {
        Ok(self.begin_block())
    }

    fn serialize_unit_variant(self, _: &str, number: u32, _: &str) -> Written {
        self.begin_variant(number)?.close()
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        number: u32,
        _: &str,
        value: &T,
    ) -> Written {
        let block = self.begin_variant(number)?;
        value.serialize(&mut *block.writer)?;
        block.close()
    }

    fn serialize_tuple_variant(
        self,
        _: &str,
        number: u32,
        _: &str,
        _: usize,
    ) -> Result<Block<'a>, Error> {
        self.begin_variant(number)
    }

    fn serialize_struct_variant(
        self,
        _: &str,
        number: u32,
        _: &str,
        _: usize,
    ) -> Result<Block<'a>, Error> {
        self.begin_variant(number)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self::SerializeMap, Error> {
        Err(Error::custom("maps are not supported"))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the traits whose elements simply follow each other.
macro_rules! elements {
    ($($name:ident $method:ident,)*) => {
        $(impl ser::$name for &mut Writer {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Written {
                value.serialize(&mut **self)
            }

            fn end(self) -> Written {
                Ok(())
            }
        })*
    };
}

elements! {
    SerializeSeq serialize_element,
    SerializeTuple serialize_element,
    SerializeTupleStruct serialize_field,
}

/// Implements the traits whose fields have names. The names are not written.
macro_rules! named_fields {
    ($($name:ident,)*) => {
        $(impl ser::$name for Block<'_> {
            type Ok = ();
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, _: &str, value: &T) -> Written {
                value.serialize(&mut *self.writer)
            }

            // A reader would take the next field for the one that was left out.
            fn skip_field(&mut self, _: &str) -> Written {
                Err(Error::custom("fields can't be skipped"))
            }

            fn end(self) -> Written {
                self.close()
            }
        })*
    };
}

named_fields! { SerializeStruct, SerializeStructVariant, }

impl ser::SerializeTupleVariant for Block<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Written {
        value.serialize(&mut *self.writer)
    }

    fn end(self) -> Written {
        self.close()
    }
}

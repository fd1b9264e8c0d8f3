//! `table!`, which declares the keys of a table.

/// Describes a table: its meaning, its header, and one row for each key.
///
/// With `=> Name {}` after the header, it also declares the spec of the table, and its reader:
///
/// ```text
/// /// Sends the request through this proxy.
/// proxy -> Option<String>: URL, since = 7, example = "http://proxy:3128";
/// ```
///
/// A row with a type becomes a field. `since` is the first format that has the key. The braces hold
/// the fields that follow from several keys, each with the function that reads it.
///
/// With `=> Type = function`, that function reads the whole table.
macro_rules! table {
    ($(#[doc = $about:literal])* $name:ident = $header:literal $(, one_of = $one_of:expr)?;
     $($(#[doc = $doc:literal])* $key:ident: $value:expr $(, $option:ident = $content:expr)*;)*) => {
        $crate::schema::table!(@table $name $header [$($one_of)?] [$($about)*]
            $({ $key [$($doc)*] $value, |key| { $(key.$option = $content;)* } })*);
    };
    ($(#[doc = $about:literal])* $name:ident = $header:literal $(, one_of = $one_of:expr)? => $type:ident = $read:expr;
     $($(#[doc = $doc:literal])* $key:ident: $value:expr $(, $option:ident = $content:expr)*;)*) => {
        $crate::schema::table!(@table $name $header [$($one_of)?] [$($about)*]
            $({ $key [$($doc)*] $value, |key| { $($crate::schema::table!(@set key $option $content);)* } })*);

        impl $crate::spec::field::FromTable for $type {
            fn from_table(table: &mut $crate::parse::reader::Reader<'_, '_>) -> Option<Self> {
                $($($crate::schema::table!(@gate table $key $option $content);)*)*
                table.with($read)
            }
        }
    };
    ($(#[doc = $about:literal])* $name:ident = $header:literal $(, one_of = $one_of:expr)?
     => $spec:ident { $($(#[doc = $meaning:literal])* $field:ident: $field_type:ty = $read:expr,)* };
     $($(#[doc = $doc:literal])* $key:ident $(-> $type:ty)?: $value:expr $(, $option:ident = $content:expr)*;)*) => {
        $crate::schema::table!(@table $name $header [$($one_of)?] [$($about)*]
            $({ $key [$($doc)*] $value, |key| { $($crate::schema::table!(@set key $option $content);)* } })*);

        #[derive(Debug, Clone, PartialEq, Eq)]
        #[allow(unreachable_pub, reason = "the spec of a test stays in this crate")]
        pub struct $spec {
            $($(pub $key: $type,)?)*
            $($(#[doc = $meaning])* pub $field: $field_type,)*
        }

        impl $crate::spec::field::FromTable for $spec {
            #[allow(unused_variables, reason = "a spec may have no field yet")]
            fn from_table(table: &mut $crate::parse::reader::Reader<'_, '_>) -> Option<Self> {
                $($($crate::schema::table!(@gate table $key $option $content);)*)*
                // All fields are read before one may be missing, so that all problems are reported.
                $($(let $key = <$type as $crate::spec::field::Field>::read(table, stringify!($key));)?)*
                let ($($field,)*) = ($(table.with::<$field_type>($read),)*);
                Some(Self { $($($key: std::convert::identity::<$type>($key?),)?)* $($field: $field?,)* })
            }
        }
    };
    (@table $name:ident $header:literal [$($one_of:expr)?] [$($about:literal)*]
     $({ $key:ident [$($doc:literal)*] $value:expr, |$row:ident| $options:block })*) => {
        pub(crate) const $name: $crate::schema::Table = $crate::schema::Table {
            header: $header,
            doc: concat!($($about, "\n"),*),
            one_of: $crate::schema::table!(@or_none $($one_of)?),
            keys: &[$(const {
                let mut $row = $crate::schema::Key::EMPTY;
                $row.name = stringify!($key);
                $row.value = const { $value };
                $row.doc = concat!($($doc, "\n"),*);
                $options
                $row
            }),*],
        };
    };
    (@set $row:ident since $format:expr) => {};
    (@set $row:ident $option:ident $content:expr) => { $row.$option = $content };
    (@gate $table:ident $key:ident since $format:expr) => {
        if $table.has(stringify!($key)) {
            $table.needs_format($format, stringify!($key));
        }
    };
    (@gate $table:ident $key:ident $option:ident $content:expr) => {};
    (@or_none) => { &[] };
    (@or_none $one_of:expr) => { $one_of };
}
pub(crate) use table;

//! A section whose type is erased.
//!
//! Generic code is compiled again for every block of every role. So only this trait is generic, and it uses one
//! deserializer and one serializer: serde generates a visitor for each pair of a struct and a deserializer.

use figment::Error;
use figment::value::Value;
use larch_types::{InvalidSetting, NamedFile, Section};
use serde_json::Value as Json;

pub(crate) trait AnySection {
    /// Replaces the settings. After an error, they are unchanged.
    fn set(&mut self, value: &Value) -> Result<(), Box<Error>>;

    fn to_json(&self) -> Json;

    fn invalid_setting(&self) -> Option<InvalidSetting>;

    fn named_files(&self) -> Vec<NamedFile>;
}

impl<S: Section> AnySection for S {
    fn set(&mut self, value: &Value) -> Result<(), Box<Error>> {
        // `Figment::extract` would compile six visitors for each struct, for its special types.
        *self = value.deserialize()?;
        Ok(())
    }

    fn to_json(&self) -> Json {
        // Sections have text keys, so this cannot fail.
        serde_json::to_value(self).unwrap_or_default()
    }

    fn invalid_setting(&self) -> Option<InvalidSetting> {
        self.check().err()
    }

    fn named_files(&self) -> Vec<NamedFile> {
        self.files()
    }
}

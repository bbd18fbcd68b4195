//! Lets each role declare and read its blocks of the configuration file.

use larch_config::{Reader, Schema};
use larch_types::Section;
use serde::{Deserialize, Serialize};

/// Either collects the names of blocks or reads them. A role uses the same function for both, so it cannot
/// read a block that it has not declared.
pub struct Blocks<'a, 's>(Mode<'a, 's>);

enum Mode<'a, 's> {
    Declare(&'a mut Schema),
    Read(&'a mut Reader<'s>),
    /// For roles that do not run in this process: their settings may be invalid.
    ReadUnchecked(&'a mut Reader<'s>),
}

impl<'a, 's> Blocks<'a, 's> {
    pub fn declaring(schema: &'a mut Schema) -> Self {
        Self(Mode::Declare(schema))
    }

    pub fn reading(reader: &'a mut Reader<'s>) -> Self {
        Self(Mode::Read(reader))
    }

    pub fn reading_unchecked(reader: &'a mut Reader<'s>) -> Self {
        Self(Mode::ReadUnchecked(reader))
    }

    /// Returns the block with this name, or its defaults while names are collected. The empty name means the
    /// top level of the file.
    pub fn section<S: Section>(&mut self, name: &str) -> S {
        match &mut self.0 {
            Mode::Declare(schema) => {
                schema.block::<S>(name);
                S::default()
            }
            Mode::Read(reader) => reader.section(name),
            Mode::ReadUnchecked(reader) => reader.unchecked_section(name),
        }
    }

    /// Requests a block that has no effective setting.
    pub fn only_ignored_keys(&mut self, name: &str) {
        self.section::<NoSettings>(name);
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct NoSettings {}

impl Section for NoSettings {}

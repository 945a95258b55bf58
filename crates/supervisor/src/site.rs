//! Names an instruction independently of the address at which a process has loaded it.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::RunHash;

/// An instruction of a program or library, written as `mongod+0x1f40#5be1c2a07d3e9f48`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CodeSite {
    /// Without its folder, which differs between machines.
    pub(crate) file_name: String,
    /// In the file.
    pub(crate) offset: u64,
    /// Of the offset and the code there. In another build, the offset may be in the middle of an instruction.
    pub(crate) checksum: RunHash,
}

impl fmt::Display for CodeSite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{:#x}#{}", self.file_name, self.offset, self.checksum)
    }
}

impl FromStr for CodeSite {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (file_name, numbers) = text.rsplit_once("+0x")?;
            let (offset, checksum) = numbers.split_once('#')?;
            let offset = u64::from_str_radix(offset, 16).ok()?;
            let checksum = RunHash(u64::from_str_radix(checksum, 16).ok()?);
            Some(Self { file_name: file_name.into(), offset, checksum })
        };
        parse().ok_or_else(|| format!("{text:?} does not have the form FILE+0xOFFSET#CHECKSUM"))
    }
}

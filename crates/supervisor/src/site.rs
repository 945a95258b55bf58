//! Names an instruction independently of the address at which a process has loaded it.

use std::fmt;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::str::FromStr;

use nix::unistd::Pid;
use rashomon_control::RunHash;
use rashomon_tracee::CodeMapping;
use serde::{Deserialize, Serialize};

/// The code that the checksum of a site covers.
const CHECKED_BYTES: usize = 256;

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

impl CodeSite {
    /// The site at an offset in the file of a mapping.
    pub(crate) fn in_file(mapping: &CodeMapping, file: &File, offset: u64) -> Option<Self> {
        let mut code = [0; CHECKED_BYTES];
        let len = file.read_at(&mut code, offset).ok()?;
        let file_name = mapping.file_name();
        Some(Self { file_name, offset, checksum: RunHash(offset).with(&code[..len]) })
    }

    /// `None` if the code at this address is not from a file.
    pub(crate) fn at_address(id: Pid, address: u64) -> Option<Self> {
        let mapping = CodeMapping::all_of(id).into_iter().find(|mapping| mapping.addresses.contains(&address))?;
        Self::in_file(&mapping, &mapping.open(id)?, mapping.offset_of(address))
    }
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

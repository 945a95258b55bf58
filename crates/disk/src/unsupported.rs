//! The features of ext4 and XFS that the disk lacks. The kernel may reject them without asking the disk, so tracers look for the calls.

/// The requests from `linux/fs.h`. `FICLONE` is not listed, because ext4 lacks it, too.
pub const UNSUPPORTED_IOCTLS: [(u32, &str); 6] = [
    (0x8008_6601, "ioctl(FS_IOC_GETFLAGS)"),
    (0x4008_6602, "ioctl(FS_IOC_SETFLAGS)"),
    (0x8008_7601, "ioctl(FS_IOC_GETVERSION)"),
    (0xc020_660b, "ioctl(FS_IOC_FIEMAP)"),
    (0x801c_581f, "ioctl(FS_IOC_FSGETXATTR)"),
    (0x401c_5820, "ioctl(FS_IOC_FSSETXATTR)"),
];

/// The name of the call, if the disk lacks this request.
#[must_use]
pub fn unsupported_ioctl(request: u32) -> Option<&'static str> {
    UNSUPPORTED_IOCTLS.iter().find(|(number, _)| *number == request).map(|(_, name)| *name)
}

/// The name of the feature, if the disk can't read or write the extended attribute with this name.
#[must_use]
pub fn unsupported_attribute(name: &[u8]) -> Option<&'static str> {
    name.starts_with(b"system.posix_acl_").then_some("xattr(POSIX ACL)")
}

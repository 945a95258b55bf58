//! The features of ext4 and XFS that the disk lacks. The kernel may reject them without asking the disk, so tracers look for the calls.

/// The requests from `linux/fs.h`. `FICLONE` is not listed, because ext4 lacks it, too.
pub const UNSUPPORTED_IOCTLS: [(u32, &str); 9] = [
    (0x8008_6601, "ioctl(FS_IOC_GETFLAGS)"),
    (0x4008_6602, "ioctl(FS_IOC_SETFLAGS)"),
    (0x8008_7601, "ioctl(FS_IOC_GETVERSION)"),
    (0xc020_660b, "ioctl(FS_IOC_FIEMAP)"),
    (0x801c_581f, "ioctl(FS_IOC_FSGETXATTR)"),
    (0x401c_5820, "ioctl(FS_IOC_FSSETXATTR)"),
    (0x8100_9431, "ioctl(FS_IOC_GETFSLABEL)"),
    (0x8011_1500, "ioctl(FS_IOC_GETFSUUID)"),
    (0xc0c0_583b, "ioctl(FS_IOC_GETFSMAP)"),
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

/// The name of the feature, if the disk lacks one of these flags of `preadv2` and `pwritev2`.
#[must_use]
pub fn unsupported_transfer(flags: i32) -> Option<&'static str> {
    (flags & nix::libc::RWF_NOWAIT != 0).then_some("preadv2 or pwritev2(RWF_NOWAIT)")
}

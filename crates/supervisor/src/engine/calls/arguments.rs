//! Converts the registers of a system call to the typed parameters of its handler.

use nix::unistd::Pid;

use super::{Call, Handled, Ptr, Supervisor};

/// The type of a parameter.
trait Argument {
    fn from_register(value: u64) -> Self;
}

impl Argument for u64 {
    fn from_register(value: u64) -> Self {
        value
    }
}

impl Argument for usize {
    fn from_register(value: u64) -> Self {
        value as Self
    }
}

/// The upper half of the register may be anything.
impl Argument for u32 {
    fn from_register(value: u64) -> Self {
        value as Self
    }
}

impl Argument for i32 {
    fn from_register(value: u64) -> Self {
        value as Self
    }
}

impl Argument for Pid {
    fn from_register(value: u64) -> Self {
        Self::from_raw(i32::from_register(value))
    }
}

impl<T> Argument for Ptr<T> {
    fn from_register(value: u64) -> Self {
        Self::new(value)
    }
}

/// A method of the supervisor that takes a call and its first arguments, at most six.
pub(super) trait Handler<Arguments> {
    fn invoke(self, supervisor: &mut Supervisor, call: &mut Call) -> Handled;
}

macro_rules! implement_handler {
    ($($register:ident: $Type:ident),*) => {
        impl<Method, $($Type: Argument),*> Handler<($($Type,)*)> for Method
        where
            Method: FnOnce(&mut Supervisor, &mut Call, $($Type),*) -> Handled,
        {
            fn invoke(self, supervisor: &mut Supervisor, call: &mut Call) -> Handled {
                let [$($register,)* ..] = call.registers.arguments();
                self(supervisor, call, $($Type::from_register($register)),*)
            }
        }
    };
}

implement_handler!();
implement_handler!(a: A);
implement_handler!(a: A, b: B);
implement_handler!(a: A, b: B, c: C);
implement_handler!(a: A, b: B, c: C, d: D);
implement_handler!(a: A, b: B, c: C, d: D, e: E);
implement_handler!(a: A, b: B, c: C, d: D, e: E, f: F);

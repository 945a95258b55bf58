//! Keeps late replicas and followers from looking like lost data in the final reads.

mod catch_up;
mod comparison;
mod followers;

//! Calls to other roles as sites. The caller can be stopped just before its request, or just before it reads the reply.

use rashomon_control::{Breakpoint, HostId};
use rashomon_core::site_has;

use crate::SiteName;
use crate::engine::Supervisor;
use crate::engine::network::{CallProgress, SocketId};

impl Supervisor {
    /// Returns whether the host is paused instead of sending these bytes.
    pub(in crate::engine) fn stop_before_request(&mut self, host: HostId, socket: SocketId, bytes: &[u8]) -> bool {
        if !matches!(self.host(host).breakpoint, Some(Breakpoint::Call { is_after: false, .. })) {
            return false;
        }
        let Some(site) = self.network.calls.site_of_new_call(socket, bytes) else { return false };
        if !self.reach_call(host, &site, false) {
            return false;
        }
        let now = self.clock.now();
        self.visits.add(host, SiteName::Call(site.clone()), now);
        self.visits.add_stop(host, SiteName::Call(site), now);
        true
    }

    pub(in crate::engine) fn note_call(&mut self, progress: CallProgress) {
        let CallProgress { caller, site, is_reply, failure } = progress;
        if !self.has_sites(caller) {
            return;
        }
        let now = self.clock.now();
        let is_stopped = is_reply && self.reach_call(caller, &site, true);
        let name = SiteName::Call(site);
        if !is_reply {
            self.visits.add(caller, name.clone(), now);
        }
        if let Some(visit) = self.visits.last_visit(caller, name).filter(|_| is_stopped || failure.is_some()) {
            visit.stopped_at = Some(now);
            visit.failure = failure;
        }
    }

    /// Returns whether the host has stopped here.
    fn reach_call(&mut self, host: HostId, reached: &str, is_reply: bool) -> bool {
        let now = self.clock.now();
        let host = self.host_mut(host);
        let Some(Breakpoint::Call { site, skipped, is_after }) = &mut host.breakpoint else { return false };
        if *is_after != is_reply || !site_has(reached, site) {
            return false;
        }
        if *skipped > 0 {
            *skipped -= 1;
            return false;
        }
        host.breakpoint = None;
        host.pause(Some(reached.into()), now);
        true
    }
}

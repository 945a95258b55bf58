//! Leadership transfer (thesis 3.10).

use crate::{Body, Bug, Raft, Role};
use rashomon_core::{NodeId, Time};
use rashomon_server::{Rejection, RequestId, Response, StateMachine};

/// A leadership transfer in progress. It outlives the old leader's term, until the new leader is known.
pub(super) struct Transfer {
    id: RequestId,
    to: NodeId,
    /// When it fails.
    pub deadline: Time,
    /// Whether the chosen member was asked to start an election.
    is_sent: bool,
}

impl<M: StateMachine> Raft<M> {
    /// Starts a transfer at a client's request. The leader accepts no commands until the transfer has succeeded or
    /// failed.
    pub(super) fn transfer_leadership(&mut self, id: RequestId, to: NodeId) {
        if to == self.config.id {
            return self.outbox.reply(id, Response::Transferred);
        }
        if !self.configuration.is_voter(to) {
            let reason = format!("{to} is not a voter of the cluster");
            return self.outbox.reply(id, Response::Rejected(Rejection::TransferFailed { reason }));
        }
        self.requests.open(id);
        let deadline = self.now.plus_micros(self.config.timing.election_max_us);
        self.transfer = Some(Transfer { id, to, deadline, is_sent: false });
    }

    /// Asks the chosen member to start an election as soon as it holds the whole log.
    pub(super) fn advance_transfer(&mut self) {
        let keeps_lease = self.has(Bug::KeepLeaseInTransfer);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(transfer) = &mut self.transfer else { return };
        let to = transfer.to;
        let ready = leader.progress.get(&to).is_some_and(|progress| progress.matched == self.log.last_index());
        if ready && !transfer.is_sent {
            transfer.is_sent = true;
            // From now on members may vote although they just heard from this leader.
            leader.lease_given_up = !keeps_lease;
            self.send(to, Body::TimeoutNow);
        }
    }

    pub(super) fn check_transfer_deadline(&mut self) {
        if self.transfer.as_ref().is_some_and(|transfer| transfer.deadline <= self.now) {
            self.fail_transfer("no new leader was heard of in time");
        }
    }

    /// The new leader is known.
    pub(super) fn settle_transfer(&mut self, leader: NodeId) {
        match &self.transfer {
            Some(transfer) if transfer.to == leader => self.end_transfer(Response::Transferred),
            Some(_) => self.fail_transfer(&format!("{leader} was elected instead")),
            None => {}
        }
    }

    pub(super) fn fail_transfer(&mut self, reason: &str) {
        self.end_transfer(Response::Rejected(Rejection::TransferFailed { reason: reason.to_owned() }));
    }

    fn end_transfer(&mut self, response: Response<M::Output>) {
        if let Some(transfer) = self.transfer.take()
            && self.requests.close(transfer.id)
        {
            self.outbox.reply(transfer.id, response);
        }
    }
}

//! Tokens and revocations: an admin changes the list at any node, and all nodes have it.

use cortado_protocol::access::{Access, AccessRequest};
use cortado_protocol::client::ClientResponse;
use cortado_protocol::peer::Fact;

use super::Core;
use crate::clients::tokens;
use crate::cluster::metadata_quorum::Waiting;
use crate::effect::{Effect, StateFile};

impl Core {
    /// The list, for the shell's start.
    #[must_use]
    pub fn access(&self) -> &Access {
        &self.facts.access
    }

    /// Whether the list may lack valid tokens, because this node has lost its own. A member sends its list when a link begins.
    #[must_use]
    pub fn may_lack_tokens(&self) -> bool {
        !self.facts.vouches(self.facts.config.node) && !self.refill.has_heard_all()
    }

    /// An admin sends a request.
    pub(super) fn on_access_request(&mut self, ticket: u64, request: AccessRequest) {
        if let AccessRequest::List = request {
            let (response, tail) = tokens::list(&self.facts.access);
            return self.out.reply_with(ticket, response, tail);
        }
        match tokens::apply(&mut self.facts.access, request) {
            Ok(true) => self.access_changed(),
            Ok(false) => {}
            Err(refused) => return self.out.reply(ticket, ClientResponse::Error(refused)),
        }
        self.keep(Fact::Access(self.facts.access.clone()), vec![Waiting::Here(ticket)]);
    }

    /// A peer sends its list. It sends the list to its own peers itself. Returns whether all of it is taken.
    pub(super) fn on_access(&mut self, access: &Access) -> bool {
        if self.facts.access.join(access) {
            self.access_changed();
        }
        let is_whole = self.facts.access.covers(access);
        if !is_whole {
            tracing::error!(
                "a peer has more tokens or revocations than a node keeps: revoke unused tokens"
            );
        }
        is_whole
    }

    fn access_changed(&mut self) {
        self.state_files.save(StateFile::Access, None);
        self.out.effect(Effect::Access(self.facts.access.clone()));
    }
}

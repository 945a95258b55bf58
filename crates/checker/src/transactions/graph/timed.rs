//! The order of a register's values, as far as real time determines it.
//!
//! If transactions respect real time, so do the values of each register. A block has a value, the values that replaced
//! it one after the other (each written by a transaction that had read the previous value), and all transactions that
//! read or wrote one of them. No other value can come in between. So if one transaction of a block completed before one
//! of another block was invoked, the whole first block comes first. No longer reasoning is needed to order the blocks
//! of one register (see `check_register`, where the same holds).

use super::registers::Registers;
use super::{Edges, Kinds, Node};
use crate::budget::{Stopped, Watch};
use crate::transactions::facts::Facts;
use crate::transactions::history::{ElementId, KeyId, TransactionHistory, TransactionOutcome, TxnId};

/// Consecutive values of one register, with all transactions that wrote or read one of them.
struct Block {
    /// The transaction that wrote the first value.
    head: TxnId,
    members: Vec<TxnId>,
    /// The first completion of a member.
    completion: Option<(u64, TxnId)>,
    /// The last invocation of a member.
    started_at: (u64, TxnId),
}

impl Block {
    /// Whether this block must come before the other one.
    fn precedes(&self, other: &Self) -> bool {
        self.completion.is_some_and(|(completion, _)| completion < other.started_at.0)
    }
}

/// Determines which values are ordered by real time.
pub(crate) struct Timed<'a> {
    pub(in crate::transactions) history: &'a TransactionHistory,
    pub(in crate::transactions) facts: &'a Facts,
    pub(in crate::transactions) registers: &'a Registers,
}

impl Timed<'_> {
    /// Adds edges, direct or through points, from every member of a block to the first writer of every later block.
    pub(in crate::transactions) fn add(&self, edges: &mut Edges, watch: &mut Watch) -> Result<(), Stopped> {
        for key in self.registers.keys() {
            let mut blocks = self.blocks(key);
            watch.check_limits()?;
            if blocks.len() > 1 {
                blocks
                    .sort_by_key(|block| (block.completion.map_or(u64::MAX, |(completion, _)| completion), block.head));
                add_blocks(&blocks, edges, watch)?;
            }
        }
        Ok(())
    }

    /// Returns a transaction from the block of the older value and one from the block of the newer value, if the first
    /// one completed before the second one was invoked.
    pub(in crate::transactions) fn evidence(&self, older: ElementId, newer: ElementId) -> Option<(TxnId, TxnId)> {
        let key = self.history.elements[older.index()].key;
        let blocks = self.blocks(key);
        let for_value = |value: ElementId| {
            let writer = self.facts.effective_writer(value)?;
            blocks.iter().find(|block| block.members.contains(&writer))
        };
        let older = for_value(older)?;
        let newer = for_value(newer)?;
        older.precedes(newer).then_some((older.completion?.1, newer.started_at.1))
    }

    /// The blocks of a register. There are none if an update was lost, which is an anomaly of its own.
    fn blocks(&self, key: KeyId) -> Vec<Block> {
        let written = self.registers.written(key);
        let is_lost = |value: ElementId| self.registers.replaced(value).len() > 1;
        if self.registers.started_at(key).len() > 1 || written.iter().any(|(.., value)| is_lost(*value)) {
            return Vec::new();
        }
        let mut followers: Vec<ElementId> = self.registers.started_at(key).iter().map(|(.., new)| *new).collect();
        followers.extend(written.iter().filter_map(|(.., value)| Some(self.registers.replaced(*value).first()?.2)));
        followers.sort_unstable();
        let heads = written.iter().filter(|(.., value)| followers.binary_search(value).is_err());
        heads.map(|(_, head, value)| self.block(*head, *value)).collect()
    }

    fn block(&self, head: TxnId, first: ElementId) -> Block {
        let transaction = |id: TxnId| self.history.transaction(id);
        let mut block = Block { head, members: vec![head], completion: None, started_at: (0, head) };
        let mut value = first;
        loop {
            block.members.extend(self.registers.readers(value).iter().map(|(_, reader)| *reader));
            // The transaction that replaces the value has also read it, so it is already a member.
            let Some((.., next)) = self.registers.replaced(value).first() else { break };
            value = *next;
        }
        let committed = block.members.iter().filter(|id| transaction(**id).outcome == TransactionOutcome::Committed);
        block.completion = committed.map(|id| (transaction(*id).completed, *id)).min();
        let started_at = block.members.iter().map(|id| (transaction(*id).invoked, *id));
        block.started_at = started_at.max().unwrap_or(block.started_at);
        block
    }
}

/// The blocks must be sorted by the first completion of a member. Then the blocks that come before a given block are a
/// prefix of the list, except for the block itself. A chain of points represents the prefixes.
fn add_blocks(blocks: &[Block], edges: &mut Edges, watch: &mut Watch) -> Result<(), Stopped> {
    let mut points: Vec<Node> = Vec::with_capacity(blocks.len());
    for block in blocks.iter().take_while(|block| block.completion.is_some()) {
        let point = edges.point();
        if let Some(last) = points.last() {
            edges.add(*last, point, Kinds::TIMED);
        }
        for member in &block.members {
            watch.tick()?;
            edges.add(member.0, point, Kinds::TIMED);
        }
        points.push(point);
    }
    for (index, block) in blocks.iter().enumerate() {
        let before = blocks[..points.len()].partition_point(|other| other.precedes(block));
        let whole = before.min(index);
        if whole > 0 {
            edges.add(points[whole - 1], block.head.0, Kinds::TIMED);
        }
        // Blocks with a first completion after that of this block, but before its last invocation, need direct edges,
        // because the chain leads through this block's own point. A block has such edges to one other block only,
        // unless two blocks must each come before the other. Then one of them is enough.
        for other in blocks.iter().take(before).skip(index + 1) {
            watch.tick()?;
            for member in other.members.iter().filter(|member| **member != block.head) {
                edges.add(member.0, block.head.0, Kinds::TIMED);
            }
            if block.precedes(other) {
                break;
            }
        }
    }
    Ok(())
}

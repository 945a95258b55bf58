//! A history of transactions in packed form.

use std::hash::{BuildHasher, Hash, Hasher};

use hashbrown::HashTable;
use rashomon_history::{Key, Value};
use rustc_hash::{FxBuildHasher, FxHashMap, FxHasher};

/// One transaction, without its micro-operations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Transaction {
    /// The process that ran the transaction. Transactions of one process follow each other.
    pub process: u64,
    /// The outcome.
    pub outcome: TransactionOutcome,
    /// The time of the invocation. Any unit that grows works for times, for example positions in a log.
    pub invoked: u64,
    /// The time of the completion. It has no meaning if the outcome is unknown. A transaction that completes at the
    /// time at which another one is invoked is concurrent with it.
    pub completed: u64,
    /// The position in the recorded history. Reports use it to name the transaction.
    pub position: usize,
}

/// The outcome of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum TransactionOutcome {
    /// It took effect between its invocation and its completion, and the results of its reads are known.
    Committed,
    /// It certainly took no effect and never will.
    Aborted,
    /// The outcome is unknown: the transaction may have taken effect, may do so later, or never.
    Unknown,
}

/// Transactions over lists and registers, each with its micro-operations in order.
///
/// Keys and values are stored once. A read of a list takes twelve bytes, whatever its length, if it is a prefix of
/// another read of the key or continues one. So a million transactions take about a hundred megabytes.
///
/// ```
/// use rashomon_checker::transactions::{Transaction, TransactionHistory, TransactionOutcome};
/// use rashomon_history::Key;
///
/// let x = Key::from("x");
/// let mut history = TransactionHistory::new();
/// let committed = TransactionOutcome::Committed;
/// history.begin(Transaction { process: 0, outcome: committed, invoked: 0, completed: 5, position: 0 })?;
/// history.read_list(&x, &[])?;
/// history.append(&x, &1.into())?;
/// history.begin(Transaction { process: 1, outcome: committed, invoked: 7, completed: 9, position: 1 })?;
/// history.read_list(&x, &[1.into()])?;
/// assert_eq!(history.len(), 2);
/// # Ok::<(), rashomon_checker::transactions::TransactionError>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct TransactionHistory {
    /// The initial value of every register.
    pub(super) initial: Value,
    pub(super) transactions: Vec<Transaction>,
    /// For each transaction, the index of its first step.
    first_step: Vec<u32>,
    pub(super) steps: Vec<Step>,
    pub(super) keys: Vec<KeyEntry>,
    key_ids: FxHashMap<Key, KeyId>,
    pub(super) elements: Vec<Element>,
    element_ids: HashTable<ElementId>,
    /// The elements of the lists that are not a prefix of their key's spine, one list after the other.
    list_elements: Vec<ElementId>,
    pub(super) lists: Vec<List>,
    list_ids: HashTable<ListId>,
}

#[derive(Clone, Debug)]
pub(super) struct KeyEntry {
    pub(super) name: Key,
    pub(super) kind: KeyKind,
    /// For a list: the spine. It is the longest list of distinct elements that was read so far, among those that
    /// continue the first list that was read.
    pub(super) version_order: Vec<ElementId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum KeyKind {
    /// Unknown: nothing was written, and no read returned a value.
    Unused,
    /// A list, to which values are appended.
    List,
    /// A register, to which values are written.
    Register,
}

/// A value of a key.
#[derive(Clone, Debug)]
pub(super) struct Element {
    pub(super) key: KeyId,
    pub(super) value: Value,
    pub(super) identity: Identity,
    /// The index of the element in the key's spine, or [`NONE`].
    version_index: u32,
}

impl Element {
    pub(super) fn with_identity(&self, identity: Identity) -> Self {
        Self { value: self.value.clone(), identity, ..*self }
    }
}

/// The writes that an element represents.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Identity {
    /// All writes of its value.
    Value,
    /// All writes of its value, except those that have elements of their own.
    Open,
    /// The last write of one transaction.
    OneWrite,
}

/// A list that is not a prefix of its key's spine.
#[derive(Clone, Copy, Debug)]
pub(super) struct List {
    pub(super) key: KeyId,
    begin: u32,
    end: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Append(ElementId),
    Write(ElementId),
    /// Read the key and found an empty list or the initial value.
    ReadNothing(KeyId),
    /// Read the first elements of the key's spine, at least one.
    ReadVersionOrder {
        key: KeyId,
        length: u32,
    },
    /// Read another list.
    ReadList(ListId),
    ReadValue(ElementId),
    /// Read the key with an unknown result.
    ReadUnknown(KeyId),
}

impl Step {
    pub(super) fn is_read(self) -> bool {
        !matches!(self, Self::Append(_) | Self::Write(_))
    }
}

impl TransactionHistory {
    /// Creates an empty history.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty history in which registers have this initial value. Lists are initially empty.
    #[must_use]
    pub fn with_initial(initial: Value) -> Self {
        Self { initial, ..Self::default() }
    }

    /// The number of transactions.
    #[must_use]
    pub fn len(&self) -> usize {
        self.transactions.len()
    }

    /// Whether the history has no transactions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.transactions.is_empty()
    }

    /// The memory that the history takes, in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let spines: usize = self.keys.iter().map(|key| key.version_order.capacity() * size_of::<ElementId>()).sum();
        self.transactions.capacity() * size_of::<Transaction>()
            + self.first_step.capacity() * size_of::<u32>()
            + self.steps.capacity() * size_of::<Step>()
            + self.keys.capacity() * (size_of::<KeyEntry>() + size_of::<(Key, KeyId)>() * 2)
            + spines
            + self.elements.capacity() * size_of::<Element>()
            + self.element_ids.allocation_size()
            + self.list_elements.capacity() * size_of::<ElementId>()
            + self.lists.capacity() * size_of::<List>()
            + self.list_ids.allocation_size()
    }

    /// Begins the next transaction. All following reads, writes and appends belong to it.
    ///
    /// # Errors
    ///
    /// If the transaction completes before it is invoked, or the history has too many transactions.
    pub fn begin(&mut self, transaction: Transaction) -> Result<(), TransactionError> {
        let Transaction { outcome, invoked, completed, position, .. } = transaction;
        if outcome != TransactionOutcome::Unknown && completed < invoked {
            return Err(TransactionError::EndsBeforeItBegins { position, invoked, completed });
        }
        if self.transactions.len() >= TransactionError::TRANSACTIONS_MAX {
            return Err(TransactionError::TooLong);
        }
        self.transactions.push(transaction);
        self.first_step.push(self.steps.len() as u32);
        Ok(())
    }

    /// Appends a value to a list.
    ///
    /// # Errors
    ///
    /// If the key is a register, or the history is too long.
    pub fn append(&mut self, key: &Key, value: &Value) -> Result<(), TransactionError> {
        let key = self.key(key, KeyKind::List)?;
        let element = self.element(key, value)?;
        self.push(Step::Append(element))
    }

    /// Writes a value to a register.
    ///
    /// # Errors
    ///
    /// If the key is a list, or the history is too long.
    pub fn write(&mut self, key: &Key, value: &Value) -> Result<(), TransactionError> {
        let key = self.key(key, KeyKind::Register)?;
        let element = self.element(key, value)?;
        self.push(Step::Write(element))
    }

    /// Reads a list.
    ///
    /// # Errors
    ///
    /// If the key is a register, or the history is too long.
    pub fn read_list(&mut self, key: &Key, observed: &[Value]) -> Result<(), TransactionError> {
        if observed.is_empty() {
            return self.read_nothing(key);
        }
        let key = self.key(key, KeyKind::List)?;
        if !self.has_committed() {
            return self.push(Step::ReadUnknown(key));
        }
        let step = match self.read_version_order(key, observed)? {
            Some(length) => Step::ReadVersionOrder { key, length },
            None => Step::ReadList(self.list(key, observed)?),
        };
        self.push(step)
    }

    /// Reads a register.
    ///
    /// # Errors
    ///
    /// If the key is a list, or the history is too long.
    pub fn read_value(&mut self, key: &Key, observed: &Value) -> Result<(), TransactionError> {
        if *observed == self.initial {
            return self.read_nothing(key);
        }
        let key = self.key(key, KeyKind::Register)?;
        if !self.has_committed() {
            return self.push(Step::ReadUnknown(key));
        }
        let element = self.element(key, observed)?;
        self.push(Step::ReadValue(element))
    }

    /// Reads a key that was not written yet: a register with its initial value, or an empty list.
    ///
    /// # Errors
    ///
    /// If the history is too long.
    pub fn read_nothing(&mut self, key: &Key) -> Result<(), TransactionError> {
        let key = self.key(key, KeyKind::Unused)?;
        let is_known = self.has_committed();
        self.push(if is_known { Step::ReadNothing(key) } else { Step::ReadUnknown(key) })
    }

    /// Reads a key with an unknown result.
    ///
    /// # Errors
    ///
    /// If the history is too long.
    pub fn read_unknown(&mut self, key: &Key) -> Result<(), TransactionError> {
        let key = self.key(key, KeyKind::Unused)?;
        self.push(Step::ReadUnknown(key))
    }

    fn has_committed(&self) -> bool {
        self.transactions.last().is_some_and(|last| last.outcome == TransactionOutcome::Committed)
    }

    fn push(&mut self, step: Step) -> Result<(), TransactionError> {
        if self.transactions.is_empty() {
            return Err(TransactionError::NoTransaction);
        }
        if self.steps.len() >= NONE as usize - 1 {
            return Err(TransactionError::TooLong);
        }
        self.steps.push(step);
        Ok(())
    }

    fn key(&mut self, name: &Key, kind: KeyKind) -> Result<KeyId, TransactionError> {
        let id = match self.key_ids.get(name) {
            Some(id) => *id,
            None => {
                let id = KeyId(self.keys.len() as u32);
                self.keys.push(KeyEntry { name: name.clone(), kind, version_order: Vec::new() });
                self.key_ids.insert(name.clone(), id);
                id
            }
        };
        let known = &mut self.keys[id.index()].kind;
        match (*known, kind) {
            (KeyKind::Unused, _) => *known = kind,
            (_, KeyKind::Unused) | (KeyKind::List, KeyKind::List) | (KeyKind::Register, KeyKind::Register) => {}
            (KeyKind::List, KeyKind::Register) | (KeyKind::Register, KeyKind::List) => {
                let position = self.transactions.last().map_or(0, |last| last.position);
                return Err(TransactionError::ListAndRegister { position, key: name.to_string() });
            }
        }
        Ok(id)
    }

    fn element(&mut self, key: KeyId, value: &Value) -> Result<ElementId, TransactionError> {
        let hash = hash_of(key, value);
        let elements = &self.elements;
        let is_it = |id: &ElementId| elements[id.index()].key == key && elements[id.index()].value == *value;
        if let Some(id) = self.element_ids.find(hash, is_it) {
            return Ok(*id);
        }
        if self.elements.len() >= NONE as usize - 1 {
            return Err(TransactionError::TooLong);
        }
        let id = ElementId(self.elements.len() as u32);
        self.elements.push(Element { key, value: value.clone(), identity: Identity::Value, version_index: NONE });
        let elements = &self.elements;
        let rehash = |id: &ElementId| hash_of(elements[id.index()].key, &elements[id.index()].value);
        self.element_ids.insert_unique(hash, id, rehash);
        Ok(id)
    }

    /// Returns the length of the list if it is a prefix of the spine or continues it with new elements.
    fn read_version_order(&mut self, key: KeyId, observed: &[Value]) -> Result<Option<u32>, TransactionError> {
        let version_order = &self.keys[key.index()].version_order;
        let length = version_order.len();
        if !version_order.iter().zip(observed).all(|(id, value)| self.elements[id.index()].value == *value) {
            return Ok(None);
        }
        for (index, value) in observed.iter().enumerate().skip(length) {
            let id = self.element(key, value)?;
            if self.elements[id.index()].version_index != NONE {
                // The list has an element twice, so the spine stays as it was.
                let version_order = &mut self.keys[key.index()].version_order;
                for id in version_order.drain(length..) {
                    self.elements[id.index()].version_index = NONE;
                }
                return Ok(None);
            }
            self.elements[id.index()].version_index = index as u32;
            self.keys[key.index()].version_order.push(id);
        }
        Ok(Some(observed.len() as u32))
    }

    fn list(&mut self, key: KeyId, observed: &[Value]) -> Result<ListId, TransactionError> {
        let begin = self.list_elements.len();
        for value in observed {
            let element = self.element(key, value)?;
            self.list_elements.push(element);
        }
        if self.list_elements.len() >= NONE as usize {
            return Err(TransactionError::TooLong);
        }
        let elements = &self.list_elements;
        let lists = &self.lists;
        let slice = |list: &List| &elements[list.begin as usize..list.end as usize];
        let hash = FxBuildHasher.hash_one(&elements[begin..]);
        let is_it = |id: &ListId| lists[id.index()].key == key && *slice(&lists[id.index()]) == elements[begin..];
        if let Some(id) = self.list_ids.find(hash, is_it) {
            let id = *id;
            self.list_elements.truncate(begin);
            return Ok(id);
        }
        let id = ListId(self.lists.len() as u32);
        self.lists.push(List { key, begin: begin as u32, end: self.list_elements.len() as u32 });
        let elements = &self.list_elements;
        let lists = &self.lists;
        let rehash = |id: &ListId| {
            let list = &lists[id.index()];
            FxBuildHasher.hash_one(&elements[list.begin as usize..list.end as usize])
        };
        self.list_ids.insert_unique(hash, id, rehash);
        Ok(id)
    }
}

fn hash_of(key: KeyId, value: &Value) -> u64 {
    let mut hasher = FxHasher::default();
    key.hash(&mut hasher);
    value.hash(&mut hasher);
    hasher.finish()
}

impl TransactionHistory {
    pub(super) fn ids(&self) -> impl Iterator<Item = TxnId> + use<> {
        (0..self.transactions.len() as u32).map(TxnId)
    }

    pub(super) fn transaction(&self, id: TxnId) -> &Transaction {
        &self.transactions[id.index()]
    }

    pub(super) fn steps(&self, id: TxnId) -> &[Step] {
        let end = self.first_step.get(id.index() + 1).map_or(self.steps.len(), |end| *end as usize);
        &self.steps[self.first_step[id.index()] as usize..end]
    }

    /// The index of a micro-operation among those of all transactions.
    pub(super) fn index_of(&self, index: StepRef) -> usize {
        self.first_step[index.id.index()] as usize + index.step
    }

    pub(super) fn all_steps(&self) -> usize {
        self.steps.len()
    }

    pub(super) fn value(&self, element: ElementId) -> &Value {
        &self.elements[element.index()].value
    }

    /// The element for the initial value written to the key, if a transaction tried to write it.
    pub(super) fn initial_written(&self, key: KeyId) -> Option<ElementId> {
        let is_it = |id: &ElementId| self.elements[id.index()].key == key && *self.value(*id) == self.initial;
        self.element_ids.find(hash_of(key, &self.initial), is_it).copied()
    }

    /// The index of the element in the key's spine, or [`NONE`].
    pub(super) fn version_index(&self, element: ElementId) -> u32 {
        self.elements[element.index()].version_index
    }

    pub(super) fn name(&self, key: KeyId) -> &Key {
        &self.keys[key.index()].name
    }

    pub(super) fn key_of(&self, step: Step) -> KeyId {
        match step {
            Step::Append(element) | Step::Write(element) | Step::ReadValue(element) => {
                self.elements[element.index()].key
            }
            Step::ReadNothing(key) | Step::ReadVersionOrder { key, .. } | Step::ReadUnknown(key) => key,
            Step::ReadList(list) => self.lists[list.index()].key,
        }
    }

    pub(super) fn observed_list(&self, list: ListId) -> &[ElementId] {
        let list = &self.lists[list.index()];
        &self.list_elements[list.begin as usize..list.end as usize]
    }

    /// The elements that a read of a list returned. They are empty if the key held nothing. `None` for other
    /// micro-operations and unknown results.
    pub(super) fn observed(&self, step: &Step) -> Option<&[ElementId]> {
        match step {
            Step::ReadNothing(_) => Some(&[]),
            Step::ReadVersionOrder { key, length } => Some(&self.keys[key.index()].version_order[..*length as usize]),
            Step::ReadList(list) => Some(self.observed_list(*list)),
            Step::ReadValue(_) | Step::Append(_) | Step::Write(_) | Step::ReadUnknown(_) => None,
        }
    }
}

pub(super) const NONE: u32 = u32::MAX;

/// A transaction: its index in the history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct TxnId(pub(super) u32);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct KeyId(pub(super) u32);

/// A value of one key that was written, appended or read. The same value of another key is another element.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct ElementId(pub(super) u32);

/// A list that was read and is not a prefix of the key's spine.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct ListId(pub(super) u32);

impl TxnId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

impl KeyId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

impl ElementId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

impl ListId {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

/// An error because of which a history of transactions can't be checked.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransactionError {
    /// A transaction completed before it was invoked.
    #[error("transaction {position} completed at {completed}, before it was invoked at {invoked}")]
    EndsBeforeItBegins {
        /// The position of the transaction.
        position: usize,
        /// The time of the invocation.
        invoked: u64,
        /// The time of the completion.
        completed: u64,
    },
    /// A key is used both as a list (with appends) and as a register (with writes).
    #[error("transaction {position} uses {key} as a register and others use it as a list, or the other way round")]
    ListAndRegister {
        /// The position of the transaction at which the contradiction was detected.
        position: usize,
        /// The key.
        key: String,
    },
    /// An operation is neither a transaction nor a read, a write or an append.
    #[error("operation {position} ({call}) is not a transaction, read, write or append")]
    NotATransaction {
        /// The position of the operation.
        position: usize,
        /// The call of the operation.
        call: String,
    },
    /// A transaction reads a range. Only the model `range-txn` supports that.
    #[error("a transaction reads a range: use the model range-txn")]
    RangeRead,
    /// The ranges that were read contain too many keys.
    #[error("the range reads cover more than {max} keys in total: use smaller ranges, or a shorter history")]
    RangesTooLarge {
        /// The limit.
        max: usize,
    },
    /// A micro-operation was added before the first transaction.
    #[error("a micro-operation came before the first transaction was begun")]
    NoTransaction,
    /// The history has more transactions, micro-operations or values than 32-bit ids can number.
    #[error("the history has more than {} transactions, micro-operations or values", Self::TRANSACTIONS_MAX)]
    TooLong,
}

impl TransactionError {
    /// The maximum number of transactions in one history.
    pub const TRANSACTIONS_MAX: usize = (u32::MAX / 8) as usize;
}

/// One micro-operation: its transaction, and its index in the transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct StepRef {
    pub(super) id: TxnId,
    pub(super) step: usize,
}

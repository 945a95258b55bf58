//! The statements of each call. They are the same in both dialects.

use rashomon_history::{Call, Key, KeyRange, MicroOp, ReadValue, Returned, Value};

use crate::connection::Connection;
use crate::outcome::{Result, SqlError};

/// A row is a register, a counter or an account (`num`), or a list or a set (`elements`: `1,2,3`).
const CREATE_TABLE: &str =
    "create table if not exists rashomon (k varchar(100) primary key, num bigint, elements text)";
/// The errors of PostgreSQL and MySQL for a table that does not exist.
const NO_TABLE: [&str; 2] = ["42P01", "1146"];
/// The bank has the accounts `a1` to `a5`. An account gets its row with the first transfer.
const ACCOUNTS: usize = 5;
const INITIAL_BALANCE: i64 = 100;

/// Succeeds if the table can be read. Creates it if it is missing, except at a replica.
pub(crate) async fn ensure_table(connection: &mut Connection) -> Result<()> {
    match connection.query("select k from rashomon where k = ''").await {
        Err(error) if !connection.is_replica && error.code().is_some_and(|code| NO_TABLE.contains(&code)) => {
            connection.query(CREATE_TABLE).await.map(drop)
        }
        result => result.map(drop),
    }
}

/// An open transaction.
pub(crate) struct Transaction<'a> {
    pub(crate) connection: &'a mut Connection,
    pub(crate) locks_reads: bool,
}

impl Transaction<'_> {
    pub(crate) async fn execute(&mut self, call: &Call) -> Result<Returned> {
        match call {
            // With `--hosts`, all keys have a suffix that starts with `@`, also the empty one.
            Call::Read { key } if key.as_str().is_empty() || key.as_str().starts_with('@') => self.balances(key).await,
            Call::Read { key } => Ok(match self.read(key).await? {
                ReadValue::Value(value) => Returned::Value(value),
                ReadValue::List(elements) => Returned::List(elements),
            }),
            Call::Write { key, value } => self.write(key, number(value)?).await,
            Call::Delete { key } => self.delete(&format!("k = {}", quoted(key))).await.map(|_| Returned::Done),
            Call::ReadRange(range) => self.read_range(range).await.map(Returned::Map),
            Call::DeleteRange(range) => self.delete(&is_within(range)).await.map(|_| Returned::Done),
            Call::Append { key, value } | Call::Add { key, value } => self.append(key, number(value)?).await,
            Call::Cas { key, from, to } => self.compare_and_set(key, from, number(to)?).await,
            Call::Increment { key, by } => self.upsert(key, "num", &format!("num + {by}"), &by.to_string()).await,
            Call::Transfer { from, to, amount } => self.transfer(from, to, *amount).await,
            Call::Txn { ops } => self.steps(ops).await,
            _ => Err(SqlError::Aborted("the SQL client does not support this call")),
        }
    }

    async fn steps(&mut self, ops: &[MicroOp]) -> Result<Returned> {
        let mut ops = ops.to_vec();
        for op in &mut ops {
            match op {
                MicroOp::Read { key, observed } => *observed = Some(self.read(key).await?),
                MicroOp::ReadRange { range, observed } => *observed = Some(self.read_range(range).await?),
                MicroOp::Write { key, value: Value::Nil } => {
                    // A delete that finds no row writes nothing, but the history would show a write.
                    if !self.delete(&format!("k = {}", quoted(key))).await? {
                        return Err(SqlError::Aborted("the row to delete does not exist"));
                    }
                }
                MicroOp::Write { key, value } => _ = self.write(key, number(value)?).await?,
                MicroOp::Append { key, value } => _ = self.append(key, number(value)?).await?,
            }
        }
        Ok(Returned::Txn(ops))
    }

    async fn read(&mut self, key: &Key) -> Result<ReadValue> {
        let sql = format!("select num, elements from rashomon where k = {}{}", quoted(key), self.lock());
        let values = self.connection.query(&sql).await?.rows.concat();
        let invalid = || SqlError::Invalid(format!("the key {key} has the columns {values:?}"));
        let parse = |text: &str| text.parse().map(Value::Int).map_err(|_| invalid());
        match values.as_slice() {
            [] => Ok(ReadValue::Value(Value::Nil)),
            [Some(number), None] => parse(number).map(ReadValue::Value),
            [None, Some(elements)] => elements.split(',').map(parse).collect::<Result<_>>().map(ReadValue::List),
            _ => Err(invalid()),
        }
    }

    async fn read_range(&mut self, range: &KeyRange) -> Result<Vec<(Key, Value)>> {
        let sql = format!("select k, num from rashomon where {}{}", is_within(range), self.lock());
        let entry = |row: &Vec<Option<String>>| match row.as_slice() {
            [Some(key), Some(number)] => Some((key.as_str().into(), Value::Int(number.parse().ok()?))),
            _ => None,
        };
        let invalid = |row| SqlError::Invalid(format!("the range {range} has the row {row:?}"));
        let rows = self.connection.query(&sql).await?.rows;
        rows.iter().map(|row| entry(row).ok_or_else(|| invalid(row))).collect()
    }

    fn lock(&self) -> &'static str {
        if self.locks_reads { " for update" } else { "" }
    }

    /// Returns whether a row was deleted.
    async fn delete(&mut self, condition: &str) -> Result<bool> {
        Ok(self.connection.query(&format!("delete from rashomon where {condition}")).await?.matched > 0)
    }

    async fn write(&mut self, key: &Key, value: i64) -> Result<Returned> {
        self.upsert(key, "num", &value.to_string(), &value.to_string()).await
    }

    async fn append(&mut self, key: &Key, element: i64) -> Result<Returned> {
        self.upsert(key, "elements", &format!("concat(elements, ',{element}')"), &format!("'{element}'")).await
    }

    /// Each dialect has its own syntax for this. If two transactions insert the same key, one of them fails.
    async fn upsert(&mut self, key: &Key, column: &str, updated: &str, initial: &str) -> Result<Returned> {
        let sql = format!("update rashomon set {column} = {updated} where k = {}", quoted(key));
        if self.connection.query(&sql).await?.matched == 0 {
            self.insert(key, column, initial).await?;
        }
        Ok(Returned::Done)
    }

    async fn insert(&mut self, key: &Key, column: &str, value: &str) -> Result<()> {
        let sql = format!("insert into rashomon (k, {column}) values ({}, {value})", quoted(key));
        self.connection.query(&sql).await.map(drop)
    }

    async fn compare_and_set(&mut self, key: &Key, from: &Value, to: i64) -> Result<Returned> {
        if *from == Value::Nil {
            return self.insert(key, "num", &to.to_string()).await.map(|()| Returned::Swapped);
        }
        let sql = format!("update rashomon set num = {to} where k = {} and num = {}", quoted(key), number(from)?);
        let is_swapped = self.connection.query(&sql).await?.matched > 0;
        Ok(if is_swapped { Returned::Swapped } else { Returned::NotSwapped { current: None } })
    }

    /// Reads the accounts one by one, so that only the isolation level keeps the total right.
    async fn balances(&mut self, suffix: &Key) -> Result<Returned> {
        let mut balances = Vec::new();
        for number in 1..=ACCOUNTS {
            let account = Key::from(format!("a{number}{}", suffix.as_str()));
            let balance = self.balance(&account).await?;
            balances.push((account, Value::Int(balance)));
        }
        Ok(Returned::Map(balances))
    }

    async fn balance(&mut self, account: &Key) -> Result<i64> {
        match self.read(account).await? {
            ReadValue::Value(Value::Nil) => Ok(INITIAL_BALANCE),
            ReadValue::Value(Value::Int(balance)) => Ok(balance),
            other => Err(SqlError::Invalid(format!("the account {account} has the balance {other}"))),
        }
    }

    /// Computes the new balances in the client, as many applications do.
    async fn transfer(&mut self, from: &Key, to: &Key, amount: i64) -> Result<Returned> {
        let source = self.balance(from).await?;
        let target = self.balance(to).await?;
        if source < amount {
            return Err(SqlError::Aborted("the account would be overdrawn"));
        }
        self.write(from, source - amount).await?;
        self.write(to, target.saturating_add(amount)).await
    }
}

fn number(value: &Value) -> Result<i64> {
    if let Value::Int(number) = value { Ok(*number) } else { Err(SqlError::Aborted("the table only holds numbers")) }
}

fn is_within(range: &KeyRange) -> String {
    format!("k >= {} and k < {}", quoted(&range.start), quoted(&range.end))
}

/// A plan may come from somebody else, and its keys must not become statements. Only MySQL treats `\` as an escape.
fn quoted(key: &Key) -> String {
    format!("'{}'", key.as_str().replace('\\', "\\\\").replace('\'', "''"))
}

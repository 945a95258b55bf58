// A read takes its sequence number before it pins the table. If the key is overwritten and flushed in between,
// the new table has no version that is old enough, and the key seems to be missing.
// Modeled on https://github.com/facebook/rocksdb/pull/1816.
#include <atomic>
#include <condition_variable>
#include <cstdlib>
#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <thread>

extern "C" {
#include "server.h"
}

constexpr int WRITES_PER_FLUSH = 16;

// The values of one key by sequence number, with the newest one first.
using Versions = std::map<long, std::string, std::greater<>>;

struct Table {
    std::shared_mutex mutex;
    std::map<std::string, Versions> rows;

    std::string read(const char *key, long sequence) {
        std::shared_lock lock(mutex);
        auto row = rows.find(key);
        if (row == rows.end()) return "";
        auto version = row->second.lower_bound(sequence);
        return version == row->second.end() ? "" : version->second;
    }

    void insert(const char *key, long sequence, const char *value) {
        std::lock_guard lock(mutex);
        rows[key][sequence] = value;
    }
};

struct Snapshot {
    std::shared_ptr<Table> table;
    long sequence;
};

static std::mutex current_table_mutex;
static auto current_table = std::make_shared<Table>();
static std::atomic<long> last_sequence;

// Held during each write and each flush.
static std::mutex write_mutex;
static std::condition_variable flush_needed;
static int unflushed_writes;

static std::shared_ptr<Table> pin_table() {
    std::lock_guard lock(current_table_mutex);
    return current_table;
}

static Snapshot take_snapshot() {
    long sequence = last_sequence;
    // The race: a write and a flush finish now.
    auto table = pin_table();
    if (repaired) sequence = last_sequence;
    return {table, sequence};
}

// A flush keeps only the newest version of each key.
static void flush_forever() {
    std::unique_lock write_lock(write_mutex);
    while (true) {
        flush_needed.wait(write_lock, [] { return unflushed_writes >= WRITES_PER_FLUSH; });
        unflushed_writes = 0;
        auto old_table = pin_table();
        auto new_table = std::make_shared<Table>();
        for (const auto &[key, versions] : old_table->rows) new_table->rows[key].insert(*versions.begin());
        std::lock_guard lock(current_table_mutex);
        current_table = new_table;
    }
}

void store_start() { std::thread(flush_forever).detach(); }

char *store_read(const char *key) {
    Snapshot snapshot = take_snapshot();
    std::string value = snapshot.table->read(key, snapshot.sequence);
    return strdup(value.c_str());
}

void store_change(const Request *request) {
    std::lock_guard lock(write_mutex);
    auto table = pin_table();
    std::string old_value = table->read(request->key, last_sequence);
    char *value = changed_value(old_value.c_str(), request);
    table->insert(request->key, last_sequence + 1, value);
    free(value);
    last_sequence++;
    unflushed_writes++;
    if (unflushed_writes >= WRITES_PER_FLUSH) flush_needed.notify_one();
}

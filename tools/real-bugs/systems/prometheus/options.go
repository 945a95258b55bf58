// Turns settings into the options of the library.

package main

import (
	"log"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

const percent = 100

var (
	logger = slog.New(slog.NewTextHandler(libraryLog{}, &slog.HandlerOptions{Level: logLevel()}))

	blockRange       = integerSetting("BLOCK_RANGE")
	retention        = integerSetting("RETENTION_BLOCKS") * blockRange
	outOfOrderWindow = integerSetting("OUT_OF_ORDER_WINDOW")
	staleThreshold   = float64(integerSetting("STALE_PERCENT")) / percent
	maxExemplars     = integerSetting("EXEMPLARS")
	storesStarts     = setting("START_TIMES") == "stored"
	injectsZeros     = setting("START_TIMES") == "zero-samples"
	isIsolated       = isOn("ISOLATION")
	isSharded        = isOn("SHARDING")
	logsMetadata     = isOn("METADATA")
)

func logLevel() (level slog.Level) {
	exitOn(level.UnmarshalText([]byte(setting("LOG_LEVEL"))))
	return level
}

// XOR chunks can't store start times.
func floatEncoding() string {
	if storesStarts {
		return "xor2"
	}
	return varyingSetting("FLOAT_ENCODING", "xor", "xor2")
}

func newOptions() *tsdb.Options {
	options := tsdb.DefaultOptions()
	options.MinBlockDuration = blockRange
	options.MaxBlockDuration = blockRange * integerSetting("MERGED_BLOCKS")
	options.RetentionDuration = retention
	options.MaxBlockChunkSegmentSize = integerSetting("CHUNK_SEGMENT_BYTES")
	options.BlockReloadInterval = time.Duration(integerSetting("RELOAD_S")) * time.Second
	options.CompactionDelay = time.Duration(integerSetting("COMPACTION_DELAY_MS")) * time.Millisecond
	options.EnableDelayedCompaction = isOn("RANDOM_DELAY")
	options.NoLockfile = !isOn("LOCK_FILE")
	options.EnableOverlappingCompaction = isOn("OVERLAPPING_COMPACTION")
	options.StaleSeriesCompactionThreshold = staleThreshold
	options.UseUncachedIO = isOn("UNCACHED_IO")

	options.WALSegmentSize = int(integerSetting("WAL_SEGMENT_BYTES"))
	options.WALCompression = varyingSetting("COMPRESSION", "none", "snappy", "zstd")
	options.WALReplayConcurrency = int(integerSetting("REPLAY_THREADS"))
	options.EnableMetadataWALRecords = logsMetadata
	options.EnableMemorySnapshotOnShutdown = varyingSetting("MEMORY_SNAPSHOT", "false", "true") == "true"
	options.EnableFastStartup = varyingSetting("FAST_STARTUP", "false", "true") == "true"

	options.StripeSize = int(integerSetting("STRIPES"))
	options.SamplesPerChunk = int(integerSetting("SAMPLES_PER_CHUNK"))
	options.HeadChunksWriteBufferSize = int(integerSetting("CHUNK_BUFFER_BYTES"))
	options.HeadChunksWriteQueueSize = int(integerSetting("CHUNK_QUEUE"))
	options.OutOfOrderTimeWindow = outOfOrderWindow
	options.OutOfOrderCapMax = integerSetting("OUT_OF_ORDER_CAP")
	options.IsolationDisabled = !isIsolated
	options.EnableSharding = isSharded
	options.EnableExemplarStorage = maxExemplars > 0
	options.MaxExemplars = maxExemplars

	options.EnableSTAsZeroSample = injectsZeros
	options.EnableSTStorage = storesStarts
	options.EnableHistogramSTEncoding = storesStarts || varyingSetting("HISTOGRAM_ST_ENCODING", "false", "true") == "true"
	if floatEncoding() == "xor2" {
		options.FloatChunkEncoding = chunkenc.EncXOR2
	}
	setIfPresent(options, "XOR2EncodingAllowed", storesStarts || setting("FLOAT_ENCODING") != "xor")
	setIfPresent(options, "EnableCommitStats", isOn("COMMIT_STATS"))
	return options
}

// setIfPresent is for the options that only some versions have.
func setIfPresent(options *tsdb.Options, name string, value bool) {
	if field := reflect.ValueOf(options).Elem().FieldByName(name); field.IsValid() {
		field.SetBool(value)
	}
}

// logOptions lets a search list the options that it has never varied.
func logOptions() {
	log.Printf("options: %+v", *newOptions())
}

// newConfig changes what can be reloaded. The window only shrinks, so rules.py knows whether samples can be out of order.
func newConfig() *config.Config {
	const steps = 3
	return &config.Config{StorageConfig: config.StorageConfig{
		TSDBConfig: &config.TSDBConfig{
			OutOfOrderTimeWindow:           outOfOrderWindow * rand.Int64N(steps+1) / steps,
			StaleSeriesCompactionThreshold: staleThreshold,
			ChunkEncoding:                  config.ChunkEncodingConfig{Floats: floatEncoding()},
		},
		ExemplarsConfig: &config.ExemplarsConfig{MaxExemplars: maxExemplars * rand.Int64N(steps+1) / steps},
	}}
}

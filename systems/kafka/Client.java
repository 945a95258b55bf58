import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the calls of the workloads log and log-txn. Each log is a partition of one topic. */
public final class Client {
    private static final String TOPIC = Leader.TOPIC;
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Duration POLL_TIME = Duration.ofMillis(20);
    private static final long WARM_UP_MS = 15_000;
    private static final int ABORT_EVERY = 10;
    /** The key of the records that mark the end of a log. Other records have no key. */
    private static final String MARKER = "marker";

    private final KafkaProducer<String, String> producer = newProducer(plainProducerConfig());
    private final KafkaConsumer<String, String> consumer = newConsumer(groupConfig());
    /** Null before the first transaction, and after an error. */
    private KafkaProducer<String, String> transactional;
    private ConsumerRecords<String, String> polledInTransaction = ConsumerRecords.empty();
    private int transactions;

    /**
     * The call certainly had no effect: `fail`. This holds for a poll of whole logs, which only reads, and for a
     * transaction whose commit was never requested. All other errors are `info`, because the library may have sent
     * an earlier attempt, or may still send one.
     */
    private static final class Failure extends Exception {
        Failure(String what, Exception cause) {
            super(what + ": " + describe(cause));
        }

        Failure(String reason) {
            super(reason);
        }
    }

    /** Interrupts this thread after a time. The library has no time limit for a whole call. */
    private static final class Alarm implements AutoCloseable {
        private Thread thread = Thread.currentThread();

        Alarm(long afterMs) {
            CompletableFuture.delayedExecutor(afterMs, TimeUnit.MILLISECONDS, Runnable::run).execute(this::ring);
        }

        private synchronized void ring() {
            if (thread != null) {
                thread.interrupt();
            }
        }

        @Override
        public synchronized void close() {
            thread = null;
            Thread.interrupted();
        }
    }

    public static void main(String[] args) throws IOException {
        var client = new Client();
        // Loads the classes and connects. Otherwise the first call would be late.
        client.respond(JSON.valueToTree(Map.of("f", "poll", "keys", List.of("log0"))), WARM_UP_MS);
        // A program that is late gets killed, and a new JVM takes seconds to start.
        long timeoutMs = Long.parseLong(System.getenv("RASHOMON_TIMEOUT_MS")) * 4 / 5;
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            System.out.println(JSON.writeValueAsString(client.respond(JSON.readTree(line), timeoutMs)));
        }
    }

    private Map<String, Object> respond(JsonNode call, long timeoutMs) {
        try (var alarm = new Alarm(timeoutMs)) {
            return execute(call);
        } catch (Failure failure) {
            return Map.of("type", "fail", "error", failure.getMessage());
        } catch (Exception error) {
            return Map.of("type", "info", "error", describe(error));
        }
    }

    private Map<String, Object> execute(JsonNode call) throws Exception {
        var partitions = new ArrayList<TopicPartition>();
        call.path("keys").forEach(log -> partitions.add(partition(log)));
        return switch (call.get("f").asText()) {
            case "send" -> Map.of("type", "ok", "offset", send(producer, call));
            case "poll" -> Map.of("type", "ok", "value", partitions.isEmpty() ? pollAndCommit() : readAll(partitions));
            case "log-txn" -> Map.of("type", "ok", "value", transaction(call.get("steps")));
            case "assign" -> {
                assign(partitions);
                yield Map.of("type", "ok");
            }
            default -> throw new Failure("unknown call");
        };
    }

    private static long send(KafkaProducer<String, String> producer, JsonNode call) throws Exception {
        int partition = partition(call.get("key")).partition();
        var record = new ProducerRecord<String, String>(TOPIC, partition, null, call.get("value").asText());
        return producer.send(record).get().offset();
    }

    private void assign(List<TopicPartition> partitions) {
        if (partitions.isEmpty() && isSubscribed()) {
            return;
        }
        consumer.unsubscribe();
        if (partitions.isEmpty()) {
            consumer.subscribe(List.of(TOPIC));
        } else {
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
        }
    }

    private boolean isSubscribed() {
        return !consumer.subscription().isEmpty();
    }

    private ConsumerRecords<String, String> poll() {
        return isSubscribed() || !consumer.assignment().isEmpty() ? consumer.poll(POLL_TIME) : ConsumerRecords.empty();
    }

    private List<Object> pollAndCommit() {
        var records = poll();
        if (isSubscribed() && !records.isEmpty()) {
            consumer.commitAsync(records.nextOffsets(), null);
        }
        return withoutMarkers(records);
    }

    /**
     * Appends a marker to each log, and reads until it appears. The end offset of a consumer is not enough: it stays
     * behind open transactions, and behind acknowledged records that are not replicated yet.
     */
    private List<Object> readAll(List<TopicPartition> partitions) throws Failure {
        var reader = newConsumer(commonConfig());
        try {
            String marker = UUID.randomUUID().toString();
            partitions.forEach(log -> producer.send(new ProducerRecord<>(TOPIC, log.partition(), MARKER, marker)));
            reader.assign(partitions);
            reader.seekToBeginning(partitions);
            var all = new ArrayList<Object>();
            for (var unfinished = new HashSet<>(partitions); !unfinished.isEmpty(); ) {
                var records = reader.poll(POLL_TIME);
                all.addAll(withoutMarkers(records));
                unfinished.removeIf(log -> records.records(log).stream().anyMatch(one -> marker.equals(one.value())));
            }
            return all;
        } catch (RuntimeException error) {
            throw new Failure("the end was not reached", error);
        } finally {
            CompletableFuture.runAsync(reader::close);
        }
    }

    private List<Object> transaction(JsonNode steps) throws Failure {
        var results = prepare(steps);
        try {
            transactional.commitTransaction();
            return results;
        } catch (RuntimeException error) {
            dropTransactional();
            throw error;
        }
    }

    /** Runs a transaction up to its commit. Aborts some, so that the logs have records that no poll may return. */
    private List<Object> prepare(JsonNode steps) throws Failure {
        var failure = new Failure("aborted on purpose");
        try {
            begin();
            var results = new ArrayList<Object>();
            for (var step : steps) {
                results.add(step.get("f").asText().equals("send") ? send(transactional, step) : pollInTransaction());
            }
            if (++transactions % ABORT_EVERY != 0) {
                return results;
            }
            transactional.abortTransaction();
        } catch (Exception error) {
            dropTransactional();
            failure = new Failure("not committed", error);
        }
        // Kafka does not rewind the consumer of an aborted transaction.
        for (var log : polledInTransaction.partitions()) {
            consumer.seek(log, polledInTransaction.records(log).get(0).offset());
        }
        throw failure;
    }

    private void begin() {
        polledInTransaction = ConsumerRecords.empty();
        if (transactional == null) {
            var config = commonConfig();
            config.put("transactional.id", "client-" + System.getenv("RASHOMON_CLIENT"));
            // An open transaction blocks all consumers until then.
            config.put("transaction.timeout.ms", 5000);
            transactional = newProducer(config);
            transactional.initTransactions();
        }
        transactional.beginTransaction();
    }

    private List<Object> pollInTransaction() {
        polledInTransaction = poll();
        if (isSubscribed() && !polledInTransaction.isEmpty()) {
            transactional.sendOffsetsToTransaction(polledInTransaction.nextOffsets(), consumer.groupMetadata());
        }
        return withoutMarkers(polledInTransaction);
    }

    /** The next producer has the same id, so Kafka fences this one and ends its transaction. */
    private void dropTransactional() {
        var old = transactional;
        transactional = null;
        if (old != null) {
            CompletableFuture.runAsync(() -> old.close(Duration.ZERO));
        }
    }

    private static List<Object> withoutMarkers(ConsumerRecords<String, String> records) {
        var result = new ArrayList<Object>();
        for (var record : records) {
            if (!MARKER.equals(record.key())) {
                result.add(List.of("log" + record.partition(), record.offset(), record.value()));
            }
        }
        return result;
    }

    private static TopicPartition partition(JsonNode log) {
        return new TopicPartition(TOPIC, Integer.parseInt(log.asText().substring("log".length())));
    }

    private static String describe(Throwable error) {
        if (error instanceof InterruptedException || error.getCause() instanceof InterruptedException) {
            return "timeout: no response before the deadline";
        }
        return error instanceof ExecutionException ? describe(error.getCause()) : error.toString();
    }

    private static String setting(String name) {
        return System.getenv("RASHOMON_SET_" + name);
    }

    private static Map<String, Object> commonConfig() {
        // With the default times, a client would stay with an unreachable leader for longer than a fault lasts.
        return new HashMap<>(Map.of(
            "bootstrap.servers", System.getenv("RASHOMON_ADDRESSES").replace(' ', ','),
            "request.timeout.ms", 2000,
            "socket.connection.setup.timeout.ms", 1000,
            "metadata.max.age.ms", 5000,
            "enable.metrics.push", false,
            "metric.reporters", ""));
    }

    private static Map<String, Object> plainProducerConfig() {
        var config = commonConfig();
        String acks = setting("ACKS");
        config.put("acks", acks);
        config.put("enable.idempotence", acks.equals("all") && setting("IDEMPOTENCE").equals("true"));
        return config;
    }

    private static Map<String, Object> groupConfig() {
        var config = commonConfig();
        config.putAll(Map.of("group.id", "rashomon", "session.timeout.ms", 6000, "heartbeat.interval.ms", 1000));
        return config;
    }

    private static KafkaProducer<String, String> newProducer(Map<String, Object> config) {
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    private static KafkaConsumer<String, String> newConsumer(Map<String, Object> config) {
        config.put("isolation.level", setting("ISOLATION"));
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", false);
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }
}

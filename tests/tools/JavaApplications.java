import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Reads one call per line, and prints "ok" or the exception that ended it. The argument is a file of settings. */
public class JavaApplications {
    static final Properties CLUSTER = new Properties();

    public static void main(String[] arguments) throws Exception {
        CLUSTER.load(Files.newBufferedReader(Path.of(arguments[0])));
        CLUSTER.put("enable.metrics.push", "false");
        var input = new BufferedReader(new InputStreamReader(System.in));
        System.out.println("ready");
        for (var line = input.readLine(); line != null; line = input.readLine()) {
            try {
                call(line.split(" "));
                System.out.println("ok");
            } catch (Exception error) {
                System.out.println((error + ", caused by " + error.getCause()).replace('\n', ' '));
            }
        }
    }

    static void call(String[] words) throws Exception {
        switch (words[0]) {
            case "pay" -> pay(words[1], Boolean.parseBoolean(words[2]));
            case "read" -> read(words[1], words[2], Boolean.parseBoolean(words[3]));
            case "burst" -> burst(words[1], Integer.parseInt(words[2]));
            case "copy" -> copy(words[1], words[2], Integer.parseInt(words[3]), Boolean.parseBoolean(words[4]), words[5]);
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    static Properties settings(Map<String, String> own) {
        var all = new Properties();
        all.putAll(CLUSTER);
        all.putAll(own);
        return all;
    }

    static KafkaProducer<String, String> producer(Map<String, String> own) {
        return new KafkaProducer<>(settings(own), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String name, String protocol) {
        var all = settings(Map.of("group.id", name, "client.id", name, "group.protocol", protocol));
        all.putAll(Map.of("enable.auto.commit", "false", "auto.offset.reset", "earliest"));
        all.putAll(Map.of("max.poll.records", "2", "fetch.max.wait.ms", "100"));
        if (protocol.equals("classic")) {
            all.putAll(Map.of("heartbeat.interval.ms", "100", "session.timeout.ms", "6000"));
        }
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    static boolean isDoneInTime(Runnable step) {
        try {
            step.run();
            return true;
        } catch (TimeoutException unknown) {
            return false;
        }
    }

    static void repeatUntilDone(Runnable step) {
        while (!isDoneInTime(step)) {
            Thread.yield();
        }
    }

    /** The bug takes a commit's timeout for a failure, and pays again with a new producer. */
    static void pay(String topic, boolean buggy) {
        var producer = producer(Map.of("transactional.id", topic, "max.block.ms", "1500"));
        try {
            repeatUntilDone(producer::initTransactions);
            repeatUntilDone(() -> producer.partitionsFor(topic));
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "payment"));
            producer.flush();
            if (!buggy) {
                repeatUntilDone(producer::commitTransaction);
            } else if (!isDoneInTime(producer::commitTransaction)) {
                producer.close(Duration.ZERO);
                pay(topic, false);
            }
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    /** The bug takes every exception of poll for an unreadable record, and skips one. */
    static void read(String topic, String protocol, boolean buggy) {
        var partition = new TopicPartition(topic, 0);
        var seen = new ArrayList<String>();
        try (var consumer = consumer(topic, protocol)) {
            consumer.subscribe(List.of(topic));
            while (!seen.contains("last")) {
                try {
                    consumer.poll(Duration.ofMillis(200)).forEach(record -> seen.add(record.value()));
                } catch (KafkaException error) {
                    if (buggy) {
                        consumer.seek(partition, consumer.position(partition) + 1);
                    }
                }
            }
        }
        if (!seen.contains("first")) {
            throw new IllegalStateException("it has skipped a record: " + seen);
        }
    }

    /** Sends each number in a request of its own, without waiting for the responses. */
    static void burst(String topic, int count) throws Exception {
        try (var producer = producer(Map.of("batch.size", "0", "linger.ms", "0"))) {
            var results = new ArrayList<Future<?>>();
            for (int number = 0; number < count; number++) {
                results.add(producer.send(new ProducerRecord<>(topic, String.valueOf(number))));
            }
            for (var result : results) {
                result.get();
            }
        }
    }

    /** Like the copiers in copiers.py. */
    static void copy(String source, String sink, int count, boolean atomic, String protocol) throws Exception {
        var partition = new TopicPartition(source, 0);
        var own = atomic ? Map.of("client.id", sink, "transactional.id", sink) : Map.of("client.id", sink);
        try (var consumer = consumer(sink, protocol); var producer = producer(own)) {
            if (atomic) {
                producer.initTransactions();
            }
            consumer.subscribe(List.of(source));
            var deadline = Instant.now().plusSeconds(60);
            while (Instant.now().isBefore(deadline)) {
                var records = consumer.poll(Duration.ofMillis(100)).records(partition);
                if (records.isEmpty()) {
                    if (!consumer.assignment().isEmpty() && consumer.position(partition) == count) {
                        return;
                    }
                    continue;
                }
                Thread.sleep(150);
                if (atomic) {
                    producer.beginTransaction();
                }
                for (var record : records) {
                    producer.send(new ProducerRecord<>(sink, record.value())).get();
                }
                var offsets = Map.of(partition, new OffsetAndMetadata(records.getLast().offset() + 1));
                if (atomic) {
                    producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                    producer.commitTransaction();
                } else {
                    consumer.commitSync(offsets);
                }
            }
            throw new IllegalStateException("the copier has stalled");
        }
    }
}

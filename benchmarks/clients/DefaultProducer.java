import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Sends two records per second with Kafka's default settings, and prints the steps of a `command` workload.
 *
 * <p>Usage: java -cp 'KAFKA_JARS/*' DefaultProducer.java BOOTSTRAP_SERVERS TOPIC [get]
 *
 * <p>With `get`, it waits for each record's result, as an application that calls `send().get()` does.
 */
public class DefaultProducer {
    private static final long INTERVAL_MS = 500;

    public static void main(String[] arguments) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        String topic = arguments[1];
        boolean waits = arguments.length > 2 && arguments[2].equals("get");
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (long number = 0; ; number++) {
            String value = "record-" + number;
            printStep("invoke", topic, value, "");
            var result = producer.send(new ProducerRecord<>(topic, 0, null, value), (metadata, error) -> {
                if (error == null) {
                    printStep("ok", topic, value, ", \"offset\": " + metadata.offset());
                } else {
                    printStep("info", topic, value, ", \"error\": \"" + error.getClass().getSimpleName() + "\"");
                }
            });
            if (waits) {
                try {
                    result.get();
                } catch (ExecutionException error) {
                    // The callback has printed it.
                }
            }
            Thread.sleep(INTERVAL_MS);
        }
    }

    private static void printStep(String type, String topic, String value, String more) {
        String step = "{\"type\": \"%s\", \"f\": \"produce\", \"topic\": \"%s\", \"partition\": 0, \"value\": \"%s\"%s}";
        System.out.println(String.format(step, type, topic, value, more));
    }
}

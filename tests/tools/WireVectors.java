// Writes tests/data/wire_vectors.json: messages as JSON and as bytes, which Apache Kafka's own classes encoded.
//
//   java -cp "KAFKA_LIBS/*" tests/tools/WireVectors.java pytest_kcontroller/wire/schemas kafka-clients-4.4.0.jar \
//       > tests/data/wire_vectors.json
//
// KAFKA_LIBS holds kafka-clients-3.9.1.jar and the jackson jars of Kafka's distribution. The seed is fixed.
// Kafka 3.9.1 encodes a schema's validVersions. Kafka 4.4.0 encodes its other clientVersions, unless it has dropped them.
//
// Contents are generated randomly from this project's schemas, for every version of every message. Kafka's classes reject a
// missing field and do not encode an extra one, so the vectors also check the schemas against Kafka's.

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.BinaryNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.IntNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.LongNode;
import com.fasterxml.jackson.databind.node.NullNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.ShortNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.io.File;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.RequestHeaderDataJsonConverter;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.message.ResponseHeaderDataJsonConverter;

public class WireVectors {
    static final int[] MAX_LENGTHS = {1, 2, 3}; // maximum array lengths; one message is generated for each
    static final Random random = new Random(39);
    static final List<String> lines = new ArrayList<>();
    static final Map<String, JsonNode> structs = new HashMap<>(); // the structs of the current schema
    static final String[] TEXTS = {"t", "orders.eu-1", "", "\u00fc\u20ac", "x".repeat(127), "y".repeat(249)};
    static final int SHORT_TEXTS = 4;

    /** The contents of a message. A complete one has no null, no empty array and every tagged field. */
    record Shape(int maxLength, int texts, boolean complete) {}

    /** Loads Kafka's classes from another release, and all others from the class path. */
    static class Release extends URLClassLoader {
        Release(File jar) throws Exception {
            super(new URL[] {jar.toURI().toURL()}, WireVectors.class.getClassLoader());
        }

        @Override
        protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (!name.startsWith("org.apache.kafka.")) return super.loadClass(name, resolve);
            Class<?> loaded = findLoadedClass(name);
            return loaded != null ? loaded : findClass(name);
        }
    }

    static Class<?> type(ClassLoader kafka, String name) throws ClassNotFoundException {
        return kafka.loadClass("org.apache.kafka.common." + name);
    }

    static void add(String name, int version, Object message, JsonNode json) throws ReflectiveOperationException {
        ClassLoader kafka = message.getClass().getClassLoader();
        Class<?> caches = type(kafka, "protocol.ObjectSerializationCache");
        Object cache = caches.getConstructor().newInstance();
        Object size = message.getClass().getMethod("size", caches, short.class).invoke(message, cache, (short) version);
        ByteBuffer buffer = ByteBuffer.allocate((int) size);
        Object writable = type(kafka, "protocol.ByteBufferAccessor").getConstructor(ByteBuffer.class).newInstance(buffer);
        message.getClass().getMethod("write", type(kafka, "protocol.Writable"), caches, short.class)
            .invoke(message, writable, cache, (short) version);
        lines.add(String.format("{\"message\":\"%s\",\"version\":%d,\"bytes\":\"%s\",\"json\":%s}",
            name, version, HexFormat.of().formatHex(buffer.array()), json));
    }

    static boolean has(JsonNode field, String key, int version) {
        if (!field.has(key) || field.get(key).asText().equals("none")) return false;
        String text = field.get(key).asText();
        String[] ends = text.replace("+", "").split("-");
        int first = Integer.parseInt(ends[0]);
        int last = text.endsWith("+") ? Short.MAX_VALUE : Integer.parseInt(ends[ends.length - 1]);
        return first <= version && version <= last;
    }

    /** Returns Kafka's name for a field. Two are renamed here, because they clash with attributes of the message class. */
    static String key(String name) {
        if (name.equals("RequestType")) return "type";
        return (Character.toLowerCase(name.charAt(0)) + name.substring(1)).replace("Kraft", "KRaft");
    }

    /** Kafka marks the top-level fields of AddPartitionsToTxn that its later versions lack. */
    static JsonNode withKafkasNames(String name, JsonNode json) {
        if (!name.startsWith("AddPartitionsToTxn")) return json;
        ObjectNode renamed = json.deepCopy();
        for (String field : List.of("TransactionalId", "ProducerId", "ProducerEpoch", "Topics"))
            renamed.set("v3AndBelow" + field, json.get(key(field)));
        return renamed.set("resultsByTopicV3AndBelow", json.get("results"));
    }

    /** A struct that two fields share is defined inline in only one of them. */
    static void remember(JsonNode content) {
        for (JsonNode field : content.get("fields"))
            if (field.has("fields")) {
                structs.put(field.get("type").asText().replace("[]", ""), field.get("fields"));
                remember(field);
            }
    }

    static ObjectNode struct(JsonNode fields, int version, Shape shape) {
        ObjectNode made = JsonNodeFactory.instance.objectNode();
        for (JsonNode field : fields) {
            if (!has(field, "versions", version)) continue;
            if (has(field, "taggedVersions", version) && !shape.complete && random.nextBoolean()) continue;
            JsonNode value = value(field, version, shape);
            if (!isDefaultStruct(value)) made.set(key(field.get("name").asText()), value);
        }
        return made;
    }

    /** Kafka does not encode a tagged struct whose numbers are all -1. Here, such a struct is None. */
    static boolean isDefaultStruct(JsonNode value) {
        for (JsonNode member : value)
            if (member.asLong() != -1) return false;
        return value.isObject();
    }

    static JsonNode value(JsonNode field, int version, Shape shape) {
        if (has(field, "nullableVersions", version) && !shape.complete && random.nextInt(4) == 0) return NullNode.instance;
        String type = field.get("type").asText();
        if (structs.containsKey(type)) return struct(structs.get(type), version, shape);
        if (!type.startsWith("[]")) return scalar(type, shape);
        JsonNode inner = structs.get(type = type.substring(2));
        ArrayNode made = JsonNodeFactory.instance.arrayNode();
        for (int n = shape.complete ? shape.maxLength : random.nextInt(shape.maxLength + 1); n > 0; n--)
            made.add(inner != null ? struct(inner, version, shape) : scalar(type, shape));
        return made;
    }

    static JsonNode scalar(String type, Shape shape) {
        switch (type) {
            case "bool": return BooleanNode.valueOf(random.nextBoolean());
            case "int8": return new ShortNode((short) (random.nextInt(4) - 1));
            case "int16": return new ShortNode((short) new int[] {0, 11, 77, 3, -1, 107, 32767}[random.nextInt(7)]);
            case "uint16": return new IntNode(random.nextInt(0x10000));
            case "int32": return new IntNode(
                random.nextInt(5) == 0 ? Integer.MAX_VALUE - random.nextInt(9) : random.nextInt(12) - 2);
            case "int64": return new LongNode(random.nextInt(4) == 0 ? -1 : random.nextLong() >>> 1);
            case "uuid": return new TextNode(
                (random.nextInt(5) == 0 ? Uuid.ZERO_UUID : new Uuid(random.nextLong(), random.nextLong())).toString());
            case "string": return new TextNode(TEXTS[random.nextInt(shape.texts)]);
            case "bytes", "records": // opaque to the codec; the lengths need a varint of one and of two bytes
                byte[] records = new byte[new int[] {0, 61, 127}[random.nextInt(3)]];
                random.nextBytes(records);
                return new BinaryNode(records);
            default: throw new IllegalArgumentException("teach this program the type " + type);
        }
    }

    static void message(ClassLoader kafka, JsonNode schema, int version, Shape shape) throws ReflectiveOperationException {
        String name = schema.get("name").asText();
        JsonNode json = struct(schema.get("fields"), version, shape);
        Object made = type(kafka, "message." + name + "DataJsonConverter").getMethod("read", JsonNode.class, short.class)
            .invoke(null, withKafkasNames(name, json), (short) version);
        add(name, version, made, json);
    }

    static void messages(JsonNode schema, int version, ClassLoader newer) throws ReflectiveOperationException {
        ClassLoader older = WireVectors.class.getClassLoader();
        if (has(schema, "validVersions", version)) {
            for (int maxLength : MAX_LENGTHS) message(older, schema, version, new Shape(maxLength, TEXTS.length, false));
        } else if (has(schema, "clientVersions", version)) {
            Class<?> data = type(newer, "message." + schema.get("name").asText() + "Data");
            ClassLoader kafka = version < data.getField("LOWEST_SUPPORTED_VERSION").getShort(null) ? older : newer;
            message(kafka, schema, version, new Shape(1, SHORT_TEXTS, true));
            message(kafka, schema, version, new Shape(1, SHORT_TEXTS, false));
        }
    }

    static void headers() throws ReflectiveOperationException {
        for (String client : new String[] {"kcontroller", "", null, "z".repeat(200)}) {
            RequestHeaderData q = new RequestHeaderData().setRequestApiKey((short) 4).setRequestApiVersion((short) 7)
                .setCorrelationId(random.nextInt()).setClientId(client);
            add("RequestHeader", 2, q, RequestHeaderDataJsonConverter.write(q, (short) 2));
            ResponseHeaderData a = new ResponseHeaderData().setCorrelationId(random.nextInt());
            add("ResponseHeader", 1, a, ResponseHeaderDataJsonConverter.write(a, (short) 1));
        }
    }

    public static void main(String[] args) throws Exception {
        File[] files = new File(args[0]).listFiles((folder, name) -> name.endsWith(".json"));
        Arrays.sort(files);
        ClassLoader newer = new Release(new File(args[1]));
        for (File file : files) {
            JsonNode schema = new ObjectMapper().readTree(Files.readString(file.toPath()));
            structs.clear();
            remember(schema);
            String[] ends = schema.get(schema.has("clientVersions") ? "clientVersions" : "validVersions").asText().split("-");
            for (int version = Integer.parseInt(ends[0]); version <= Integer.parseInt(ends[ends.length - 1]); version++)
                messages(schema, version, newer);
        }
        headers();
        System.out.println("[\n" + String.join(",\n", lines) + "\n]");
    }
}

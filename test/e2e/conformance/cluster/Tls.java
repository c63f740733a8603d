package conformance;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.config.types.Password;

/** Converts the key store and the trust store that a test gives to Kafka into the PEM files of cpnode. */
final class Tls {
    private Tls() {}

    /** Writes files that are named like the path, and returns the settings that name them. */
    static Map<String, String> settings(Map<String, ?> kafka, Path name) throws IOException, GeneralSecurityException {
        Map<String, String> settings = new HashMap<>();
        KeyStore keys = load(kafka, "ssl.keystore");
        String alias = keys.aliases().nextElement();
        byte[] key = keys.getKey(alias, password(kafka, "ssl.key.password")).getEncoded();
        settings.put("tls.key.file", write(name + ".key", pem("PRIVATE KEY", key)));
        settings.put("tls.cert.file", write(name + ".pem", certificates(keys)));

        Object clientAuth = kafka.get("ssl.client.auth");
        if (clientAuth != null && !clientAuth.equals("none")) {
            settings.put("tls.client.auth", clientAuth.toString());
            settings.put("tls.client.ca.file", write(name + "-ca.pem", certificates(load(kafka, "ssl.truststore"))));
        }
        return settings;
    }

    private static KeyStore load(Map<String, ?> kafka, String store) throws IOException, GeneralSecurityException {
        return KeyStore.getInstance(Path.of(kafka.get(store + ".location").toString()).toFile(), password(kafka, store + ".password"));
    }

    private static char[] password(Map<String, ?> kafka, String key) {
        return ((Password) kafka.get(key)).value().toCharArray();
    }

    private static String certificates(KeyStore store) throws GeneralSecurityException {
        StringBuilder text = new StringBuilder();
        for (String alias : Collections.list(store.aliases())) {
            text.append(pem("CERTIFICATE", store.getCertificate(alias).getEncoded()));
        }
        return text.toString();
    }

    private static String pem(String type, byte[] content) {
        return "-----BEGIN %s-----\n%s\n-----END %1$s-----\n".formatted(type, Base64.getMimeEncoder().encodeToString(content));
    }

    private static String write(String file, String text) throws IOException {
        return Files.writeString(Path.of(file), text).toString();
    }
}

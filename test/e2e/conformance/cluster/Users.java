package conformance;

import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.message.AlterUserScramCredentialsRequestData;
import org.apache.kafka.common.message.AlterUserScramCredentialsRequestData.ScramCredentialUpsertion;
import org.apache.kafka.common.message.AlterUserScramCredentialsResponseData;
import org.apache.kafka.common.security.scram.internals.ScramFormatter;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;

/** The users that Kafka would find in a JAAS file or in its formatted log. cpnode stores them all as SCRAM credentials. */
final class Users {
    private static final String PLAIN_PREFIX = "user_";
    private static final byte[] SALT = "the salt of all test users".getBytes(StandardCharsets.UTF_8);

    private Users() {}

    /** Returns the passwords of SASL PLAIN by name. */
    static Map<String, String> ofJaas(String listener) {
        Map<String, String> passwords = new HashMap<>();
        Configuration jaas = Configuration.getConfiguration();
        AppConfigurationEntry[] modules = jaas.getAppConfigurationEntry(listener.toLowerCase(Locale.ROOT) + ".KafkaServer");
        if (modules == null) {
            modules = jaas.getAppConfigurationEntry("KafkaServer");
        }
        for (AppConfigurationEntry module : modules == null ? List.<AppConfigurationEntry>of() : List.of(modules)) {
            module.getOptions().forEach((option, value) -> {
                if (option.startsWith(PLAIN_PREFIX)) {
                    passwords.put(option.substring(PLAIN_PREFIX.length()), value.toString());
                }
            });
        }
        return passwords;
    }

    static void create(int port, String name, String password) throws GeneralSecurityException {
        ScramMechanism mechanism = ScramMechanism.SCRAM_SHA_256;
        ScramCredentialUpsertion credential = new ScramCredentialUpsertion()
            .setName(name)
            .setMechanism(mechanism.type())
            .setIterations(mechanism.minIterations())
            .setSalt(SALT)
            .setSaltedPassword(new ScramFormatter(mechanism).saltedPassword(password, SALT, mechanism.minIterations()));
        var request = new AlterUserScramCredentialsRequestData().setUpsertions(List.of(credential));
        Wire.call(port, request, 0, new AlterUserScramCredentialsResponseData())
            .results()
            .forEach(result -> Wire.check(result.errorCode(), result.errorMessage()));
    }
}

# shellcheck shell=bash disable=SC2154
# Apache Kafka as the source of a migration, for a script that has read steady.sh. KAFKA_VERSION chooses its release.
# Applications use $kafka. cpnode uses $work/source.properties: TLS with a JKS and a PKCS12 store, SCRAM, and ACLs.
jars=$(../kafka/jars)
kafka=$(at 9 0)
jvm=(java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.io.tmpdir="$work/tmp")
mkdir "$work/tmp"

make_stores() (
	mkdir "$work/stores" && cd "$work/stores" || exit
	keytool -genkeypair -keystore key.p12 -storepass store-secret -keyalg EC -dname CN=source -ext san=ip:127.0.0.1
	keytool -exportcert -keystore key.p12 -storepass store-secret |
		keytool -importcert -keystore trust.jks -storetype JKS -storepass store-secret -noprompt
)

start_kafka() {
	make_stores >"$work/keytool.log" 2>&1 || fail keytool
	tee "$work/kafka.properties" >"$work/source.properties" <<-END
		ssl.keystore.location=$work/stores/key.p12
		ssl.keystore.password=store-secret
		ssl.truststore.location=$work/stores/trust.jks
		ssl.truststore.password=store-secret
	END
	cat >>"$work/source.properties" <<-END
		bootstrap.servers=$(at 9 1)
		security.protocol=SASL_SSL
		sasl.mechanism=SCRAM-SHA-512
		sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="cpnode" password="login-secret";
	END
	cat >>"$work/kafka.properties" <<-END
		process.roles=broker,controller
		node.id=1001
		controller.quorum.voters=1001@$(at 9 2)
		controller.listener.names=CONTROLLER
		listeners=PLAINTEXT://$kafka,SASL_SSL://$(at 9 1),CONTROLLER://$(at 9 2)
		listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
		listener.name.sasl_ssl.ssl.client.auth=required
		listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
		sasl.enabled.mechanisms=SCRAM-SHA-512
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
		super.users=User:ANONYMOUS
		log.dirs=$work/kafka
		log.cleaner.backoff.ms=500
		log.cleaner.dedupe.buffer.size=10485760
		auto.create.topics.enable=false
		group.coordinator.rebalance.protocols=classic,consumer
		group.initial.rebalance.delay.ms=0
		offsets.topic.num.partitions=1
		offsets.topic.replication.factor=1
		transaction.state.log.num.partitions=1
		transaction.state.log.replication.factor=1
		transaction.state.log.min.isr=1
	END
	"${jvm[@]}" -cp "$jars/*" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAAg -c "$work/kafka.properties" \
		--add-scram 'SCRAM-SHA-512=[name=cpnode,password=login-secret]' >"$work/kafka.log" 2>&1 || fail "formatting Kafka's storage"
	"${jvm[@]}" -Xmx384m -cp "$jars/*" kafka.Kafka "$work/kafka.properties" >"$work/kafka.log" 2>&1 &
	children+=($!)
	await "Kafka is ready" "$cpnode" group list --command-config "$work/source.properties"
}

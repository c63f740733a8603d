# shellcheck shell=bash disable=SC2154
# The two clusters of ./rehearsal, for a script that has read steady.sh: three Kafka brokers with SCRAM and ACLs, and three nodes
# with a broker. Every user has the password $SASL_PASSWORD, and Java's properties in $work/as-USER.
export SASL_PASSWORD=a-password-for-all
users=(cpnode shop classic share streams connect)
jars=$(../kafka/jars)
jvm=(java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Djava.io.tmpdir="$work/tmp")
kafka=$(at 11 1),$(at 12 1),$(at 13 1)
here=$(at 1 0),$(at 4 0)
mkdir "$work/tmp"

for user in "${users[@]}"; do
	cat >"$work/as-$user" <<-END
		security.protocol=SASL_PLAINTEXT
		sasl.mechanism=SCRAM-SHA-512
		sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="$user" password="$SASL_PASSWORD";
	END
done
echo commit.interval.ms=2000 >>"$work/as-streams" # ten transactions a second would take most of a small machine

configure_kafka() { # NUMBER
	cat <<-END
		process.roles=broker,controller
		node.id=$1
		controller.quorum.voters=11@$(at 11 2),12@$(at 12 2),13@$(at 13 2)
		controller.listener.names=CONTROLLER
		listeners=PLAINTEXT://$(at "$1" 0),SASL_PLAINTEXT://$(at "$1" 1),CONTROLLER://$(at "$1" 2)
		listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
		listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
		sasl.enabled.mechanisms=SCRAM-SHA-512
		authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
		super.users=User:ANONYMOUS
		log.dirs=$work/kafka-$1
		log.cleaner.dedupe.buffer.size=10485760
		auto.create.topics.enable=false
		default.replication.factor=3
		min.insync.replicas=2
		offsets.topic.num.partitions=3
		transaction.state.log.num.partitions=3
		share.coordinator.state.topic.num.partitions=3
	END
}

start_kafka() {
	local n user logins=()
	for user in "${users[@]}"; do logins+=(--add-scram "SCRAM-SHA-512=[name=$user,password=$SASL_PASSWORD]"); done
	for n in 11 12 13; do
		configure_kafka $n >"$work/kafka-$n.properties"
		"${jvm[@]}" -cp "$jars/*" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAAg -c "$work/kafka-$n.properties" "${logins[@]}" \
			>"$work/kafka-$n.log" 2>&1 || fail "formatting Kafka's storage"
	done
	for n in 11 12 13; do
		"${jvm[@]}" -Xmx384m -cp "$jars/*" kafka.Kafka "$work/kafka-$n.properties" >"$work/kafka-$n.log" 2>&1 &
		children+=($!)
	done
	for n in 11 12 13; do await "Kafka's broker $n is ready" "$cpnode" group list -b "$(at $n 1)" --command-config "$work/as-cpnode"; done
	"${jvm[@]}" -cp "$work/classes:${homes[java]}/lib/*" Company "$(at 11 0)" 2>"$work/company.log" || fail "creating the topics and ACLs"
}

start_cluster() {
	local n
	{ echo "bootstrap.servers=$kafka" && cat "$work/as-cpnode"; } >"$work/source.properties"
	local common=(--object.store.url "file://$work/bucket" --migration.source.file "$work/source.properties")
	for n in 1 2 3; do
		"$cpnode" serve "${common[@]}" --node-id "n$n" --data-dir "$work/$n" --peers "n1=$(at 1 2),n2=$(at 2 2),n3=$(at 3 2)" \
			--kafka.listen.addr "$(at $n 0)" --http-addr "$(at $n 1)" --raft-addr "$(at $n 2)" >"$work/node-$n.log" 2>&1 &
		children+=($!)
	done
	await "the nodes are ready" owner topic list
	owner user add admin --admin <<<$SASL_PASSWORD
	owner user add broker <<<$SASL_PASSWORD
	owner acl add broker --allow cluster-action,alter --cluster
	"$cpnode" token create broker --data-dir "$work/1" >"$work/token" 2>>"$work/owner.log"
	owner access on --yes
	"$cpnode" broker "${common[@]}" --endpoints "$endpoints" --token-file "$work/token" \
		--kafka.listen.addr "$(at 4 0)" --http-addr "$(at 4 1)" >"$work/node-4.log" 2>&1 &
	children+=($!)
	await "the broker is ready" curl -sf --noproxy '*' "http://$(at 4 1)/readyz"
}

# shellcheck shell=bash disable=SC2154
# The Kafka Connect cluster of ./rehearsal, for a script that has read company.sh. Its two workers are a and b. A source copies
# $work/lines.in to the topic lines, and a sink copies the topic orders to $work/sink.out.
classpath="$(../kafka/jars connect)/*"
declare -A rest=([a]=http://$(at 20 0) [b]=http://$(at 21 0))

start_worker() { # a|b ADDR
	{
		printf '%s\n' "bootstrap.servers=$2" group.id=connect "listeners=${rest[$1]}" plugin.discovery=service_load \
			offset.flush.interval.ms=1000 scheduled.rebalance.max.delay.ms=0 \
			{key,value}.converter=org.apache.kafka.connect.storage.StringConverter \
			{config,offset,status}.storage.replication.factor=-1 {offset,status}.storage.partitions=2
		for kind in config offset status; do echo "$kind.storage.topic=connect-$kind"; done
		for prefix in '' producer. consumer. admin.; do sed "s/^/$prefix/" "$work/as-connect"; done
	} >"$work/worker-$1.properties"
	"${jvm[@]}" -Xmx256m -cp "$classpath" org.apache.kafka.connect.cli.ConnectDistributed "$work/worker-$1.properties" \
		>>"$work/worker-$1.log" 2>&1 &
	children+=($!) running[worker-$1]=$!
}

call() { curl -sSf --noproxy '*' --max-time 10 -H 'Content-Type: application/json' -X "$2" "${rest[$1]}$3" "${@:4}"; } # a|b METHOD PATH
is_healthy() { call "$1" GET /health | grep -qF healthy; }                                                             # a|b

add_connectors() {
	touch "$work/lines.in" "$work/sink.out"
	await "the source is added" call a PUT /connectors/source/config \
		-d "{\"connector.class\": \"FileStreamSource\", \"file\": \"$work/lines.in\", \"topic\": \"lines\"}"
	await "the sink is added" call a PUT /connectors/sink/config \
		-d "{\"connector.class\": \"FileStreamSink\", \"file\": \"$work/sink.out\", \"topics\": \"orders\"}"
}

# A file source holds its file open for as long as its task runs, and so does a file sink.
runs_a_connector() { find "/proc/${running[worker-$1]}/fd" -lname "$work/lines.in" -o -lname "$work/sink.out" | grep -q .; } # a|b

append_lines() { seq -f "$(date +%s%3N)-%g" 100 >>"$work/lines.in"; }

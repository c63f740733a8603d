# shellcheck shell=bash disable=SC2154
# What the scripts share that run against three nodes, or against three brokers of Apache Kafka if their argument is `kafka`.
. ./load.sh
subject=${1:-cpnode}
store=(--object.store.type directory --object.store.directory "$work/bucket")
export JAVA_TOOL_OPTIONS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"

# start sets brokers to the three addresses.
start() {
	if [ "$subject" = kafka ]; then
		trap '../kafka/peer stop "$work/kafka"; stop' EXIT
		brokers=$(../kafka/peer start "$work/kafka" "$port" 3)
		return
	fi
	for n in 0 1 2; do start_node $n; done
	for n in 0 1 2; do ready $n; done
	brokers=$(at 0 0),$(at 1 0),$(at 2 0)
}

restart() { # NODE
	if [ "$subject" = kafka ]; then
		../kafka/peer restart "$work/kafka" $(($1 + 1))
		await "all replicas are in sync" all_in_sync
		return
	fi
	kill "${nodes[$1]}" && wait "${nodes[$1]}"
	start_node "$1"
	ready "$1"
}

# tool CLASS ARG... leaves what the tool prints in $work/tool.out.
tool() { ../kafka/peer tool "org.apache.kafka.tools.$1" --bootstrap-server "$addr" "${@:2}" >"$work/tool.out" 2>"$work/tool.err"; }
must() { tool "$@" || fail "$*"; }

all_in_sync() { tool TopicCommand --describe --under-replicated-partitions && [ ! -s "$work/tool.out" ]; }

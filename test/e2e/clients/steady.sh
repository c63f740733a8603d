# shellcheck shell=bash disable=SC2154
# What the scripts share that keep clients at work while stateless brokers come and go. They set port and clients.
# Number 0 is the bootstrap address, and the nodes have 1 to 3.
# shellcheck source=test/e2e/clients/node.sh
. ./node.sh
declare -A homes
for client in java "${clients[@]}"; do homes[$client]=$(./run --home "$client"); done

at() { echo "127.0.0.1:$((port + 3 * $1 + $2))"; } # NUMBER 0|1|2: a Kafka, HTTP or raft address
endpoints=http://$(at 1 1),http://$(at 2 1),http://$(at 3 1)
owner() { "$cpnode" "$@" --data-dir "$work/1" >>"$work/owner.log" 2>&1 || { tail -n 2 "$work/owner.log" && false; }; }

start_nodes() {
	cat >"$work/cpnode.yaml" <<-END
		object.store.url: file://$work/bucket
		auto.create.topics.enable: true
		group.initial.rebalance.delay.ms: 0
		merge.min.age.ms: 10s
	END
	for n in 1 2 3; do
		"$cpnode" serve --config "$work/cpnode.yaml" --node-id "n$n" --data-dir "$work/$n" --http-addr "$(at $n 1)" --raft-addr "$(at $n 2)" \
			--peers "n1=$(at 1 2),n2=$(at 2 2),n3=$(at 3 2)" >>"$work/node-$n.log" 2>&1 &
		children+=($!)
	done
	await "the nodes are ready" owner topic list
}

# steady CLIENT prints "sent NUMBER", "read NUMBER PARTITION OFFSET MILLISECONDS" and "error TEXT", until it is killed.
steady() {
	cd "${homes[$1]}"
	case $1 in
	java) exec java -Xmx128m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp 'lib/*' Steady.java "$addr" "$1" ;;
	confluent-kafka | aiokafka) PYTHONPATH=lib exec python3 steady.py "$addr" "$1" ;;
	franz-go | sarama | kafka-go) exec ./client "$addr" steady "$1" ;;
	kafkajs | platformatic) exec node steady.mjs "$addr" "$1" ;;
	esac
}

# errors CLIENT leaves out those that match $tolerated.
errors() { grep '^error\|^FAILED' "$work/$1.out" | grep -v "${tolerated:-^$}" || true; }

numbers() { awk -v kind="$2" '$1 == kind { print $2 }' "$work/$1.out" | sort -u; } # CLIENT sent|read
has_error() { [ -n "$(errors "$1")" ]; }                                           # CLIENT
has_sent() { has_error "$1" || [ "$(numbers "$1" sent | wc -l)" -gt "$2" ]; }      # CLIENT COUNT
has_read() { has_error "$1" || [ -z "$(numbers "$1" read | comm -13 - "$work/sent")" ]; }

# catch_up CLIENT waits until it has sent more, and has read all that it had sent by then.
catch_up() {
	await "$1 goes on sending" has_sent "$1" $(($(numbers "$1" sent | wc -l) + 50))
	numbers "$1" sent >"$work/sent"
	await "$1 has read what was acknowledged" has_read "$1"
}

# judge CLIENT fails unless each number has one place, and each partition is in order. A member that has rejoined its
# group reads again from its last commit.
judge() {
	catch_up "$1"
	! grep -m 3 -A 3 -xFf <(errors "$1") "$work/$1.out" || return 1
	awk -v client="$1" -v since="$began" '$1 != "read" || NF != 5 { next }
		$5 > since && $5 - time[$3] > pause { pause = $5 - time[$3] }
		{ time[$3] = $5 }
		$2 in place && place[$2] == $3 " " $4 { again++; next }
		$2 in place || $3 in last && $2 < last[$3] { print client ": " $0 " is a duplicate or out of order"; wrong = 1; exit 1 }
		{ place[$2] = $3 " " $4; last[$3] = $2 + 0; records++ }
		END { if (!wrong) printf "%s: ok: %d records, %d read again, longest pause of a partition %.1f s\n", client, records, again, pause / 1000 }
	' "$work/$1.out"
}

programs=()
start_clients() {
	local client
	for client in "${clients[@]}"; do
		for topic in "$client-in" "$client-out"; do owner topic create "$topic" --partitions 6; done
		steady "$client" >"$work/$client.out" 2>&1 &
		children+=($!) programs+=($!)
	done
	for client in "${clients[@]}"; do catch_up "$client"; done
	began=$(date +%s%3N)
}

judge_clients() {
	local client failed=()
	for client in "${clients[@]}"; do judge "$client" || failed+=("$client"); done
	[ ${#failed[@]} = 0 ] || fail "${failed[*]}"
}

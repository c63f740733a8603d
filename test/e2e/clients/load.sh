# shellcheck shell=bash disable=SC2154
# What the scripts share that run three nodes with a bucket as slow as S3, under load. An idempotent producer of each client writes
# up to 1,000 records of 1 KiB a second, the nth as CLIENT:n to partition n % 3, and a consumer of each reads them all.
. ./node.sh
clients=(java confluent-kafka franz-go)
nodes=() producers=() consumers=()

at() { echo "127.0.0.1:$((port + 3 * $1 + $2))"; } # NODE 0|1|2: its Kafka, HTTP or raft address

start_node() { # NODE
	"$cpnode" serve --node-id "n$1" --data-dir "$work/n$1" --kafka.listen.addr "$(at "$1" 0)" --http-addr "$(at "$1" 1)" --raft-addr "$(at "$1" 2)" \
		--peers "n0=$(at 0 2),n1=$(at 1 2),n2=$(at 2 2)" "${store[@]}" >>"$work/n$1.log" 2>&1 &
	nodes[$1]=$! children+=($!)
}

ready() { await "node n$1 is ready" curl -sf "http://$(at "$1" 1)/readyz"; } # NODE

start_nodes() {
	go build -o "$work/slow_bucket" slow_bucket.go
	"$work/slow_bucket" "$work/secret" >"$work/store" &
	children+=($!)
	await "the bucket is served" test -s "$work/store"
	read -ra store <"$work/store"
	for n in 0 1 2; do start_node $n; done
	for n in 0 1 2; do ready $n; done
}

start_load() { # TOPIC
	for client in "${clients[@]}"; do
		home=$(./run --home "$client")
		follow "$client" "$home" "$1" load >"$work/$client.load" 2>&1 &
		producers+=($!) children+=($!)
		follow "$client" "$home" "$1" assign >"$work/$client.assign" 2>&1 &
		consumers+=($!) children+=($!)
	done
}

records() { grep -c '^record' "$work/$1" || true; } # FILE
reaches() { [ "$(records "$1")" -ge "$2" ]; }       # FILE COUNT

advance() { # COUNT: until each producer has so many more acknowledgements
	local -A goal
	for client in "${clients[@]}"; do goal[$client]=$(($(records "$client.load") + $1)); done
	for client in "${clients[@]}"; do await "$client has written ${goal[$client]} records" reaches "$client.load" "${goal[$client]}"; done
}

# in_order FILE: offsets have no gaps, and neither have the numbers of a producer in a partition.
in_order() {
	awk '$1 != "record" { next }
		{ split($2, r, ":"); p = r[2] % 3; n = 3 * count[r[1], p]++ + p; offset = offsets[p]++ }
		r[2] != n || $3 != offset { print FILENAME ": read " $2 " at " $3 ", expected number " n " at " offset; exit 1 }' "$work/$1"
}

has_acknowledged() { [ -z "$(sort "$work/$1" | comm -13 - "$work/acknowledged" | head -n 1)" ]; } # FILE

end() { { kill -9 "$@" && wait "$@"; } 2>/dev/null || true; } # PID...

# judge WHAT fails unless each consumer has read every record once, in order and at the offset that was acknowledged.
judge() {
	end "${producers[@]}"
	grep -h '^record' "$work"/*.load | sort >"$work/acknowledged"
	for client in "${clients[@]}"; do await "$client has read all that was acknowledged" has_acknowledged "$client.assign"; done
	end "${consumers[@]}"
	! grep -m 5 '^error' "$work"/*.load "$work"/*.assign || fail "clients got errors"
	for client in "${clients[@]}"; do
		in_order "$client.assign" || fail "$client did not read every record once and in order"
		echo "$client: ok: wrote $(records "$client.load") records and read $(records "$client.assign"), over $1"
	done
}

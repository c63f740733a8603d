# shellcheck shell=bash disable=SC2154
# What the scripts share that have each client read prepared topics, with a small fetch size.
# A client gets a file of lines `NAME TOPIC offset|time FROM COUNT ISOLATION`, and prints the COUNT records of each read as
# `NAME PARTITION OFFSET TIMESTAMP KEY=VALUE HEADER:VALUE...`.

take() ( # CLIENT HOME ADDR
	local addr=$3
	cd "$2"
	case $1 in
	franz-go | sarama) set -- ./client ;;
	java) set -- java -XX:TieredStopAtLevel=1 -cp 'lib/*' Compacted.java ;;
	confluent-kafka) set -- env PYTHONPATH=lib python3 compacted.py ;;
	kafkajs) set -- node compacted.mjs ;;
	esac
	timeout 120 "$@" "$addr" "$work/reads"
)

# Within a partition the order stays as it was read.
by_partition() { sort -s -k1,2 "$1"; }

# check_reads CLIENT ADDR WHAT fails unless the client prints $work/expected for $work/reads.
check_reads() {
	local home
	home=$(./run --home "$1") || return
	if take "$1" "$home" "$2" >"$work/read" 2>"$work/errors" &&
		diff <(by_partition "$work/expected") <(by_partition "$work/read") >"$work/errors"; then
		echo "$1: ok: $(wc -l <"$work/read") records in $(wc -l <"$work/reads") reads of $3"
	else
		head -n 20 "$work/errors" | cut -c -200
		echo "$1: FAILED after $(wc -l <"$work/read") of $(wc -l <"$work/expected") records of $3"
		return 1
	fi
}

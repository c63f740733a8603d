# shellcheck shell=bash
# What flink-restore and spark-restore share, after node.sh. Their jobs print "record VALUE" for each record of the topic orders.
# shellcheck disable=SC2154

produce() { seq -f "$2-%03g" "$3" | ask topic produce orders --partition "$1" >/dev/null 2>&1; } # PARTITION NAME COUNT
printed() { for name in "${@:2}"; do grep -qw "^record $name" "$1" || return; done; }            # FILE VALUE...
values() { awk '$1 == "record" { print $2 }' "$1" | sort; }                                      # FILE

# mark_restore_point sets point to a time between the records before and after the call.
mark_restore_point() {
	sleep 0.1
	point=$(date -u +%FT%T.%3NZ)
	sleep 0.1
}

# lose_disk_and_restore kills the node, deletes its data, and starts a node that is restored to the time in point.
lose_disk_and_restore() {
	{ kill -9 "$node" && wait "$node"; } 2>/dev/null || true
	rm -r "$work/data"
	"$cpnode" restore --from-bucket --to "$point" --yes "${self[@]}"
	serve
}

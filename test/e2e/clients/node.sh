# shellcheck shell=bash
# What the scripts share that run one node with a directory as its bucket. They set port, and work in this folder.
# CPNODE names another binary, and KEEP a folder for a copy of the logs and data.
cpnode=${CPNODE:-$PWD/../../../bin/cpnode}
# shellcheck disable=SC2154
addr=127.0.0.1:$port http=127.0.0.1:$((port + 1)) raft=127.0.0.1:$((port + 2))
work=$(mktemp -d)
node= children=()
stop() {
	{ kill -9 $node "${children[@]}" && wait; } 2>/dev/null || true
	[ -z "${KEEP:-}" ] || cp -r "$work" "$KEEP"
	rm -rf "$work"
}
trap stop EXIT
mkdir "$work/bucket"
unset PYTHONUNBUFFERED # with it Python writes a line in pieces, and librdkafka's log lands between them

fail() {
	tail -n 5 "$work"/*.*
	echo "FAILED: $1"
	exit 1
}

await() { # WHAT COMMAND...
	for _ in $(seq 600); do
		! "${@:2}" >/dev/null 2>&1 || return 0
		sleep 0.2
	done
	fail "not after 2 minutes: $1"
}

ask() { "$cpnode" "$@" --endpoints "http://$http"; }

self=(--data-dir "$work/data" --node-id a --raft-advertise "$raft" --object.store.type directory --object.store.directory "$work/bucket")
serve() { # FLAG...
	"$cpnode" serve "${self[@]}" --raft-addr "$raft" --http-addr "$http" --kafka.listen.addr "$addr" "$@" >>"$work/node.log" 2>&1 &
	node=$!
	await "the node is ready" ask topic list
}

follow() { # CLIENT HOME TOPIC ROLE [PROPERTIES]
	cd "$2" || exit
	case $1 in
	java) exec java -Xmx128m -cp 'lib/*' Follow.java "$addr" "${@:3}" ;;
	confluent-kafka) PYTHONPATH=lib exec python3 follow.py "$addr" "${@:3}" ;;
	franz-go) exec ./client "$addr" "${@:3}" ;;
	esac
}

# old_release prints the directory with the previous release's cpnode and find-batches reader, built from the git history.
release=1c886b17
old_release() {
	if ! git cat-file -e $release 2>/dev/null; then
		echo "FAILED: the commit $release of the previous release is missing: use a git clone, and run \`git fetch --unshallow\` in a shallow one" >&2
		return 1
	fi
	local old
	old=$(dirname "$(./run --home franz-go)")/$release-$(sha1sum <find_batches.go | head -c 12)
	if [ ! -e "$old" ]; then
		mkdir -p "$work/source/broker/reader"
		git -C ../../.. archive $release | tar -x -C "$work/source"
		sed 1,2d find_batches.go >"$work/source/broker/reader/main.go"
		GOWORK=off go build -C "$work/source" -o "$work/built/" ./cmd/cpnode ./broker/reader || return 1
		mv -T "$work/built" "$old"
	fi
	echo "$old"
}

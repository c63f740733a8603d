# Shared by the scripts that each run one object store. They take DIRECTORY and PORT, run in the foreground, and stop on SIGTERM.
# When the store accepts requests, they create DIRECTORY/ready. DIRECTORY/admin is the store's own command-line tool, and
# DIRECTORY/data holds its disks. STORES_TOOLS overrides where the stores are installed.
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 DIRECTORY PORT" >&2; exit 2; }
tools=${STORES_TOOLS:-$(cd "$(dirname "$0")/../../.." && pwd)/bin/stores}
mkdir -p "$tools" "$1/data"
dir=$(cd "$1" && pwd) port=$2 pids=()

# All stores share one key pair, in the format that Garage requires.
access_key=GK0123456789abcdef01234567
secret_key=0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef

stop() {
	rm -f "$dir/ready"
	[ "${#pids[@]}" = 0 ] || kill -KILL "${pids[@]}" 2>/dev/null || true
	wait 2>/dev/null
}
trap stop EXIT
trap exit TERM INT

start() { # COMMAND...
	"$@" &
	pids+=($!)
}

# retry repeats a command for up to two minutes, unless a server has exited.
retry() { # COMMAND...
	local deadline=$((SECONDS + 120)) pid
	until "$@" >"$dir/retry.out" 2>&1; do
		for pid in "${pids[@]}"; do
			kill -0 "$pid" 2>/dev/null || deadline=0
		done
		[ "$SECONDS" -lt "$deadline" ] || { echo "failed: $*" >&2; cat "$dir/retry.out" >&2; return 1; }
		sleep 0.3
	done
}

write_tool() { # NAME COMMAND...
	printf '#!/usr/bin/env bash\nexec %s"$@"\n' "$(printf '%q ' "${@:2}")" >"$dir/$1"
	chmod +x "$dir/$1"
}

# serve announces the store, and returns when one of its servers exits. DIRECTORY/ready can be sourced.
serve() { # REGION
	echo "export AWS_ACCESS_KEY_ID=$access_key AWS_SECRET_ACCESS_KEY=$secret_key AWS_EC2_METADATA_DISABLED=true" >"$dir/ready.new"
	mv "$dir/ready.new" "$dir/ready"
	echo "ready: s3://BUCKET?endpoint=http://127.0.0.1:$port&region=$1"
	wait -n
}

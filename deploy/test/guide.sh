# shellcheck shell=bash
# Follows docs/deploy.md word for word on three machines, with the release in dist/.
. deploy/test/machines.sh
repo=$PWD
hosts='' brokers='' # the page sets them
lack=$(lacking)
[ -z "$lack" ] || fail "this test needs $lack"

ssh() { on "${1#root@}" sh -c "${*:2}"; }
scp() { ssh "${2%%:*}" "cat >${2#*:}" <"$1"; }
kcat() { timeout 60 kcat "$@"; }

# follow HEADING [N] runs the first or Nth block of commands of a section, and leaves its output in $work/said.
follow() {
	awk -v heading="## $1" -v want="${2:-1}" '
		/^## / { here = $0 == heading }
		/^```/ { inside = here && $0 == "```sh" && ++n == want; next }
		inside' "$repo/docs/deploy.md" >"$work/block"
	[ -s "$work/block" ] || fail "docs/deploy.md has no commands under $1"
	# shellcheck disable=SC1091
	. "$work/block" >"$work/said" 2>&1
	echo "followed: $1"
}

three_machines() {
	exec 9>&2 # a block that fails ends the test while its output is redirected
	trap '[ $? = 0 ] || { tail -n 20 "$work/said"; show_logs; } >&9 2>&9' EXIT
	mkdir "$work/objects" "$work/desk"
	for name in cpnode-{a,b,c}; do
		boot "$name" --bind "$work/objects:/srv/cpnode"
	done
	cd "$work/desk" || exit
	ln -s "$repo/dist" .
	printf '%s\n' 'object.store.type: directory' 'object.store.directory: /srv/cpnode' >store.yaml
	follow Install
	on cpnode-a chown cpnode: /srv/cpnode
}
